import { shardOf } from '../../../machines/model/ids.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { GROUP_SETTINGS } from '../machines/in-memory-coordinator.ts';
import { SeededRandom } from '../seeded-random.ts';
import type { Application } from './application.ts';
import { ClassicMember } from './classic-member.ts';
import { CommitChecker } from './commit-checker.ts';
import { Invariants } from './invariants.ts';
import { LOST } from './kafka-link.ts';
import { MembershipChecker } from './membership-checker.ts';
import {
  DISCONNECT_TIMEOUT_MS,
  GROUP_IDS,
  MEMBER_HEARTBEAT_MS,
  MEMBER_SESSION_MS,
  REBALANCE_TIMEOUT_MS,
  REQUEST_TIMEOUT_MS,
  SHARD_COUNT,
  TASK_COUNT,
  TOPIC,
  topicName,
} from './parameters.ts';
import { PeerNetwork } from './peer-network.ts';
import type { ClientInterceptor } from './simulated-client.ts';
import { SimulatedInstance } from './simulated-instance.ts';
import { SimulatedKafka } from './simulated-kafka.ts';
import { SimulatedTime } from './simulated-time.ts';
import type { SimulatedTopics } from './simulated-topics.ts';
import type { Protocol, StreamThread, ThreadOptions } from './stream-thread.ts';
import { StreamsMember } from './streams-member.ts';
import { Trace } from './trace.ts';

/** Changes each new instance before it starts, for example to remove a fence. */
export type Mutation = (instance: SimulatedInstance, world: World) => void;

/** Kafka, Headgate instances and applications in simulated time. A seed determines every event. */
export class World {
  readonly time = new SimulatedTime();
  readonly trace = new Trace(this.time);
  readonly invariants = new Invariants(this.time, this.trace);
  readonly membership = new MembershipChecker(this);
  readonly commits = new CommitChecker(this.invariants, this.time);
  readonly kafka = new SimulatedKafka(this);
  readonly peerNetwork = new PeerNetwork(this);
  readonly clientInterceptors = new Set<ClientInterceptor>();
  /** The sender of each membership request, by correlation id. */
  readonly senders = new Map<number, StreamThread>();
  /** The names of the noteworthy steps that have occurred. */
  readonly steps = new Set<string>();
  readonly random: SeededRandom;
  readonly applications: Application[] = [];
  /** Set before the first instance starts in a run that loses topics. Otherwise all topics always exist. */
  topics: SimulatedTopics | undefined;
  /** How many of a thousand messages the network loses. */
  lossPerThousand = 0;
  /** How many of a thousand transactions are aborted, and how many end late. */
  transactionFaultsPerThousand = 0;
  /** How many of a thousand client connections go to any instance instead of the shard's owner. */
  balancedPerThousand = 0;
  /** How many of a thousand callbacks wait for a stream thread that is busy. */
  busyPerThousand = 0;
  /** Whether the tasks of streams members have a store, and therefore standbys. */
  isStateful = false;
  /** An instance reads the settings when it starts. */
  settings: GroupSettings = {
    ...GROUP_SETTINGS,
    sessionTimeoutMs: MEMBER_SESSION_MS,
    heartbeatIntervalMs: MEMBER_HEARTBEAT_MS,
    disconnectTimeoutMs: DISCONNECT_TIMEOUT_MS,
    isDisconnectTimeoutSet: true,
    numStandbyReplicas: 1,
  };
  /** How many of a thousand new streams members run in direct mode. */
  directPerThousand = 0;
  /** Removes the library's rule that a new identity carries no commit from before a release. */
  ignoresCommitEpochs = false;
  clientTimeoutMs = REQUEST_TIMEOUT_MS;
  onStep: (step: string, instance: SimulatedInstance) => void = () => {};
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

  /** Includes the instances that have stopped. */
  get allInstances(): readonly SimulatedInstance[] {
    return this.#instances;
  }

  get threads(): StreamThread[] {
    return this.#threads.filter(({ process }) => process.isAlive);
  }

  inputOf(groupId: string): string {
    return this.topics === undefined ? TOPIC : topicName(groupId, 'input');
  }

  addInstance(): SimulatedInstance {
    const instance = new SimulatedInstance(this, this.nextId('instance'));
    this.#mutate?.(instance, this);
    this.#instances.push(instance);
    void instance.start();
    return instance;
  }

  addThread(
    groupId: string,
    protocol: Protocol = 'streams',
    overrides: Partial<ThreadOptions> = {},
  ): StreamThread {
    const defaults = {
      groupId,
      processId: this.nextUuid(),
      isTransactional: false,
      isStatic: false,
      isDirect: this.directPerThousand > 0 && this.random.below(1_000) < this.directPerThousand,
    };
    const Member = protocol === 'streams' ? StreamsMember : ClassicMember;
    const thread = new Member(this, { ...defaults, ...overrides });
    this.#threads.push(thread);
    void thread.run();
    return thread;
  }

  /** Records a step. A fault can be waiting to strike the instance that has reached it. */
  reached(step: string, instance?: SimulatedInstance): void {
    this.steps.add(step);
    if (instance !== undefined) this.onStep(step, instance);
  }

  /** Chooses the instance for a new connection of one of the group's clients. */
  route(groupId: string): SimulatedInstance | undefined {
    return this.random.below(1_000) < this.balancedPerThousand
      ? this.pick(this.instances)
      : this.findOwner(shardOf(groupId, SHARD_COUNT));
  }

  /** Asks any instance for a shard's owner. */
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
    for (let partition = 0; partition < TASK_COUNT; partition++) {
      const owners = this.threads.flatMap((thread) => {
        const task = thread.groupId === groupId ? thread.tasks.get(partition) : undefined;
        return task ? { name: thread.name, task, excuse: thread.findExcuse() } : [];
      });
      if (owners.length < 2) continue;
      const names = owners.flatMap(({ name, excuse }) => (excuse === undefined ? name : []));
      if (names.length > 1)
        this.invariants.report('two task owners', `${names} run task ${partition}`, groupId);
      for (const { task, excuse } of owners) {
        if (excuse === undefined || task.isExcused) continue;
        task.isExcused = true;
        this.invariants.excuse(excuse);
      }
    }
  }

  /** The time until a stream thread's next poll. */
  pollDelayMs(): number {
    const isBusy = this.random.below(1_000) < this.busyPerThousand;
    return 1 + this.random.below(isBusy ? 1.5 * REBALANCE_TIMEOUT_MS : 100);
  }

  latencyMs(): number {
    return this.random.below(1_000) < this.lossPerThousand ? LOST : 1 + this.random.below(5);
  }

  pick<T>(items: readonly T[]): T | undefined {
    return items[this.random.below(items.length)];
  }

  nextNumber(): number {
    return ++this.#lastId;
  }

  nextId(prefix: string): string {
    return `${prefix}-${this.nextNumber()}`;
  }

  nextUuid(): string {
    return `00000000-0000-4000-8000-${String(this.nextNumber()).padStart(12, '0')}`;
  }
}
