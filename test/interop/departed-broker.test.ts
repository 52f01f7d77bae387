import { join } from 'node:path';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { extendedSuite } from '../support/extended.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { type KafkaCluster, startKafkaCluster } from '../support/kafka/cluster.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { batchOf, epochRecord } from '../support/store/group-records.ts';
import { loadRecords } from '../support/store/kafka-instance.ts';
import { realKafkaStores } from '../support/store/real-kafka-stores.ts';
import { waitFor } from '../support/wait-for.ts';

const FROZEN_ID = 3;
/** Each broker leads the partition of one shard. */
const SHARDS = [0, 1, 2];
const LIMIT_MS = 2_000;

async function listBrokers(address: HostPort) {
  const connection = await ClientConnection.open(address, { clientId: 'test' });
  const response = connection.request('Metadata', { topics: [] });
  return (await response.finally(() => connection.close())).brokers;
}

async function durationMs(work: Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work;
  return Math.round(performance.now() - startMs);
}

extendedSuite('a frozen broker that has left the cluster, with default settings', function () {
  this.timeout(300_000);
  let cluster: KafkaCluster;
  const open = realKafkaStores(() => ({ 'upstream.bootstrap.servers': cluster.bootstrap }));

  /** Asks the other brokers directly, so that Headgate must notice the change by itself. */
  async function waitForBrokerCount(count: number): Promise<void> {
    for (const address of cluster.addresses.slice(0, FROZEN_ID - 1)) {
      const broker = { host: '127.0.0.1', port: Number(address.split(':')[1]) };
      const isListed = async () => (await listBrokers(broker)).length === count;
      await waitFor(`${count} brokers`, isListed, { timeoutMs: 60_000 });
    }
  }

  async function openWithRecords(name: string) {
    const store = await open(name, SHARDS.length);
    for (const shard of SHARDS) {
      await loadRecords(store.recordLog, shard);
      await store.recordLog.append([batchOf(shard, epochRecord('g', 1))]);
    }
    const { partitions } = await store.client.describeTopic(store.client.names.stateTopic);
    expect(partitions.map(({ leaderId }) => leaderId)).to.include(FROZEN_ID);
    return store;
  }

  before(async function () {
    requireKafka(this);
    cluster = await startKafkaCluster(KAFKA_VERSION);
  });

  after(async () => {
    await HeadgateProcess.killAll();
    await cluster?.stop();
  });

  it('delays no write, load or client by 2 s, and is usable as soon as it returns', async () => {
    const dataDir = join(cluster.directory, 'headgate');
    const headgate = HeadgateProcess.serveWithDefaults(dataDir, '--upstream', cluster.bootstrap);
    const brokers = await listBrokers(await headgate.ready());
    const frozen = brokers.find(({ nodeId }) => nodeId === FROZEN_ID) as HostPort;
    const writer = await openWithRecords('written');
    const loader = await openWithRecords('loaded');
    const client = await ClientConnection.open(frozen, { clientId: 'test' });
    await client.request('Metadata', { topics: [] });

    await cluster.pause(FROZEN_ID);
    const pending = rejectionOf(client.request('Metadata', { topics: [] }));
    await waitForBrokerCount(2);
    const write = (shard: number) => writer.recordLog.append([batchOf(shard, epochRecord('g', 2))]);
    const [writeMs, loadMs, pendingRequestMs, newClientMs] = await Promise.all([
      durationMs(Promise.all(SHARDS.map(write))),
      durationMs(Promise.all(SHARDS.map((shard) => loadRecords(loader.recordLog, shard)))),
      durationMs(pending),
      durationMs(rejectionOf(listBrokers(frozen))),
    ]);

    await cluster.resume(FROZEN_ID);
    await waitForBrokerCount(3);
    const destination = { nodeId: FROZEN_ID, channel: 'test' };
    const fromStore = writer.client.brokers.request(destination, 'Metadata', { topics: [] });
    const returnMs = await durationMs(Promise.all([listBrokers(frozen), fromStore]));
    const durations = { writeMs, loadMs, pendingRequestMs, newClientMs, returnMs };
    console.log(`      ${JSON.stringify(durations)}`);
    for (const [name, ms] of Object.entries(durations)) expect(ms, name).to.be.below(LIMIT_MS);
    for (const shard of SHARDS)
      expect(await loadRecords(writer.recordLog, shard)).to.deep.equal([epochRecord('g', 2)]);
  });
});
