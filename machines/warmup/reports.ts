import { isLagAcceptable, lagBetween, NOT_STARTED, offsetsByTask } from '../model/lag.ts';
import { type MovementIndex, NONE, type RefinerMember } from '../model/movement-index.ts';
import type { OffsetSample } from '../model/refinement.ts';
import { hasTask } from '../model/task-list.ts';
import { movementOf, processOf, replicasOn } from './find-movements.ts';

type Offsets = (bigint | undefined)[];

/**
 * Looks up the reported offsets of moving tasks. Each member's report is indexed on first use, so
 * reports that no decision depends on are never read. `refine.ts` defines the terms.
 */
export class Reports {
  readonly acceptableRecoveryLag: bigint;
  /** The restoring lag of each member, computed on demand. */
  readonly restoringLags: Offsets;
  readonly #index: MovementIndex;
  /** For each member, 1 if its report has been indexed. */
  readonly #isIndexed: Uint8Array;
  /** For each member, 1 if it reported an end offset that may belong to an active task. */
  readonly #mayBeRestoringActives: Uint8Array;
  /** For each process, 1 if the reports of all its members have been indexed. */
  readonly #isProcessIndexed: Uint8Array;
  /** The holder's offsets, keyed by movement. Holders report none for most tasks. */
  readonly #holderOffsets = new Map<number, bigint>();
  readonly #holderEndOffsets = new Map<number, bigint>();
  /** Offsets and end offsets, indexed by replica. */
  readonly #offsets: Offsets;
  readonly #endOffsets: Offsets;
  /** For each movement, whether an indexed member of the target process reported state for it. */
  readonly #hasLocalState: Uint8Array;

  /** @param restoringLags Previously computed lags. Missing entries are filled in place. */
  constructor(
    index: MovementIndex,
    acceptableRecoveryLag: bigint,
    restoringLags: Offsets = new Array(index.members.length),
  ) {
    this.#index = index;
    this.acceptableRecoveryLag = acceptableRecoveryLag;
    const { members, holders, replicas, processes } = index;
    this.#isIndexed = new Uint8Array(members.length);
    this.#mayBeRestoringActives = new Uint8Array(members.length);
    this.restoringLags = restoringLags;
    this.#isProcessIndexed = new Uint8Array(processes.memberCounts.length);
    this.#offsets = new Array(replicas.members.length);
    this.#endOffsets = new Array(replicas.members.length);
    this.#hasLocalState = new Uint8Array(holders.length);
  }

  /** Returns a replica's lag, or undefined if it is unknown. */
  lagOf(replica: number): bigint | undefined {
    this.#indexMember(this.#memberOf(replica));
    return lagBetween(this.#offsets[replica], this.#endOffsets[replica]);
  }

  /** Whether a replica's lag is known and acceptable. */
  isCaughtUp(replica: number): boolean {
    return isLagAcceptable(this.lagOf(replica), this.acceptableRecoveryLag);
  }

  /** Whether a replica has begun restoring. */
  hasStarted(replica: number): boolean {
    this.#indexMember(this.#memberOf(replica));
    const offset = this.#offsets[replica];
    return offset !== undefined && offset !== NOT_STARTED;
  }

  /** Returns the smallest known lag among the replicas, if any. */
  minLagOf(replicas: readonly number[]): bigint | undefined {
    let min: bigint | undefined;
    for (const replica of replicas) {
      const lag = this.lagOf(replica);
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
      if (!this.hasStarted(replica) || this.#endOffsets[replica] !== NOT_STARTED) continue;
      const offset = this.#offsets[replica];
      const atMs = this.#index.members[this.#memberOf(replica)]?.reportedAtMs;
      if (offset !== undefined && atMs !== undefined) return { offset, atMs };
    }
    return undefined;
  }

  /**
   * Whether the task has a holder that is processing it or has nearly finished restoring it.
   *
   * Once a task is running, clients omit it from both TaskOffsets and TaskEndOffsets. They update
   * TaskEndOffsets immediately, but TaskOffsets only after the task offset interval. An offset
   * without an end offset is therefore out of date, and the task counts as running.
   */
  isHolderRunning(movement: number): boolean {
    const holder = this.#index.holders[movement] ?? NONE;
    if (holder === NONE) return false;
    this.#indexMember(holder);
    const end = this.#holderEndOffsets.get(movement);
    if (end === undefined) return true;
    const offset = this.#holderOffsets.get(movement);
    if (offset === undefined) return true;
    return isLagAcceptable(lagBetween(offset, end), this.acceptableRecoveryLag);
  }

  /** Returns how much a member has left to restore for its active tasks. */
  restoringLagOf(member: number): bigint {
    const cached = this.restoringLags[member];
    if (cached !== undefined) return cached;
    this.#indexMember(member);
    const reporter =
      this.#mayBeRestoringActives[member] === 1 ? this.#index.members[member] : undefined;
    const remaining =
      reporter === undefined ? 0n : sumRestoringLags(reporter, this.acceptableRecoveryLag);
    this.restoringLags[member] = remaining;
    return remaining;
  }

  /** Whether a task without a holder has state on disk, but no replica, on the target process. */
  isOnDisk(movement: number): boolean {
    const { holders, targetOwners } = this.#index;
    const targetOwner = targetOwners[movement] ?? NONE;
    if (holders[movement] !== NONE || targetOwner === NONE) return false;
    const process = processOf(this.#index, targetOwner);
    if (replicasOn(this.#index, movement, process).length > 0) return false;
    this.#indexProcess(process);
    return this.#hasLocalState[movement] === 1;
  }

  #memberOf(replica: number): number {
    return this.#index.replicas.members[replica] ?? NONE;
  }

  #indexProcess(process: number): void {
    if (this.#isProcessIndexed[process] === 1) return;
    this.#isProcessIndexed[process] = 1;
    const { firstMember, nextMember } = this.#index.processes;
    let member = firstMember[process] ?? NONE;
    for (; member !== NONE; member = nextMember[member] ?? NONE) this.#indexMember(member);
  }

  #indexMember(member: number): void {
    if (this.#isIndexed[member] === 1) return;
    this.#isIndexed[member] = 1;
    const reporter = this.#index.members[member];
    if (reporter === undefined) return;
    for (const { subtopologyId, partition, offset } of reporter.taskOffsets) {
      const movement = movementOf(this.#index, subtopologyId, partition);
      if (movement === NONE) continue;
      if (this.#provesLocalState(member, movement, offset)) this.#hasLocalState[movement] = 1;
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

  /** Whether an offset shows state on the target process. Only tasks without a holder count. */
  #provesLocalState(member: number, movement: number, offset: bigint): boolean {
    const { holders, targetOwners } = this.#index;
    if (holders[movement] !== NONE || targetOwners[movement] === NONE || offset === NOT_STARTED)
      return false;
    return (
      processOf(this.#index, targetOwners[movement] ?? NONE) === processOf(this.#index, member)
    );
  }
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
