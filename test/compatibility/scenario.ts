import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { RequestInput } from '../../src/wire/apis.ts';
import { LATEST } from '../../src/wire/messages/list-offsets.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { waitFor } from '../support/wait-for.ts';
import { SERVER_WAIT, type Server, type Settings } from './build.ts';

export type Mode = 'standalone' | 'gateway';
type Heartbeat = RequestInput<'StreamsGroupHeartbeat'>;

export const RESOURCE_TYPE = { topic: 2, broker: 4, group: 32 };
export const GROUPS = ['orders', 'fallback', 'not-ready', 'expired'];
export const STATELESS_TOPOLOGY = {
  epoch: 1,
  subtopologies: [{ subtopologyId: '0', sourceTopics: ['input'] }],
};

/** Provides a temporary directory and server settings; a gateway also gets a fake cluster. */
export async function withDeployment<T>(
  mode: Mode,
  work: (settings: Settings, dataDir: string, cluster: FakeCluster | undefined) => Promise<T>,
): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'headgate-'));
  const cluster = mode === 'gateway' ? await FakeCluster.open(new ManualClock(), 2) : undefined;
  try {
    cluster?.setTopic('input', 4);
    cluster?.setTopic('changelog', 4);
    for (const broker of cluster?.brokers ?? []) {
      broker.on('DescribeConfigs', ({ resources }) => ({ results: resources }));
      // The changelogs are as large as the members report, so their tasks need warm-ups.
      broker.on('ListOffsets', ({ topics }) => ({
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex, timestamp }) => ({
            partitionIndex,
            offset: timestamp === LATEST ? 90_000n : 0n,
          })),
        })),
      }));
      broker.on('IncrementalAlterConfigs', ({ resources }) => ({ responses: resources }));
    }
    await writeFile(join(folder, 'faulty.mjs'), 'export default () => 42;');
    const settings = {
      'data.dir': join(folder, 'data'),
      ...(cluster && { 'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}` }),
      'assignors.modules': `faulty=${join(folder, 'faulty.mjs')}`,
      'assignor.threads': 1,
      'group.streams.initial.rebalance.delay.ms': 0,
      'group.streams.min.session.timeout.ms': 1,
      'group.streams.min.heartbeat.interval.ms': 1,
      // The results must depend neither on the machine's speed nor on the age of the fixtures.
      'assignor.answer.wait.ms': 30_000,
      'assignor.module.timeout.ms': 30_000,
      'group.streams.session.timeout.ms': 600_000,
      'group.streams.max.session.timeout.ms': 600_000,
      'journal.retention.ms': Number.MAX_SAFE_INTEGER,
      'offsets.retention.minutes': 2 ** 31 - 1,
    };
    return await work(settings, settings['data.dir'], cluster);
  } finally {
    await cluster?.stop();
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Creates every kind of stored data and takes groups through the states that have optional keys.
 * Returns the responses of the state and problem routes after each heartbeat.
 */
export async function runScenario(server: Server, mode: Mode, { failAssignor = true } = {}) {
  const { client, get } = server;
  const states: unknown[] = [];
  const problems: unknown[] = [];
  const joinGroup = async (groupId: string, memberId: string, fields: Heartbeat = {}) => {
    const send = createMember(server, { groupId, memberId, instanceId: fields.instanceId ?? null });
    const heartbeat = async (request: Heartbeat = {}) => {
      await send(request);
      // A gateway measures the changelogs first, and starts the warm-ups at a later heartbeat.
      await waitFor(
        'the changelog sizes',
        async () => {
          const state = JSON.stringify(await get(`/groups/${groupId}/state`));
          if (!state.includes('"measuring"')) return true;
          await send({});
          return false;
        },
        SERVER_WAIT,
      );
      states.push(await get(`/groups/${groupId}/state`));
      problems.push(await get(`/groups/${groupId}/problem`));
    };
    const defaults = { processId: `process-${memberId}`, rebalanceTimeoutMs: 600_000 };
    await heartbeat({ ...defaults, topology: topology('input'), clientTags: [], ...fields });
    return heartbeat;
  };
  const waitForText = (path: string, text: string) =>
    waitFor(
      `${text} in ${path}`,
      async () => JSON.stringify(await get(path)).includes(text),
      SERVER_WAIT,
    );
  const waitForFigures = (group: string) =>
    waitForText(`/groups/${group}/state`, '"targetFigures":{');

  if (mode === 'standalone') {
    await createTopics(server);
    await configure(server, 'topic', 'input', { 'retention.ms': 12345 });
  }
  await configure(server, 'broker', '', { 'group.streams.assignment.interval.ms': 0 });
  await configure(server, 'group', 'orders', {
    'streams.assignor.name': 'balanced',
    'streams.num.standby.replicas': 1,
    'streams.num.warmup.replicas': 1,
    'streams.rack.aware.assignment.tags': 'zone',
  });
  for (const groupId of ['orders', 'offsets-only']) {
    const offset = { committedOffset: 2n ** 53n + 1n, committedLeaderEpoch: 3 };
    const partitions = [{ partitionIndex: 1, committedMetadata: 'note', ...offset }];
    await client.call('OffsetCommit', 8, { groupId, topics: [{ name: 'input', partitions }] });
  }

  // A static member owns all tasks. A second member warms up, catches up and takes some over.
  const a = await joinGroup('orders', 'a', {
    instanceId: 'instance-a',
    rackId: 'rack-a',
    userEndpoint: { host: 'a.example', port: 8080 },
    clientTags: [{ key: 'zone', value: 'east' }],
  });
  await waitForFigures('orders');
  await a(progress(90_000n));
  const clientTags = [{ key: 'zone', value: 'west' }];
  const b = await joinGroup('orders', 'b', { clientTags, ...progress(0n) });
  await waitForFigures('orders');
  await a();
  await b(progress(10n));
  await b(progress(90_000n));
  for (const heartbeat of [a, b, a, b, a, b]) await heartbeat();
  // A third member lacks the tag. The group is left in the middle of this rebalance.
  const c = await joinGroup('orders', 'c', progress(0n));
  await waitForFigures('orders');
  for (const heartbeat of [a, b, c]) await heartbeat();

  // A new target turns a warm-up into a standby. In a gateway, the first group has none by then.
  if (mode === 'gateway') {
    await configure(server, 'group', 'warming', { 'streams.assignor.name': 'balanced' });
    const x = await joinGroup('warming', 'x');
    const z = await joinGroup('warming', 'z');
    for (const heartbeat of [x, z]) await heartbeat();
    await configure(server, 'group', 'warming', { 'streams.num.standby.replicas': 2 });
    await joinGroup('warming', 'y');
    await waitForFigures('warming');
  }

  // A custom assignor fails, the topology is upgraded, and a static member leaves temporarily.
  await configure(server, 'group', 'fallback', {
    'streams.assignor.name': failAssignor ? 'faulty' : 'sticky',
  });
  const d = await joinGroup('fallback', 'd', { instanceId: 'instance-d' });
  await waitForFigures('fallback');
  await joinGroup('fallback', 'e', { topology: { ...topology('input'), epoch: 2 } });
  await waitForFigures('fallback');
  await d({ memberEpoch: -2, shutdownApplication: true });

  await joinGroup('not-ready', 'f', { topology: topology('missing') });

  await configure(server, 'group', 'expired', {
    'streams.heartbeat.interval.ms': 1,
    'streams.session.timeout.ms': 50,
  });
  await joinGroup('expired', 'g', { topology: topology('missing') });
  await waitForText('/groups/expired/journal', '"session expired"');
  states.push(await get('/groups/expired/state'));
  return { states, problems };
}

/** Creates the topics of {@link topology} in a standalone server, unless they exist. */
export async function createTopics({ client }: Server): Promise<void> {
  const configs = [{ name: 'cleanup.policy', value: 'compact' }];
  const topic = { numPartitions: 4, replicationFactor: 1, configs };
  const topics = ['input', 'changelog'].map((name) => ({ name, ...topic }));
  await client.call('CreateTopics', 7, { topics });
}

/** Returns a function that sends a heartbeat acknowledging the member's latest assignment. */
export function createMember({ client }: Server, identity: Heartbeat) {
  let state: Heartbeat = { memberEpoch: 0, activeTasks: [], standbyTasks: [], warmupTasks: [] };
  return async (fields: Heartbeat) => {
    const request = { ...identity, ...state, ...fields };
    const response = await client.call('StreamsGroupHeartbeat', 1, request);
    expect(response.errorCode, response.errorMessage ?? 'heartbeat').to.equal(0);
    const { memberEpoch, activeTasks, standbyTasks, warmupTasks } = response;
    state = {
      ...state,
      memberEpoch,
      ...(activeTasks && { activeTasks, standbyTasks, warmupTasks }),
    };
  };
}

/** Sends the heartbeats until the group is stable, and as many members have active tasks. */
export async function waitForShares(
  { client }: Server,
  groupId: string,
  heartbeats: readonly (() => Promise<void>)[],
): Promise<void> {
  await waitFor(
    `a stable group in which ${heartbeats.length} members have active tasks`,
    async () => {
      for (const heartbeat of heartbeats) await heartbeat();
      const [group] = (await client.call('StreamsGroupDescribe', 0, { groupIds: [groupId] }))
        .groups;
      const owners = group?.members.filter(({ assignment }) => assignment.activeTasks.length > 0);
      return group?.groupState === 'Stable' && owners?.length === heartbeats.length;
    },
    SERVER_WAIT,
  );
}

export async function configure(
  { client }: Server,
  type: keyof typeof RESOURCE_TYPE,
  resourceName: string,
  values: Settings,
): Promise<void> {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value: String(value) }));
  const resources = [{ resourceType: RESOURCE_TYPE[type], resourceName, configs }];
  const { responses } = await client.call('IncrementalAlterConfigs', 1, { resources });
  expect(responses[0]?.errorCode, responses[0]?.errorMessage ?? type).to.equal(0);
}

export function topology(source: string) {
  const topicConfigs = [{ key: 'cleanup.policy', value: 'compact' }];
  const stateChangelogTopics = [{ name: 'changelog', topicConfigs }];
  return {
    epoch: 1,
    subtopologies: [{ subtopologyId: '0', sourceTopics: [source], stateChangelogTopics }],
  };
}

export function progress(restoredOffset: bigint): Heartbeat {
  const allTasksAt = (offset: bigint) =>
    [0, 1, 2, 3].map((partition) => ({ subtopologyId: '0', partition, offset }));
  return { taskOffsets: allTasksAt(restoredOffset), taskEndOffsets: allTasksAt(90_000n) };
}
