import { at, type Workspace } from '../buffer/layout.ts';
import { renumber, type CandidateLists } from './candidate-lists.ts';
import type { MemberChange, MemberTasks } from './member-tasks.ts';
import { RankedCandidates } from './ranked-candidates.ts';
import { TasksByMember, previousNumbers } from './tasks-by-member.ts';

/** What of a view bears on who is a candidate of what. */
export type StateRules = {
  readonly isStateful: (task: number) => boolean;
  /** Of two members that claim one active task the first one has it, and the other is a candidate; else the last. */
  readonly firstClaimWins: boolean;
  /** What the sum "not started" is worth when candidates are ranked. */
  readonly notStartedScore: number;
  /** What was read of a member, with the tasks as ones that it is a candidate of. */
  readonly withLostClaims: (
    memberTasks: MemberTasks,
    member: number,
    tasks: readonly number[],
  ) => MemberTasks;
};

/** More changes than this share of all state, and making everything anew is faster. */
const PATCH_FRACTION_MAX = 1 / 8;

/**
 * Who has which task as active, and who else may have state of it: by task, and by member.
 *
 * Few changes are put into what is there, at the cost of copying numbers; what comes of it does not depend on the way.
 *
 * Source: assignors 4.
 */
export class StateByTask {
  readonly #rules: StateRules;
  readonly #prevActive: Int32Array;
  readonly #candidates: RankedCandidates;
  #members: readonly MemberTasks[] = [];
  /** The same by member: actives, copies and what is on disk. */
  readonly #activesByMember: TasksByMember;
  readonly #replicasByMember: TasksByMember;
  readonly #onDiskByMember: TasksByMember;
  #ownedCount = 0;
  /** Somebody claims an active task of another member. */
  #hasDuplicateClaims = false;
  #activesVersion = 0;

  constructor(taskCount: number, rules: StateRules) {
    this.#rules = rules;
    this.#prevActive = new Int32Array(taskCount).fill(-1);
    this.#candidates = new RankedCandidates(taskCount, rules.notStartedScore);
    const { isStateful } = rules;
    this.#activesByMember = new TasksByMember(({ active }) => active, isStateful);
    this.#replicasByMember = new TasksByMember(
      ({ tasks, replicaCount }) => tasks.slice(0, replicaCount),
      isStateful,
    );
    this.#onDiskByMember = new TasksByMember(
      ({ tasks, replicaCount }) => tasks.slice(replicaCount),
      isStateful,
    );
  }

  /** Tasks that somebody has as active. */
  get ownedCount(): number {
    return this.#ownedCount;
  }

  get candidateCount(): number {
    return this.#candidates.count;
  }

  /** Changes whenever a task may be somebody else's. */
  get activesVersion(): number {
    return this.#activesVersion;
  }

  /** Changes whenever a task may have other candidates. */
  get candidatesVersion(): number {
    return this.#candidates.version;
  }

  /** Bytes that its lists take. */
  get bytes(): number {
    const lists = [
      this.#candidates,
      this.#activesByMember,
      this.#replicasByMember,
      this.#onDiskByMember,
    ];
    return lists.reduce((sum, { bytes }) => sum + bytes, this.#prevActive.byteLength);
  }

  /** Candidates that hold the task, in whatever role. */
  get replicaCount(): number {
    return this.#candidates.replicaCount;
  }

  /**
   * Takes the members as they are now.
   *
   * @param members by number.
   * @param changes all there are since the last update.
   * @param renumbered the number now by the number before, -1 for who is gone, in the same order; undefined: no number
   *   is another one.
   */
  update(
    members: readonly MemberTasks[],
    changes: readonly MemberChange[],
    renumbered: Int32Array | undefined,
  ): void {
    this.#members = members;
    let changed = 0;
    for (const { before, after } of changes) changed += countTasks(before) + countTasks(after);
    const total = this.#prevActive.length + this.candidateCount;
    const isPatched =
      !this.#hasDuplicateClaims &&
      this.#rules.firstClaimWins &&
      changed <= total * PATCH_FRACTION_MAX &&
      this.#patchActives(changes, renumbered);
    if (!isPatched) {
      this.#rebuild();
      return;
    }
    this.#candidates.patch(members, changes, renumbered);
    const before = previousNumbers(members.length, changes, renumbered);
    for (const lists of [this.#activesByMember, this.#replicasByMember, this.#onDiskByMember]) {
      lists.patch(members.length, changes, before);
    }
  }

  copyActives({ prevActive, heldTask }: Workspace): void {
    // Filling is several times faster than copying into shared memory.
    if (this.#ownedCount === 0) prevActive.fill(-1);
    else prevActive.set(this.#prevActive);
    heldTask.set(this.#activesByMember.tasks);
    heldTask.fill(-1, this.#ownedCount);
  }

  /** Where each member's list of actives is. */
  copyHeldLists({ heldStart, heldStateful }: Workspace): void {
    heldStart.set(this.#activesByMember.start);
    heldStateful.set(this.#activesByMember.stateful);
  }

  /** Where each task's list of candidates is. */
  copyLists({ candStart, candDisk }: Workspace): void {
    candStart.set(this.#candidates.lists.candStart);
    candDisk.set(this.#candidates.lists.candDisk);
  }

  copyCandidates(dense: Workspace): void {
    const {
      candMember,
      candRole,
      candCaughtUp,
      replicaStart: copyStart,
      diskStart,
      candTask,
    } = dense;
    const replicaCount = this.#replicasByMember.tasks.length;
    copyStart.set(this.#replicasByMember.start);
    for (let m = 0; m < diskStart.length; m++) {
      diskStart[m] = replicaCount + at(this.#onDiskByMember.start, m);
    }
    const { count, lists } = this.#candidates;
    if (count === 0) return;
    candMember.set(lists.candMember.subarray(0, count));
    candRole.set(lists.candRole.subarray(0, count));
    candCaughtUp.set(lists.candCaughtUp.subarray(0, count));
    candTask.set(this.#replicasByMember.tasks);
    candTask.set(this.#onDiskByMember.tasks, replicaCount);
  }

  /** The offset sums of all candidates, rounded above 2^53: -1 unknown, Infinity not started. The order of the lists is the exact one. */
  offsets(): Float64Array {
    return this.#candidates.lists.candOffset.slice(0, this.candidateCount);
  }

  // --- everything anew --------------------------------------------------------------------------------------------

  #rebuild(): void {
    this.#activesVersion++;
    this.#members = this.#claimActives(this.#members);
    this.#candidates.rebuild(this.#members);
    this.#listByMember(this.#candidates.lists);
  }

  #listByMember({ candStart, candDisk, candMember }: CandidateLists): void {
    const memberCount = this.#members.length;
    const prevActive = this.#prevActive;
    this.#activesByMember.rebuild(memberCount, (visit) => {
      for (let task = 0; task < prevActive.length; task++) {
        const owner = at(prevActive, task);
        if (owner !== -1) visit(task, owner);
      }
    });
    this.#replicasByMember.rebuild(memberCount, (visit) => {
      for (let task = 0; task < prevActive.length; task++) {
        for (let c = at(candStart, task); c < at(candDisk, task); c++)
          visit(task, at(candMember, c));
      }
    });
    this.#onDiskByMember.rebuild(memberCount, (visit) => {
      for (let task = 0; task < prevActive.length; task++) {
        for (let c = at(candDisk, task); c < at(candStart, task + 1); c++) {
          visit(task, at(candMember, c));
        }
      }
    });
  }

  /** @returns what was read, where those whose claims do not count are candidates instead. */
  #claimActives(members: readonly MemberTasks[]): readonly MemberTasks[] {
    const prevActive = this.#prevActive;
    const { firstClaimWins, withLostClaims } = this.#rules;
    const lostClaims = new Map<number, number[]>();
    prevActive.fill(-1);
    this.#ownedCount = 0;
    for (let m = 0; m < members.length; m++) {
      const { active } = members[m] as MemberTasks;
      for (let i = 0; i < active.length; i++) {
        const task = active[i] as number;
        const isFree = at(prevActive, task) === -1;
        if (isFree) this.#ownedCount++;
        if (isFree || !firstClaimWins) prevActive[task] = m;
        else if (lostClaims.get(m)?.push(task) === undefined) lostClaims.set(m, [task]);
      }
    }
    this.#hasDuplicateClaims = lostClaims.size > 0;
    if (!this.#hasDuplicateClaims) return members;
    return members.map((memberTasks, m) => {
      const tasks = lostClaims.get(m);
      return tasks === undefined ? memberTasks : withLostClaims(memberTasks, m, tasks);
    });
  }

  // --- what changed -----------------------------------------------------------------------------------------------

  /** @returns whether no active task is claimed twice; else everything has to be made anew. */
  #patchActives(changes: readonly MemberChange[], renumbered: Int32Array | undefined): boolean {
    const prevActive = this.#prevActive;
    const isTouched =
      changes.some(({ before, after }) => hasActives(before) || hasActives(after)) ||
      (renumbered !== undefined && this.#ownedCount > 0);
    if (!isTouched) return true;
    this.#activesVersion++;
    for (const { before, beforeNumber } of changes) {
      for (const task of before?.active ?? []) {
        if (at(prevActive, task) !== beforeNumber) continue;
        prevActive[task] = -1;
        this.#ownedCount--;
      }
    }
    if (renumbered !== undefined)
      renumber(prevActive, prevActive, renumbered, 0, prevActive.length);
    for (const { after, afterNumber } of changes) {
      for (const task of after?.active ?? []) {
        if (at(prevActive, task) !== -1) return false;
        prevActive[task] = afterNumber;
        this.#ownedCount++;
      }
    }
    return true;
  }
}

function hasActives(memberTasks: MemberTasks | undefined): boolean {
  return memberTasks !== undefined && memberTasks.active.length > 0;
}

function countTasks(memberTasks: MemberTasks | undefined): number {
  return memberTasks === undefined ? 0 : memberTasks.active.length + memberTasks.tasks.length;
}
