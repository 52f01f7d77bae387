import type { TaskEnd, TaskEndLookup } from '../model/changelog-sizes.ts';
import {
  isLagAcceptable,
  lagBetween,
  NOT_STARTED,
  OFFSET_SLACK,
  offsetsByTask,
} from '../model/lag.ts';
import { type MovementIndex, NONE, type RefinerMember } from '../model/movement-index.ts';
import type { OffsetSample, Trail, Trails } from '../model/refinement.ts';
import { hasTask, taskKey, unionTasks } from '../model/task-list.ts';
import { follow, omissionBetween, positionOf } from './emptied-changelogs.ts';
import {
  membersIn,
  movementOf,
  processOf,
  replicasOf,
  replicasOn,
  taskOf,
} from './find-movements.ts';

type Offsets = (bigint | undefined)[];

const NO_DISK_COPIES: ReadonlyMap<number, bigint> = new Map();

/**
 * Looks up the reported offsets of moving tasks. Each member's report is indexed on first use, so
 * reports that no decision depends on are never read. `refine.ts` defines the terms.
 */
export class Reports {
  readonly acceptableRecoveryLag: bigint;
  /** The movements for which a measured end offset was looked up. */
  readonly withEnd = new Set<number>();
  /** Whether one of those end offsets has not been measured recently. */
  lacksEnd = false;
  /** The trails of the replicas that were looked up, for the next refinement to continue. */
  readonly trails = new Map<string, Trail>();
  readonly #previousTrails: Trails | undefined;
  readonly #index: MovementIndex;
  readonly #estimatesEnds: boolean;
  readonly #measuredEndOf: TaskEndLookup | undefined;
  /** The restoring lag of each member, computed on demand. */
  readonly #restoringLags: Offsets;
  /** For each member, 1 if its report has been indexed. */
  readonly #isIndexed: Uint8Array;
  /** For each member, 1 if it reported an end offset that may belong to an active task. */
  readonly #mayBeRestoringActives: Uint8Array;
  /** For each process, 1 if its state on disk has been indexed. */
  readonly #isDiskIndexed: Uint8Array;
  #areAllDisksIndexed = false;
  /** The holder's offsets, keyed by movement. Holders report none for most tasks. */
  readonly #holderOffsets = new Map<number, bigint>();
  readonly #holderEndOffsets = new Map<number, bigint>();
  /** Offsets and end offsets, indexed by replica. */
  readonly #offsets: Offsets;
  readonly #endOffsets: Offsets;
  /** For each movement, the offset on each process that has state on disk but no replica. */
  readonly #diskOffsets = new Map<number, Map<number, bigint>>();

  /**
   * @param ends.estimatesEnds Whether lags are checked against a measurement or the reports of other
   *   members. Otherwise only a copy's own end offset gives its lag.
   */
  constructor(
    index: MovementIndex,
    acceptableRecoveryLag: bigint,
    ends?: {
      readonly estimatesEnds: boolean;
      readonly measuredEndOf: TaskEndLookup | undefined;
      readonly trails: Trails | undefined;
    },
  ) {
    this.#index = index;
    this.acceptableRecoveryLag = acceptableRecoveryLag;
    this.#estimatesEnds = ends?.estimatesEnds === true;
    this.#measuredEndOf = ends?.measuredEndOf;
    this.#previousTrails = ends?.trails;
    const { members, replicas, processes } = index;
    this.#restoringLags = new Array(members.length);
    this.#isIndexed = new Uint8Array(members.length);
    this.#mayBeRestoringActives = new Uint8Array(members.length);
    this.#isDiskIndexed = new Uint8Array(processes.memberCounts.length);
    this.#offsets = new Array(replicas.members.length);
    this.#endOffsets = new Array(replicas.members.length);
  }

  /** Returns a replica's offset, or undefined if it has reported none. */
  offsetOf(replica: number): bigint | undefined {
    this.#indexMember(this.#memberOf(replica));
    return known(this.#offsets[replica]);
  }

  /** Whether the client has opened the replica, which it shows by listing an end offset. */
  isOpen(replica: number): boolean {
    this.#indexMember(this.#memberOf(replica));
    return this.#endOffsets[replica] !== undefined;
  }

  /**
   * Returns the number of records that a replica can still read, or undefined if it is unknown.
   *
   * A client updates a replica's end offset only when it applies records, so the reported lag is
   * only a lower bound. A measurement checks it before a running task depends on it.
   */
  lagOf(movement: number, replica: number): bigint | undefined {
    const offset = this.offsetOf(replica);
    if (offset === undefined) return undefined;
    const end = known(this.#endOffsets[replica]);
    if (this.#hasOtherChangelogs(this.#memberOf(replica), movement)) return lagBetween(offset, end);
    if (!this.#estimatesEnds)
      return end === undefined ? undefined : this.#lagTo(movement, offset, end);
    const isPaused = this.#isPaused(replica);
    const isNear = isLagAcceptable(lagBetween(offset, end), this.acceptableRecoveryLag);
    if (isNear && !isPaused && !this.isHolderRunning(movement)) return lagBetween(offset, end);
    const position = this.positionOf(movement, offset, replica);
    if (end === undefined) return this.#estimateLag(movement, position);
    const measured = this.#measure(movement);
    if (typeof measured === 'object' && measured.end > end) return measured.end - position;
    if (typeof measured === 'object') return end - position;
    if (!isNear) return end - offset;
    if (measured === 'unmeasured') return undefined;
    return isPaused ? this.#estimateLag(movement, position) : end - offset;
  }

  /**
   * Returns a copy's offset in a form that can be compared with those of other copies, which may
   * count an emptied changelog differently.
   */
  positionOf(movement: number, offset: bigint, replica = NONE): bigint {
    const measured = this.#estimatesEnds ? this.#measure(movement) : undefined;
    const trail = replica === NONE ? undefined : this.#follow(movement, replica, offset, measured);
    if (typeof measured !== 'object') return offset;
    const restingEnd = this.isHolderRunning(movement) ? undefined : measured.end;
    return positionOf(measured, offset, trail, restingEnd);
  }

  /** Returns the offset of a replica, or else of a restoring holder, for comparison with other copies. */
  comparableOffsetOf(movement: number, replica = NONE): bigint | undefined {
    const isHolder = replica === NONE;
    const member = isHolder ? (this.#index.holders[movement] ?? NONE) : this.#memberOf(replica);
    const offset = isHolder ? this.holderOffsetOf(movement) : this.offsetOf(replica);
    if (offset === undefined || !this.#hasOtherChangelogs(member, movement)) return offset;
    // Only the lag of a stale member's copy means the same as for the others.
    const ownEnd = isHolder ? this.#holderEndOffsets.get(movement) : this.#endOffsets[replica];
    const lag = lagBetween(offset, known(ownEnd));
    const end = this.#endOf(movement);
    return lag === undefined || end === undefined || lag > end ? 0n : end - lag;
  }

  /**
   * Returns a figure that falls as a replica with the given lag gains on its changelogs. The lag
   * itself jumps when an emptied changelog is read differently, which would hide that progress.
   */
  gapOf(movement: number, replica: number, lag: bigint | undefined): bigint | undefined {
    if (lag === undefined || !this.#estimatesEnds) return lag;
    if (this.#hasOtherChangelogs(this.#memberOf(replica), movement)) return lag;
    const { subtopologyId, partition } = taskOf(this.#index, movement);
    const measured = this.#measuredEndOf?.(subtopologyId, partition);
    const hasEmptied = typeof measured === 'object' && measured.emptiedEnds.length > 0;
    return hasEmptied ? lagBetween(this.offsetOf(replica), measured.end) : lag;
  }

  /** Whether a replica's lag is known and acceptable. */
  isCaughtUp(movement: number, replica: number): boolean {
    return isLagAcceptable(this.lagOf(movement, replica), this.acceptableRecoveryLag);
  }

  /** Returns the lag of a copy for which the client reports no end offset. */
  lagAt(movement: number, offset: bigint | undefined): bigint | undefined {
    if (offset === undefined || !this.#estimatesEnds) return undefined;
    return this.#estimateLag(movement, this.positionOf(movement, offset));
  }

  /** Whether an offset is not contradicted by the end of the task's changelogs. */
  isPlausible(movement: number, offset: bigint): boolean {
    const lag = lagBetween(offset, this.#endOf(movement));
    return lag === undefined || !this.#isBeyondEnd(lag);
  }

  /** Whether the end of the task's changelogs is unknown only until a measurement succeeds. */
  awaitsMeasurement(movement: number): boolean {
    return this.#estimatesEnds && typeof this.#measure(movement) === 'string';
  }

  /** Whether a measurement of the task has been requested and has neither succeeded nor failed. */
  isUnmeasured(movement: number): boolean {
    return this.#estimatesEnds && this.#measure(movement) === 'unmeasured';
  }

  /** Returns the smallest known lag among the replicas, if any. */
  minLagOf(movement: number, replicas: readonly number[]): bigint | undefined {
    let min: bigint | undefined;
    for (const replica of replicas) {
      const lag = this.lagOf(movement, replica);
      if (lag !== undefined && (min === undefined || lag < min)) min = lag;
    }
    return min;
  }

  /**
   * Returns the offset and report time of the first started replica whose end offset is unknown.
   * Every replica begins that way, and remains so if one of the task's changelogs is empty.
   */
  sampleWithUnknownEnd(replicas: readonly number[]): OffsetSample | undefined {
    for (const replica of replicas) {
      const offset = this.offsetOf(replica);
      if (offset === undefined || this.#endOffsets[replica] !== NOT_STARTED) continue;
      const atMs = this.#index.members[this.#memberOf(replica)]?.reportedAtMs;
      if (atMs !== undefined) return { offset, atMs };
    }
    return undefined;
  }

  /**
   * Whether the task has a holder that is processing it or has nearly finished restoring it.
   *
   * Once a task is running, clients omit it from both TaskOffsets and TaskEndOffsets. Different
   * threads update the two lists, so a task that is missing from either counts as running.
   */
  isHolderRunning(movement: number): boolean {
    const holder = this.#index.holders[movement] ?? NONE;
    if (holder === NONE) return false;
    this.#indexMember(holder);
    const end = this.#holderEndOffsets.get(movement);
    if (end === undefined) return true;
    const offset = this.#holderOffsets.get(movement);
    if (offset === undefined) return true;
    if (offset === NOT_STARTED || end === NOT_STARTED) return false;
    if (this.#hasOtherChangelogs(holder, movement))
      return end - offset <= this.acceptableRecoveryLag;
    return this.#lagTo(movement, offset, end) <= this.acceptableRecoveryLag;
  }

  /** Returns how far a holder that is not running has restored the task. */
  holderOffsetOf(movement: number): bigint {
    return known(this.#holderOffsets.get(movement)) ?? 0n;
  }

  /** Returns how much a member has left to restore for its active tasks. */
  restoringLagOf(member: number): bigint {
    const cached = this.#restoringLags[member];
    if (cached !== undefined) return cached;
    this.#indexMember(member);
    const reporter =
      this.#mayBeRestoringActives[member] === 1 ? this.#index.members[member] : undefined;
    const remaining =
      reporter === undefined ? 0n : sumRestoringLags(reporter, this.acceptableRecoveryLag);
    this.#restoringLags[member] = remaining;
    return remaining;
  }

  /** Returns the offset of the state that a process has on disk without holding the task. */
  diskOffsetOn(movement: number, process: number): bigint | undefined {
    this.#indexDisk(process);
    return this.#diskOffsets.get(movement)?.get(process);
  }

  /** Returns {@link diskOffsetOn} for every process that has such state. */
  diskOffsetsOf(movement: number): ReadonlyMap<number, bigint> {
    if (!this.#areAllDisksIndexed)
      for (const process of this.#isDiskIndexed.keys()) this.#indexDisk(process);
    this.#areAllDisksIndexed = true;
    return this.#diskOffsets.get(movement) ?? NO_DISK_COPIES;
  }

  /** Returns the lag up to a copy's own end offset, less the emptied changelogs that would explain it. */
  #lagTo(movement: number, offset: bigint, end: bigint): bigint {
    const from = end - this.acceptableRecoveryLag;
    const measured = offset < from ? this.#measure(movement) : undefined;
    const isExplained = typeof measured === 'object' && measured.emptiedEnds.length > 0;
    return end - offset - ((isExplained && omissionBetween(measured, offset, from, end)) || 0n);
  }

  /**
   * The lag of a copy that is far beyond the end is unknown: it belongs to a changelog that was
   * truncated or recreated.
   */
  #estimateLag(movement: number, position: bigint): bigint | undefined {
    const lag = lagBetween(position, this.#endOf(movement));
    return lag === undefined || this.#isBeyondEnd(lag) ? undefined : lag;
  }

  #hasOtherChangelogs(member: number, movement: number): boolean {
    const ids = this.#index.members[member]?.otherChangelogs;
    return ids?.has(taskOf(this.#index, movement).subtopologyId) === true;
  }

  /** A stream thread pauses its replicas while it restores an active task. */
  #isPaused(replica: number): boolean {
    return this.restoringLagOf(this.#memberOf(replica)) > 0n;
  }

  /** Looks up a task's measurement, and notes that the plan depends on it. */
  #measure(movement: number): ReturnType<TaskEndLookup> | undefined {
    if (this.#measuredEndOf === undefined) return undefined;
    const { subtopologyId, partition } = taskOf(this.#index, movement);
    const measured = this.#measuredEndOf(subtopologyId, partition);
    this.withEnd.add(movement);
    this.lacksEnd ||= measured === 'unmeasured';
    return measured;
  }

  #follow(
    movement: number,
    replica: number,
    offset: bigint,
    measured: TaskEnd | string | undefined,
  ): Trail | undefined {
    const isMeasured = typeof measured === 'object';
    const isNeeded = isMeasured
      ? measured.emptiedEnds.length > 0 || this.#endOffsets[replica] === NOT_STARTED
      : this.#previousTrails !== undefined;
    if (!isNeeded) return undefined;
    const { subtopologyId, partition } = taskOf(this.#index, movement);
    const { memberId } = this.#index.members[this.#memberOf(replica)] as RefinerMember;
    const key = `${memberId} ${taskKey(subtopologyId, partition)}`;
    const before = this.#previousTrails?.get(key);
    const trail = isMeasured ? follow(before, measured, offset) : before;
    if (trail !== undefined) this.trails.set(key, trail);
    return trail;
  }

  #isBeyondEnd(lag: bigint): boolean {
    return -lag > this.acceptableRecoveryLag + OFFSET_SLACK;
  }

  /**
   * Returns the end of a task's changelogs. Nothing is appended while the holder restores, so its
   * end offset is exact. Otherwise a measurement is preferred, because reports can be a minute old.
   */
  #endOf(movement: number): bigint | undefined {
    const holder = this.#index.holders[movement] ?? NONE;
    const isComparable = holder !== NONE && !this.#hasOtherChangelogs(holder, movement);
    if (isComparable && !this.isHolderRunning(movement)) {
      const end = known(this.#holderEndOffsets.get(movement));
      if (end !== undefined) return end;
    }
    const measured = this.#measure(movement);
    if (typeof measured === 'object') return measured.end;
    if (measured === 'unmeasured') return undefined;
    let max: bigint | undefined;
    for (const replica of replicasOf(this.#index, movement)) {
      if (this.#hasOtherChangelogs(this.#memberOf(replica), movement)) continue;
      const isCurrent = this.isOpen(replica) && !this.#isPaused(replica);
      const end = isCurrent ? known(this.#endOffsets[replica]) : undefined;
      if (end !== undefined && (max === undefined || end > max)) max = end;
    }
    return max;
  }

  #memberOf(replica: number): number {
    return this.#index.replicas.members[replica] ?? NONE;
  }

  /**
   * Every member reports the whole state directory of its process. Only the latest reports count,
   * because earlier ones can list state that has since been deleted. A task that is being revoked is
   * the exception: its holder omits it or counts its in-memory stores too, so the other members decide.
   */
  #indexDisk(process: number): void {
    if (this.#isDiskIndexed[process] === 1) return;
    this.#isDiskIndexed[process] = 1;
    const index = this.#index;
    const members = membersIn(index, process).flatMap((member) => index.members[member] ?? []);
    const latestMs = members.reduce((max, { reportedAtMs = 0 }) => Math.max(max, reportedAtMs), 0);
    const revoked = members.map(({ revokedActives = [] }) => revokedActives).reduce(unionTasks, []);
    for (const { reportedAtMs = 0, taskOffsets, revokedActives = [], otherChangelogs } of members) {
      if (reportedAtMs !== latestMs && revoked.length === 0) continue;
      for (const { subtopologyId, partition, offset } of taskOffsets) {
        if (reportedAtMs !== latestMs && !hasTask(revoked, subtopologyId, partition)) continue;
        if (hasTask(revokedActives, subtopologyId, partition)) continue;
        if (otherChangelogs?.has(subtopologyId) === true) continue;
        const movement = movementOf(index, subtopologyId, partition);
        if (movement === NONE || offset === NOT_STARTED) continue;
        if (processOf(index, index.holders[movement] ?? NONE) === process) continue;
        if (replicasOn(index, movement, process).length > 0) continue;
        const offsets = this.#diskOffsets.getOrInsertComputed(movement, () => new Map());
        const other = offsets.get(process);
        if (other === undefined || offset > other) offsets.set(process, offset);
      }
    }
  }

  #indexMember(member: number): void {
    if (this.#isIndexed[member] === 1) return;
    this.#isIndexed[member] = 1;
    const reporter = this.#index.members[member];
    if (reporter === undefined) return;
    for (const { subtopologyId, partition, offset } of reporter.taskOffsets) {
      const movement = movementOf(this.#index, subtopologyId, partition);
      if (movement === NONE) continue;
      if (this.#index.holders[movement] === member) this.#holderOffsets.set(movement, offset);
      const replica = this.#replicaOf(member, movement);
      if (replica !== NONE) this.#offsets[replica] = offset;
    }
    for (const { subtopologyId, partition, offset } of reporter.taskEndOffsets) {
      const movement = movementOf(this.#index, subtopologyId, partition);
      const replica = movement === NONE ? NONE : this.#replicaOf(member, movement);
      if (replica !== NONE) this.#endOffsets[replica] = offset;
      // This end offset is not for an indexed replica, so it may be for a restoring active task.
      else this.#mayBeRestoringActives[member] = 1;
      if (movement !== NONE && this.#index.holders[movement] === member)
        this.#holderEndOffsets.set(movement, offset);
    }
  }

  /** Returns the member's replica of a moving task, or `NONE`. A member has at most one. */
  #replicaOf(member: number, movement: number): number {
    const { heads, next, members } = this.#index.replicas;
    let replica = heads[movement] ?? NONE;
    while (replica !== NONE && members[replica] !== member) replica = next[replica] ?? NONE;
    return replica;
  }
}

function known(offset: bigint | undefined): bigint | undefined {
  return offset === NOT_STARTED ? undefined : offset;
}

/** Sums the lags of a member's active tasks, ignoring tasks within the acceptable lag. */
export function sumRestoringLags(
  {
    assigned,
    taskOffsets,
    taskEndOffsets,
  }: Pick<RefinerMember, 'assigned' | 'taskOffsets' | 'taskEndOffsets'>,
  acceptableRecoveryLag: bigint,
): bigint {
  const isActive = (subtopologyId: string, partition: number) =>
    hasTask(assigned.active, subtopologyId, partition);
  const ends = offsetsByTask(taskEndOffsets, isActive);
  // This is the common case: running tasks have no end offset.
  if (ends.size === 0) return 0n;
  const offsets = offsetsByTask(taskOffsets, isActive);
  let remaining = 0n;
  for (const [task, end] of ends) {
    const offset = offsets.get(task);
    if (offset === undefined) continue;
    // If restoration has not started, the whole changelog remains.
    const lag = lagBetween(offset, end) ?? (end === NOT_STARTED ? 0n : end);
    if (lag > acceptableRecoveryLag) remaining += lag;
  }
  return remaining;
}
