import { once } from 'node:events';
import { connect } from 'node:net';
import { expect } from 'chai';
import { decodeSubscription } from '../../src/ha/ownership/group-protocol.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../support/ha/instance-set.ts';
import { mainFile } from '../support/headgate-process.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import type { ClassicMember } from '../support/migration/scripted-members.ts';
import { LAST_RELEASE, releasedMainFile, skipWithoutRelease } from '../support/released-build.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { createStatefulTopics, RunningDrain } from './running-drain.ts';
import { RESOURCE_TYPE } from './scenario.ts';

const [FIRST, SECOND] = INSTANCE_HOSTS;
const HOSTS = [FIRST, SECOND];
const SHARD_COUNT = 2;
/** These groups are in different shards, so each instance relays one of them. */
const GROUP_IDS = ['a', 'b'];
const SETTINGS = {
  'offsets.topic.num.partitions': SHARD_COUNT,
  'ha.heartbeat.interval.ms': 100,
  'ha.peer.secret': 'a-secret-for-this-test',
  'group.streams.initial.rebalance.delay.ms': 0,
  'group.streams.assignment.interval.ms': 0,
};
const CONFIG = 'streams.session.timeout.ms';

describe(`a rolling upgrade from ${LAST_RELEASE}, and a rollback`, function () {
  this.timeout(120_000);
  /** Every group has a streams member and a classic member that prefer each instance. */
  const groups: { group: ScriptedGroup; classic: ClassicMember[] }[] = [];
  const connections: WireClient[] = [];
  let drains: RunningDrain[] = [];
  let cluster: FakeCluster;
  let instances: InstanceSet;
  let initialGroups: unknown;
  let sessionTimeoutMs = 45_000;

  /** Like a load balancer, falls back to another instance. */
  async function connectTo(preferred: string): Promise<WireClient> {
    const addresses = instances.bootstrapAddresses;
    const address = addresses.find(({ host }) => host === preferred) ?? addresses[0];
    const socket = connect(address ?? expect.fail('No instance is running'));
    await once(socket, 'connect');
    const client = new WireClient(socket);
    connections.push(client);
    return client;
  }

  async function describeGroups(host: string) {
    const client = await connectTo(host);
    return (await client.call('StreamsGroupDescribe', 0, { groupIds: GROUP_IDS })).groups;
  }

  /** Reads what the previous stage stored, and stores a new value, through each instance. */
  async function expectConfigsToWork(host: string): Promise<void> {
    const client = await connectTo(host);
    const resources = GROUP_IDS.map((resourceName) => ({
      resourceType: RESOURCE_TYPE.group,
      resourceName,
      configurationKeys: [CONFIG],
    }));
    const { results } = await client.call('DescribeConfigs', 4, { resources });
    expect(results.map(({ configs }) => configs[0]?.value)).to.deep.equal(
      GROUP_IDS.map(() => String(sessionTimeoutMs)),
    );
    const configs = [{ name: CONFIG, value: String(++sessionTimeoutMs) }];
    const { responses } = await client.call('IncrementalAlterConfigs', 1, {
      resources: resources.map(({ configurationKeys, ...resource }) => ({ ...resource, configs })),
    });
    expect(responses.map(({ errorCode }) => errorCode)).to.deep.equal([0, 0]);
  }

  /** Starts a drain in each shard. One of them is relayed. */
  async function startDrains(prefix: string, main: string): Promise<void> {
    drains = GROUP_IDS.map((id) => new RunningDrain(prefix + id, () => connectTo(FIRST), 2));
    await Promise.all(drains.map((drain) => drain.start(instances.adminAddress(FIRST), main)));
  }

  async function finishDrains(): Promise<void> {
    await Promise.all(drains.map((drain) => drain.finish()));
    await Promise.all(drains.splice(0).map((drain) => drain.stop()));
  }

  async function replace(host: string, build: 'new' | 'released', leader: string) {
    expect(await instances.stop(host, 'SIGTERM')).to.equal(0);
    await (build === 'new' ? instances.start(host) : instances.startReleased(host));
    await instances.settled();
    const [metadata] =
      cluster.groups.get('headgate-instances')?.members[0]?.request.protocols ?? [];
    const subscription = metadata && decodeSubscription(metadata.metadata, SHARD_COUNT);
    expect(subscription?.instance.peer.host, 'the leader').to.equal(leader);

    // The members return to their preferred instances, so that half of them are relayed.
    for (const connection of connections.splice(0)) connection.destroy();
    for (const { group, classic } of groups) await group.expectUnharmed(...classic);
    for (const each of HOSTS) {
      expect(await describeGroups(each), each).to.deep.equal(initialGroups);
      await expectConfigsToWork(each);
      await Promise.all(drains.map((drain) => drain.expectRunning(instances.adminAddress(each))));
    }
    for (const groupId of GROUP_IDS)
      expect(await instances.get(`/groups/${groupId}/migration`)).to.include({ phase: 'Hosted' });
  }

  before(async function () {
    skipWithoutRelease(this);
    cluster = await FakeCluster.open(systemClock);
    createStatefulTopics(cluster);
    const flags = Object.entries(SETTINGS).map((entry) => `--set=${entry.join('=')}`);
    instances = await InstanceSet.create({
      flags: [`--upstream=127.0.0.1:${cluster.broker(1).port}`, ...flags],
      hasBalancer: false,
    });
    for (const host of HOSTS) await instances.startReleased(host);
    await instances.settled();
    const owners = await Promise.all(GROUP_IDS.map((groupId) => instances.locate(groupId)));
    expect(owners.map(({ owner }) => owner)).to.have.members(HOSTS);
    await Promise.all(
      GROUP_IDS.map(async (groupId) => {
        const group = new ScriptedGroup({ port: 0, adminPort: 0 }, groupId, 50);
        const via = (host: string) => ({ connect: () => connectTo(host) });
        const streams = HOSTS.map((host) => group.streams(`streams-${host}`, via(host)));
        await group.sharing(...streams);
        const classic = HOSTS.map((host) => group.classic(`classic-${host}`, via(host)));
        groups.push({ group, classic });
        await group.sharing(...streams, ...classic);
      }),
    );
    await groups[0]?.group.until('stable groups', async () => {
      const described = await describeGroups(FIRST);
      initialGroups = described;
      return described.every(({ groupState }) => groupState === 'Stable');
    });
    await startDrains('upgraded-', await releasedMainFile());
  });

  afterEach(function () {
    if (this.currentTest?.isFailed()) console.log(instances.log.join('\n'));
  });

  after(async () => {
    for (const { group } of groups) group.kill();
    for (const drain of drains) await drain.stop();
    await instances?.destroy();
    await cluster?.stop();
  });

  it('keeps every member and drain with a new instance and a released leader', () =>
    replace(SECOND, 'new', FIRST));
  it('keeps every member and finishes the drains with four warm-ups once both instances are new', async () => {
    await replace(FIRST, 'new', SECOND);
    await Promise.all(drains.map((drain) => drain.expectAllWarmups()));
    await finishDrains();
  });
  it('keeps every member and a drain of four warm-ups with a released instance and a new leader', async () => {
    await startDrains('rolled-back-', mainFile);
    await Promise.all(drains.map((drain) => drain.expectAllWarmups()));
    await replace(FIRST, 'released', SECOND);
  });
  it('keeps every member and finishes the drains once both are rolled back', async () => {
    await replace(SECOND, 'released', FIRST);
    await finishDrains();
  });
});
