import { at } from '../buffer/layout.ts';
import {
  allocateCandidateLists,
  type CandidateLists,
  capacityFor,
  copyLists,
  renumber,
} from './candidate-lists.ts';
import type { MemberChange, MemberTasks } from './member-tasks.ts';

/** Longer lists use `Array.prototype.sort`, because insertion sort is quadratic. */
const INSERTION_SORT_MAX = 16;

/**
 * The candidates of each task (the members that have its state), best first. Members that run a
 * replica precede members that only have state on disk. Within each of these two classes, the
 * member with the higher sum of changelog offsets comes first, and then the lower member number.
 */
export class RankedCandidates {
  readonly #taskCount: number;
  readonly #notStartedScore: number;
  #lists: CandidateLists;
  /** The lists from before the last patch. The next patch reuses their memory. */
  #spare: CandidateLists | undefined;
  #members: readonly MemberTasks[] = [];
  #replicaCount = 0;

  /** @param notStartedScore The offset sum to assume if restoration has not started. */
  constructor(taskCount: number, notStartedScore: number) {
    this.#taskCount = taskCount;
    this.#notStartedScore = notStartedScore;
    this.#lists = allocateCandidateLists(taskCount, 0);
  }

  /** Valid until the next rebuild or patch. */
  get lists(): CandidateLists {
    return this.#lists;
  }

  get count(): number {
    return at(this.#lists.candidateStart, this.#taskCount);
  }

  /** The number of candidates that run a replica, in any role. */
  get replicaCount(): number {
    return this.#replicaCount;
  }

  /** Memory usage, including the spare lists. */
  get bytes(): number {
    let bytes = 0;
    for (const lists of [this.#lists, this.#spare]) {
      if (lists === undefined) continue;
      for (const { byteLength } of Object.values(lists)) bytes += byteLength;
    }
    return bytes;
  }

  /** Builds all lists from scratch. `members` is indexed by member number. */
  rebuild(members: readonly MemberTasks[]): void {
    this.#members = members;
    let count = 0;
    this.#replicaCount = 0;
    for (let m = 0; m < members.length; m++) {
      const { tasks, replicaCount } = members[m] as MemberTasks;
      count += tasks.length;
      this.#replicaCount += replicaCount;
    }
    this.#lists = allocateCandidateLists(this.#taskCount, count);
    if (count > 0) this.#rank(this.#lists);
  }

  /** Groups the candidates by task with a counting sort, and ranks each task's list. */
  #rank({ candidateStart, candidateDiskStart }: CandidateLists): void {
    const members = this.#members;
    for (let m = 0; m < members.length; m++) {
      const { tasks } = members[m] as MemberTasks;
      for (let i = 0; i < tasks.length; i++) {
        const next = (tasks[i] as number) + 1;
        candidateStart[next] = at(candidateStart, next) + 1;
      }
    }
    for (let t = 1; t < candidateStart.length; t++)
      candidateStart[t] = at(candidateStart, t) + at(candidateStart, t - 1);
    const next = candidateStart.slice();
    for (let m = 0; m < members.length; m++) {
      const { replicaCount } = members[m] as MemberTasks;
      for (let i = 0; i < replicaCount; i++) this.#insert(m, i, candidateStart, next);
    }
    candidateDiskStart.set(next.subarray(0, candidateDiskStart.length));
    for (let m = 0; m < members.length; m++) {
      const { replicaCount, tasks } = members[m] as MemberTasks;
      for (let i = replicaCount; i < tasks.length; i++)
        this.#insert(m, i, candidateDiskStart, next);
    }
    for (let t = 0; t < candidateDiskStart.length; t++) {
      this.#sortIfLong(t, at(candidateStart, t), at(candidateDiskStart, t));
      this.#sortIfLong(t, at(candidateDiskStart, t), at(candidateStart, t + 1));
    }
  }

  /** Rebuilds the lists of the tasks that `changes` affect, and copies the others in bulk. */
  patch(
    members: readonly MemberTasks[],
    changes: readonly MemberChange[],
    renumbered: Int32Array | undefined,
  ): void {
    this.#members = members;
    const old = this.#lists;
    const changed = new Set<number>();
    const added = new Map<number, Candidate[]>();
    let count = this.count;
    for (const { before, beforeNumber, after, afterNumber } of changes) {
      changed.add(beforeNumber);
      for (const task of before?.tasks ?? []) if (!added.has(task)) added.set(task, []);
      count -= before?.tasks.length ?? 0;
      this.#replicaCount -= before?.replicaCount ?? 0;
      for (let i = 0; i < (after?.tasks.length ?? 0); i++) {
        const candidate = candidateOf(after as MemberTasks, afterNumber, i);
        const list = added.get(candidate.task);
        if (list === undefined) added.set(candidate.task, [candidate]);
        else list.push(candidate);
      }
      count += after?.tasks.length ?? 0;
      this.#replicaCount += after?.replicaCount ?? 0;
    }
    if (added.size === 0) {
      if (renumbered === undefined || count === 0) return;
      renumber(old.candidateMember, old.candidateMember, renumbered, 0, count);
      return;
    }
    const lists = this.#nextLists(count);
    const touched = Int32Array.from(added.keys()).sort();
    let from = 0;
    for (const task of touched) {
      copyLists(old, lists, from, task, renumbered);
      this.#patchList(old, lists, task, changed, renumbered, added.get(task) ?? []);
      from = task + 1;
    }
    copyLists(old, lists, from, this.#taskCount, renumbered);
    this.#spare = old;
    this.#lists = lists;
  }

  /** Returns lists with capacity for `count` candidates. They may contain stale data. */
  #nextLists(count: number): CandidateLists {
    const spare = this.#spare;
    this.#spare = undefined;
    return spare !== undefined && spare.candidateMember.length === capacityFor(count)
      ? spare
      : allocateCandidateLists(this.#taskCount, count);
  }

  /** Writes one task's list: its old candidates, minus the `changed` members, plus `added`. */
  #patchList(
    old: CandidateLists,
    lists: CandidateLists,
    task: number,
    changed: ReadonlySet<number>,
    renumbered: Int32Array | undefined,
    added: Candidate[],
  ): void {
    const start = at(lists.candidateStart, task);
    const candidates = added;
    for (let c = at(old.candidateStart, task); c < at(old.candidateStart, task + 1); c++) {
      const number = at(old.candidateMember, c);
      if (changed.has(number)) continue;
      candidates.push({
        task,
        member: renumbered === undefined ? number : at(renumbered, number),
        onDisk: c >= at(old.candidateDiskStart, task),
        role: old.candidateRole[c] as number,
        sum: old.candidateOffset[c] as number,
        caughtUp: old.candidateCaughtUp[c] as number,
      });
    }
    candidates.sort((a, b) => Number(a.onDisk) - Number(b.onDisk) || this.#compare(a, b));
    for (const [i, candidate] of candidates.entries()) putCandidate(lists, start + i, candidate);
    lists.candidateDiskStart[task] = start + candidates.filter(({ onDisk }) => !onDisk).length;
    lists.candidateStart[task + 1] = start + candidates.length;
  }

  /**
   * Inserts candidate `i` of member `m` into its task's list, which spans `start[task]` to
   * `next[task]`. A short list is kept sorted; a long one is sorted afterwards.
   */
  #insert(m: number, i: number, start: Int32Array, next: Int32Array): void {
    const { candidateMember, candidateOffset, candidateRole, candidateCaughtUp } = this.#lists;
    const { tasks, sums, roles, caughtUp } = this.#members[m] as MemberTasks;
    const task = tasks[i] as number;
    const sum = sums[i] as number;
    const first = at(start, task);
    let index = at(next, task);
    next[task] = index + 1;
    if (index - first < INSERTION_SORT_MAX) {
      for (; index > first && this.#outranks(m, task, sum, index - 1); index--) {
        candidateMember[index] = at(candidateMember, index - 1);
        candidateOffset[index] = candidateOffset[index - 1] as number;
        candidateRole[index] = candidateRole[index - 1] as number;
        candidateCaughtUp[index] = candidateCaughtUp[index - 1] as number;
      }
    }
    candidateMember[index] = m;
    candidateOffset[index] = sum;
    candidateRole[index] = roles[i] as number;
    candidateCaughtUp[index] = caughtUp[i] as number;
  }

  /**
   * Whether member `m` ranks above the candidate at `index`. That candidate has a smaller member
   * number, so it wins ties.
   */
  #outranks(m: number, task: number, sum: number, index: number): boolean {
    const { candidateMember, candidateOffset } = this.#lists;
    const score = this.#score(sum);
    const other = this.#score(candidateOffset[index] as number);
    if (score !== other || score <= Number.MAX_SAFE_INTEGER) return score > other;
    return this.#exactSum(m, task) > this.#exactSum(at(candidateMember, index), task);
  }

  #compare(a: RankKey, b: RankKey): number {
    const [scoreA, scoreB] = [this.#score(a.sum), this.#score(b.sum)];
    if (scoreA !== scoreB) return scoreA > scoreB ? -1 : 1;
    if (scoreA > Number.MAX_SAFE_INTEGER) {
      const [exactA, exactB] = [this.#exactSum(a.member, a.task), this.#exactSum(b.member, b.task)];
      if (exactA !== exactB) return exactA > exactB ? -1 : 1;
    }
    return a.member - b.member;
  }

  #score(sum: number): number {
    return sum === Infinity ? this.#notStartedScore : Math.max(0, sum);
  }

  #exactSum(m: number, task: number): bigint {
    return (this.#members[m] as MemberTasks).exactSums.get(task) ?? 0n;
  }

  #sortIfLong(task: number, from: number, to: number): void {
    if (to - from <= INSERTION_SORT_MAX) return;
    const { candidateMember, candidateOffset, candidateRole, candidateCaughtUp } = this.#lists;
    const list = Array.from({ length: to - from }, (_, i) => ({
      task,
      onDisk: false,
      member: at(candidateMember, from + i),
      sum: candidateOffset[from + i] as number,
      role: candidateRole[from + i] as number,
      caughtUp: candidateCaughtUp[from + i] as number,
    }));
    list.sort((a, b) => this.#compare(a, b));
    for (const [i, candidate] of list.entries()) putCandidate(this.#lists, from + i, candidate);
  }
}

type RankKey = { readonly task: number; readonly member: number; readonly sum: number };
type Candidate = RankKey & {
  readonly onDisk: boolean;
  readonly role: number;
  readonly caughtUp: number;
};

function candidateOf(memberTasks: MemberTasks, member: number, i: number): Candidate {
  return {
    task: memberTasks.tasks[i] as number,
    member,
    onDisk: i >= memberTasks.replicaCount,
    role: memberTasks.roles[i] as number,
    sum: memberTasks.sums[i] as number,
    caughtUp: memberTasks.caughtUp[i] as number,
  };
}

function putCandidate(
  { candidateMember, candidateOffset, candidateRole, candidateCaughtUp }: CandidateLists,
  index: number,
  { member, sum, role, caughtUp }: Candidate,
): void {
  candidateMember[index] = member;
  candidateOffset[index] = sum;
  candidateRole[index] = role;
  candidateCaughtUp[index] = caughtUp;
}
