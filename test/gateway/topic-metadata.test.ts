import { expect } from 'chai';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import type { FakeBroker } from '../support/fake-kafka/fake-broker.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { JOIN, openGateway, type RunningGateway } from '../support/gateway/open-gateway.ts';
import { STATELESS } from '../support/machines/topology-samples.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { advancing, waitFor } from '../support/wait-for.ts';

const { NONE, TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION } = ERROR_CODES;
const DENIED = 'The gateway needs the DESCRIBE permission on these upstream topics: in';

describe("the gateway's topic metadata", () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;
  let changes: (readonly string[])[];
  let failedLookups: number;

  async function join() {
    const body = { ...JOIN, topology: STATELESS };
    return (await running.client(1)).call('StreamsGroupHeartbeat', 1, body);
  }

  /** Returns an error for each named topic. A list of all topics is empty, as in Kafka. */
  function failTopics(
    failing: readonly FakeBroker[],
    errorCode: number,
    brokers = cluster.nodes(),
  ) {
    for (const broker of failing) {
      broker.on('Metadata', ({ topics }) => {
        if (topics?.length !== 0) failedLookups += 1;
        return {
          brokers,
          clusterId: cluster.clusterId,
          topics: (topics ?? []).map(({ name }) => ({ name, errorCode })),
        };
      });
    }
  }

  async function startGroup(): Promise<void> {
    running.groups.states.set('g', 'Stable');
    running.groups.topologies.set('g', STATELESS);
    expect((await join()).errorCode).to.equal(NONE);
    running.gateway.topics.onChange((names) => changes.push(names));
  }

  beforeEach(async () => {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock, 3);
    cluster.setTopic('in', 2);
    running = await openGateway(cluster, clock);
    changes = [];
    failedLookups = 0;
  });

  afterEach(async () => {
    await running.stop();
    await cluster.stop();
  });

  it('ignores responses that list no brokers', async () => {
    await startGroup();
    failTopics(cluster.brokers, UNKNOWN_TOPIC_OR_PARTITION, []);
    await waitFor('more failed lookups', () => failedLookups > 20, advancing(clock, 250));
    expect(changes).to.deep.equal([]);
  });

  it('keeps a topic that only one broker reports as missing', async () => {
    await startGroup();
    failTopics([cluster.broker(1)], UNKNOWN_TOPIC_OR_PARTITION);
    await waitFor('more failed lookups', () => failedLookups > 3, advancing(clock, 250));
    expect(changes).to.deep.equal([]);
  });

  it('keeps a topic after the permission to describe it is revoked, and warns once', async () => {
    await startGroup();
    await running.gateway.topics.listAll();
    failTopics(cluster.brokers, TOPIC_AUTHORIZATION_FAILED);
    await waitFor('more failed lookups', () => failedLookups > 12, advancing(clock, 250));
    expect([changes, running.log.texts('warn')]).to.deep.equal([[], [DENIED]]);
  });

  it('rejects a join with a forbidden topic until the permission is granted', async () => {
    failTopics(cluster.brokers, TOPIC_AUTHORIZATION_FAILED);
    expect(await join()).to.include({
      errorCode: TOPIC_AUTHORIZATION_FAILED,
      errorMessage: DENIED,
    });
    failTopics(cluster.brokers, UNKNOWN_TOPIC_OR_PARTITION);
    expect((await join()).errorCode).to.equal(NONE);
  });

  it('rejects committing and deleting the offsets of a forbidden topic', async () => {
    await startGroup();
    failTopics(cluster.brokers, TOPIC_AUTHORIZATION_FAILED);
    running.groups.validateCommit = () => 'UNKNOWN_TOPIC_OR_PARTITION';
    running.groups.validateDelete = () => 'UNKNOWN_TOPIC_OR_PARTITION';
    const client = await running.client(1);
    const body = { groupId: 'g', topics: [{ name: 'other', partitions: [{ partitionIndex: 0 }] }] };
    for (const { topics } of [
      await client.call('OffsetCommit', 9, body),
      await client.call('OffsetDelete', 0, body),
    ]) {
      expect(topics[0]?.partitions[0]?.errorCode).to.equal(TOPIC_AUTHORIZATION_FAILED);
    }
  });

  it('sees partitions that were added just before a join', async () => {
    await startGroup();
    cluster.setTopic('in', 3);
    await join();
    expect(running.gateway.topics.view().topic('in')?.partitionCount).to.equal(3);
  });

  it('holds a join until a deletion just before it is confirmed', async () => {
    await startGroup();
    cluster.topics.delete('in');
    const joining = join();
    await waitFor(
      '2 heartbeats',
      () => running.groups.heartbeats.length === 2,
      advancing(clock, 50),
    );
    expect(changes).to.deep.equal([['in']]);
    expect((await joining).errorCode).to.equal(NONE);
  });

  it('asks a joining member to retry if its cached topics cannot be checked', async () => {
    await startGroup();
    for (const broker of cluster.brokers) broker.on('Metadata', () => 'close');
    expect((await join()).errorCode).to.equal(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS);
  });
});
