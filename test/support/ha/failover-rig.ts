import { join } from 'node:path';
import { throwIfError } from '../../../src/client/client-error.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import type { ApiName, RequestInput, ResponseOf } from '../../../src/wire/apis.ts';
import type { KafkaCluster } from '../kafka/cluster.ts';
import { CountingWorkload } from '../kafka/counting-workload.ts';
import { readClientSecurity } from '../security/client-security.ts';
import { waitFor } from '../wait-for.ts';
import { INSTANCE_HOSTS, InstanceSet, type InstanceSetOptions } from './instance-set.ts';

/** The Kafka Streams setting that docs/deployment.md recommends. */
export const LONG_TRANSACTIONS = { 'producer.transaction.timeout.ms': 60_000 };
/** Restores the defaults of an exactly-once application that `StreamsApp` overrides. */
const CLIENT_DEFAULTS = { 'commit.interval.ms': 100, 'consumer.metadata.max.age.ms': 300_000 };
const INPUT_PARTITIONS = 3;
const CLUSTER_TIMEOUT_MS = 90_000;

/** How the applications and the test reach the brokers. */
type Access = { readonly bootstrap: string; readonly clientConfig?: string };

/** Runs Headgate instances and exactly-once applications on a real cluster. */
export class FailoverRig {
  readonly #cluster: KafkaCluster;
  readonly #access: Access;
  readonly #instanceSets: InstanceSet[] = [];
  readonly #workloads: CountingWorkload[] = [];

  constructor(cluster: KafkaCluster, access: Access = cluster) {
    this.#cluster = cluster;
    this.#access = access;
  }

  get log(): string {
    return [...this.#instanceSets, ...this.#workloads].flatMap(({ log }) => log).join('\n');
  }

  async startInstances(
    options: InstanceSetOptions,
    hosts: readonly string[] = INSTANCE_HOSTS,
  ): Promise<InstanceSet> {
    const instances = await InstanceSet.create(options);
    this.#instanceSets.push(instances);
    await instances.start(...hosts);
    return instances;
  }

  /** Creates an application's topics, starts it, and waits for its first committed output. */
  async startWorkload(
    applicationId: string,
    bootstrap: string,
    config: Readonly<Record<string, number>>,
  ): Promise<CountingWorkload> {
    const { bootstrap: cluster, clientConfig } = this.#access;
    const topicPrefix = `${applicationId}-`;
    const replicationFactor = this.#cluster.addresses.length;
    const { topics } = await this.request('CreateTopics', {
      timeoutMs: CLUSTER_TIMEOUT_MS,
      topics: [
        { name: `${topicPrefix}in`, numPartitions: INPUT_PARTITIONS, replicationFactor },
        { name: `${topicPrefix}out`, numPartitions: 1, replicationFactor },
      ],
    });
    for (const topic of topics) throwIfError(topic, `create topic ${topic.name}`);
    const workload = new CountingWorkload({
      applicationId,
      gateway: bootstrap,
      cluster,
      topicPrefix,
      stateDir: join(this.#cluster.directory, 'streams'),
      config: { ...CLIENT_DEFAULTS, ...config },
      ...(clientConfig && { clientConfig }),
    });
    this.#workloads.push(workload);
    await workload.catchUp();
    return workload;
  }

  /** Sends a request on a new connection, by default to the first broker. */
  async request<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    bootstrap = this.#access.bootstrap,
  ): Promise<ResponseOf<N>> {
    const { clientConfig } = this.#access;
    const [host = '', port] = bootstrap.split(/[:,]/);
    const connection = await ClientConnection.open(
      { host, port: Number(port) },
      {
        clientId: 'test',
        ...(clientConfig && { security: await readClientSecurity(clientConfig) }),
      },
    );
    return connection.request(name, body).finally(() => connection.close());
  }

  /** Waits until each group has a coordinator among the brokers. */
  findCoordinators(
    coordinatorKeys: readonly string[],
  ): Promise<ResponseOf<'FindCoordinator'>['coordinators']> {
    return waitFor(
      'the group coordinators',
      async () => {
        const { coordinators } = await this.request('FindCoordinator', { coordinatorKeys });
        return coordinators.every(({ nodeId }) => nodeId >= 0) ? coordinators : undefined;
      },
      { timeoutMs: CLUSTER_TIMEOUT_MS },
    );
  }

  /** Waits until all replicas are in sync, so that the cluster tolerates another failure. */
  async replicated(): Promise<void> {
    await waitFor(
      'all replicas to be in sync',
      async () => {
        const { topics } = await this.request('Metadata', { topics: null });
        const partitions = topics.flatMap((topic) => topic.partitions);
        return (
          partitions.every(
            ({ isrNodes, replicaNodes }) => isrNodes.length === replicaNodes.length,
          ) || undefined
        );
      },
      { timeoutMs: CLUSTER_TIMEOUT_MS },
    );
  }

  /** Stops the applications and the instances, but not the cluster. */
  async stop(): Promise<void> {
    for (const workload of this.#workloads.splice(0)) await workload.kill();
    for (const instances of this.#instanceSets.splice(0)) await instances.destroy();
  }
}
