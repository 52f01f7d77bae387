import { existsSync, readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { FakeIo } from '../support/fake-io.ts';
import { projectRoot } from '../support/oracle.ts';
import {
  closeCoordinators,
  createTopics,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { waitFor } from '../support/wait-for.ts';

const NO_ADDRESS = { host: '', port: 0 };

/** Assigns every task to the last member, but throws if the group id starts with "failing". */
const MODULE = `
export default ({ groupId, tasks, members }) => {
  if (groupId.startsWith('failing')) throw new Error('out of ideas');
  return { [members.at(-1).memberId]: { active: tasks.map(({ taskId }) => taskId) } };
};
`;

const REASON = /out of ideas \(at .*own\.mjs:3:\d+\)/;

describe('a coordinator with a custom assignor', () => {
  let folder: string;
  let coordinator: OpenCoordinator;
  let io: FakeIo;

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'headgate-'));
    await writeFile(join(folder, 'own.mjs'), MODULE);
    coordinator = await openCoordinator(join(folder, 'data'), {
      'assignors.modules': `own=${join(folder, 'own.mjs')}`,
    });
    await createTopics(coordinator.connection, { in: 4 });
  });

  after(async () => {
    await closeCoordinators();
    await rm(folder, { recursive: true });
  });

  beforeEach(() => {
    io = new FakeIo();
  });

  const bootstrap = () => ['--bootstrap', formatHostPort(coordinator.running.address)];
  const admin = () => ['--admin', formatHostPort(coordinator.running.adminAddress ?? NO_ADDRESS)];

  /** Joins two members in turn and returns the partitions that each finally owns. */
  async function joinTwoMembers(groupId: string): Promise<readonly (readonly number[])[]> {
    const [a, b] = ['A', 'B'].map(
      (memberId) =>
        new ScriptedMember(coordinator.connection, {
          groupId,
          memberId,
          processId: `p${memberId}`,
          topics: ['in'],
        }),
    ) as [ScriptedMember, ScriptedMember];
    await a.join();
    await a.acknowledge();
    await b.join();
    await a.heartbeat();
    await a.acknowledge();
    await b.heartbeat();
    await b.acknowledge();
    return [a, b].map(({ owned }) => owned.activeTasks.flatMap(({ partitions }) => partitions));
  }

  const select = (groupId: string, name: string) =>
    io.run(
      ...['groups', 'config', groupId, '--set', `streams.assignor.name=${name}`],
      ...bootstrap(),
    );

  it('uses and shows the assignor for groups that select it', async () => {
    expect(await select('working', 'own')).to.equal(0);
    expect(await joinTwoMembers('working')).to.deep.equal([[], [0, 1, 2, 3]]);
    await io.run('groups', 'describe', 'working', ...bootstrap(), ...admin());
    expect(io.output).to.match(/^working .* own +Stable /m);
    expect(io.output).to.not.contain('Assigned by');
    expect(JSON.parse(await coordinator.get('/groups/working/state'))).to.include({
      standIn: null,
    });
  });

  it('is documented with examples that select only enabled assignors', () => {
    const page = readFileSync(join(projectRoot, 'docs/reference/assignors.md'), 'utf8');
    const section = page.split(/^## /m).find((text) => text.startsWith('Custom assignors')) ?? '';
    const findAll = (pattern: RegExp) =>
      [...section.matchAll(pattern)].map(([, text = '']) => text);
    const lists = findAll(/group\.streams\.assignors=([\w,]+)/g).map((text) => text.split(','));
    const selected = [...new Set(findAll(/--set streams\.assignor\.name=(\w+)/g))];
    expect(selected).to.deep.equal(['nvme_first', 'highly_available']);
    expect(lists).to.have.lengthOf.at.least(1);
    for (const list of lists) expect(list).to.include.members(selected);
  });

  it('rejects an unknown assignor name', async () => {
    expect(await select('working', 'owned')).to.equal(1);
    expect(io.output + io.errors).to.contain(
      'is "owned", expected one of sticky, balanced, highly_available, own',
    );
  });

  it('falls back on failure and reports it in describe, the journal and the metrics', async () => {
    expect(await select('failing', 'own')).to.equal(0);
    expect(await joinTwoMembers('failing')).to.deep.equal([
      [0, 1],
      [2, 3],
    ]);
    const expected = new RegExp(
      `[Aa]ssigned by sticky, because the custom assignor own failed: ${REASON.source}`,
    );
    await io.run('groups', 'describe', 'failing', ...bootstrap(), ...admin());
    expect(io.output)
      .to.match(/^failing .* own +Stable /m)
      .and.match(expected);
    await io.run('groups', 'why', 'failing', '--steps', ...admin());
    expect(io.output).to.match(expected);
    const { standIn } = JSON.parse(await coordinator.get('/groups/failing/state'));
    expect(standIn.reason).to.match(REASON);
    expect({ ...standIn, reason: '' }).to.deep.equal({
      assignor: 'sticky',
      insteadOf: 'own',
      fault: 'threw',
      reason: '',
    });
    expect(await coordinator.get('/metrics')).to.match(
      /^headgate_assignor_fallbacks_total{assignor="own",reason="threw"} 2$/m,
    );
  });

  it('saves the failing problem for replay and names the file in the journal', async () => {
    await io.run('groups', 'why', 'failing', '--steps', ...admin());
    const [, file = ''] = /; the problem is in (\S+-failing-threw\.json)$/m.exec(io.output) ?? [];
    expect(file).to.contain(join(folder, 'data', 'problems'));
    await waitFor('the problem file', () => existsSync(file));
    const replay = ['assign', '--problem', file, '--module', `own=${join(folder, 'own.mjs')}`];
    expect(await io.run(...replay)).to.equal(1);
    // The epoch is absent if the run finishes before the group's first commit.
    expect(io.output).to.match(
      /^Group failing(?: at epoch \d+)?: 4 tasks, .*\nSaved at .* after an assignor failure \(threw\): .*out of ideas/,
    );
    expect(io.errors).to.match(/^Assignor own failed: .*out of ideas/);
    expect(await io.run(...replay, '--assignor', 'sticky')).to.equal(0);
    expect(io.output).to.match(/^TASK +ROLE +FROM +TO +REASON\n0_0 +active +- +A /m);
    expect(await io.run('assign', '--problem', file)).to.equal(2);
    expect(io.errors).to.contain('Cannot run assignor "own": ');
  });

  it('reports a missing assignor after a restart without starting a rebalance', async () => {
    const groupId = 'missing-assignor';
    const data = join(folder, 'other-data');
    const first = await openCoordinator(data, {
      'assignors.modules': `own=${join(folder, 'own.mjs')}`,
    });
    await createTopics(first.connection, { in: 4 });
    const firstBootstrap = ['--bootstrap', formatHostPort(first.running.address)];
    const set = ['groups', 'config', groupId, '--set', 'streams.assignor.name=own'];
    expect(await io.run(...set, ...firstBootstrap)).to.equal(0);
    const before = new ScriptedMember(first.connection, { groupId, topics: ['in'] });
    await before.join();
    await before.acknowledge();
    const epochOf = async (instance: OpenCoordinator) =>
      JSON.parse(await instance.get(`/groups/${groupId}/state`)).groupEpoch;
    const epoch = await epochOf(first);
    await first.close();

    const second = await openCoordinator(data);
    expect(second.log.lines.map(({ text }) => text)).to.include(
      'Group setting: streams.assignor.name is "own", which is not registered: using the default assignor',
    );
    expect(await epochOf(second)).to.equal(epoch);
    const newMember = new ScriptedMember(second.connection, { groupId, topics: ['in'] });
    await newMember.join();
    const expected =
      'by sticky, because the configured assignor own is not registered: ' +
      'it is not among the assignors that this coordinator was started with';
    const admin = ['--admin', formatHostPort(second.running.adminAddress ?? NO_ADDRESS)];
    const bootstrap = ['--bootstrap', formatHostPort(second.running.address)];
    await io.run('groups', 'describe', groupId, ...bootstrap, ...admin);
    expect(io.output).to.contain(expected);
    // The journal entry is written only after the assignment analysis.
    await waitFor('the journal entry', async () =>
      (await second.get(`/groups/${groupId}/journal?word=own`)).includes('target ready'),
    );
    await io.run('groups', 'why', groupId, '--steps', ...admin);
    expect(io.output).to.contain(expected);
    await io.run('groups', 'config', groupId, ...bootstrap);
    expect(io.output).to.match(
      /^streams\.assignor\.name +own +group \(not available; using sticky instead\)$/m,
    );
    expect(await second.get('/metrics')).to.match(
      /^headgate_assignor_fallbacks_total{assignor="own",reason="missing"} 1$/m,
    );
    await second.close();
  });

  it('retries a failed assignor when the group selects it again, but not on idle heartbeats', async () => {
    const groupId = 'failing, too';
    await select(groupId, 'own');
    const failureCount = async () =>
      Number(
        /^headgate_assignor_fallbacks_total{assignor="own",reason="threw"} (\d+)$/m.exec(
          await coordinator.get('/metrics'),
        )?.[1],
      );
    const before = await failureCount();
    const member = new ScriptedMember(coordinator.connection, { groupId, topics: ['in'] });
    const acknowledging = { pause: () => member.acknowledge() };
    const reachEpoch = (epoch: number) =>
      waitFor(`epoch ${epoch}`, () => member.memberEpoch >= epoch, acknowledging);
    await member.join();
    await reachEpoch(1);
    await waitFor('the failure', async () => (await failureCount()) !== before, acknowledging);
    const epoch = member.memberEpoch;
    await member.heartbeat();
    await member.heartbeat();
    expect([await failureCount(), member.memberEpoch]).to.deep.equal([before + 1, epoch]);
    await select(groupId, 'sticky');
    await reachEpoch(epoch + 1);
    expect(await failureCount()).to.equal(before + 1);
    await select(groupId, 'own');
    await reachEpoch(epoch + 2);
    expect(await failureCount()).to.equal(before + 2);
    expect(member.assigned).to.deep.equal(member.owned);
  });

  it('stops reporting the fallback after a successful assignment', async () => {
    expect(await select('failing', 'sticky')).to.equal(0);
    const member = new ScriptedMember(coordinator.connection, {
      groupId: 'failing',
      topics: ['in'],
    });
    await member.join();
    await io.run('groups', 'describe', 'failing', ...bootstrap(), ...admin());
    expect(io.output)
      .to.match(/^failing .* sticky /m)
      .and.not.contain('Assigned by');
  });
});
