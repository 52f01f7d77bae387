import { at, type InputAndResult, type Workspace } from '../../buffer/layout.ts';
import { forEachTask, type TaskKind } from '../../buffer/task-order.ts';
import { type RunContext, STALE_OFFSET } from './context.ts';
import { decodeProcess } from './replicas.ts';

/**
 * Gives the actives of a kind that lie on a process (`dense.taskProc`) to its members.
 *
 * @param how.stays a task goes to the member that holds it now, in any role, as far as the level allows.
 * @param how.even no member gets more of a subtopology than the largest even share of fresh ones, while others can take it.
 */
export function fanOutActives(
  { workspace }: RunContext,
  kind: TaskKind,
  options: { readonly sticky: boolean; readonly balanceSubtopologies: boolean },
): void {
  const { taskProc, active } = workspace;
  listByProcess(workspace, (visit) => {
    forEachTask(workspace, kind, (task) => {
      // Actives that a stale member keeps have their owner already.
      if (at(active, task) === -1 && at(taskProc, task) !== -1) visit(task, at(taskProc, task));
    });
  });
  const subtopologyLimits = options.balanceSubtopologies
    ? computeSubtopologyLimits(workspace, kind)
    : undefined;
  distributeAll(workspace, {
    owners: active,
    entriesPerTask: 1,
    sticky: options.sticky,
    subtopologyLimits,
  });
}

/** As {@link fanOutActives}, for the places in `dense.standby` that are marked with a process. */
export function fanOutStandbys({ workspace }: RunContext): void {
  listStandbysByProcess(workspace);
  const { standby, size } = workspace;
  distributeAll(workspace, {
    owners: standby,
    entriesPerTask: size.slots,
    sticky: true,
    subtopologyLimits: undefined,
  });
}

/** Fills `entry` and `entryStart` with the places in `dense.standby` that are marked with a process. */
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

/** Fills `entry` and `entryStart`. @param forEachEntry calls what it is given for each entry, ascending; called twice. */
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
  /** Where the owner of an entry is written. */
  readonly owners: Int32Array;
  /** Entries per task: an entry's task is the whole part of their quotient. */
  readonly entriesPerTask: number;
  readonly sticky: boolean;
  /** By subtopology: nobody gets more of it while others can take it. Undefined: that does not count. */
  readonly subtopologyLimits: Int32Array | undefined;
};

/** A table with more fields than this is not worth its room: members of such a process take tasks as they come. */
const MAX_TABLE_SIZE = 1 << 22;

/**
 * Brings all fresh members of a process to the same number of tasks, or one more. Tasks stay as long as their member is
 * below the level; members below it take the others in turn; what is left then is less than one each, and goes to holders
 * at the level first.
 *
 * Source: assignors 6.2, step 4; section 3 (Q3).
 */
class FanOut {
  readonly #dense: Workspace;
  readonly #spec: FanOutSpec;
  /** The members of the process at hand lie from `#first` up to `#end` in `procMember`. */
  #membersStart = 0;
  #membersEnd = 0;
  #level = 0;
  /** Entries that nobody took yet lie from `#next` up to `#rest` in `dense.entry`. */
  #nextEntry = 0;
  #entriesEnd = 0;
  /** Tasks that a member got in this round, by subtopology; undefined where that does not count. */
  #table: Int32Array | undefined;

  constructor(workspace: Workspace, spec: FanOutSpec) {
    this.#dense = workspace;
    this.#spec = spec;
  }

  /** Shares the entries of a process among its members. */
  distribute(process: number): void {
    const { entryStart, procStart, size } = this.#dense;
    this.#nextEntry = at(entryStart, process);
    this.#entriesEnd = at(entryStart, process + 1);
    if (this.#nextEntry === this.#entriesEnd) return;
    this.#membersStart = at(procStart, process);
    this.#membersEnd = at(procStart, process + 1);
    this.#level = this.#findLevel();
    const tableSize = (this.#membersEnd - this.#membersStart) * size.subtopologies;
    this.#table =
      this.#spec.subtopologyLimits && tableSize <= MAX_TABLE_SIZE
        ? new Int32Array(tableSize)
        : undefined;
    if (this.#spec.sticky) this.#keepOnHolders((load) => load < this.#level);
    this.#fillRoundRobin();
    if (this.#spec.sticky) this.#keepOnHolders((load) => load === this.#level);
    this.#assignRemainder();
  }

  /** So many tasks every fresh member gets, with those it has. */
  #findLevel(): number {
    const { procMember, count } = this.#dense;
    let members = 0;
    let tasks = this.#entriesEnd - this.#nextEntry;
    for (let m = this.#membersStart; m < this.#membersEnd; m++) {
      const load = at(count, at(procMember, m));
      if (load >= STALE_OFFSET) continue;
      members++;
      tasks += load;
    }
    return Math.floor(tasks / members);
  }

  /** @param mayKeep whether a holder that has so many tasks keeps one more. */
  #keepOnHolders(mayKeep: (load: number) => boolean): void {
    const { count, entry, procMember } = this.#dense;
    let unplaced = this.#nextEntry;
    for (let i = this.#nextEntry; i < this.#entriesEnd; i++) {
      const item = at(entry, i);
      const m = this.#holderOf(item);
      if (m !== -1 && mayKeep(at(count, at(procMember, m))) && this.#isWithinLimit(item, m)) {
        this.#assign(item, m);
      } else {
        entry[unplaced++] = item;
      }
    }
    this.#entriesEnd = unplaced;
  }

  #fillRoundRobin(): void {
    const { count, entry, procMember } = this.#dense;
    let below = 0;
    for (let m = this.#membersStart; m < this.#membersEnd; m++) {
      if (at(count, at(procMember, m)) < this.#level) below++;
    }
    let cursor = this.#membersStart;
    while (below > 0 && this.#nextEntry < this.#entriesEnd) {
      const item = at(entry, this.#nextEntry++);
      cursor = this.#findReceiver(item, cursor, (load) => load < this.#level);
      this.#assign(item, cursor);
      if (at(count, at(procMember, cursor)) === this.#level) below--;
      cursor = cursor + 1 === this.#membersEnd ? this.#membersStart : cursor + 1;
    }
  }

  /** Fewer entries are left than there are members at the level. */
  #assignRemainder(): void {
    const { entry } = this.#dense;
    while (this.#nextEntry < this.#entriesEnd) {
      const item = at(entry, this.#nextEntry++);
      this.#assign(
        item,
        this.#findReceiver(item, this.#membersStart, (load) => load === this.#level),
      );
    }
  }

  /**
   * The next member from a place on that may take one: one that keeps the subtopology even, if there is one.
   *
   * @param accepts whether a member that has so many tasks may; somebody has to.
   */
  #findReceiver(entry: number, from: number, accepts: (load: number) => boolean): number {
    const { count, procMember } = this.#dense;
    let fallback = -1;
    let m = from;
    do {
      if (accepts(at(count, at(procMember, m)))) {
        if (this.#isWithinLimit(entry, m)) return m;
        if (fallback === -1) fallback = m;
      }
      m = m + 1 === this.#membersEnd ? this.#membersStart : m + 1;
    } while (m !== from);
    return fallback;
  }

  #isWithinLimit(entry: number, m: number): boolean {
    const { subtopologyLimits } = this.#spec;
    if (this.#table === undefined || subtopologyLimits === undefined) return true;
    const s = this.#subtopologyOf(entry);
    const index = (m - this.#membersStart) * this.#dense.size.subtopologies + s;
    return at(this.#table, index) < at(subtopologyLimits, s);
  }

  #assign(entry: number, m: number): void {
    const { count, procMember, size } = this.#dense;
    const member = at(procMember, m);
    this.#spec.owners[entry] = member;
    count[member] = at(count, member) + 1;
    if (this.#table === undefined) return;
    const index = (m - this.#membersStart) * size.subtopologies + this.#subtopologyOf(entry);
    this.#table[index] = at(this.#table, index) + 1;
  }

  #subtopologyOf(entry: number): number {
    return at(this.#dense.subtopologyOf, Math.floor(entry / this.#spec.entriesPerTask));
  }

  /** The place in `procMember` of the member of this process that holds the task now, in any role; or -1. */
  #holderOf(entry: number): number {
    const { prevActive, candStart, candDisk, candMember } = this.#dense;
    const task = Math.floor(entry / this.#spec.entriesPerTask);
    const previous = at(prevActive, task);
    let m = previous === -1 ? -1 : this.#indexOf(previous);
    for (let c = at(candStart, task); m === -1 && c < at(candDisk, task); c++) {
      m = this.#indexOf(at(candMember, c));
    }
    return m;
  }

  #indexOf(member: number): number {
    const m = at(this.#dense.indexInProcess, member) + this.#membersStart;
    return m < this.#membersEnd && at(this.#dense.procMember, m) === member ? m : -1;
  }
}

/** By subtopology: the even share of a fresh member, rounded up, of the tasks that stale members do not keep. */
function computeSubtopologyLimits(workspace: InputAndResult, kind: TaskKind): Int32Array {
  const { size, stats, active, subtopologyOf } = workspace;
  const shares = new Int32Array(size.subtopologies);
  forEachTask(workspace, kind, (task) => {
    const s = at(subtopologyOf, task);
    if (at(active, task) === -1) shares[s] = at(shares, s) + 1;
  });
  return shares.map((taskCount) => Math.ceil(taskCount / (size.members - stats.stale)));
}
