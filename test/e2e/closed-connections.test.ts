import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { JournalEntry } from '../../actors/ports.ts';
import { shardOf } from '../../machines/model/ids.ts';
import { heartbeatErrorResponse } from '../../machines/state/commands.ts';
import { systemClock } from '../../src/lib/clock.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { RESOURCE_TYPES } from '../../src/server/handlers/config-resources.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../support/ha/instance-set.ts';
import { SimulatedMember } from '../support/machines/simulated-member.ts';
import { STATEFUL } from '../support/machines/topology-samples.ts';
import { skipWithoutRelease } from '../support/released-build.ts';
import {
  closeCoordinators,
  createTopics,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const TIMEOUT_MS = 2_000;
const PAUSE_MS = 100;
const TOPICS = { in: 2, 'app-store-changelog': 2 };
const SETTINGS = {
  'group.streams.min.heartbeat.interval.ms': '1000',
  'group.streams.heartbeat.interval.ms': '1000',
  'group.streams.disconnect.timeout.ms': String(TIMEOUT_MS),
  'group.streams.num.standby.replicas': '1',
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.streams.assignment.interval.ms': '0',
};

/** A member on a socket of its own, which sends heartbeats for as long as the socket is open. */
type SocketMember = { readonly client: WireClient; readonly member: SimulatedMember };
type Origin = { readonly software?: string; readonly memberId?: string };
type Get = <T>(path: string) => Promise<T>;

const clients: WireClient[] = [];

async function startMember(
  address: HostPort,
  groupId: string,
  processId: string,
  { software = 'apache-kafka-java', memberId = processId }: Origin = {},
): Promise<SocketMember> {
  const socket = connect(address);
  await once(socket, 'connect');
  const client = new WireClient(socket);
  clients.push(client);
  await client.call('ApiVersions', 3, { clientSoftwareName: software, clientSoftwareVersion: '1' });
  const member = new SimulatedMember(memberId, processId, STATEFUL);
  const run = async () => {
    while (!client.isClosed) {
      const request = { ...member.request('told'), ...member.offsetReport(0), groupId };
      const response = await client.call('StreamsGroupHeartbeat', 1, request);
      const { errorCode, memberEpoch, activeTasks, standbyTasks, warmupTasks } = response;
      const assignment = { memberEpoch, activeTasks, standbyTasks, warmupTasks };
      if (errorCode === 0)
        member.receive({ ...heartbeatErrorResponse('NONE', null), ...assignment });
      await sleep(PAUSE_MS);
    }
  };
  // A call fails only if its connection has closed.
  run().catch(() => {});
  return { client, member };
}

/** Starts two processes that each have a task and a standby, and returns the one named `a`. */
async function startGroup(groupId: string, a: HostPort, b = a, origin?: Origin) {
  const members = await Promise.all([
    startMember(a, groupId, 'a', origin),
    startMember(b, groupId, 'b'),
  ]);
  const hasTasks = ({ member: { assigned } }: SocketMember) =>
    assigned.active[0]?.partitions.length === 1 && assigned.standby.length === 1;
  await waitFor(`the tasks of ${groupId}`, async () => members.every(hasTasks) || undefined);
  await sleep(3 * PAUSE_MS);
  return members[0].client;
}

async function entriesOf(get: Get, groupId: string): Promise<readonly JournalEntry[]> {
  return (await get<{ entries: JournalEntry[] }>(`/groups/${groupId}/journal`)).entries;
}

async function removalsOf(get: Get, groupId: string): Promise<string[]> {
  return (await entriesOf(get, groupId))
    .flatMap(({ events = [] }) => events)
    .filter((event) => event.type === 'memberRemoved')
    .map(({ member, reason }) => `${member.memberId} ${reason}`);
}

async function expectRemoval(get: Get, groupId: string, reason = 'disconnected'): Promise<void> {
  await waitFor(`a removal in ${groupId}`, async () => (await removalsOf(get, groupId))[0]);
  expect(await removalsOf(get, groupId), groupId).to.deep.equal([`a ${reason}`]);
}

async function expectNoRemoval(get: Get, groupId: string): Promise<void> {
  await sleep(TIMEOUT_MS + 1_000);
  expect(await removalsOf(get, groupId), groupId).to.deep.equal([]);
}

describe('closed connections', function () {
  this.timeout(120_000);
  afterEach(() => {
    for (const client of clients.splice(0)) client.destroy();
  });

  describe('of a standalone coordinator', () => {
    let folder: string;
    let server: OpenCoordinator;
    const get: Get = async (path) => JSON.parse(await server.get(path));

    before(async () => {
      folder = await mkdtemp(join(tmpdir(), 'headgate-'));
      server = await openCoordinator(folder, SETTINGS);
      await createTopics(server.connection, TOPICS);
    });
    after(async () => {
      await closeCoordinators();
      await rm(folder, { recursive: true, force: true });
    });

    it('end a session only if a Java client has closed or reset them', async () => {
      const { address } = server.running;
      const configs = [{ name: 'streams.disconnect.timeout.ms', value: '-1' }];
      await server.connection.request('IncrementalAlterConfigs', {
        resources: [{ resourceType: RESOURCE_TYPES.group, resourceName: 'off', configs }],
      });
      const [fin, reset, restart, badFrame, library, off] = await Promise.all([
        startGroup('fin', address),
        startGroup('reset', address),
        startGroup('restart', address),
        startGroup('bad-frame', address),
        startGroup('library', address, address, { software: 'headgate' }),
        startGroup('off', address),
      ]);
      for (const client of [fin, restart, library, off]) client.socket.end();
      reset.socket.resetAndDestroy();
      badFrame.write(Buffer.from([0xff, 0xff, 0xff, 0xff]));
      await restart.closed;
      await startMember(address, 'restart', 'a', { memberId: 'a2' });
      await Promise.all([
        expectRemoval(get, 'fin'),
        expectRemoval(get, 'reset'),
        expectRemoval(get, 'restart', 'restarted'),
        ...['bad-frame', 'library', 'off'].map((groupId) => expectNoRemoval(get, groupId)),
      ]);
    });

    it('are not needed with a takeover timeout, unless the group says why the process stays', async () => {
      const { address } = server.running;
      const configs = [{ name: 'streams.takeover.timeout.ms', value: '6000' }];
      await server.connection.request('IncrementalAlterConfigs', {
        resources: ['frozen', 'frozen-library'].map((resourceName) => ({
          resourceType: RESOURCE_TYPES.group,
          resourceName,
          configs,
        })),
      });
      const frozen = await Promise.all([
        startGroup('frozen', address),
        startGroup('frozen-library', address, address, { software: 'headgate' }),
      ]);
      for (const { socket } of frozen) socket.pause();
      const finding = (groupId: string, text: RegExp) =>
        waitFor(`${text} in ${groupId}`, async () =>
          (await server.get(`/api/group?group=${groupId}`)).match(text)?.at(0),
        );
      await finding('frozen', /is removed in [^"]+ if standbys can take over/);
      await expectRemoval(get, 'frozen', 'silent');
      await finding(
        'frozen-library',
        /beyond the takeover timeout because it has a member that is not a Java/,
      );
      expect(await removalsOf(get, 'frozen-library')).to.deep.equal([]);
    });
  });

  describe('of several instances', () => {
    const [OWNER, RECEIVER, RELEASED] = INSTANCE_HOSTS;
    let cluster: FakeCluster;
    let instances: InstanceSet;
    const get: Get = (path) => instances.get(path);
    const at = (host: string) =>
      instances.bootstrapAddresses.find((address) => address.host === host) ?? expect.fail(host);

    /** Returns a group id whose shard is on the instance. */
    async function groupOn(host: string, prefix: string): Promise<string> {
      const view = await instances.settled();
      const { shards = [] } = view.instances.find((row) => row.peerAddress?.startsWith(host)) ?? {};
      const ids = Array.from({ length: 100 }, (_, index) => `${prefix}-${index}`);
      return ids.find((id) => shards.includes(shardOf(id, view.shards.length))) ?? expect.fail();
    }

    before(async () => {
      cluster = await FakeCluster.open(systemClock, 2);
      for (const [name, partitions] of Object.entries(TOPICS)) cluster.setTopic(name, partitions);
      const settings = {
        ...SETTINGS,
        'offsets.topic.num.partitions': 3,
        'ha.heartbeat.interval.ms': 100,
        'ha.peer.secret': 'a-secret-for-this-test',
        'upstream.metadata.poll.ms': 200,
        'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
      };
      const flags = Object.entries(settings).map((entry) => `--set=${entry.join('=')}`);
      instances = await InstanceSet.create({ flags, hasBalancer: false });
      await instances.start(OWNER, RECEIVER);
    });
    afterEach(function () {
      if (this.currentTest?.isFailed()) console.log(instances.log.join('\n'));
    });
    after(async () => {
      await instances?.destroy();
      await cluster?.stop();
    });

    async function startGroupOn(owner: string, receiver: string, prefix: string) {
      const groupId = await groupOn(owner, prefix);
      const client = await startGroup(groupId, at(receiver), at(owner));
      return { groupId, client };
    }

    it('count only if the instance that held them says that the client closed them', async function () {
      skipWithoutRelease(this);
      await instances.startReleased(RELEASED);
      const [closed, aborted, fromRelease, toRelease] = await Promise.all([
        startGroupOn(OWNER, RECEIVER, 'closed'),
        startGroupOn(OWNER, RECEIVER, 'aborted'),
        startGroupOn(OWNER, RELEASED, 'from-release'),
        startGroupOn(RELEASED, RECEIVER, 'to-release'),
      ]);
      for (const { client } of [closed, fromRelease, toRelease]) client.socket.end();
      aborted.client.write(Buffer.from([0xff, 0xff, 0xff, 0xff]));
      await Promise.all([
        ...[closed, fromRelease, toRelease].map(({ groupId }) => expectRemoval(get, groupId)),
        expectNoRemoval(get, aborted.groupId),
      ]);
      expect(instances.log.filter((line) => line.includes('Cannot relay'))).to.deep.equal([]);
    });

    it('count only once every live broker has been reachable for the timeout', async () => {
      const { groupId, client } = await startGroupOn(OWNER, OWNER, 'outage');
      const broker = await cluster.add(systemClock, 3);
      await broker.stop();
      client.socket.end();
      await waitFor('the explanation', async () =>
        (await entriesOf(get, groupId)).find(({ because }) =>
          because.some((line) => line.endsWith('the cluster was not fully reachable')),
        ),
      );
      await broker.restart();
      await expectRemoval(get, groupId);
    });

    it('stay open while the instance that holds them is frozen, which starts no takeover', async () => {
      const configs = [{ name: 'streams.takeover.timeout.ms', value: '4000' }];
      const { groupId } = await startGroupOn(OWNER, RECEIVER, 'frozen-relay');
      const resources = [{ resourceType: RESOURCE_TYPES.group, resourceName: groupId, configs }];
      const admin = new WireClient(connect(at(OWNER)));
      clients.push(admin);
      await admin.call('IncrementalAlterConfigs', 1, { resources });
      await sleep(2_000);
      instances.freeze(RECEIVER);
      await sleep(5_500);
      instances.resume(RECEIVER);
      expect(await removalsOf(get, groupId)).to.deep.equal([]);
      const lines = (await entriesOf(get, groupId)).flatMap(({ because }) => because);
      expect(lines.join('\n')).to.contain('since another Headgate instance fell silent');
    });

    it('do not count if the instance that held them has died', async () => {
      const { groupId } = await startGroupOn(OWNER, RECEIVER, 'orphaned');
      await instances.stop(RECEIVER, 'SIGKILL');
      await expectNoRemoval(get, groupId);
    });
  });
});
