import { expect } from 'chai';
import type { AcceptLossResponse } from '../../src/admin/accept-loss-route.ts';
import { groupToken } from '../../src/admin/group-token.ts';
import { Secret } from '../../src/lib/secret.ts';
import { FakeIo } from '../support/fake-io.ts';
import { CHANGELOG, GROUP, runCountingGroup } from '../support/gateway/counting-group.ts';
import { FakeDeployment, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { startInProcess } from '../support/server/in-process-server.ts';
import { waitFor } from '../support/wait-for.ts';

const ADMIN_TOKEN = 'an-admin-token-of-sufficient-length';
const READ_TOKEN = 'a-read-only-token-of-sufficient-length';
const WEEK_MS = 7 * 86_400_000;

describe('groups accept-loss', () => {
  const io = new FakeIo();
  let deployment: FakeDeployment;
  let owner: TestInstance;
  let other: TestInstance;

  // Every command goes to the instance that does not own the group.
  const run = (line: string) => io.run('groups', ...line.split(' '), '--admin', other.adminUrl);
  const knownTopics = () => owner.coordinator.view(GROUP)?.group.knownTopics;
  const loggedChanges = () =>
    deployment.log.lines
      .map(({ fields }) => fields as { route?: string; tokenKind?: string; status?: number })
      .filter(({ route }) => route === '/groups/{groupId}/accept-loss')
      .map(({ tokenKind, status }) => `${tokenKind} ${status}`);

  beforeEach(async () => {
    deployment = await FakeDeployment.open({ 'group.streams.initial.rebalance.delay.ms': '0' });
    const tokens = {
      'admin.token': ADMIN_TOKEN,
      'admin.read.token': READ_TOKEN,
      'ha.peer.secret': 'a'.repeat(64),
    };
    const instances = [await deployment.start(tokens), await deployment.start(tokens)] as const;
    await waitFor('both instances to serve shards', async () => {
      const served = instances.map(({ coordinator }) =>
        coordinator.shards().filter(({ state }) => state === 'active'),
      );
      const total = instances[0].coordinator.shards().length;
      return served.every(({ length }) => length === total / 2) || undefined;
    });
    expect(await runCountingGroup(instances[0].address)).to.equal('ran');
    const [first, second] = instances;
    [owner, other] = first.coordinator.view(GROUP) ? [first, second] : [second, first];
    await waitFor('the stored offsets', async () => knownTopics()?.offsetsAtStop ?? undefined);
    io.environment = { HEADGATE_ADMIN_TOKEN: ADMIN_TOKEN };
  });
  afterEach(() => deployment.close());

  it("lifts the refusal of a lost changelog with the group's token, only with --execute, and records that", async () => {
    deployment.cluster.topics.delete(CHANGELOG);
    io.environment = { HEADGATE_ADMIN_TOKEN: groupToken(new Secret(ADMIN_TOKEN), GROUP) };
    const command = `accept-loss ${GROUP}`;
    expect(await runCountingGroup(owner.address)).to.contain(`"headgate groups ${command}"`);

    expect(await run(command), io.errors).to.equal(0);
    const loss = io.output;
    expect(loss).to.match(/^orders-counts-changelog \(changelog, lost\)\n {2}The state .*\.\n$/);
    expect(loss).to.contain(
      'If you need that state, save the state directories before you start an instance. The Java library sets a copy aside only for a task that its instance gets again, and for seven days.',
    );
    expect(io.errors).to.equal(
      'Dry run: nothing was changed. Add --execute to accept the loss, which deletes nothing.\n',
    );
    expect(await runCountingGroup(owner.address)).to.contain(command);

    expect(await run(`${command} --execute`), io.errors).to.equal(0);
    expect(io.output).to.equal(loss);
    expect(io.errors).to.contain('Nothing was deleted.');
    expect(await runCountingGroup(owner.address)).to.equal('ran');
    expect(loggedChanges()).to.deep.equal(['group 200']);
    io.environment = { HEADGATE_ADMIN_TOKEN: ADMIN_TOKEN };
    await waitFor('the journal entry', async () => {
      await run(`why ${GROUP} --steps`);
      return io.output.includes(`An operator accepted the loss of ${CHANGELOG}`) || undefined;
    });
    expect(io.output).to.contain('loss accepted');
  });

  it('accepts one loss in advance, says when that expires, and deletes nothing', async () => {
    const command = `accept-loss ${GROUP} --topic ${CHANGELOG} --topic in`;
    expect(await run(command), io.errors).to.equal(0);
    expect(io.output).to.match(
      /^orders-counts-changelog \(changelog, in advance\)\n.+\n {2}An unused acceptance expires at 2\S+Z\.\nin \(input, in advance\)\n/,
    );

    const before = new Map(deployment.cluster.topics);
    expect(await run(`${command} --execute --json`), io.errors).to.equal(0);
    const { losses, ...rest }: AcceptLossResponse = JSON.parse(io.output);
    expect(rest).to.deep.equal({ groupId: GROUP, executed: true });
    expect(losses.map(({ topic, role, isLost }) => [topic, role, isLost])).to.deep.equal([
      [CHANGELOG, 'changelog', false],
      ['in', 'input', false],
    ]);
    expect(losses[0]?.expiresAtMs).to.be.closeTo(Date.now() + WEEK_MS, 60_000);
    expect(deployment.cluster.topics).to.deep.equal(before);

    deployment.cluster.topics.delete(CHANGELOG);
    expect(await runCountingGroup(owner.address)).to.equal('ran');
    deployment.cluster.topics.delete(CHANGELOG);
    expect(await runCountingGroup(owner.address)).to.contain('A changelog was deleted');
  });

  it('changes nothing for an unknown group or topic, without a refusal, or with a wrong token', async () => {
    const before = knownTopics();
    const command = `accept-loss ${GROUP} --topic ${CHANGELOG} --execute`;
    expect(await run(`${command} --topic other`)).to.equal(1);
    expect(io.errors).to.contain('does not use the topic "other". Nothing was changed.');
    expect(await run('accept-loss nobody --topic in --execute')).to.equal(1);
    expect(io.errors).to.contain('Cannot find streams group "nobody"');
    expect(owner.coordinator.view('nobody') ?? other.coordinator.view('nobody')).to.equal(
      undefined,
    );
    expect(await run(`accept-loss ${GROUP} --execute --json`), io.errors).to.equal(0);
    expect(JSON.parse(io.output)).to.deep.equal({ groupId: GROUP, executed: false, losses: [] });
    expect(io.errors).to.equal(
      'Nothing was changed, because group "orders" is not refused for a loss. Headgate forgets the refusal of a new version when it restarts or the old version starts again, so start the new one once more, or name the topics with --topic.\n',
    );
    for (const token of [groupToken(new Secret(ADMIN_TOKEN), 'billing'), READ_TOKEN, '']) {
      io.environment = { HEADGATE_ADMIN_TOKEN: token };
      expect(await run(command)).to.equal(1);
    }
    expect(io.errors).to.contain("Pass the group's token or the value of admin.token");
    expect(knownTopics()).to.deep.equal(before);
    expect(loggedChanges()).to.deep.equal([
      'admin 404',
      'admin 404',
      'admin 200',
      'group 401',
      'read-only 403',
      'none 401',
    ]);
  });
});

describe('groups accept-loss on a standalone server', () => {
  it('says that there is no loss to accept', async () => {
    const server = await startInProcess({ store: 'memory' }, { processMetrics: false });
    try {
      const io = new FakeIo();
      const address = `127.0.0.1:${server.address.port}`;
      expect(await io.run('topics', 'create', 'in', '--bootstrap', address)).to.equal(0);
      await runCountingGroup(server.address);
      const response = await fetch(`${server.adminUrl}/groups/${GROUP}/accept-loss`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: '{"topics":["in"],"execute":true}',
      });
      expect(response.status).to.equal(409);
      expect(await response.json()).to.include({ code: 'notGuarded' });
    } finally {
      await server.stop();
    }
  });
});
