import { at, type Workspace } from '../buffer/layout.ts';
import { type CandidateLists, renumber } from './candidate-lists.ts';
import type { MemberChange, MemberTasks } from './member-tasks.ts';
import { RankedCandidates } from './ranked-candidates.ts';
import { previousNumbers, TasksByMember } from './tasks-by-member.ts';

/** The rules that determine the owner and the candidates of a task. */
export type StateRules = {
  readonly isStateful: (task: number) => boolean;
  /** See `ProblemView.firstClaimWins`. */
  readonly firstClaimWins: boolean;
  /** See `ProblemView.notStartedScore`. */
  readonly notStartedScore: number;
  /** Makes a member a candidate for `tasks`, which it claims but another member owns. */
  readonly withLostClaims: (
    memberTasks: MemberTasks,
    member: number,
    tasks: readonly number[],
  ) => MemberTasks;
};

/** Rebuilding is faster than patching once more than this fraction of the index has changed. */
const PATCH_FRACTION_MAX = 1 / 8;

/**
 * An index of where each task's state is. For each task, it holds the active owner and the
 * candidates (the other members that have the state). It also lists the same tasks by member.
 *
 * Small changes are patched in and large ones trigger a rebuild. Both give identical results.
 */
export class StateByTask {
  readonly #rules: StateRules;
  readonly #prevActive: Int32Array;
  readonly #candidates: RankedCandidates;
  #members: readonly MemberTasks[] = [];
  readonly #activesByMember: TasksByMember;
  readonly #replicasByMember: TasksByMember;
  readonly #onDiskByMember: TasksByMember;
  #ownedCount = 0;
  /** Whether several members claim the same active task. Only a rebuild can resolve that. */
  #hasDuplicateClaims = false;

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

  /** The number of tasks that have an active owner. */
  get ownedCount(): number {
    return this.#ownedCount;
  }

  get candidateCount(): number {
    return this.#candidates.count;
  }

  get bytes(): number {
    const lists = [
      this.#candidates,
      this.#activesByMember,
      this.#replicasByMember,
      this.#onDiskByMember,
    ];
    return lists.reduce((sum, { bytes }) => sum + bytes, this.#prevActive.byteLength);
  }

  /** The number of candidates that run a replica, in any role. */
  get replicaCount(): number {
    return this.#candidates.replicaCount;
  }

  /**
   * Updates the index to the current members.
   *
   * @param members Every member's tasks, indexed by member number.
   * @param changes All changes since the last update.
   * @param renumbered Maps old member numbers to new ones (-1 if removed), or is undefined if none
   *   changed. Patching requires that the members keep their relative order.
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

  /** Copies the whole index into the input arrays of a workspace. */
  writeTo(workspace: Workspace): void {
    this.#writeActives(workspace);
    this.#writeCandidates(workspace);
  }

  #writeActives({ prevActive, heldTask, heldStart, heldStateful }: Workspace): void {
    // Filling is several times faster than copying into shared memory.
    if (this.#ownedCount === 0) prevActive.fill(-1);
    else prevActive.set(this.#prevActive);
    heldTask.set(this.#activesByMember.tasks);
    heldTask.fill(-1, this.#ownedCount);
    heldStart.set(this.#activesByMember.start);
    heldStateful.set(this.#activesByMember.stateful);
  }

  #writeCandidates(workspace: Workspace): void {
    const { count, lists } = this.#candidates;
    workspace.candidateStart.set(lists.candidateStart);
    workspace.candidateDiskStart.set(lists.candidateDiskStart);
    workspace.candidateMember.set(lists.candidateMember.subarray(0, count));
    workspace.candidateOffset.set(lists.candidateOffset.subarray(0, count));
    workspace.candidateRole.set(lists.candidateRole.subarray(0, count));
    workspace.candidateCaughtUp.set(lists.candidateCaughtUp.subarray(0, count));

    // `candidateTask` holds the replica lists of all members, followed by their on-disk lists.
    const { candidateTask, replicaStart, diskStart } = workspace;
    const replicaCount = this.#replicasByMember.tasks.length;
    candidateTask.set(this.#replicasByMember.tasks);
    candidateTask.set(this.#onDiskByMember.tasks, replicaCount);
    replicaStart.set(this.#replicasByMember.start);
    for (let m = 0; m < diskStart.length; m++) {
      diskStart[m] = replicaCount + at(this.#onDiskByMember.start, m);
    }
  }

  #rebuild(): void {
    this.#members = this.#claimActives(this.#members);
    this.#candidates.rebuild(this.#members);
    this.#listByMember(this.#candidates.lists);
  }

  #listByMember({ candidateStart, candidateDiskStart, candidateMember }: CandidateLists): void {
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
        for (let c = at(candidateStart, task); c < at(candidateDiskStart, task); c++)
          visit(task, at(candidateMember, c));
      }
    });
    this.#onDiskByMember.rebuild(memberCount, (visit) => {
      for (let task = 0; task < prevActive.length; task++) {
        for (let c = at(candidateDiskStart, task); c < at(candidateStart, task + 1); c++) {
          visit(task, at(candidateMember, c));
        }
      }
    });
  }

  /**
   * Determines the owner of each active task.
   *
   * @returns `members`, with each losing claimant made a candidate for the contested task.
   */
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

  /** @returns False if an active task is claimed twice, in which case the caller must rebuild. */
  #patchActives(changes: readonly MemberChange[], renumbered: Int32Array | undefined): boolean {
    const prevActive = this.#prevActive;
    const isTouched =
      changes.some(({ before, after }) => hasActives(before) || hasActives(after)) ||
      (renumbered !== undefined && this.#ownedCount > 0);
    if (!isTouched) return true;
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
