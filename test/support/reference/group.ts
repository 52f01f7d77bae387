import type {
  AssignmentMember,
  AssignmentProblem,
  AssignmentResult,
} from '../../../machines/model/assignment.ts';
import { byCodeUnits } from '../../../machines/model/ids.ts';
import { has, listOf, NOT_STARTED, offsetOf, type Task } from './common.ts';

/** The state and queries shared by the reference assignors. Queries are linear scans. */
export class ReferenceGroup {
  readonly problem: AssignmentProblem;
  readonly members: readonly AssignmentMember[];
  readonly processIds: readonly string[];
  readonly tasks: readonly Task[];
  readonly active = new Map<Task, AssignmentMember>();
  readonly standbys = new Map<Task, AssignmentMember[]>();
  readonly previousActive = new Map<Task, AssignmentMember>();
  readonly candidates = new Map<Task, AssignmentMember[]>();

  constructor(problem: AssignmentProblem) {
    this.problem = problem;
    this.members = problem.members.toSorted((a, b) => byCodeUnits(a.memberId, b.memberId));
    this.processIds = [...new Set(this.members.map((m) => m.processId))].sort(byCodeUnits);
    this.tasks = problem.subtopologies
      .toSorted((a, b) => byCodeUnits(a.subtopologyId, b.subtopologyId))
      .flatMap(({ subtopologyId, taskCount, stateful }) =>
        Array.from({ length: taskCount }, (_, partition) => ({
          subtopologyId,
          partition,
          stateful,
        })),
      );
    for (const task of this.tasks) {
      this.standbys.set(task, []);
      const claimers = this.members.filter((m) => has(m.active, task));
      const [first] = claimers;
      if (first !== undefined) this.previousActive.set(task, first);
      this.candidates.set(task, this.rank(task, claimers.slice(1)));
    }
  }

  /** Ranks candidates: replica holders first, then by larger offset sum, then by member id. */
  rank(task: Task, secondActives: readonly AssignmentMember[]): AssignmentMember[] {
    const holdsNow = (m: AssignmentMember): boolean =>
      secondActives.includes(m) || (task.stateful && (has(m.standby, task) || has(m.warmup, task)));
    const reports = (m: AssignmentMember): boolean =>
      task.stateful && offsetOf(m.taskOffsets, task) !== undefined;
    const sum = (m: AssignmentMember): bigint => {
      const offset = task.stateful ? offsetOf(m.taskOffsets, task) : undefined;
      return offset === undefined || offset === NOT_STARTED ? 0n : offset;
    };
    return this.members
      .filter((m) => m !== this.previousActive.get(task) && (holdsNow(m) || reports(m)))
      .sort((a, b) => {
        if (holdsNow(a) !== holdsNow(b)) return holdsNow(a) ? -1 : 1;
        if (sum(a) !== sum(b)) return sum(a) > sum(b) ? -1 : 1;
        return byCodeUnits(a.memberId, b.memberId);
      });
  }

  /** Lets stale members keep up to an even share. Both lists must be in partition order. */
  keepStaleActives(stateful: readonly Task[], stateless: readonly Task[]): void {
    const eligible = this.members.filter((m) => this.isEligible(m));
    const holders = this.members.filter(
      (m) => !this.isEligible(m) && [...this.previousActive.values()].includes(m),
    );
    for (const [subset, all] of [
      [stateful, stateful.length],
      [stateless, this.tasks.length],
    ] as const) {
      const share = Math.ceil(all / (eligible.length + holders.length));
      for (const task of subset) {
        const holder = this.previousActive.get(task);
        if (holder === undefined || this.isEligible(holder)) continue;
        if (eligible.length === 0 || this.count(holder) < share) this.active.set(task, holder);
      }
    }
  }

  result(): AssignmentResult {
    return {
      members: this.problem.members.map((m) => ({
        active: listOf(this.tasks.filter((task) => this.active.get(task) === m)),
        standby: listOf(this.tasks.filter((task) => this.standbys.get(task)?.includes(m))),
      })),
      unassigned: listOf(this.tasks.filter((task) => !this.active.has(task))),
    };
  }

  /** Returns the current owner if it is eligible and the task has not been placed yet. */
  holderOf(task: Task): AssignmentMember | undefined {
    const holder = this.previousActive.get(task);
    if (this.active.has(task) || holder === undefined) return undefined;
    return this.isEligible(holder) ? holder : undefined;
  }

  /** Returns either the replica candidates or the disk candidates. */
  candidatesOf(task: Task, replicas: boolean): AssignmentMember[] {
    return (this.candidates.get(task) ?? []).filter(
      (m) => (has(m.active, task) || has(m.standby, task) || has(m.warmup, task)) === replicas,
    );
  }

  isCaughtUp(member: AssignmentMember, task: Task): boolean {
    const [offset, end] = [
      offsetOf(member.taskOffsets, task),
      offsetOf(member.taskEndOffsets, task),
    ];
    if (!task.stateful || offset === undefined || end === undefined) return false;
    if (offset === NOT_STARTED || end === NOT_STARTED) return false;
    return end - offset <= this.problem.acceptableRecoveryLag;
  }

  /**
   * Distributes tasks among the members of a process: first up to a common level, then at most one
   * more each.
   *
   * @param options.sticky Prefers the current holder of a task.
   * @param options.balanceSubtopologies Avoids exceeding a member's share of a subtopology.
   */
  fanOut(
    processId: string,
    tasks: readonly Task[],
    options: { readonly sticky: boolean; readonly balanceSubtopologies?: boolean },
    assign: (task: Task, member: AssignmentMember) => void,
  ): void {
    const members = this.eligibleMembersOf(processId);
    const before = members.reduce((sum, m) => sum + this.count(m), 0);
    const level = Math.floor((before + tasks.length) / members.length);
    const isBelow = (m: AssignmentMember): boolean => this.count(m) < level;
    const isAtLevel = (m: AssignmentMember): boolean => this.count(m) === level;
    const assigned = new Map<Task, AssignmentMember>();
    const take = (task: Task, member: AssignmentMember): void => {
      assigned.set(task, member);
      assign(task, member);
    };
    const staysEven = (task: Task, member: AssignmentMember): boolean => {
      const inSubtopology = (other: Task): boolean => other.subtopologyId === task.subtopologyId;
      const shared = this.tasks.filter(
        (other) => inSubtopology(other) && !this.isKeptByStale(other),
      );
      const share = Math.ceil(
        shared.length / this.members.filter((m) => this.isEligible(m)).length,
      );
      const count = [...assigned].filter(
        ([other, owner]) => owner === member && inSubtopology(other),
      ).length;
      return options.balanceSubtopologies !== true || count < share;
    };
    const keepOnHolders = (
      list: readonly Task[],
      mayKeep: (member: AssignmentMember) => boolean,
    ): readonly Task[] =>
      list.filter((task) => {
        const holder = options.sticky ? this.holderIn(processId, task) : undefined;
        if (holder === undefined || !mayKeep(holder) || !staysEven(task, holder)) return true;
        take(task, holder);
        return false;
      });
    const pick = (
      task: Task,
      rotation: readonly AssignmentMember[],
      accepts: (member: AssignmentMember) => boolean,
    ): AssignmentMember | undefined => {
      const eligible = rotation.filter(accepts);
      return eligible.find((m) => staysEven(task, m)) ?? eligible[0];
    };
    let rest = keepOnHolders(tasks, isBelow);
    let rotation = members;
    while (members.some(isBelow)) {
      const [task, ...others] = rest;
      const member = task && pick(task, rotation, isBelow);
      if (task === undefined || member === undefined) break;
      take(task, member);
      rest = others;
      const next = members.indexOf(member) + 1;
      rotation = [...members.slice(next), ...members.slice(0, next)];
    }
    for (const task of keepOnHolders(rest, isAtLevel)) {
      const member = pick(task, members, isAtLevel);
      if (member !== undefined) take(task, member);
    }
  }

  isKeptByStale(task: Task): boolean {
    const owner = this.active.get(task);
    return owner !== undefined && !this.isEligible(owner);
  }

  /** Returns the task's holder in the process if it is eligible. The active owner comes first. */
  holderIn(processId: string, task: Task): AssignmentMember | undefined {
    const previous = this.previousActive.get(task);
    const holders = [...(previous ? [previous] : []), ...this.candidatesOf(task, true)];
    const holder = holders.find((m) => m.processId === processId);
    return holder !== undefined && this.isEligible(holder) ? holder : undefined;
  }

  eligibleProcesses(): string[] {
    return this.processIds.filter((p) => this.eligibleMembersOf(p).length > 0);
  }

  leastLoadedMember(processId: string): AssignmentMember {
    const [least] = this.eligibleMembersOf(processId).toSorted(
      (a, b) => this.count(a) - this.count(b),
    );
    if (least === undefined) throw new Error(`Process "${processId}" has no eligible member`);
    return least;
  }

  compareLoads(a: string, b: string): number {
    const total = (p: string): number =>
      this.membersOf(p).reduce((sum, m) => sum + this.count(m), 0);
    return total(a) * this.capacity(b) - total(b) * this.capacity(a);
  }

  count(member: AssignmentMember): number {
    let count = 0;
    for (const owner of this.active.values()) if (owner === member) count++;
    for (const replicas of this.standbys.values()) if (replicas.includes(member)) count++;
    return count;
  }

  holds(processId: string, task: Task): boolean {
    return (
      this.active.get(task)?.processId === processId ||
      this.standbysOf(task).some((m) => m.processId === processId)
    );
  }

  standbysOf(task: Task): AssignmentMember[] {
    return this.standbys.get(task) ?? [];
  }

  tagOf(processId: string, key: string): string | undefined {
    return this.membersOf(processId)[0]?.clientTags.find((tag) => tag.key === key)?.value;
  }

  isEligible(member: AssignmentMember): boolean {
    return member.topologyEpoch === this.problem.topologyEpoch;
  }

  membersOf(processId: string): AssignmentMember[] {
    return this.members.filter((m) => m.processId === processId);
  }

  eligibleMembersOf(processId: string): AssignmentMember[] {
    return this.membersOf(processId).filter((m) => this.isEligible(m));
  }

  capacity(processId: string): number {
    return this.membersOf(processId).length;
  }
}
