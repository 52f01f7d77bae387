import { shardOf } from '../../../machines/model/ids.ts';
import { forEachTask } from '../../../machines/model/task-list.ts';
import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { joinHeartbeat } from '../actors/harness.ts';
import { idleHeartbeat } from '../machines/idle-heartbeat.ts';
import { OFFSETS_PER_EPOCH } from './invariants.ts';
import { MEMBER_SESSION_MS, REQUEST_TIMEOUT_MS, SHARD_COUNT, TOPIC } from './parameters.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import { SimulatedProcess } from './simulated-time.ts';
import type { World } from './world.ts';

/** `offset` is undefined until the thread has read the task's committed offset. */
type Task = { readonly sinceEpoch: number; offset?: bigint; committedAtMs?: number };

const STEP_INTERVAL_MS = 400;

/**
 * A group member that heartbeats and commits. Like a Kafka Streams thread, it keeps its tasks until
 * it is told otherwise, even if its session must have expired.
 */
export class StreamThread {
  readonly groupId: string;
  readonly process: SimulatedProcess;
  /** The running tasks by partition. */
  tasks = new Map<number, Task>();
  memberId: string;
  memberEpoch = 0;
  /** No other member may receive this member's tasks before this time. */
  sessionEndMs = 0;
  /** The thread keeps using an instance until a heartbeat fails, even a stale owner. */
  instance: SimulatedInstance | undefined;
  readonly #world: World;
  #activeTasks: NonNullable<HeartbeatResponse['activeTasks']> = [];

  constructor(world: World, groupId: string) {
    this.#world = world;
    this.groupId = groupId;
    this.memberId = world.nextId('member');
    this.process = new SimulatedProcess(world.time, world.random);
  }

  /** Runs until the thread's process is killed. */
  async run(): Promise<never> {
    for (;;) {
      await this.process.sleep(STEP_INTERVAL_MS + this.#world.random.below(100));
      this.instance ??= this.#world.findOwner(shardOf(this.groupId, SHARD_COUNT));
      await this.#heartbeat();
      const [partition, task] = this.#world.pick([...this.tasks]) ?? [];
      if (partition === undefined || task === undefined) continue;
      if (task.offset === undefined) await this.#fetchOffset(partition, task);
      if (task.offset !== undefined) await this.#commit(partition, task, ++task.offset);
    }
  }

  leave(): void {
    void this.#call((instance) =>
      instance.heartbeat(idleHeartbeat(this.groupId, this.memberId, -1)),
    );
    this.process.isAlive = false;
  }

  async #heartbeat(): Promise<void> {
    const { groupId, memberId, memberEpoch } = this;
    const owned = { activeTasks: this.#activeTasks, standbyTasks: [], warmupTasks: [] };
    const request =
      memberEpoch === 0
        ? joinHeartbeat(groupId, memberId)
        : { ...idleHeartbeat(groupId, memberId, memberEpoch), ...owned };
    const sentAtMs = this.#world.time.nowMs;
    const response = await this.#call((instance) => instance.heartbeat(request));
    if (response?.error === 'NONE') {
      // The lease of an instance whose clock has stopped promises nothing.
      if (this.instance?.process.clockLagMs === 0) this.sessionEndMs = sentAtMs + MEMBER_SESSION_MS;
      this.#apply(response);
    } else if (
      response?.error === 'UNKNOWN_MEMBER_ID' ||
      response?.error === 'FENCED_MEMBER_EPOCH'
    ) {
      this.memberId = this.#world.nextId('member');
      this.memberEpoch = 0;
      this.sessionEndMs = 0;
      this.#activeTasks = [];
      this.tasks.clear();
    } else this.instance = undefined;
  }

  #apply({ memberEpoch, activeTasks }: HeartbeatResponse): void {
    if (memberEpoch !== this.memberEpoch)
      this.#world.invariants.acknowledged(this.groupId, this.memberId, memberEpoch);
    this.memberEpoch = memberEpoch;
    this.#activeTasks = activeTasks ?? this.#activeTasks;
    const previous = this.tasks;
    this.tasks = new Map();
    forEachTask(this.#activeTasks, (_subtopologyId, partition) => {
      this.tasks.set(partition, previous.get(partition) ?? { sinceEpoch: memberEpoch });
    });
    this.#world.checkTaskOwners(this.groupId);
  }

  async #fetchOffset(partition: number, task: Task): Promise<void> {
    const { groupId, memberId, memberEpoch } = this;
    const { invariants, kafka } = this.#world;
    const groups = [
      { groupId, memberId, memberEpoch, topics: [{ name: TOPIC, partitionIndexes: [partition] }] },
    ];
    const response = await this.#call((instance) =>
      instance.offsetRequest('OffsetFetch', { groups, requireStable: true }),
    );
    const fetched = response?.groups[0]?.topics[0]?.partitions[0];
    if (fetched?.errorCode !== ERROR_CODES.NONE) return;
    const name = `${groupId}/${partition}`;
    const current = kafka.offsets.get(name) ?? -1n;
    task.offset = BigInt(task.sinceEpoch) * OFFSETS_PER_EPOCH;
    invariants.offsetRead(name, task.sinceEpoch);
    // An earlier owner must not have committed while the response was on its way either.
    if (current !== fetched.committedOffset && current < task.offset)
      invariants.offsetChanged(name, current);
  }

  async #commit(partitionIndex: number, task: Task, committedOffset: bigint): Promise<void> {
    const request = {
      groupId: this.groupId,
      memberId: this.memberId,
      generationIdOrMemberEpoch: this.memberEpoch,
      topics: [{ name: TOPIC, partitions: [{ partitionIndex, committedOffset }] }],
    };
    const response = await this.#call((instance) =>
      instance.offsetRequest('OffsetCommit', request),
    );
    if (response?.topics[0]?.partitions[0]?.errorCode === ERROR_CODES.NONE)
      task.committedAtMs = this.#world.time.nowMs;
  }

  /** A timeout closes the connection, which discards a request that the instance has not read. */
  async #call<T>(handle: (instance: SimulatedInstance) => Promise<T>): Promise<T | undefined> {
    const { instance } = this;
    if (!instance?.process.isAlive) return undefined;
    return new Promise((resolve) => {
      let isClosed = false;
      const cancelTimeout = this.process.after(REQUEST_TIMEOUT_MS, () => {
        isClosed = true;
        resolve(undefined);
      });
      const execute = async () => {
        if (isClosed) return;
        const response = await handle(instance);
        this.process.deliver(this.#world.latencyMs(), () => {
          cancelTimeout();
          resolve(response);
        });
      };
      instance.process.deliver(this.#world.latencyMs(), () => void execute());
    });
  }
}
