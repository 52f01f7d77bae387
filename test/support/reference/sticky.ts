import type {
  AssignmentMember,
  AssignmentProblem,
  AssignmentResult,
} from '../../../machines/model/assignment.ts';
import { inPartitionOrder, type Quota, quotaOf, recordCount, type Task } from './common.ts';
import { ReferenceStandbys } from './standbys.ts';

/** A slow, straightforward implementation of `sticky` that serves as a test oracle. */
export function referenceSticky(problem: AssignmentProblem): AssignmentResult {
  return new ReferenceSticky(problem).assign();
}

class ReferenceSticky extends ReferenceStandbys {
  assign(): AssignmentResult {
    const { tasks, members, problem } = this;
    const stateful = inPartitionOrder(tasks.filter((task) => task.stateful));
    const stateless = inPartitionOrder(tasks.filter((task) => !task.stateful));
    const eligible = members.filter((m) => this.isEligible(m));

    this.keepStaleActives(stateful, stateless);
    const staleActives = this.active.size;
    const staleStateful = stateful.filter((task) => this.active.has(task)).length;
    const statefulQuota = quotaOf(stateful.length - staleStateful, eligible.length);
    const activeQuota = quotaOf(tasks.length - staleActives, eligible.length);
    const totalQuota = quotaOf(
      tasks.length - staleActives + problem.numStandbyReplicas * stateful.length,
      eligible.length,
    );

    this.shedActives(stateful, statefulQuota, [statefulQuota, activeQuota, totalQuota]);
    this.placeActives(stateful, statefulQuota, [statefulQuota, activeQuota, totalQuota]);
    this.placeActives(stateless, activeQuota, [activeQuota, totalQuota]);
    this.placeStandbys(stateful, totalQuota);
    return this.result();
  }

  /**
   * Moves surplus tasks to members below the floor whose process has a replica, and then to those
   * whose process has the state on disk.
   */
  shedActives(stateful: readonly Task[], quota: Quota, updated: readonly Quota[]): void {
    const eligible = this.members.filter((m) => this.isEligible(m));
    if (eligible.length === 0) return;
    const floor = Math.floor(quota.tasks / quota.members);
    const planned = new Map(
      eligible.map((m) => [m, stateful.filter((task) => this.holderOf(task) === m).length]),
    );
    const plan = (m: AssignmentMember): number => planned.get(m) ?? 0;
    const mayStayAbove = quota.tasks - floor * quota.members;
    let excessAtCeiling = eligible.filter((m) => plan(m) > floor).length - mayStayAbove;
    const receiverOf = (candidates: AssignmentMember[]): AssignmentMember | undefined =>
      candidates
        .flatMap((m) => [m, ...this.membersOf(m.processId)])
        .find((m) => this.isEligible(m) && plan(m) < floor);
    const assign = (task: Task, member: AssignmentMember): void => {
      this.active.set(task, member);
      for (const affected of updated) recordCount(affected, this.count(member));
    };
    for (const replicas of [true, false]) {
      for (const task of stateful) {
        const holder = this.holderOf(task);
        if (holder === undefined || plan(holder) <= floor) continue;
        if (plan(holder) === floor + 1 && excessAtCeiling <= 0) continue;
        const receiver = receiverOf(this.candidatesOf(task, replicas));
        if (receiver === undefined) continue;
        if (plan(holder) === floor + 1) excessAtCeiling--;
        planned.set(holder, plan(holder) - 1);
        planned.set(receiver, plan(receiver) + 1);
        assign(task, receiver);
      }
    }
    // The remaining donors have no task whose state a receiver has. A sibling gives a task to a
    // restarted process instead and takes one of the donor's in exchange.
    for (const task of stateful) {
      const holder = this.holderOf(task);
      if (holder === undefined || plan(holder) <= floor) continue;
      if (plan(holder) === floor + 1 && excessAtCeiling <= 0) continue;
      for (const other of this.tasks.filter((other) => other.stateful)) {
        const sibling = this.holderOf(other);
        if (sibling === holder || sibling?.processId !== holder.processId) continue;
        const receiver = receiverOf(this.restartedCandidates(other));
        if (receiver === undefined) continue;
        if (plan(holder) === floor + 1) excessAtCeiling--;
        planned.set(holder, plan(holder) - 1);
        planned.set(receiver, plan(receiver) + 1);
        assign(task, sibling);
        assign(other, receiver);
        break;
      }
    }
  }

  placeActives(subset: readonly Task[], quota: Quota, updated: readonly Quota[]): void {
    const place = (task: Task, member: AssignmentMember): void => {
      this.active.set(task, member);
      for (const affected of updated) recordCount(affected, this.count(member));
    };
    for (const task of subset) {
      const holder = this.holderOf(task);
      if (holder !== undefined && this.count(holder) < quota.limit) place(task, holder);
    }
    for (const replicas of [true, false]) {
      for (const siblings of [false, true]) {
        for (const task of subset) {
          if (this.active.has(task)) continue;
          const options = { siblings, limit: quota.limit };
          const best = this.bestCandidate(task, this.candidatesOf(task, replicas), options);
          if (best !== undefined) place(task, best);
        }
      }
    }
    for (const task of this.tasks.filter(
      (other) => subset.includes(other) && !this.active.has(other),
    )) {
      // Only processes with a member below the quota are considered.
      const process = this.leastLoaded(
        this.processIds.filter((p) =>
          this.eligibleMembersOf(p).some((m) => this.count(m) < quota.limit),
        ),
      );
      if (process !== undefined) place(task, this.leastLoadedMember(process));
    }
  }
}
