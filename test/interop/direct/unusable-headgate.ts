/** Scenarios in which the only instance is unreachable, slow or started with the wrong settings. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  type Cluster,
  type DirectApplication,
  type Options,
  PARTITIONS,
  SLOW_FEED,
} from '../../support/direct/direct-application.ts';
import { becomeBorrowers } from '../../support/direct/faults.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { TrafficMeter } from '../../support/gateway/traffic-meter.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { freePorts } from '../../support/oracle.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';
import { Balancer } from './balancer.ts';
import { EOS, OUTAGE_MS, type Scenario } from './scenarios.ts';

const MARKED = { keyPrefix: 'marked', count: 100, keys: 100, perSecond: 10 };
const RETURN_AFTER_CLOSE_MS = 3_000;
const RESPONSE_DELAY_MS = 10_000;
const WRONG_START_MS = 20_000;
/** A waiting thread tries again about once a second. */
const RETRIES_MS = 5_000;
/** A leave that waited for Headgate would take 30 s. */
const CLOSE_MS_MAX = 20_000;

const set = (...settings: readonly string[]) => settings.flatMap((entry) => ['--set', entry]);
const NO_MIGRATIONS = set('group.streams.migration.policy=disabled');

/** Duplicates could hide a loss in the counts, so the marked records have a key each. */
async function markedWithoutOutput(app: DirectApplication): Promise<readonly string[]> {
  const { keys } = await app.digest();
  const marked = Array.from({ length: MARKED.count }, (_, index) => `marked${index}`);
  return marked.filter((key) => keys[key] === undefined);
}

export function closeDuringOutage(id: string): Scenario {
  return {
    id,
    title: 'loses no record of an at-least-once instance that closes after its removal',
    // No regular commit may stop the thread before the library does.
    options: { config: { 'commit.interval.ms': 600_000 } },
    flags: set(
      'group.streams.min.session.timeout.ms=10000',
      'group.streams.session.timeout.ms=10000',
    ),
    async run(app, gateway) {
      await app.run('a');
      await becomeBorrowers(app, gateway, 'a');
      await app.progresses();
      gateway.meter.cutOff(`${app.id}-a`);
      await app.group('the group to expire', ({ state }) => state === 'Empty');
      await app.cluster.client.call('produce', { topic: app.input, now: true, ...MARKED });
      expect(await markedWithoutOutput(app), 'the records that wait').not.to.deep.equal([]);
      const closed = app.close('a');
      await sleep(RETURN_AFTER_CLOSE_MS);
      gateway.meter.restore();
      await closed;
      await app.start('b');
      await app.settled(1);
      await app.progresses();
      await app.feed(0);
      let missing: readonly string[] = [];
      const hasAll = async () => {
        missing = await markedWithoutOutput(app);
        return missing.length === 0;
      };
      await waitFor('output for every record', hasAll, {
        timeoutMs: 60_000,
        pause: () => sleep(1_000),
        details: () => `${missing.length} are lost: ${missing.join()}`,
      });
    },
  };
}

export function slowResponses(id: string): Scenario {
  let balancer: Balancer;
  return {
    id,
    title: 'fences no member whose heartbeats are all answered after 10 s',
    options: EOS,
    async open({ folder, brokers }) {
      balancer = await Balancer.open();
      const gateway = await MeteredGateway.open(folder, [
        ...['--upstream', brokers],
        ...balancer.flags,
      ]);
      balancer.target = gateway;
      return gateway;
    },
    async run(app, gateway) {
      try {
        await app.run('a', 'b');
        await becomeBorrowers(app, gateway, 'a', 'b');
        const expectTasksKept = app.watchTasks('a');
        balancer.heartbeatDelayMs = (clientId) =>
          clientId.startsWith(`${app.id}-a-`) ? RESPONSE_DELAY_MS : 0;
        await app.close('b');
        await sleep(OUTAGE_MS);
        await app.settled(1);
        await app.progresses();
        await app.expectExactOutput();
        expectTasksKept();
        balancer.heartbeatDelayMs = () => 0;
        await app.stop();
      } finally {
        balancer.close();
      }
    },
  };
}

/** Restarts Headgate with an empty store and these flags instead of its own, and undoes that. */
function undoneStart(
  id: string,
  what: string,
  flags: (cluster: Cluster) => readonly string[],
  warning: string,
): Scenario {
  return {
    id,
    title: `keeps an application running while Headgate is restarted ${what}, and back`,
    options: EOS,
    async run(app, gateway) {
      const { cluster } = app;
      await app.run('a', 'b');
      await becomeBorrowers(app, gateway, 'a', 'b');
      const { groupEpoch } = await app.settled(2);
      const expectTasksKept = app.watchTasks('a', 'b');
      await gateway.kill();
      await gateway.startEmpty(flags(cluster));
      const warnings = () =>
        cluster.client.log.filter((line) => line.includes(`[${id}-a-`) && line.includes(warning));
      await waitFor('the warning', () => warnings().length > 0, {
        timeoutMs: 60_000,
        pause: () => sleep(500),
      });
      await sleep(WRONG_START_MS);
      await app.progresses();
      expect(warnings()).to.have.length(1);
      await gateway.kill();
      await gateway.start();
      for (const name of ['a', 'b']) await app.metricBecomes(name, 'headgate-available', 1);
      expect((await app.settled(2)).groupEpoch, 'the group epoch').to.equal(groupEpoch);
      await app.progresses();
      await app.expectExactOutput();
      expectTasksKept();
    },
  };
}

export const STANDALONE = undoneStart('standalone', 'standalone', () => [], 'is standalone');

export const OTHER_SHARD_COUNT = undoneStart(
  'other-shards',
  'with another number of shards',
  ({ brokers }) => ['--upstream', brokers, ...set('offsets.topic.num.partitions=7')],
  'another number of shards',
);

async function clusterIdOf(port: number): Promise<string> {
  const broker = await WireClient.connect(port);
  try {
    const { clusterId } = await broker.call('Metadata', 12, { topics: [] });
    return clusterId ?? expect.fail('The broker names no cluster');
  } finally {
    broker.destroy();
  }
}

async function topicIdOf(port: number, name: string): Promise<string> {
  const broker = await WireClient.connect(port);
  try {
    return await waitFor(`the topic ${name}`, async () => {
      const { topics } = await broker.call('Metadata', 12, { topics: null });
      return topics.find((topic) => topic.name === name)?.topicId;
    });
  } finally {
    broker.destroy();
  }
}

/** Starts instances while Headgate serves another cluster, which has the same input topic. */
async function waitsForRightGateway(
  app: DirectApplication,
  gateway: MeteredGateway,
  clusterId: string,
  options: Options = {},
): Promise<void> {
  await app.createTopics();
  await app.feed(2 * PARTITIONS);
  await app.start('a', options);
  await app.settled(1);
  await becomeBorrowers(app, gateway, 'a');
  const expectTasksKept = app.watchTasks('a');
  const warnings = (name: string) =>
    app.cluster.client.log.filter(
      (line) => line.includes(`[${app.id}-${name}-`) && line.includes('another cluster'),
    );
  const other = await FakeCluster.open(new ManualClock());
  try {
    other.setTopic(app.input, PARTITIONS);
    await gateway.kill();
    await gateway.startEmpty(['--upstream', `127.0.0.1:${other.broker(1).port}`]);
    await Promise.all(['b', 'c'].map((name) => app.start(name, options)));
    await waitFor('the warnings', () => ['a', 'b', 'c'].every((name) => warnings(name).length), {
      timeoutMs: 120_000,
      pause: () => sleep(500),
    });
    await sleep(RETRIES_MS);
    await app.progresses();
    const apis = gateway.meter.traffic(`${app.id}-b-`).flatMap((connection) => connection.apis);
    expect(apis, 'the requests of the new instance').not.to.include('StreamsGroupHeartbeat');
    const closingAtMs = Date.now();
    await app.close('c');
    expect(Date.now() - closingAtMs, 'the time to close').to.be.below(CLOSE_MS_MAX);
    await gateway.kill();
  } finally {
    await other.stop();
  }
  await gateway.start();
  await app.settled(2);
  await app.borrows('a', 'b');
  await app.progresses();
  await app.expectExactOutput();
  expectTasksKept();
  for (const name of ['a', 'b']) {
    expect(warnings(name)).to.have.length(1);
    expect(warnings(name)[0]).to.contain(`"${other.clusterId}"`).and.contain(`"${clusterId}"`);
  }
}

const portOf = ({ brokers }: Cluster) => Number(brokers.split(':')[1]);

export const OTHER_CLUSTER: Scenario = {
  id: 'other-cluster',
  title: 'lets a new instance wait while Headgate serves another cluster, and join afterwards',
  options: SLOW_FEED,
  run: async (app, gateway) =>
    waitsForRightGateway(app, gateway, await clusterIdOf(portOf(app.cluster))),
};

export const REWRITTEN_CLUSTER_ID: Scenario = {
  id: 'rewritten-id',
  title: 'tells the right gateway from a wrong one behind a proxy that rewrites the cluster id',
  options: EOS,
  async run(app, gateway) {
    const clusterId = await clusterIdOf(portOf(app.cluster));
    const rewritten = 'v'.repeat(clusterId.length);
    const proxy = new TrafficMeter();
    const port = await freePorts(1);
    proxy.replaceText(clusterId, rewritten);
    await proxy.listenForBroker(port, portOf(app.cluster));
    try {
      const config = { 'bootstrap.servers': `127.0.0.1:${port}` };
      await waitsForRightGateway(app, gateway, rewritten, { config });
    } finally {
      await app.stop().finally(() => proxy.close());
    }
  },
};

export const HIDDEN_TOPIC_ID: Scenario = {
  id: 'hidden-topic-id',
  title: 'joins with a warning behind a proxy that rewrites the cluster id and hides topic ids',
  options: EOS,
  async run(app, gateway) {
    await app.createTopics();
    await app.feed(2 * PARTITIONS);
    const brokerPort = portOf(app.cluster);
    const clusterId = await clusterIdOf(brokerPort);
    const proxy = new TrafficMeter();
    const port = await freePorts(1);
    proxy.replaceText(clusterId, 'v'.repeat(clusterId.length));
    proxy.hideTopicId(await topicIdOf(brokerPort, app.input));
    await proxy.listenForBroker(port, brokerPort);
    try {
      const config = {
        'bootstrap.servers': `127.0.0.1:${port}`,
        // This proxy changes no requests, so the broker would reject the rewritten id (KIP-1242).
        'metadata.cluster.check.enable': 'false',
      };
      await app.start('a', { config });
      await app.settled(1);
      await becomeBorrowers(app, gateway, 'a');
      await app.progresses();
      await gateway.kill();
      await app.metricBecomes('a', 'headgate-available', 0);
      await gateway.start();
      await app.metricBecomes('a', 'headgate-available', 1);
      await app.progresses();
      await app.expectExactOutput();
      const warnings = app.cluster.client.log.filter(
        (line) => line.includes(`[${app.id}-a-`) && line.includes('Cannot verify'),
      );
      expect(warnings).to.have.length(1);
    } finally {
      await app.stop().finally(() => proxy.close());
    }
  },
};

export const EMPTY_STORE: Scenario = {
  id: 'empty-store',
  title: 'lets an application rejoin after a restart with an empty store and without migrations',
  // Every member is removed while it fetches, which can end a thread of Kafka Streams 4.2.
  excusedDeaths: ['missingTask'],
  options: { ...EOS, onError: 'thread' },
  async run(app, gateway) {
    await app.run('a', 'b');
    await becomeBorrowers(app, gateway, 'a', 'b');
    const identity = await app.identity();
    await gateway.kill();
    await gateway.startEmpty(['--upstream', app.cluster.brokers, ...NO_MIGRATIONS]);
    await app.settled(2);
    expect(await app.identity(), 'the identity after the restart').not.to.equal(identity);
    await app.progresses();
    await app.expectExactOutput();
  },
};
