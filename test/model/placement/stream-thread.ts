/** Models the Kafka Streams 4.4 client: what it restores, and what it reports when. */

import { NOT_STARTED } from '../../../machines/model/lag.ts';
import { sameTasksByRole } from '../../../machines/model/task-list.ts';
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

export const TICK_MS = 250;
export const ACCEPTABLE_LAG = 10_000;
/** A thread restores 5,000 records per second, shared among its tasks. */
const RESTORED_PER_TICK = 1250;
const OPEN_MS = 750;

/** The model identifies a task of this subtopology by its partition. */
const STATEFUL = '0';
const TOPOLOGY = topology(
  subtopology(STATEFUL, { sourceTopics: ['in'], stateChangelogTopics: [topicInfo('log')] }),
  subtopology('1', { sourceTopics: ['stateless'] }),
);

export function statefulTasks(tasks: TaskList): readonly number[] {
  return [...(tasks.find(({ subtopologyId }) => subtopologyId === STATEFUL)?.partitions ?? [])];
}

/** One run of an application instance. The id and the disk survive a restart. */
export type Process = {
  readonly name: string;
  readonly processId: string;
  /** The next offset to restore, by task. */
  readonly disk: Map<number, number>;
  /** The tasks that were on the disk when this run began. */
  readonly tasksAtStart: ReadonlySet<number>;
  readonly threads: StreamThread[];
  stalledUntilMs: number;
  liesUntilMs: number;
};

export type OpenTask = {
  role: Role;
  /** A client acknowledges a task before it has opened the store. */
  readonly opensAtMs: number;
  /** Undefined unless the task is active and restored. */
  runningSinceMs: number | undefined;
  /** The end offset as of the last record that was applied. */
  knownEnd: bigint;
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
  readonly #instanceId: string | null;
  #received = NO_TASKS_BY_ROLE;
  #sent: { owned?: TasksByRole; offsets?: Offsets; ends?: Offsets; atMs?: number } = {};
  #taskOffsetIntervalMs = 0;

  constructor(process: Process, memberId: string, isStatic: boolean, joinAtMs: number) {
    const number = process.threads.length + 1;
    this.process = process;
    this.memberId = memberId;
    this.clientId = `${process.name}-StreamThread-${number}-consumer`;
    this.#instanceId = isStatic ? `${process.name}-${number}` : null;
    this.heartbeatAtMs = joinAtMs;
  }

  /** @param distort Replaces the offsets that the thread would report. */
  request(nowMs: number, distort = (offsets: Offsets) => offsets): HeartbeatRequest {
    const sent = this.#sent;
    const [offsets, ends] = [distort(this.#offsets()), distort(this.#ends(nowMs))];
    const owned = sent.owned === this.owned ? undefined : this.owned;
    const isDue =
      owned !== undefined ||
      nowMs >= (sent.atMs ?? 0) + this.#taskOffsetIntervalMs ||
      this.#hasHotWarmup(offsets, ends);
    const taskOffsets = isDue ? listIfChanged(offsets, sent.offsets) : null;
    const taskEndOffsets = isDue ? listIfChanged(ends, sent.ends) : null;
    if (taskOffsets !== null || taskEndOffsets !== null)
      Object.assign(sent, { offsets, ends, atMs: nowMs });
    sent.owned = this.owned;
    const request = {
      ...idleHeartbeat(GROUP_ID, this.memberId, this.epoch),
      instanceId: this.#instanceId,
      activeTasks: owned?.active ?? null,
      standbyTasks: owned?.standby ?? null,
      warmupTasks: owned?.warmup ?? null,
      taskOffsets,
      taskEndOffsets,
    };
    if (this.epoch > 0) return request;
    const { processId } = this.process;
    return { ...request, rebalanceTimeoutMs: 300_000, topology: TOPOLOGY, processId };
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

  receive(response: HeartbeatResponse, nowMs: number): void {
    this.epoch = response.memberEpoch;
    this.heartbeatAtMs = nowMs + response.heartbeatIntervalMs;
    this.#taskOffsetIntervalMs = response.taskOffsetIntervalMs;
    const { activeTasks: active, standbyTasks: standby, warmupTasks: warmup } = response;
    if (active === null || standby === null || warmup === null) return;
    const received = { active, standby, warmup };
    this.#received = sameTasksByRole(received, this.owned) ? this.owned : received;
  }

  /** Closes and creates tasks as the last response says, and acknowledges that at once. */
  reconcile(nowMs: number): void {
    if (this.#received === this.owned) return;
    this.owned = this.#received;
    this.heartbeatAtMs = nowMs;
    const before = new Map(this.tasks);
    this.tasks.clear();
    for (const role of ROLES) {
      for (const task of statefulTasks(this.owned[role])) {
        const open = before.get(task);
        const opensAtMs = open?.opensAtMs ?? nowMs + OPEN_MS;
        const isKept = open !== undefined && (open.role === 'active') === (role === 'active');
        const created = { role, opensAtMs, runningSinceMs: undefined, knownEnd: NOT_STARTED };
        this.tasks.set(task, isKept ? { ...open, role } : created);
      }
    }
  }

  /** Restores for one tick. Active tasks that are being restored suspend the replicas. */
  restore(ends: readonly number[], nowMs: number): void {
    const { disk, stalledUntilMs } = this.process;
    const behind: [number, OpenTask][] = [];
    for (const [task, open] of this.tasks) {
      if (!isUpdating(open, nowMs)) continue;
      if (!disk.has(task)) disk.set(task, 0);
      if (disk.get(task) !== ends[task]) behind.push([task, open]);
      else if (open.role === 'active') open.runningSinceMs = nowMs;
    }
    const actives = behind.filter(([, { role }]) => role === 'active');
    // The restoration of an active task begins with a request for its end offset.
    for (const [task, open] of actives) open.knownEnd = BigInt(ends[task] ?? 0);
    if (nowMs < stalledUntilMs) return;
    const restored = actives.length > 0 ? actives : behind;
    for (const [task, open] of restored) {
      const end = ends[task] ?? 0;
      const share = Math.ceil(RESTORED_PER_TICK / restored.length);
      disk.set(task, Math.min(end, (disk.get(task) ?? 0) + share));
      if (open.role !== 'active') open.knownEnd = BigInt(end - 1);
    }
  }

  /** Every thread reports the whole state directory, apart from the tasks that it is running. */
  #offsets(): Offsets {
    const offsets = new Map<number, bigint>();
    for (const [task, offset] of this.process.disk)
      if (this.tasks.get(task)?.runningSinceMs === undefined) offsets.set(task, BigInt(offset));
    return offsets;
  }

  #ends(nowMs: number): Offsets {
    const ends = new Map<number, bigint>();
    for (const [task, open] of this.tasks)
      if (isUpdating(open, nowMs)) ends.set(task, open.knownEnd);
    return ends;
  }

  #hasHotWarmup(offsets: Offsets, ends: Offsets): boolean {
    return statefulTasks(this.owned.warmup).some((task) => {
      const [offset = NOT_STARTED, end = NOT_STARTED] = [offsets.get(task), ends.get(task)];
      return offset !== NOT_STARTED && end !== NOT_STARTED && end - offset <= ACCEPTABLE_LAG;
    });
  }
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
