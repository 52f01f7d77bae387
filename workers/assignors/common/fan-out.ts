/**
 * Distributes the tasks that an assignor has given to a process among that process's members. The
 * workspace arrays are described in `workers/buffer/layout.ts`.
 */

import { at, type InputAndResult, type Workspace } from '../../buffer/layout.ts';
import { countUnassigned, listUnplaced, type TaskKind } from '../../buffer/task-order.ts';
import { type RunContext, STALE_OFFSET } from './context.ts';
import { decodeProcess } from './replicas.ts';

/**
 * Chooses a member for each active task that has a process in `taskProcess`.
 *
 * @param options.sticky Prefers the member that currently holds the task in any role.
 * @param options.balanceSubtopologies Avoids giving a member more than its share of a subtopology.
 */
export function fanOutActives(
  { workspace }: RunContext,
  kind: TaskKind,
  options: { readonly sticky: boolean; readonly balanceSubtopologies: boolean },
): void {
  const { size, taskProcess, active, unplaced, processMember, count } = workspace;
  // Tasks that stay with a stale member already have an owner, so they are not listed.
  const unplacedCount = listUnplaced(workspace, kind);
  if (size.members === size.processes) {
    // Every process has one member, so there is nothing to choose.
    for (let i = 0; i < unplacedCount; i++) {
      const task = at(unplaced, i);
      const process = at(taskProcess, task);
      if (process === -1) continue;
      const member = at(processMember, process);
      active[task] = member;
      count[member] = at(count, member) + 1;
    }
    return;
  }
  listByProcess(workspace, (visit) => {
    for (let i = 0; i < unplacedCount; i++) {
      const task = at(unplaced, i);
      if (at(taskProcess, task) !== -1) visit(task, at(taskProcess, task));
    }
  });
  const subtopologyLimits = options.balanceSubtopologies
    ? computeSubtopologyLimits(workspace)
    : undefined;
  distributeAll(workspace, {
    owners: active,
    entriesPerTask: 1,
    sticky: options.sticky,
    subtopologyLimits,
  });
}

/** Chooses a member for each standby that has so far been assigned only to a process. */
export function fanOutStandbys({ workspace }: RunContext): void {
  listStandbysByProcess(workspace);
  const { standby, size } = workspace;
  distributeAll(workspace, {
    owners: standby,
    entriesPerTask: size.standbysPerTask,
    sticky: true,
    subtopologyLimits: undefined,
  });
}

/** Lists the standbys that still need a member, by process, in `entry` and `entryStart`. */
export function listStandbysByProcess(workspace: Workspace): void {
  const { standby } = workspace;
  listByProcess(workspace, (visit) => {
    for (let slot = 0; slot < standby.length; slot++) {
      const process = decodeProcess(at(standby, slot));
      if (process !== -1) visit(slot, process);
    }
  });
}

function distributeAll(workspace: Workspace, spec: FanOutSpec): void {
  const fanOut = new FanOut(workspace, spec);
  for (let p = 0; p < workspace.size.processes; p++) fanOut.distribute(p);
}

/**
 * Groups entries by process into `entry` and `entryStart`, using a counting sort.
 *
 * @param forEachEntry Visits the entries in ascending order. It is called twice.
 */
export function listByProcess(
  { size, entry, entryStart }: Workspace,
  forEachEntry: (visit: (entry: number, process: number) => void) => void,
): void {
  entryStart.fill(0);
  forEachEntry((_, process) => {
    entryStart[process + 1] = at(entryStart, process + 1) + 1;
  });
  for (let p = 0; p < size.processes; p++) {
    entryStart[p + 1] = at(entryStart, p + 1) + at(entryStart, p);
  }
  const next = entryStart.slice();
  forEachEntry((item, process) => {
    const to = at(next, process);
    entry[to] = item;
    next[process] = to + 1;
  });
}

type FanOutSpec = {
  /** Receives the member chosen for each entry. An entry is a task or a standby slot. */
  readonly owners: Int32Array;
  /** An entry belongs to task `floor(entry / entriesPerTask)`. */
  readonly entriesPerTask: number;
  readonly sticky: boolean;
  /** Per subtopology: a limit per member, exceeded only if no other member can take the task. */
  readonly subtopologyLimits: Int32Array | undefined;
};

/**
 * The maximum number of (member, subtopology) pairs for which a process counts tasks. A process
 * with more pairs ignores the subtopology limits, which bounds memory usage.
 */
const MAX_TABLE_SIZE = 1 << 22;

/**
 * Fills the eligible members of a process to a common task count (the level), or one above it.
 *
 * 1. A task stays with its current holder while that member is below the level.
 * 2. Members still below the level receive the other tasks round-robin.
 * 3. The remainder is assigned one per member, again preferring current holders.
 */
class FanOut {
  readonly #workspace: Workspace;
  readonly #spec: FanOutSpec;
  /** The range of `processMember` that belongs to the current process. */
  #membersStart = 0;
  #membersEnd = 0;
  #level = 0;
  /** The range of `entry` that is still unassigned. */
  #nextEntry = 0;
  #entriesEnd = 0;
  /** The tasks assigned so far per (member, subtopology), if subtopology limits apply. */
  #subtopologyCounts: Int32Array | undefined;
  /** The storage for `#subtopologyCounts`, which all processes reuse. */
  #table = new Int32Array(0);

  constructor(workspace: Workspace, spec: FanOutSpec) {
    this.#workspace = workspace;
    this.#spec = spec;
  }

  distribute(process: number): void {
    const { entryStart, processStart, size } = this.#workspace;
    this.#nextEntry = at(entryStart, process);
    this.#entriesEnd = at(entryStart, process + 1);
    if (this.#nextEntry === this.#entriesEnd) return;
    this.#membersStart = at(processStart, process);
    this.#membersEnd = at(processStart, process + 1);
    this.#level = this.#findLevel();
    const tableSize = (this.#membersEnd - this.#membersStart) * size.subtopologies;
    this.#subtopologyCounts =
      this.#spec.subtopologyLimits && tableSize <= MAX_TABLE_SIZE
        ? this.#emptyTable(tableSize)
        : undefined;
    if (this.#spec.sticky) this.#keepOnHolders((load) => load < this.#level);
    this.#fillRoundRobin();
    if (this.#spec.sticky) this.#keepOnHolders((load) => load === this.#level);
    this.#assignRemainder();
  }

  #emptyTable(length: number): Int32Array {
    if (this.#table.length < length) this.#table = new Int32Array(length);
    return this.#table.fill(0, 0, length);
  }

  /** Returns the mean task count of the eligible members after distribution, rounded down. */
  #findLevel(): number {
    const { processMember, count } = this.#workspace;
    let members = 0;
    let tasks = this.#entriesEnd - this.#nextEntry;
    for (let memberIndex = this.#membersStart; memberIndex < this.#membersEnd; memberIndex++) {
      const load = at(count, at(processMember, memberIndex));
      if (load >= STALE_OFFSET) continue;
      members++;
      tasks += load;
    }
    return Math.floor(tasks / members);
  }

  /** Assigns entries to their current holders where allowed, and compacts the remaining entries. */
  #keepOnHolders(mayKeep: (load: number) => boolean): void {
    const { count, entry, processMember } = this.#workspace;
    let unplaced = this.#nextEntry;
    for (let i = this.#nextEntry; i < this.#entriesEnd; i++) {
      const item = at(entry, i);
      const memberIndex = this.#holderOf(item);
      if (
        memberIndex !== -1 &&
        mayKeep(at(count, at(processMember, memberIndex))) &&
        this.#isWithinLimit(item, memberIndex)
      ) {
        this.#assign(item, memberIndex);
      } else {
        entry[unplaced++] = item;
      }
    }
    this.#entriesEnd = unplaced;
  }

  #fillRoundRobin(): void {
    const { count, entry, processMember } = this.#workspace;
    let below = 0;
    for (let memberIndex = this.#membersStart; memberIndex < this.#membersEnd; memberIndex++) {
      if (at(count, at(processMember, memberIndex)) < this.#level) below++;
    }
    let cursor = this.#membersStart;
    while (below > 0 && this.#nextEntry < this.#entriesEnd) {
      const item = at(entry, this.#nextEntry++);
      cursor = this.#findReceiver(item, cursor, (load) => load < this.#level);
      this.#assign(item, cursor);
      if (at(count, at(processMember, cursor)) === this.#level) below--;
      cursor = cursor + 1 === this.#membersEnd ? this.#membersStart : cursor + 1;
    }
  }

  /**
   * Gives each remaining entry to a different member at the level. There are always enough such
   * members, because the level is the mean task count rounded down.
   */
  #assignRemainder(): void {
    const { entry } = this.#workspace;
    while (this.#nextEntry < this.#entriesEnd) {
      const item = at(entry, this.#nextEntry++);
      this.#assign(
        item,
        this.#findReceiver(item, this.#membersStart, (load) => load === this.#level),
      );
    }
  }

  /**
   * Returns the `processMember` index of a member whose task count satisfies `accepts`; such a
   * member must exist. The search starts at `from`, wraps around, and prefers a member that is
   * within the subtopology limit.
   */
  #findReceiver(entry: number, from: number, accepts: (load: number) => boolean): number {
    const { count, processMember } = this.#workspace;
    let fallback = -1;
    let memberIndex = from;
    do {
      if (accepts(at(count, at(processMember, memberIndex)))) {
        if (this.#isWithinLimit(entry, memberIndex)) return memberIndex;
        if (fallback === -1) fallback = memberIndex;
      }
      memberIndex = memberIndex + 1 === this.#membersEnd ? this.#membersStart : memberIndex + 1;
    } while (memberIndex !== from);
    return fallback;
  }

  #isWithinLimit(entry: number, memberIndex: number): boolean {
    const { subtopologyLimits } = this.#spec;
    if (this.#subtopologyCounts === undefined || subtopologyLimits === undefined) return true;
    const s = this.#subtopologyOf(entry);
    const index = (memberIndex - this.#membersStart) * this.#workspace.size.subtopologies + s;
    return at(this.#subtopologyCounts, index) < at(subtopologyLimits, s);
  }

  #assign(entry: number, memberIndex: number): void {
    const { count, processMember, size } = this.#workspace;
    const member = at(processMember, memberIndex);
    this.#spec.owners[entry] = member;
    count[member] = at(count, member) + 1;
    if (this.#subtopologyCounts === undefined) return;
    const index =
      (memberIndex - this.#membersStart) * size.subtopologies + this.#subtopologyOf(entry);
    this.#subtopologyCounts[index] = at(this.#subtopologyCounts, index) + 1;
  }

  #subtopologyOf(entry: number): number {
    return at(this.#workspace.subtopologyOf, Math.floor(entry / this.#spec.entriesPerTask));
  }

  /** Returns the `processMember` index of the task's current holder in this process, or -1. */
  #holderOf(entry: number): number {
    const { prevActive, candidateStart, candidateDiskStart, candidateMember } = this.#workspace;
    const task = Math.floor(entry / this.#spec.entriesPerTask);
    const previous = at(prevActive, task);
    let memberIndex = previous === -1 ? -1 : this.#indexOf(previous);
    for (
      let c = at(candidateStart, task);
      memberIndex === -1 && c < at(candidateDiskStart, task);
      c++
    ) {
      memberIndex = this.#indexOf(at(candidateMember, c));
    }
    return memberIndex;
  }

  #indexOf(member: number): number {
    const memberIndex = at(this.#workspace.indexInProcess, member) + this.#membersStart;
    return memberIndex < this.#membersEnd &&
      at(this.#workspace.processMember, memberIndex) === member
      ? memberIndex
      : -1;
  }
}

/** Divides each subtopology's unassigned tasks by the number of eligible members, rounding up. */
function computeSubtopologyLimits(workspace: InputAndResult): Int32Array {
  const { size, stats } = workspace;
  const eligibleCount = size.members - stats.staleMembers;
  return new Int32Array(size.subtopologies).map((_, s) =>
    Math.ceil(countUnassigned(workspace, s) / eligibleCount),
  );
}
