import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { shardOf } from '../../../machines/model/ids.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { errorName } from '../../../src/wire/errors.ts';
import { type DirectApplication, withoutLibrary } from '../../support/direct/direct-application.ts';
import { directProperties } from '../../support/direct/java-library.ts';
import { extendedSuite } from '../../support/extended.ts';
import { INSTANCE_HOSTS } from '../../support/ha/instance-set.ts';
import { applicationAcls } from '../../support/kafka/secure-cluster.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import type { TestIdentity } from '../../support/security/certificates.ts';
import { waitFor } from '../../support/wait-for.ts';
import { Rollout, WAIT } from '../direct/rollout.ts';
import { CertificateSite } from './certificate-site.ts';

const [FIRST, SECOND] = INSTANCE_HOSTS;
const SECONDS_PER_DAY = 86_400;
/** Headgate reopens an upstream connection only if it has been idle for a minute. */
const BROKER_IDLE_MS = 62_000;

async function expectIntact(app: DirectApplication): Promise<void> {
  await app.expectExactOutput();
  expect(app.events('uncaught')).to.deep.equal([]);
  await app.stop();
}

function useSite(...args: Parameters<CertificateSite['start']>): () => CertificateSite {
  let site: CertificateSite | undefined;
  before(async function () {
    requireKafka(this);
    site = new CertificateSite();
    await site.start(...args);
  });
  after(() => site?.stop());
  return () => site ?? expect.fail('The cluster has not started');
}

extendedSuite('changes to a deployment with client keys', function () {
  this.timeout(600_000);
  const currentSite = useSite(1, { 'connections.max.idle.ms': BROKER_IDLE_MS });

  it('migrates a classic application to direct mode by rolling restarts', async () => {
    const site = currentSite();
    const gateway = await site.startGateway();
    const app = await site.application('classic', site.enrol('classic'), gateway);
    const { brokers } = app.cluster;
    const classic = { 'group.protocol': 'classic' };
    const steps = [
      { ...withoutLibrary(brokers), ...classic },
      { ...withoutLibrary(gateway.bootstrap), ...classic },
      withoutLibrary(gateway.bootstrap),
      directProperties(brokers, gateway.bootstrap),
    ];
    await app.createTopics();
    await app.feed(4);
    for (const [step, config] of steps.entries()) {
      for (const name of ['a', 'b']) {
        if (step > 0) await app.close(name);
        await app.start(name, { config });
        const isRunning = async () =>
          String((await app.metrics(name, 'stream-metrics'))['state']) === 'RUNNING';
        await waitFor(`${name} to run in step ${step}`, isRunning, WAIT);
        await app.progresses();
      }
    }
    const { members } = await app.settled(2);
    expect(members.map(({ isDirect }) => isDirect)).to.deep.equal([true, true]);
    await expectIntact(app);
  });

  it('disconnects a client whose key was removed while its idle upstream connection was closed', async () => {
    const site = currentSite();
    const [kept, removed] = [site.enrol('kept'), site.clients.issue('removed')];
    const removeKey = site.addKey(removed);
    const gateway = await site.startGateway();
    const [address = expect.fail('No address')] = gateway.addresses;
    const connections = await Promise.all([kept, removed].map((id) => site.connect(id, address)));
    const fetchAll = () => connections.map((each) => each.request('Metadata', { topics: [] }));
    await Promise.all(fetchAll());
    removeKey();
    await sleep(BROKER_IDLE_MS + 5_000);
    expect(connections.map(({ isOpen }) => isOpen)).to.deep.equal([true, true]);
    const [served, refused = expect.fail('No request')] = fetchAll();
    await rejectionOf(refused);
    expect((await served)?.brokers).to.have.length(1);
    expect(gateway.log().join('\n')).to.match(/CN=removed.*Authentication failed/);
  });

  it('replaces a shared identity one instance at a time', async () => {
    const site = currentSite();
    const [owner, stranger] = [site.enrol('shared'), site.enrol('stranger')];
    await site.cluster.addAcls('headgate', applicationAcls('shared', []));
    await site.cluster.addAcls('shared', [['READ', 'GROUP', 'shared-*']]);
    const gateway = await site.createInstances(['--set', 'gateway.allow.shared.identity=true']);
    const { set } = gateway;
    await set.start(FIRST, SECOND);
    await set.settled();
    const app = await site.application('shared', owner, gateway);
    await app.run('a', 'b');
    const expectNoLoss = app.watchTasks('a', 'b');
    const withKeys = ['--set', 'gateway.allow.shared.identity=false', ...site.keysFlags];
    await set.restart(FIRST, withKeys);

    const { instances, shards } = await set.settled();
    const old = instances.find(({ peerAddress }) => peerAddress?.startsWith(SECOND));
    const groupId =
      Array.from({ length: 100 }, (_, index) => `shared-${index}`).find((id) =>
        old?.shards.includes(shardOf(id, shards.length)),
      ) ?? expect.fail('The instance with the shared identity has no shard');
    const heartbeat = async (identity: TestIdentity, host: string) => {
      const { port } = gateway.addresses[0] as HostPort;
      const connection = await site.connect(identity, { host, port });
      const request = { groupId, memberId: 'm', memberEpoch: 1 };
      return errorName((await connection.request('StreamsGroupHeartbeat', request)).errorCode);
    };
    const withSharedIdentity = await heartbeat(stranger, SECOND);
    expect(withSharedIdentity).to.match(/^(GROUP_ID_NOT_FOUND|UNKNOWN_MEMBER_ID)$/);
    expect([await heartbeat(owner, FIRST), await heartbeat(stranger, FIRST)]).to.deep.equal([
      withSharedIdentity,
      'GROUP_AUTHORIZATION_FAILED',
    ]);

    await app.progresses();
    await set.restart(SECOND, withKeys);
    await set.settled();
    await app.start('c');
    await app.settled(3);
    expectNoLoss();
    await expectIntact(app);
  });
});

extendedSuite('client keys with three brokers', function () {
  this.timeout(600_000);
  const currentSite = useSite(3);

  it("keep applications running through the renewal of Headgate's keys and of their own certificates", async () => {
    const site = currentSite();
    const lifetimeSeconds = 100;
    const expiresAtMs = Date.now() + lifetimeSeconds * 1_000;
    const shortLived = { validDays: [-1, lifetimeSeconds / SECONDS_PER_DAY] } as const;
    const ids = ['direct', 'proxied'];
    const removals = ids.map((id) => site.addKey(site.clients.issue(id, shortLived)));
    const gateway = await site.startGateway();
    const apps = await Promise.all(
      ids.map((id) => {
        const config = id === 'direct' ? {} : withoutLibrary(gateway.bootstrap);
        return site.application(id, site.clients.issue(id), gateway, { config });
      }),
    );
    const inEach = (work: (app: DirectApplication) => Promise<unknown>) =>
      Promise.all(apps.map(work));
    await inEach((app) => app.run('a'));
    const members = () =>
      inEach(async (app) => (await app.settled(1)).members.map(({ memberId }) => memberId));
    const before = await members();

    for (const id of ids) site.enrol(id);
    await sleep(expiresAtMs - Date.now());
    // Each restart makes the clients of that broker connect again, with the renewed key.
    for (const brokerId of [1, 2, 3]) {
      if (brokerId === 2) for (const remove of removals) remove();
      await (brokerId === 3 ? site.cluster.kill(brokerId) : site.cluster.restart(brokerId));
      await inEach((app) => app.progresses());
    }
    expect(await members()).to.deep.equal(before);

    await inEach(async (app) => {
      await app.start('b', { clientConfig: site.properties(site.clients.issue(app.id)) });
      await app.settled(2);
      await new Rollout(app, gateway).drain(['a']);
      await app.close('a');
      await app.progresses();
    });
    await inEach(expectIntact);
    expect(gateway.log().filter((line) => line.includes('"credentials"'))).to.deep.equal([]);
  });
});
