import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '../wait-for.ts';
import { KafkaTools, type ToolName } from './kafka-tools.ts';
import type { SecureCluster } from './secure-cluster.ts';

const METADATA_VERSION = 12;
const POLL_MS = 500;
const TIMEOUT_MS = 180_000;

type Partition = {
  readonly topic: string;
  readonly partition: number;
  readonly leaderId: number;
  readonly replicas: readonly number[];
  readonly isInSync: boolean;
};

/** Changes a running cluster as its administrator would, with Kafka's own tools. */
export class ClusterOperator {
  readonly #cluster: SecureCluster;
  readonly #tools = new KafkaTools();

  constructor(cluster: SecureCluster) {
    this.#cluster = cluster;
  }

  /** Runs a tool as the super user. */
  async run(tool: ToolName, ...args: readonly string[]): Promise<void> {
    const { code, output } = await this.#tools.run(tool, [
      ...args,
      ...['--bootstrap-server', this.#cluster.secureBootstrap],
      ...['--command-config', this.#cluster.clientConfig('admin')],
    ]);
    if (code !== 0) throw new Error(`${tool} ${args.join(' ')} failed:\n${output}`);
  }

  setConfig(
    type: 'topics' | 'brokers' | 'users',
    name: string | number,
    config: string,
  ): Promise<void> {
    const entity = ['--entity-type', type, '--entity-name', String(name)];
    return this.run('kafka-configs', '--alter', ...entity, '--add-config', config);
  }

  setPassword(user: string, password: string): Promise<void> {
    return this.setConfig('users', user, `SCRAM-SHA-512=[password=${password}]`);
  }

  /** Makes a running broker serve the current `tls/broker.pem` to new SASL_SSL connections. */
  reloadCertificate(brokerId: number): Promise<void> {
    const file = join(this.#cluster.directory, 'tls/broker.pem');
    const config = `listener.name.sasl_ssl.ssl.keystore.location=${file}`;
    return this.setConfig('brokers', brokerId, config);
  }

  /** Makes a broker the leader of every partition, including those of Kafka's internal topics. */
  moveLeadersTo(brokerId: number): Promise<void> {
    return this.reassign(({ replicas }) =>
      [brokerId, ...replicas.filter((id) => id !== brokerId)].slice(0, replicas.length),
    );
  }

  /** Moves a broker's replicas to the original brokers, then stops and unregisters it. */
  async decommission(brokerId: number): Promise<void> {
    const originalIds = this.#cluster.addresses.map((_, index) => index + 1);
    await this.reassign(({ replicas }) => {
      const spareId = originalIds.find((id) => !replicas.includes(id)) ?? brokerId;
      return replicas.map((id) => (id === brokerId ? spareId : id));
    });
    await this.#cluster.remove(brokerId);
    await this.run('kafka-cluster', 'unregister', '--id', String(brokerId));
  }

  /** Resolves when the new replicas are in sync and the first of each partition leads it. */
  async reassign(choose: (partition: Partition) => readonly number[]): Promise<void> {
    const partitions = (await this.#partitions()).flatMap((current) => {
      const { topic, partition } = current;
      const replicas = choose(current);
      return replicas.join() === current.replicas.join() ? [] : [{ topic, partition, replicas }];
    });
    if (partitions.length === 0) return;
    const file = join(this.#cluster.directory, 'reassignment.json');
    writeFileSync(file, JSON.stringify({ version: 1, partitions }));
    await this.run('kafka-reassign-partitions', '--execute', '--reassignment-json-file', file);
    const wanted = new Map(
      partitions.map((row) => [`${row.topic} ${row.partition}`, row.replicas]),
    );
    await this.#until('the reassignment', ({ topic, partition, replicas }) => {
      return (wanted.get(`${topic} ${partition}`) ?? replicas).join() === replicas.join();
    });
    await this.electPreferredLeaders();
  }

  async electPreferredLeaders(): Promise<void> {
    await this.replicated();
    await this.run(
      'kafka-leader-election',
      '--election-type',
      'preferred',
      '--all-topic-partitions',
    );
    await this.#until(
      'the preferred leaders',
      ({ leaderId, replicas }) => leaderId === replicas[0],
    );
  }

  replicated(): Promise<void> {
    return this.#until('all replicas to be in sync', ({ isInSync }) => isInSync);
  }

  close(): void {
    this.#tools.close();
  }

  async #until(description: string, holds: (partition: Partition) => boolean): Promise<void> {
    const poll = async () => {
      await sleep(POLL_MS);
      return (await this.#partitions()).every(holds) || undefined;
    };
    await waitFor(description, poll, { timeoutMs: TIMEOUT_MS });
  }

  async #partitions(): Promise<readonly Partition[]> {
    const broker = await this.#cluster.connect('admin');
    const { topics } = await broker
      .call('Metadata', METADATA_VERSION, { topics: null })
      .finally(() => broker.destroy());
    return topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, leaderId, replicaNodes, isrNodes }) => ({
        topic: name ?? '',
        partition: partitionIndex,
        leaderId,
        replicas: replicaNodes,
        isInSync: isrNodes.length === replicaNodes.length,
      })),
    );
  }
}
