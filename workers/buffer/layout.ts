/**
 * The memory layout of an assignor run. Its input, result and working memory, together called the
 * workspace, are typed arrays in one SharedArrayBuffer, so a worker thread needs no copy of them.
 *
 * Tasks are numbered by (subtopology id, partition), and members and processes by id, in UTF-16
 * code unit order. For `kafka_sticky`, members and processes follow Java's HashMap order instead.
 * The loop variables `t`, `s`, `m`, `p`, `c` and `k` are the number of a task, subtopology, member,
 * process, candidate and tag key. The number -1 means "none".
 *
 * Lists of lists use compressed sparse row (CSR) form: one array holds all lists back to back, and
 * list `i` extends from `start[i]` up to, but not including, `start[i + 1]`.
 *
 * The assignors use these terms:
 * - A member is stale if its topology epoch is lower than the group's. Any other member is eligible
 *   for new tasks. A process is eligible if one of its members is.
 * - Siblings are members of the same process. They share its state directory.
 * - A candidate for a task is a member, other than its active owner, that has the task's state. A
 *   replica candidate currently runs a replica; a disk candidate only has the state on disk.
 * - A quota limits each member to an even share of the tasks. Its floor is that share rounded down.
 * - The load of a process is its number of tasks divided by its number of members.
 * - A tag group is a set of processes whose rack-aware tags all have the same values.
 * - A slot is one of the `standbysPerTask` entries that each task has in the `standby` array.
 * - A process is marked with a task when its entry in `marks` is that task's number. A search for a
 *   place for the task skips marked processes.
 * - A tentative placement is written to the result but not yet counted, and may be reverted.
 */

import { QUALITY_METRICS } from '../../machines/model/assignment-analysis.ts';
import { ASSIGNORS } from '../../machines/model/assignors.ts';

/** The dimensions of a problem, which determine the length of every array. */
export type ProblemSizes = {
  readonly subtopologies: number;
  readonly tasks: number;
  readonly members: number;
  readonly processes: number;
  /** The configured `num.standby.replicas`. The total quota is based on this value. */
  readonly numStandbyReplicas: number;
  /** The configured number of standbys, capped at `processes - 1`. */
  readonly standbysPerTask: number;
  readonly tagKeys: number;
  /** The number of distinct combinations of tag values, or 1 if there are no tag keys. */
  readonly tagGroups: number;
  readonly candidates: number;
};

/** The built-in assignors, plus an exact reproduction of Apache Kafka's sticky assignor. */
export const ALGORITHMS = [...ASSIGNORS, 'kafka_sticky'] as const;

/** The header fields that do not affect the layout. */
export type ProblemStats = {
  /** An index into {@link ALGORITHMS}. */
  readonly algorithm: number;
  /** The number of tasks that currently have an active owner. */
  readonly heldTasks: number;
  /** The number of candidates that hold a replica. The others only have state on disk. */
  readonly replicaCandidates: number;
  /** The number of members with a stale topology epoch. */
  readonly staleMembers: number;
  /** The group's `acceptable.recovery.lag`, limited to the range of the header's words. */
  readonly acceptableRecoveryLag: number;
};

/** Why a member is a candidate. `secondActive` means that two members claim the active task. */
export const CANDIDATE = { standby: 0, warmup: 1, disk: 2, secondActive: 3 } as const;

/** The encoded assignment problem. Only the encoder writes to it. */
export type WorkspaceInput = {
  readonly size: ProblemSizes;
  readonly stats: ProblemStats;

  /** The first task of each subtopology, followed by the number of tasks. */
  readonly subtopologyStart: Int32Array;
  /** Per subtopology: 1 if it has a changelog topic. */
  readonly stateful: Uint8Array;
  /** Per task: its subtopology. */
  readonly subtopologyOf: Int32Array;

  /** Per member: 1 if its topology is stale, so that it may keep tasks but receives no new ones. */
  readonly isStale: Uint8Array;
  /** Per member: its process. */
  readonly processOf: Int32Array;
  /** Per member: its index among the members of its process. */
  readonly indexInProcess: Int32Array;
  /** The members of each process (CSR with `processMember`). */
  readonly processStart: Int32Array;
  readonly processMember: Int32Array;
  /** Per process: its number of members. The load of a process is tasks divided by capacity. */
  readonly processCapacity: Int32Array;
  /** At `process * tagKeys + key`: the index of the tag value, or -1 if the tag is missing. */
  readonly tagValue: Int32Array;
  /** Per process: its tag group. Processes with identical tags form one group. */
  readonly tagGroup: Int32Array;

  /** Per task: the member that currently runs it, or -1. */
  readonly prevActive: Int32Array;
  /** The current active tasks of each member, ascending (CSR with `heldTask`). */
  readonly heldStart: Int32Array;
  readonly heldTask: Int32Array;
  /** Per member: how many of its current active tasks are stateful. */
  readonly heldStateful: Int32Array;

  /** The candidates of each task, best first (CSR with `candidateMember`). */
  readonly candidateStart: Int32Array;
  readonly candidateMember: Int32Array;
  /**
   * Per task: the index in `candidateMember` where replica candidates end and disk candidates
   * begin.
   */
  readonly candidateDiskStart: Int32Array;
  /** Per candidate: a {@link CANDIDATE} value. */
  readonly candidateRole: Uint8Array;
  /** Per candidate: 1 if its lag is within `acceptable.recovery.lag`. */
  readonly candidateCaughtUp: Uint8Array;
  /**
   * Per candidate: the sum of its changelog offsets for the task. The value is -1 if unreported and
   * Infinity if restoration has not started. Sums above 2^53 lose precision here, but candidates
   * are ranked by their exact sums.
   */
  readonly candidateOffset: Float64Array;
  /** The tasks of which each member holds a replica, ascending (CSR with `candidateTask`). */
  readonly replicaStart: Int32Array;
  /**
   * The tasks that each member has only on disk, ascending (CSR with the rest of `candidateTask`).
   */
  readonly diskStart: Int32Array;
  readonly candidateTask: Int32Array;
};

/** The assignment, and the reasons and quality metrics that the analysis adds afterwards. */
export type WorkspaceResult = {
  /** Per task: the member that is assigned the active task, or -1. */
  readonly active: Int32Array;
  /** Per task: `standbysPerTask` consecutive slots, each holding a member or -1. */
  readonly standby: Int32Array;
  /** The active tasks of each member, ascending (CSR with `activeTask`). */
  readonly activeStart: Int32Array;
  readonly activeTask: Int32Array;
  /** The standby tasks of each member, ascending (CSR with `standbyTask`). */
  readonly standbyStart: Int32Array;
  readonly standbyTask: Int32Array;
  /** Per task: the reason code for the move of its active task, or 0 if it did not move. */
  readonly activeReason: Uint8Array;
  /** The reason code for each entry of `standbyTask`. */
  readonly standbyReason: Uint8Array;
  /** The values of `QUALITY_METRICS`, followed by the diversity of each tag key. */
  readonly quality: Float64Array;
};

/** Working memory. It is not cleared between runs, so a pass must initialize what it reads. */
export type WorkspaceScratch = {
  /** Per member: its active and standby tasks, excluding tentative ones. See `STALE_OFFSET`. */
  readonly count: Int32Array;
  /** Per process: its active and standby tasks, excluding tentative ones. */
  readonly processTaskCount: Int32Array;
  /** Per process: its active tasks. */
  readonly processActive: Int32Array;
  /** Per process: its stateless tasks. */
  readonly processStateless: Int32Array;
  /** Per member: current active tasks that it keeps only if the quota allows. */
  readonly tentativeActives: Int32Array;
  /** Per member: slots of `standby` that it keeps only if the quota allows. */
  readonly tentativeStandbys: Int32Array;
  /** Per member: 1 if its tentative standbys may not all fit the quota. */
  readonly isOverQuota: Uint8Array;
  /** Per task: the number of filled slots in `standby`. */
  readonly standbyCount: Int32Array;
  /** Per task: how many of the filled slots are final. The tentative slots follow them. */
  readonly finalStandbyCount: Int32Array;
  /** Per task: the process chosen to run it, before a member is chosen; otherwise -1. */
  readonly taskProcess: Int32Array;

  /** The tasks that a pass has yet to visit. */
  readonly worklist: Int32Array;
  /** The tasks without an owner, ascending. `selectTask` reuses the array as its sparse index. */
  readonly unplaced: Int32Array;
  /** A subset of the tasks: the input of `sortSelected`. */
  readonly selected: Int32Array;
  /** The output of `sortSelected`. */
  readonly sorted: Int32Array;
  /** Tasks or standby slots, grouped by process (CSR with `entry`). */
  readonly entryStart: Int32Array;
  readonly entry: Int32Array;
  /** The processes that are already assigned the task being placed. */
  readonly holders: Int32Array;
  /** Per process: a search for a task skips the processes marked with that task's number. */
  readonly marks: Int32Array;
  /** The buckets of a counting sort. */
  readonly buckets: Int32Array;

  /** Per process: the stateful active tasks that it currently runs. */
  readonly processHeld: Int32Array;
  /** Per process: 1 if it is treated as restarted. See `findRestartedProcesses`. */
  readonly processRestarted: Uint8Array;
  /** Per process: 1 if one of its members is below the quota floor. */
  readonly processBelowFloor: Uint8Array;
  /** Per process: its tasks minus its share. A negative value is a deficit. */
  readonly processSurplus: Int32Array;
  /** Per process: how many tasks with a new active owner it could keep as standbys. */
  readonly processMovedTasks: Int32Array;
  /** Per process: where in `processMember` the search for a member below the floor resumes. */
  readonly processMemberCursor: Int32Array;
  /** Per process: the next index to read in `entry`. */
  readonly processCursor: Int32Array;
  /** Per tag group: its least loaded process, or -1 if the group has been ruled out. */
  readonly groupBest: Int32Array;
  /** Per tag group: the task limit per member that rack awareness requires. */
  readonly groupLimit: Int32Array;

  // Storage for `ProcessMembers`.
  readonly processWindow: Int32Array;
  readonly processWindowHead: Int32Array;
  readonly processWindowEnd: Int32Array;
  readonly processLevel: Int32Array;
  readonly processOutsideMin: Int32Array;

  // Storage for `LeastLoaded` and its queues.
  readonly processGroup: Int32Array;
  readonly processOrder: Int32Array;
  readonly queueItem: Int32Array;
  readonly queueWindow: Int32Array;
  readonly queueSkipped: Int32Array;
  readonly queueSpare: Int32Array;
  readonly queueDropped: Uint8Array;
  readonly queueIsSkipped: Uint8Array;

  // Per-member storage for the validator.
  readonly statefulActiveCount: Int32Array;
  readonly standbyCursor: Int32Array;
};

/** The view for code that inspects an assignment and needs no working memory. */
export type InputAndResult = WorkspaceInput & WorkspaceResult;

/** All arrays of one assignor run, as views into one shared buffer. */
export type Workspace = InputAndResult & WorkspaceScratch & { readonly buffer: SharedArrayBuffer };

/** Identifies a workspace buffer. The digits spell "HGA1" in ASCII. */
const MAGIC = 0x48474131;
// The header holds MAGIC, then the fields of these two objects in declaration order.
const EMPTY_SIZES: ProblemSizes = {
  subtopologies: 0,
  tasks: 0,
  members: 0,
  processes: 0,
  numStandbyReplicas: 0,
  standbysPerTask: 0,
  tagKeys: 0,
  tagGroups: 0,
  candidates: 0,
};
const EMPTY_STATS: ProblemStats = {
  algorithm: 0,
  heldTasks: 0,
  replicaCandidates: 0,
  staleMembers: 0,
  acceptableRecoveryLag: 0,
};
const SIZE_FIELDS = Object.keys(EMPTY_SIZES) as (keyof ProblemSizes)[];
const STAT_FIELDS = Object.keys(EMPTY_STATS) as (keyof ProblemStats)[];
/** The header length in 32-bit words. It is even so that the arrays are 8-byte aligned. */
const HEADER_WORDS = 16;

/** A bump allocator over a buffer. Without a buffer, it only measures the space required. */
class Arena {
  bytes = HEADER_WORDS * 4;
  readonly buffer: SharedArrayBuffer;
  readonly #measureOnly: boolean;

  constructor(buffer?: SharedArrayBuffer) {
    this.buffer = buffer ?? NO_BUFFER;
    this.#measureOnly = buffer === undefined;
  }

  f64(length: number): Float64Array {
    const offset = this.#allocate(length * 8);
    return this.#measureOnly ? NO_DOUBLES : new Float64Array(this.buffer, offset, length);
  }

  i32(length: number): Int32Array {
    const offset = this.#allocate(length * 4);
    return this.#measureOnly ? NO_INTS : new Int32Array(this.buffer, offset, length);
  }

  u8(length: number): Uint8Array {
    const offset = this.#allocate(length);
    return this.#measureOnly ? NO_BYTES : new Uint8Array(this.buffer, offset, length);
  }

  /** Aligns to 8 bytes, because V8 copies unaligned shared memory one byte at a time. */
  #allocate(bytes: number): number {
    const offset = this.bytes;
    this.bytes += Math.ceil(bytes / 8) * 8;
    return offset;
  }
}

const NO_BUFFER = new SharedArrayBuffer(0);
const NO_DOUBLES = new Float64Array(0);
const NO_INTS = new Int32Array(0);
const NO_BYTES = new Uint8Array(0);

function layOut(size: ProblemSizes, stats: ProblemStats, arena: Arena): Workspace {
  const {
    subtopologies: S,
    tasks: T,
    members: M,
    processes: P,
    standbysPerTask: R,
    tagKeys: K,
    candidates: C,
  } = size;
  // A single object literal gives every workspace the same V8 hidden class. Building it with
  // spreads would create a new class each time and deoptimize the assignors.
  return {
    size,
    stats,
    buffer: arena.buffer,

    // Input
    subtopologyStart: arena.i32(S + 1),
    stateful: arena.u8(S),
    subtopologyOf: arena.i32(T),
    isStale: arena.u8(M),
    processOf: arena.i32(M),
    indexInProcess: arena.i32(M),
    processStart: arena.i32(P + 1),
    processMember: arena.i32(M),
    processCapacity: arena.i32(P),
    tagValue: arena.i32(P * K),
    tagGroup: arena.i32(P),
    prevActive: arena.i32(T),
    heldStart: arena.i32(M + 1),
    heldTask: arena.i32(T),
    heldStateful: arena.i32(M),
    candidateStart: arena.i32(T + 1),
    candidateMember: arena.i32(C),
    candidateDiskStart: arena.i32(T),
    candidateRole: arena.u8(C),
    candidateCaughtUp: arena.u8(C),
    candidateOffset: arena.f64(C),
    replicaStart: arena.i32(M + 1),
    diskStart: arena.i32(M + 1),
    candidateTask: arena.i32(C),

    // Result
    active: arena.i32(T),
    standby: arena.i32(T * R),
    activeStart: arena.i32(M + 1),
    activeTask: arena.i32(T),
    standbyStart: arena.i32(M + 1),
    standbyTask: arena.i32(T * R),
    activeReason: arena.u8(T),
    standbyReason: arena.u8(T * R),
    quality: arena.f64(QUALITY_METRICS.length + K),

    // Scratch
    count: arena.i32(M),
    processTaskCount: arena.i32(P),
    processActive: arena.i32(P),
    processStateless: arena.i32(P),
    tentativeActives: arena.i32(M),
    tentativeStandbys: arena.i32(M),
    isOverQuota: arena.u8(M),
    standbyCount: arena.i32(T),
    finalStandbyCount: arena.i32(T),
    taskProcess: arena.i32(T),
    worklist: arena.i32(T),
    unplaced: arena.i32(T),
    selected: arena.i32(T),
    sorted: arena.i32(T),
    entryStart: arena.i32(P + 1),
    entry: arena.i32(T * Math.max(1, R)),
    holders: arena.i32(R + 1),
    marks: arena.i32(P),
    buckets: arena.i32(T + M + P + 2),
    processHeld: arena.i32(P),
    processRestarted: arena.u8(P),
    processBelowFloor: arena.u8(P),
    processSurplus: arena.i32(P),
    processMovedTasks: arena.i32(P),
    processMemberCursor: arena.i32(P),
    processCursor: arena.i32(P),
    groupBest: arena.i32(P),
    groupLimit: arena.i32(P),
    processWindow: arena.i32(M),
    processWindowHead: arena.i32(P),
    processWindowEnd: arena.i32(P),
    processLevel: arena.i32(P),
    processOutsideMin: arena.i32(P),
    processGroup: arena.i32(P),
    processOrder: arena.i32(P),
    queueItem: arena.i32(P),
    queueWindow: arena.i32(P),
    queueSkipped: arena.i32(P),
    queueSpare: arena.i32(P),
    queueDropped: arena.u8(P),
    queueIsSkipped: arena.u8(P),
    statefulActiveCount: arena.i32(M),
    standbyCursor: arena.i32(M),
  };
}

/** Returns the buffer size that a problem with these dimensions needs. */
export function workspaceBytes(size: ProblemSizes): number {
  const arena = new Arena();
  layOut(size, EMPTY_STATS, arena);
  return arena.bytes;
}

/** Writes the header and returns views of the arrays, which are left uninitialized. */
export function createWorkspace(
  buffer: SharedArrayBuffer,
  size: ProblemSizes,
  stats: ProblemStats,
): Workspace {
  const header = new Int32Array(buffer, 0, HEADER_WORDS);
  header.set([
    MAGIC,
    ...SIZE_FIELDS.map((name) => size[name]),
    ...STAT_FIELDS.map((name) => stats[name]),
  ]);
  return openWorkspace(buffer);
}

/** Opens a buffer prepared by {@link createWorkspace}, in any thread. Throws for other buffers. */
export function openWorkspace(buffer: SharedArrayBuffer): Workspace {
  const [magic, ...words] = new Int32Array(buffer, 0, HEADER_WORDS);
  if (magic !== MAGIC)
    throw new Error(
      `Cannot open assignment buffer: found magic number ${magic}, expected ${MAGIC}`,
    );
  const size = toRecord(SIZE_FIELDS, words);
  const stats = toRecord(STAT_FIELDS, words.slice(SIZE_FIELDS.length));
  return layOut(size, stats, new Arena(buffer));
}

function toRecord<K extends string>(
  names: readonly K[],
  words: readonly number[],
): Record<K, number> {
  return Object.fromEntries(names.map((name, i) => [name, words[i]])) as Record<K, number>;
}

/** Reads an element. The caller guarantees that the index is in bounds. */
export function at(values: Int32Array, index: number): number {
  return values[index] as number;
}

export function isSet(flags: Uint8Array, index: number): boolean {
  return flags[index] === 1;
}
