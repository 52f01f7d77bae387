import { SeededRandom } from '../seeded-random.ts';
import { Invariants } from './invariants.ts';
import { LOST } from './kafka-link.ts';
import { GROUP_IDS, TASK_COUNT } from './parameters.ts';
import { SimulatedInstance } from './simulated-instance.ts';
import { SimulatedKafka } from './simulated-kafka.ts';
import { SimulatedTime } from './simulated-time.ts';
import { StreamThread } from './stream-thread.ts';

/** Changes each new instance before it starts, for example to remove a fence. */
export type Mutation = (instance: SimulatedInstance) => void;

/** Kafka, Headgate instances and applications in simulated time. A seed determines every event. */
export class World {
  readonly time = new SimulatedTime();
  readonly invariants = new Invariants(this.time);
  readonly kafka = new SimulatedKafka(this.time, this.invariants);
  readonly random: SeededRandom;
  /** How many of a thousand messages the network loses. */
  lossPerThousand = 0;
  readonly #instances: SimulatedInstance[] = [];
  readonly #threads: StreamThread[] = [];
  readonly #mutate: Mutation | undefined;
  #lastId = 0;

  constructor(seed: number, mutate?: Mutation) {
    this.random = new SeededRandom(seed);
    this.#mutate = mutate;
  }

  get instances(): SimulatedInstance[] {
    return this.#instances.filter(({ process }) => process.isAlive);
  }

  get threads(): StreamThread[] {
    return this.#threads.filter(({ process }) => process.isAlive);
  }

  addInstance(): SimulatedInstance {
    const instance = new SimulatedInstance(this, this.nextId('instance'));
    this.#mutate?.(instance);
    this.#instances.push(instance);
    void instance.start();
    return instance;
  }

  addThread(groupId: string): void {
    const thread = new StreamThread(this, groupId);
    this.#threads.push(thread);
    void thread.run();
  }

  /** Asks any instance for a shard's owner, as a load balancer and the relay do together. */
  findOwner(shard: number): SimulatedInstance | undefined {
    const owner = this.pick(this.instances)?.ownership.ownerOf(shard);
    return this.instances.find(({ id }) => id === owner?.id);
  }

  /** Whether the current owner of every task has committed an offset after the given time. */
  hasCommittedSince(sinceMs: number): boolean {
    const committed = this.threads.flatMap(({ groupId, tasks }) =>
      [...tasks]
        .filter(([, { committedAtMs = 0 }]) => committedAtMs > sinceMs)
        .map(([partition]) => `${groupId}/${partition}`),
    );
    return new Set(committed).size === GROUP_IDS.length * TASK_COUNT;
  }

  checkShardOwners(shard: number): void {
    const owners = this.instances.filter(
      (instance) => instance.process.clockLagMs === 0 && instance.servedShards().includes(shard),
    );
    if (owners.length > 1) this.invariants.report('two shard owners', `shard ${shard}`);
  }

  checkTaskOwners(groupId: string): void {
    const running = this.threads
      .filter((thread) => thread.groupId === groupId && thread.sessionEndMs > this.time.nowMs)
      .flatMap(({ tasks }) => [...tasks.keys()]);
    if (new Set(running).size < running.length)
      this.invariants.report('two task owners', `group ${groupId}`);
  }

  latencyMs(): number {
    return this.random.below(1_000) < this.lossPerThousand ? LOST : 1 + this.random.below(5);
  }

  pick<T>(items: readonly T[]): T | undefined {
    return items[this.random.below(items.length)];
  }

  nextId(prefix: string): string {
    return `${prefix}-${++this.#lastId}`;
  }
}
