import { isLagAcceptable, lagBetween, NOT_STARTED, offsetsByTask } from '../model/lag.ts';
import { type MovementIndex, NONE, type RefinerMember } from '../model/movement-index.ts';
import { hasTask } from '../model/task-list.ts';
import { processOf, movementOf, replicasOn } from './find-movements.ts';
import type { OffsetSample } from '../model/refinement.ts';

type Offsets = (bigint | undefined)[];

/**
 * What members report of the movers. A member's lists are put to its tasks when it is asked for first, so that of a group
 * only those are read on whom something depends.
 */
export class Reports {
  readonly acceptableRecoveryLag: bigint;
  /** By member, as far as it was asked for: how much it has left to restore of its active tasks. */
  readonly restoringLags: Offsets;
  readonly #index: MovementIndex;
  /** By member. */
  readonly #isIndexed: Uint8Array;
  readonly #mayRestore: Uint8Array;
  /** By process. */
  readonly #isProcessIndexed: Uint8Array;
  /** By mover: what its holder says, which is nothing of most. */
  readonly #holderOffsets = new Map<number, bigint>();
  readonly #holderEnds = new Map<number, bigint>();
  /** By copy. */
  readonly #offsets: Offsets;
  readonly #ends: Offsets;
  /** By mover: a member of the owner's process that has been asked for has restored something of it. */
  readonly #hasLocalState: Uint8Array;

  /** @param restoringLags what is known of them; empty places are filled. */
  constructor(
    index: MovementIndex,
    acceptableRecoveryLag: bigint,
    restoringLags: Offsets = new Array(index.members.length),
  ) {
    this.#index = index;
    this.acceptableRecoveryLag = acceptableRecoveryLag;
    const { members, holders, replicas, processes } = index;
    this.#isIndexed = new Uint8Array(members.length);
    this.#mayRestore = new Uint8Array(members.length);
    this.restoringLags = restoringLags;
    this.#isProcessIndexed = new Uint8Array(processes.memberCounts.length);
    this.#offsets = new Array(replicas.members.length);
    this.#ends = new Array(replicas.members.length);
    this.#hasLocalState = new Uint8Array(holders.length);
  }

  /** How far a copy is behind; undefined = unknown. */
  lagOf(replica: number): bigint | undefined {
    this.#indexMember(this.#memberOf(replica));
    return lagBetween(this.#offsets[replica], this.#ends[replica]);
  }

  /** What is reported of a copy is known to be within the acceptable lag. */
  isCaughtUp(replica: number): boolean {
    return isLagAcceptable(this.lagOf(replica), this.acceptableRecoveryLag);
  }

  /** Something of a copy was restored. */
  hasStarted(replica: number): boolean {
    this.#indexMember(this.#memberOf(replica));
    const offset = this.#offsets[replica];
    return offset !== undefined && offset !== NOT_STARTED;
  }

  /** The least lag of some copies; undefined = unknown. */
  minLagOf(replicas: readonly number[]): bigint | undefined {
    let min: bigint | undefined;
    for (const replica of replicas) {
      const lag = this.lagOf(replica);
      if (lag !== undefined && (min === undefined || lag < min)) min = lag;
    }
    return min;
  }

  /**
   * Where the first of some copies is of which its member cannot tell how far it has to go: so it is for good where a
   * changelog of the task is empty, and at first with any. The time is that of the report.
   */
  sampleWithUnknownEnd(replicas: readonly number[]): OffsetSample | undefined {
    for (const replica of replicas) {
      if (!this.hasStarted(replica) || this.#ends[replica] !== NOT_STARTED) continue;
      const offset = this.#offsets[replica];
      const atMs = this.#index.members[this.#memberOf(replica)]?.reportedAtMs;
      if (offset !== undefined && atMs !== undefined) return { offset, atMs };
    }
    return undefined;
  }

  /**
   * The holder of a mover processes it, rather than restoring it (WU-6).
   *
   * Clients leave a running task out of both lists, but its entry goes from the list of offsets only when that is sent
   * again, up to a task offset interval later, while the list of ends is news at once: an offset without an end is of
   * the past.
   */
  isHolderRunning(movement: number): boolean {
    const holder = this.#index.holders[movement] ?? NONE;
    if (holder === NONE) return false;
    this.#indexMember(holder);
    const end = this.#holderEnds.get(movement);
    if (end === undefined) return true;
    const offset = this.#holderOffsets.get(movement);
    if (offset === undefined) return true;
    return isLagAcceptable(lagBetween(offset, end), this.acceptableRecoveryLag);
  }

  /** How much a member has left to restore of its active tasks; until it is 0, its warm-ups stand still. */
  restoringLagOf(member: number): bigint {
    const cached = this.restoringLags[member];
    if (cached !== undefined) return cached;
    this.#indexMember(member);
    const reporter = this.#mayRestore[member] === 1 ? this.#index.members[member] : undefined;
    const remaining =
      reporter === undefined ? 0n : sumRestoringLags(reporter, this.acceptableRecoveryLag);
    this.restoringLags[member] = remaining;
    return remaining;
  }

  /**
   * Nobody has the task as its active one, and the process of its owner, which has no copy, has state of it on its disk
   * (WU-6).
   */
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
      if (replica !== NONE) this.#ends[replica] = offset;
      // Not of a copy: it may be of one of its active tasks.
      else this.#mayRestore[member] = 1;
      if (movement !== NONE && this.#index.holders[movement] === member)
        this.#holderEnds.set(movement, offset);
    }
  }

  /** The copy of a mover that a member has, or `NONE`; a task is with it in one role at most. */
  #replicaOf(member: number, movement: number): number {
    const { heads, next, members } = this.#index.replicas;
    let replica = heads[movement] ?? NONE;
    while (replica !== NONE && members[replica] !== member) replica = next[replica] ?? NONE;
    return replica;
  }

  /** Asked only where nobody has the task: elsewhere it makes no difference. */
  #provesLocalState(member: number, movement: number, offset: bigint): boolean {
    const { holders, targetOwners } = this.#index;
    if (holders[movement] !== NONE || targetOwners[movement] === NONE || offset === NOT_STARTED)
      return false;
    return (
      processOf(this.#index, targetOwners[movement] ?? NONE) === processOf(this.#index, member)
    );
  }
}

/** How much a member has left to restore of its active tasks, those within the acceptable lag apart. */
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
  // So it is with whoever runs its tasks.
  if (ends.size === 0) return 0n;
  const offsets = offsetsByTask(taskOffsets, isActive);
  let remaining = 0n;
  for (const [task, end] of ends) {
    const offset = offsets.get(task);
    if (offset === undefined) continue;
    // A restoration that has not started has all of it left.
    const lag = lagBetween(offset, end) ?? (end === NOT_STARTED ? 0n : end);
    if (lag > acceptableRecoveryLag) remaining += lag;
  }
  return remaining;
}
