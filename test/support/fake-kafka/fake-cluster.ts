import type { Clock } from '../../../actors/ports.ts';
import type { ApiName } from '../../../src/wire/apis.ts';
import type { ClassicGroup } from './classic-group.ts';
import { FakeBroker, type FakeBrokerOptions } from './fake-broker.ts';
import { FakeKafka } from './fake-kafka.ts';

type BrokerOptions = Pick<FakeBrokerOptions, 'versions' | 'features'>;

/** Differs from the gateway's host, 127.0.0.1, so that tests can detect leaked addresses. */
export const UPSTREAM_HOST = 'localhost';

/** Brokers on real sockets that serve one {@link FakeKafka}. */
export class FakeCluster {
  readonly clusterId = 'fake-cluster';
  readonly brokers: FakeBroker[] = [];
  readonly kafka: FakeKafka;
  /** Coordinates all groups. */
  coordinatorId = 1;
  readonly #timers = new Set<() => void>();

  private constructor(clock: Clock) {
    // A pending session timeout must not keep the process alive after `stop`.
    this.kafka = new FakeKafka({
      after: (delayMs, callback) => {
        const cancel = clock.after(delayMs, callback);
        this.#timers.add(cancel);
        return () => {
          this.#timers.delete(cancel);
          cancel();
        };
      },
    });
  }

  static async open(
    clock: Clock,
    brokerCount = 1,
    options: BrokerOptions = {},
  ): Promise<FakeCluster> {
    const cluster = new FakeCluster(clock);
    for (let nodeId = 1; nodeId <= brokerCount; nodeId++) await cluster.add(clock, nodeId, options);
    return cluster;
  }

  get topics(): FakeKafka['topics'] {
    return this.kafka.topics;
  }

  get groups(): Map<string, ClassicGroup> {
    return this.kafka.coordinator.groups;
  }

  broker(nodeId: number): FakeBroker {
    const broker = this.brokers.find((candidate) => candidate.nodeId === nodeId);
    if (broker === undefined) throw new Error(`No broker ${nodeId}`);
    return broker;
  }

  /** Adds a broker while the cluster runs. */
  async add(clock: Clock, nodeId: number, options: BrokerOptions = {}): Promise<FakeBroker> {
    const broker = await FakeBroker.open({ nodeId, clusterId: this.clusterId, clock, ...options });
    this.kafka.brokerCount = this.brokers.push(broker);
    this.#installHandlers(broker);
    return broker;
  }

  async stop(): Promise<void> {
    await Promise.all(this.brokers.map((broker) => broker.stop()));
    for (const cancel of this.#timers) cancel();
  }

  /** Creates the group if it does not exist. */
  group(groupId: string): ClassicGroup {
    return this.kafka.coordinator.group(groupId);
  }

  setTopic(name: string, partitionCount: number): void {
    this.kafka.setTopic(name, partitionCount);
  }

  nodes() {
    return this.brokers.map(({ nodeId, port }) => ({
      nodeId,
      host: UPSTREAM_HOST,
      port,
      rack: `rack-${nodeId}`,
    }));
  }

  /** Undoes the scripts that have replaced the brokers' handlers. */
  restoreHandlers(): void {
    for (const broker of this.brokers) this.#installHandlers(broker);
  }

  #installHandlers(broker: FakeBroker): void {
    const serve = <N extends ApiName>(name: N) =>
      broker.on(name, (body, incoming) => this.kafka.handle(name, body, incoming));
    for (const name of Object.keys(this.kafka.handlers)) serve(name as ApiName);
    broker.on('Metadata', async (body) => ({
      ...(await this.kafka.handle('Metadata', body)),
      brokers: this.nodes(),
      clusterId: this.clusterId,
      controllerId: 1,
    }));
    broker.on('FindCoordinator', ({ key, coordinatorKeys }, { apiVersion }) => {
      const node = this.nodes().find(({ nodeId }) => nodeId === this.coordinatorId);
      if (node === undefined) throw new Error('The coordinator id matches no broker');
      const { nodeId, host, port } = node;
      if (apiVersion < 4) return { nodeId, host, port, errorMessage: key };
      return {
        coordinators: coordinatorKeys.map((groupId) => ({ key: groupId, nodeId, host, port })),
      };
    });
    broker.on('DescribeCluster', () => ({
      clusterId: this.clusterId,
      controllerId: 1,
      brokers: this.nodes().map(({ nodeId, host, port }) => ({ brokerId: nodeId, host, port })),
    }));
  }
}
