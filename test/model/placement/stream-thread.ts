/**
 * Models the Kafka Streams 4.4 client: what it restores, and what it reports when.
 *
 * During a backlog, a stream thread processes all records of one poll before it polls again. Its
 * heartbeats and its restorations continue on other threads. Only a poll applies an assignment or
 * publishes the task offsets, whereas the end offsets are always current.
 *
 * A revocation of active tasks takes two polls in a row, between which the thread processes nothing.
 * It then has the records of both. For example, a thread that needs 8 s for one poll's records polls
 * at 0 s, and is told at 1 s to give up a task. It does so at 8 s, and polls next at 24 s.
 */

import { NOT_STARTED } from '../../../machines/model/lag.ts';
import { isSubset, sameTasksByRole, taskKeys } from '../../../machines/model/task-list.ts';
import {
  NO_TASKS_BY_ROLE,
  ROLES,
  type Role,
  type TaskList,
  type TaskOffset,
  type TasksByRole,
} from '../../../machines/model/tasks.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';
import { type Changelogs, type Positions, topicOf } from './changelogs.ts';
import type { Scenario } from './scenario.ts';

export const TICK_MS = 250;
export const ACCEPTABLE_LAG = 10_000;
/** A copy that was caught up when it was last reported can have fallen this far behind. */
export const STALE_LAG = 2 * ACCEPTABLE_LAG;
/** The tasks of a thread share this rate. */
export const RESTORED_PER_SECOND = 5_000;
const RESTORED_PER_TICK = (RESTORED_PER_SECOND * TICK_MS) / 1000;
const OPEN_MS = 750;

/** The model identifies a task of this subtopology by its partition. */
const STATEFUL = '0';

function topologyOf({ stores }: Scenario): ReturnType<typeof topology> {
  const stateChangelogTopics = stores.map((store, index) => topicInfo(topicOf(store, index)));
  return topology(
    subtopology(STATEFUL, { sourceTopics: ['in'], stateChangelogTopics }),
    subtopology('1', { sourceTopics: ['stateless'] }),
  );
}

export function statefulTasks(tasks: TaskList): readonly number[] {
  return [...(tasks.find(({ subtopologyId }) => subtopologyId === STATEFUL)?.partitions ?? [])];
}

/** One run of an application instance. The id and the disk survive a restart. */
export type Process = {
  readonly name: string;
  readonly processId: string;
  /** By task. The position of an in-memory store is 0 unless a thread has the task open. */
  readonly disk: Map<number, Positions>;
  readonly startedAtMs: number;
  /** The tasks that were on the disk when this run began. */
  readonly tasksAtStart: ReadonlySet<number>;
  readonly threads: StreamThread[];
  /** The number of threads that this run has started. */
  threadCount: number;
  frozenUntilMs: number;
  isolatedUntilMs: number;
  flakyUntilMs: number;
  slowUntilMs: number;
  stalledUntilMs: number;
  liesUntilMs: number;
};

export type OpenTask = {
  role: Role;
  /** A client acknowledges a task before it has opened the store. */
  readonly opensAtMs: number;
  /** The member epoch in which the thread got the task, if it is the first copy on its disk. */
  readonly newInEpoch: number | undefined;
  /** Undefined unless the task is active and restored. */
  runningSinceMs: number | undefined;
  readonly positions: Positions;
  /** For each store, the end offset as of the last record that was applied. */
  readonly knownEnds: (number | undefined)[];
  /** The records that were applied since the task became active. */
  restoredRecords: number;
};

type Offsets = ReadonlyMap<number, bigint>;

export class StreamThread {
  readonly memberId: string;
  readonly clientId: string;
  readonly process: Process;
  readonly tasks = new Map<number, OpenTask>();
  epoch = 0;
  connectionId = 0;
  heartbeatAtMs: number;
  /** The tasks that the thread has acknowledged. */
  owned = NO_TASKS_BY_ROLE;
  activeKeys: readonly string[] = [];
  /** A thread processes nothing while its last response had the status ASSIGNMENT_DELAYED. */
  isDelayed = false;
  hasStopped = false;
  /** Whether the thread has closed its connection, or left, since its last heartbeat. */
  hasClosedConnection = false;
  /** When the coordinator last got a request that the thread waited for, and the silence before it. */
  heardAtMs = 0;
  lastSilenceMs = 0;
  /** When the thread last wrote to a changelog. */
  wroteAtMs = 0;
  /** When any request last arrived, even a late one. */
  arrivedAtMs = 0;
  /** When the coordinator last accepted a heartbeat, and on which connection. */
  accepted = { atMs: 0, connectionId: 0 };
  /** Whether a connection has ended since then, other than by a prompt close of the client. */
  hasLostConnection = false;
  /** The tasks that the thread had, and those that it was to have, at its last response. */
  lastExchange = { owned: NO_TASKS_BY_ROLE, received: NO_TASKS_BY_ROLE };
  /** Since when the thread has been unable to send heartbeats, if it is. */
  downAtMs: number | undefined;
  /** The last time at which the thread was down or a message of it was lost. */
  faultyAtMs = 0;
  readonly #scenario: Scenario;
  readonly #instanceId: string | null;
  /** The time for the records of one poll, while the thread is running a stateful task. */
  readonly #pollIntervalMs: number;
  #pollAtMs = 0;
  /** The offsets as of the last poll, while the thread is processing that poll's records. */
  #publishedOffsets: Offsets | undefined;
  #received = NO_TASKS_BY_ROLE;
  /** The client completes the reconciliation to this assignment before it begins a later one. */
  #reconciling: TasksByRole | undefined;
  /** The tasks whose role the last assignment changed. They are initialized after that poll. */
  #recycled = { tasks: new Set<number>(), atMs: 0 };
  #sent: { owned?: TasksByRole; offsets?: Offsets; ends?: Offsets; atMs?: number } = {};
  #taskOffsetIntervalMs = 0;

  constructor(
    process: Process,
    memberId: string,
    scenario: Scenario,
    joinAtMs: number,
    pollIntervalMs = 0,
  ) {
    const number = ++process.threadCount;
    this.#scenario = scenario;
    this.process = process;
    this.memberId = memberId;
    this.clientId = `${process.name}-StreamThread-${number}-consumer`;
    this.#instanceId = scenario.isStatic ? `${process.name}-${number}` : null;
    this.heartbeatAtMs = joinAtMs;
    this.#pollIntervalMs = pollIntervalMs;
  }

  /** @param distort Replaces the offsets that the thread would report. */
  request(nowMs: number, distort = (offsets: Offsets) => offsets): HeartbeatRequest {
    const sent = this.#sent;
    const offsets = distort(this.#publishedOffsets ?? this.#offsets(nowMs));
    const ends = distort(this.#ends(nowMs));
    const isJoin = this.epoch === 0;
    const isSame = sent.owned !== undefined && sameTasksByRole(sent.owned, this.owned);
    const owned = isSame && !isJoin ? undefined : this.owned;
    const isDue =
      owned !== undefined ||
      nowMs >= (sent.atMs ?? 0) + this.#taskOffsetIntervalMs ||
      this.#hasHotWarmup(offsets, ends);
    const taskOffsets = isDue ? listIfChanged(offsets, sent.offsets) : null;
    const taskEndOffsets = isDue ? listIfChanged(ends, sent.ends) : null;
    if (taskOffsets !== null || taskEndOffsets !== null)
      Object.assign(sent, { offsets, ends, atMs: nowMs });
    // The empty lists of a join do not count as sent.
    if (!isJoin) sent.owned = this.owned;
    const request = {
      ...idleHeartbeat(GROUP_ID, this.memberId, this.epoch),
      instanceId: this.#instanceId,
      activeTasks: owned?.active ?? null,
      standbyTasks: owned?.standby ?? null,
      warmupTasks: owned?.warmup ?? null,
      taskOffsets,
      taskEndOffsets,
    };
    if (!isJoin) return request;
    const { processId } = this.process;
    return {
      ...request,
      rebalanceTimeoutMs: 300_000,
      topology: topologyOf(this.#scenario),
      processId,
    };
  }

  leaveRequest(): HeartbeatRequest {
    const instanceId = this.#instanceId;
    return { ...idleHeartbeat(GROUP_ID, this.memberId, instanceId === null ? -1 : -2), instanceId };
  }

  /** The client resends all fields after an error response or a failed request. */
  fail(retryAtMs: number): void {
    this.#sent = {};
    this.heartbeatAtMs = retryAtMs;
  }

  /** Whether the thread has applied the last assignment that it received. */
  get isReconciled(): boolean {
    return this.#reconciling === undefined;
  }

  /** When the thread last applied an assignment. */
  get appliedAtMs(): number {
    return this.#recycled.atMs;
  }

  reportedOffsetOf(task: number): bigint | undefined {
    return this.#sent.offsets?.get(task);
  }

  reportedEndOf(task: number): bigint | undefined {
    return this.#sent.ends?.get(task);
  }

  /** Gives up all tasks, as after the error UNKNOWN_MEMBER_ID, and joins again with the same id. */
  loseTasks(nowMs: number): void {
    this.#received = NO_TASKS_BY_ROLE;
    if (this.owned !== NO_TASKS_BY_ROLE) this.#assign(NO_TASKS_BY_ROLE, nowMs);
    this.#reconciling = undefined;
    this.#publishedOffsets = undefined;
    this.#pollAtMs = 0;
    this.epoch = 0;
    this.fail(nowMs);
  }

  receive(response: HeartbeatResponse, nowMs: number): void {
    this.epoch = response.memberEpoch;
    this.heartbeatAtMs = nowMs + response.heartbeatIntervalMs;
    this.#taskOffsetIntervalMs = response.taskOffsetIntervalMs;
    this.isDelayed = response.statuses.some(({ status }) => status === 'ASSIGNMENT_DELAYED');
    const { activeTasks: active, standbyTasks: standby, warmupTasks: warmup } = response;
    if (active !== null && standby !== null && warmup !== null) {
      this.#received = { active, standby, warmup };
      this.#beginReconciliation();
    }
    this.lastExchange = { owned: this.owned, received: this.#received };
  }

  #beginReconciliation(): void {
    if (sameTasksByRole(this.#received, this.owned)) this.#received = this.owned;
    else this.#reconciling ??= this.#received;
  }

  /** Polls, unless the thread is still processing the records of its last poll. */
  poll(nowMs: number): void {
    if (nowMs < this.#pollAtMs) return;
    const { active } = this.owned;
    if (this.#reconciling !== undefined) this.#assign(this.#reconciling, nowMs);
    const hasRecords =
      this.#pollIntervalMs > 0 &&
      [...this.tasks.values()].some(({ runningSinceMs }) => runningSinceMs !== undefined);
    this.#publishedOffsets = hasRecords ? this.#offsets(nowMs) : undefined;
    if (!hasRecords) return;
    const polls = isSubset(active, this.owned.active) ? 1 : 2;
    // The remainder of a tick is carried over, so that the ticks do not bring threads into step.
    this.#pollAtMs = Math.max(this.#pollAtMs, nowMs - TICK_MS) + polls * this.#pollIntervalMs;
  }

  /** Closes and creates tasks, and acknowledges that at once. */
  #assign(assignment: TasksByRole, nowMs: number): void {
    this.owned = assignment;
    this.#reconciling = undefined;
    this.#beginReconciliation();
    this.heartbeatAtMs = nowMs;
    this.activeKeys = taskKeys(this.owned.active, Number.POSITIVE_INFINITY);
    const { disk } = this.process;
    const { stores } = this.#scenario;
    const before = new Map(this.tasks);
    this.tasks.clear();
    // An assignment in the same poll closes the tasks that are not initialized yet.
    const closed = nowMs - this.#recycled.atMs <= TICK_MS ? this.#recycled.tasks : undefined;
    this.#recycled = { tasks: new Set(), atMs: nowMs };
    for (const role of ROLES) {
      for (const task of statefulTasks(this.owned[role])) {
        const open = closed?.has(task) ? undefined : before.get(task);
        const isKept = open !== undefined && (open.role === 'active') === (role === 'active');
        if (open !== undefined && !isKept) this.#recycled.tasks.add(task);
        const positions = disk.get(task) ?? stores.map(() => 0);
        const newInEpoch = disk.has(task) ? undefined : this.epoch;
        disk.set(task, positions);
        // A task that changes its role on one thread keeps its stores open.
        const created = {
          role,
          opensAtMs: open?.opensAtMs ?? nowMs + OPEN_MS,
          newInEpoch,
          runningSinceMs: undefined,
          positions,
          knownEnds: stores.map(() => undefined),
          restoredRecords: 0,
        };
        this.tasks.set(task, isKept ? { ...open, role } : created);
      }
    }
    for (const [task, { positions }] of before) {
      if (this.tasks.has(task) && !closed?.has(task)) continue;
      stores.forEach(({ isPersistent }, store) => {
        if (!isPersistent) positions[store] = 0;
      });
    }
  }

  /** Restores for one tick. Active tasks that are being restored suspend the replicas. */
  restore(changelogs: Changelogs, nowMs: number): void {
    const activeLags: number[] = [];
    const replicaLags: number[] = [];
    for (const [task, open] of this.tasks) {
      if (!isUpdating(open, nowMs)) continue;
      const lag = changelogs.lagOf(task, open.positions);
      if (lag > 0) (open.role === 'active' ? activeLags : replicaLags).push(lag);
      else if (open.role === 'active' && !this.isDelayed) open.runningSinceMs = nowMs;
    }
    const isStalled = nowMs < this.process.stalledUntilMs;
    const lags = activeLags.length > 0 ? activeLags : replicaLags;
    const share = this.#scenario.usesWholeRate
      ? largestShareOf(lags)
      : Math.ceil(RESTORED_PER_TICK / (lags.length || 1));
    for (const [task, open] of this.tasks) {
      if (!isUpdating(open, nowMs)) continue;
      const isSuspended = isStalled || (activeLags.length > 0 && open.role !== 'active');
      this.#apply(open, changelogs.partitionsOf(task), isSuspended ? 0 : share);
    }
  }

  #apply(open: OpenTask, partitions: ReturnType<Changelogs['partitionsOf']>, share: number): void {
    const { positions, knownEnds, role } = open;
    let left = share;
    for (let store = 0; store < partitions.length; store++) {
      const { start = 0, end = 0 } = partitions[store] ?? {};
      // A store whose position is out of range is wiped and opened again.
      if (positions[store] !== 0 && (positions[store] ?? 0) < start) {
        positions[store] = 0;
        knownEnds[store] = undefined;
      }
      const position = Math.max(start, positions[store] ?? 0);
      // The stores of a task are read in turns.
      const applied = Math.min(
        end - position,
        store === 0 && this.#lagsLater(open, partitions) ? left >> 1 : left,
      );
      const isSource = this.#scenario.stores[store]?.changelog === 'source';
      // An active task asks for its end offset first, and a replica for the limit of a source topic.
      if (role === 'active' || (isSource && (share > 0 || knownEnds[store] === undefined)))
        knownEnds[store] = end;
      else if (applied > 0) knownEnds[store] = end - 1;
      if (applied > 0) positions[store] = position + applied;
      open.restoredRecords += applied;
      left -= applied;
    }
  }

  #lagsLater({ positions }: OpenTask, [, second]: ReturnType<Changelogs['partitionsOf']>): boolean {
    return second !== undefined && Math.max(second.start, positions[1] ?? 0) < second.end;
  }

  /**
   * A thread reports all stores of the tasks that it is updating, and the persistent stores of all
   * other tasks in the state directory, apart from those that it is running.
   */
  #offsets(nowMs: number): Offsets {
    const { stores } = this.#scenario;
    const hasPersistentStore = stores.some(({ isPersistent }) => isPersistent);
    const offsets = new Map<number, bigint>();
    for (const [task, positions] of this.process.disk) {
      const open = this.tasks.get(task);
      const isOpen = open !== undefined && nowMs >= open.opensAtMs;
      if (open?.runningSinceMs !== undefined || !(isOpen || hasPersistentStore)) continue;
      let sum = 0;
      for (const [store, { isPersistent }] of stores.entries())
        if (isOpen || isPersistent) sum += positions[store] ?? 0;
      // A task enters the state directory when its stores are first opened.
      if (isOpen || sum > 0 || open === undefined) offsets.set(task, BigInt(sum));
    }
    return offsets;
  }

  /** The end of a task is unknown while that of one of its changelogs is. */
  #ends(nowMs: number): Offsets {
    const ends = new Map<number, bigint>();
    for (const [task, open] of this.tasks) {
      if (!isUpdating(open, nowMs)) continue;
      const sum = open.knownEnds.reduce((total: number, end) => total + (end ?? Number.NaN), 0);
      ends.set(task, Number.isNaN(sum) ? NOT_STARTED : BigInt(sum));
    }
    return ends;
  }

  #hasHotWarmup(offsets: Offsets, ends: Offsets): boolean {
    return statefulTasks(this.owned.warmup).some((task) => {
      const [offset = NOT_STARTED, end = NOT_STARTED] = [offsets.get(task), ends.get(task)];
      return offset !== NOT_STARTED && end !== NOT_STARTED && end - offset <= ACCEPTABLE_LAG;
    });
  }
}

/** Returns the most that a task may restore in a tick, if those with a smaller lag leave it their surplus. */
function largestShareOf(lags: readonly number[]): number {
  let [records, tasks] = [RESTORED_PER_TICK, lags.length];
  for (const lag of lags.toSorted((a, b) => a - b)) {
    if (lag * tasks >= records) return Math.ceil(records / tasks);
    records -= lag;
    tasks--;
  }
  return RESTORED_PER_TICK;
}

function isUpdating({ opensAtMs, runningSinceMs }: OpenTask, nowMs: number): boolean {
  return nowMs >= opensAtMs && runningSinceMs === undefined;
}

function listIfChanged(offsets: Offsets, sent: Offsets | undefined): readonly TaskOffset[] | null {
  const entries = [...offsets];
  if (sent?.size === offsets.size && entries.every(([task, offset]) => sent.get(task) === offset))
    return null;
  return entries.map(([partition, offset]) => ({ subtopologyId: STATEFUL, partition, offset }));
}
