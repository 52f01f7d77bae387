import type { AssignmentMember } from '../../../machines/model/assignment.ts';
import { byCodeUnits } from '../../../machines/model/ids.ts';
import { has, type Quota, quotaOf, recordCount, type Task } from './common.ts';
import { ReferenceGroup } from './group.ts';

/** The tentative standbys of each task. */
type Plans = Map<Task, AssignmentMember[]>;

type Planning = { readonly plans: Plans; readonly quota: Quota };

/** The standby placement shared by the `sticky` and `highly_available` references. */
export abstract class ReferenceStandbys extends ReferenceGroup {
  /** Returns the disk candidates whose process has no stateful active task and no stale member. */
  restartedCandidates(task: Task): AssignmentMember[] {
    return this.candidatesOf(task, false).filter(({ processId }) => {
      const holders = [...this.previousActive].filter(([held]) => held.stateful);
      const isHolding = holders.some(([, holder]) => holder.processId === processId);
      return !isHolding && this.membersOf(processId).every((m) => this.isEligible(m));
    });
  }

  placeStandbys(stateful: readonly Task[], quota: Quota): void {
    const standbysPerTask = Math.min(this.problem.numStandbyReplicas, this.processIds.length - 1);
    const needsStandby = (task: Task): boolean => this.standbysOf(task).length < standbysPerTask;
    const place = (task: Task, member: AssignmentMember): void => {
      this.standbysOf(task).push(member);
      recordCount(quota, this.count(member));
    };
    for (const task of stateful.toReversed()) {
      for (const member of this.candidatesOf(task, true)) {
        const keeps = !this.isEligible(member) && has(member.standby, task);
        if (!keeps || !needsStandby(task) || this.holds(member.processId, task)) continue;
        this.standbysOf(task).push(member);
        Object.assign(quota, quotaOf(quota.tasks - 1, quota.members));
      }
    }
    const rackLimits = new Map(this.processIds.map((p) => [p, this.rackLimit(p, stateful)]));
    for (const holdersOnly of [true, false]) {
      for (const task of stateful.toReversed()) {
        const tags = [...this.problem.rackAwareAssignmentTags];
        while (tags.length > 0 && needsStandby(task)) {
          const member = this.pickForDiversity(task, tags, holdersOnly, (process) =>
            Math.max(quota.limit, rackLimits.get(process) ?? 0),
          );
          if (member === 'noHolder') break;
          if (member === undefined) tags.shift();
          else place(task, member);
        }
      }
    }
    const placeOnCandidates = (task: Task, replicas: boolean): void => {
      while (needsStandby(task)) {
        const available = this.candidatesOf(task, replicas).filter(
          (m) => !this.holds(m.processId, task),
        );
        const best = this.bestCandidate(task, available, { siblings: true, limit: quota.limit });
        if (best === undefined) break;
        place(task, best);
      }
    };
    const moved = stateful.toReversed().filter((task) => this.hasMoved(task));
    for (const replicas of [true, false]) {
      const plans = this.planUncontested(stateful, standbysPerTask, replicas);
      if (replicas) this.reuseLocalState(stateful, standbysPerTask, { plans, quota });
      for (const task of replicas ? moved : []) {
        const previous = this.previousActive.get(task);
        if (previous === undefined) continue;
        const hasCapacity = this.isEligible(previous) && this.count(previous) < quota.limit;
        if (needsStandby(task) && hasCapacity && !this.holds(previous.processId, task))
          place(task, previous);
        placeOnCandidates(task, true);
      }
      this.confirmTentative(plans, quota);
      for (const task of stateful.toReversed()) placeOnCandidates(task, replicas);
    }
    for (const task of this.tasks.filter((other) => other.stateful).reverse()) {
      while (needsStandby(task)) {
        const process = this.leastLoaded(
          this.processIds.filter(
            (p) => this.eligibleMembersOf(p).length > 0 && !this.holds(p, task),
          ),
        );
        if (process === undefined) break;
        const least = this.leastLoadedMember(process);
        const replicaHolder = this.candidatesOf(task, true).find(
          (m) => this.isEligible(m) && !this.holds(m.processId, task),
        );
        // These standbys bypass the quota because they must be placed regardless.
        this.standbysOf(task).push(
          this.count(least) < quota.limit ? least : (replicaHolder ?? least),
        );
      }
    }
  }

  hasMoved(task: Task): boolean {
    const previous = this.previousActive.get(task);
    return previous !== undefined && previous !== this.active.get(task);
  }

  /**
   * Gives restarted processes standbys for the tasks on their disks, evicting tentative standbys
   * from processes that can spare them. The standbys of moved tasks then go to the previous holders
   * with the largest deficit.
   */
  reuseLocalState(
    stateful: readonly Task[],
    standbysPerTask: number,
    { plans, quota }: Planning,
  ): void {
    const plan = (m: AssignmentMember): number =>
      [...plans.values()].flat().filter((other) => other === m).length;
    const floor = quota.members > 0 ? Math.floor(quota.tasks / quota.members) : 0;
    const surplus = (processId: string): number =>
      this.eligibleMembersOf(processId).reduce(
        (sum, m) => sum + this.count(m) + plan(m) - floor,
        0,
      );
    const held = (task: Task): AssignmentMember[] => [
      ...this.standbysOf(task),
      ...(plans.get(task) ?? []),
    ];
    const holds = (processId: string, task: Task): boolean =>
      this.holds(processId, task) || held(task).some((m) => m.processId === processId);
    const place = (task: Task, member: AssignmentMember): void => {
      const receiver = [member, ...this.membersOf(member.processId)].find(
        (m) => this.isEligible(m) && this.count(m) + plan(m) < floor,
      );
      if (receiver === undefined)
        throw new Error('A process with a deficit has no member below the floor');
      this.standbysOf(task).push(receiver);
      recordCount(quota, this.count(receiver));
    };
    const restarted = this.members.flatMap((m) =>
      stateful
        .filter((task) => this.restartedCandidates(task).includes(m))
        .toSorted((a, b) => this.tasks.indexOf(a) - this.tasks.indexOf(b))
        .map((task) => ({ task, receiver: m })),
    );
    const hasReplicas = this.tasks.some((task) => this.candidatesOf(task, true).length > 0);
    if (restarted.length === 0 || !hasReplicas) return;
    const moved = this.tasks.filter(
      (task) =>
        task.stateful && this.hasMoved(task) && this.standbysOf(task).length < standbysPerTask,
    );
    const holdersOf = (task: Task): AssignmentMember[] => [
      ...[this.previousActive.get(task)].filter((m) => m !== undefined),
      ...this.candidatesOf(task, true),
    ];
    const countMovedTasks = (processId: string): number =>
      moved.flatMap(holdersOf).filter((m) => m.processId === processId).length;
    const movedTaskCounts = new Map(this.processIds.map((p) => [p, countMovedTasks(p)]));
    for (const { task, receiver } of restarted) {
      if (surplus(receiver.processId) >= 0 || holds(receiver.processId, task)) continue;
      const own = plans.get(task) ?? [];
      if (held(task).length === standbysPerTask) {
        const donor = own.find(
          ({ processId: p }) => surplus(p) + (movedTaskCounts.get(p) ?? 0) > 0,
        );
        if (donor === undefined) continue;
        own.splice(own.indexOf(donor), 1);
      }
      place(task, receiver);
    }
    for (const task of moved) {
      while (this.standbysOf(task).length < standbysPerTask) {
        const available = holdersOf(task).filter(
          ({ processId: p }) => surplus(p) < 0 && !holds(p, task),
        );
        const best = available.toSorted((a, b) => surplus(a.processId) - surplus(b.processId))[0];
        if (best === undefined) break;
        place(task, best);
      }
    }
  }

  /** Returns one candidate per process without the task, or none if they exceed the free slots. */
  newHolders(task: Task, replicas: boolean, standbysPerTask: number): AssignmentMember[] {
    if (replicas && this.hasMoved(task)) return [];
    const available = this.candidatesOf(task, replicas).filter(
      (m, i, all) =>
        !this.holds(m.processId, task) &&
        all.findIndex(({ processId }) => processId === m.processId) === i,
    );
    return available.length > standbysPerTask - this.standbysOf(task).length ? [] : available;
  }

  /** Plans standbys for the tasks whose candidates all fit their free slots. */
  planUncontested(stateful: readonly Task[], standbysPerTask: number, replicas: boolean): Plans {
    return new Map(
      stateful.map((task) => [task, this.newHolders(task, replicas, standbysPerTask)]),
    );
  }

  confirmTentative(plans: Plans, quota: Quota): void {
    const planned = new Map<AssignmentMember, number>();
    for (const member of [...plans.values()].flat()) {
      planned.set(member, (planned.get(member) ?? 0) + 1);
    }
    const total = (m: AssignmentMember): number =>
      this.isEligible(m) ? this.count(m) + (planned.get(m) ?? 0) : Infinity;
    const floor = quota.members > 0 ? Math.floor(quota.tasks / quota.members) : 0;
    const above = [...planned.keys()].filter((m) => total(m) > floor);
    const fits =
      above.length <= quota.tasks - floor * quota.members &&
      above.every((m) => total(m) <= floor + 1);
    const contested = fits ? [] : above;
    for (const [task, own] of plans) {
      if (own.some((m) => contested.includes(m))) continue;
      this.standbysOf(task).push(...own);
    }
    for (const member of planned.keys()) {
      if (!contested.includes(member)) recordCount(quota, this.count(member));
    }
  }

  /** Returns the task limit per member that rack diversity requires for the process. */
  rackLimit(processId: string, stateful: readonly Task[]): number {
    const keys = this.problem.rackAwareAssignmentTags;
    const standbysPerTask = Math.min(this.problem.numStandbyReplicas, this.processIds.length - 1);
    const limits = keys.map((key) => {
      const value = this.tagOf(processId, key);
      const values = new Set(this.processIds.map((p) => this.tagOf(p, key)));
      values.delete(undefined);
      const rack = this.processIds.filter((p) => this.tagOf(p, key) === value);
      const eligibleCount = rack.flatMap((p) => this.eligibleMembersOf(p)).length;
      if (value === undefined || eligibleCount === 0) return 0;
      const inRack = [...this.active].filter(([, owner]) => rack.includes(owner.processId));
      const total = rack
        .flatMap((p) => this.membersOf(p))
        .reduce((sum, m) => sum + this.count(m), 0);
      const missing =
        standbysPerTask >= values.size - 1
          ? stateful.length - inRack.filter(([task]) => task.stateful).length
          : 0;
      return Math.ceil((total + missing) / eligibleCount);
    });
    return Math.max(0, ...limits);
  }

  /** Picks a member that adds a new value for `tags[0]` and, where possible, for later tags. */
  pickForDiversity(
    task: Task,
    tags: readonly string[],
    holdersOnly: boolean,
    limitOf: (processId: string) => number,
  ): AssignmentMember | 'noHolder' | undefined {
    const holders = this.processIds.filter((p) => this.holds(p, task));
    const isNew = (process: string, key: string): boolean => {
      const value = this.tagOf(process, key);
      return value !== undefined && holders.every((p) => this.tagOf(p, key) !== value);
    };
    const vector = (process: string): string =>
      tags.map((key) => (isNew(process, key) ? '1' : '0')).join('');
    const available = this.processIds.filter(
      (p) =>
        !holders.includes(p) && this.eligibleMembersOf(p).length > 0 && isNew(p, tags[0] ?? ''),
    );
    // The least loaded process of a tag group determines whether the group has capacity.
    const tagsOf = (p: string): string =>
      this.problem.rackAwareAssignmentTags.map((key) => this.tagOf(p, key) ?? '-').join();
    const withCapacity = available.filter((p) => {
      const least = this.leastLoaded(available.filter((other) => tagsOf(other) === tagsOf(p))) ?? p;
      return this.count(this.leastLoadedMember(least)) < limitOf(p);
    });
    const eligible = withCapacity.length > 0 ? withCapacity : available;
    const best = eligible.map(vector).sort(byCodeUnits).at(-1);
    if (best === undefined) return undefined;
    const chosen = eligible.filter((p) => vector(p) === best);
    const previous = this.previousActive.get(task);
    for (const member of [
      ...(previous === undefined ? [] : [previous]),
      ...(this.candidates.get(task) ?? []),
    ]) {
      if (!chosen.includes(member.processId)) continue;
      const isFull =
        this.count(this.leastLoadedMember(member.processId)) >= limitOf(member.processId);
      if (isFull && withCapacity.length > 0) continue;
      const hasCapacity = this.isEligible(member) && this.count(member) < limitOf(member.processId);
      return hasCapacity ? member : this.leastLoadedMember(member.processId);
    }
    if (holdersOnly) return 'noHolder';
    const process = this.leastLoaded(chosen);
    return process === undefined ? undefined : this.leastLoadedMember(process);
  }

  /** With `siblings`, the least loaded member of the process substitutes for a full candidate. */
  bestCandidate(
    task: Task,
    candidates: readonly AssignmentMember[],
    { siblings, limit }: { readonly siblings: boolean; readonly limit: number },
  ): AssignmentMember | undefined {
    let best: { readonly member: AssignmentMember; readonly caughtUp: boolean } | undefined;
    for (const candidate of candidates) {
      const sameProcess = siblings ? this.eligibleMembersOf(candidate.processId) : [];
      const [least] = sameProcess.toSorted((a, b) => this.count(a) - this.count(b));
      const hasCapacity = this.isEligible(candidate) && this.count(candidate) < limit;
      const member = hasCapacity ? candidate : least;
      if (member === undefined || this.count(member) >= limit) continue;
      const caughtUp = this.isCaughtUp(candidate, task);
      if (
        best === undefined ||
        (caughtUp >= best.caughtUp &&
          this.compareLoads(member.processId, best.member.processId) < 0 &&
          this.count(member) < this.count(best.member))
      ) {
        best = { member, caughtUp };
      }
    }
    return best?.member;
  }

  /** Orders by load, then by stateless tasks per member, then by process id. */
  leastLoaded(processIds: readonly string[]): string | undefined {
    return processIds.toSorted(
      (a, b) =>
        this.compareLoads(a, b) ||
        this.stateless(a) * this.capacity(b) - this.stateless(b) * this.capacity(a) ||
        byCodeUnits(a, b),
    )[0];
  }

  stateless(processId: string): number {
    let count = 0;
    for (const [task, owner] of this.active) {
      if (!task.stateful && owner.processId === processId) count++;
    }
    return count;
  }
}
