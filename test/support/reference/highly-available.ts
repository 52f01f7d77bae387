import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import { byCodeUnits } from '../../../machines/model/ids.ts';
import { inPartitionOrder, quotaOf, recordCount, type Task } from './common.ts';
import { ReferenceStandbys } from './standbys.ts';

/** A slow, straightforward implementation of `highly_available` that serves as a test oracle. */
export function referenceHighlyAvailable(problem: AssignmentProblem): AssignmentResult {
  return new ReferenceHighlyAvailable(problem).assign();
}

class ReferenceHighlyAvailable extends ReferenceStandbys {
  /** The process chosen for each active task, excluding the tasks that stale members keep. */
  readonly processOf = new Map<Task, string>();
  /** The target number of active tasks per process in the current pass. */
  shares = new Map<string, number>();

  assign(): AssignmentResult {
    const { tasks, members, problem } = this;
    const stateful = tasks.filter((task) => task.stateful);
    const stateless = tasks.filter((task) => !task.stateful);
    this.keepStaleActives(inPartitionOrder(stateful), inPartitionOrder(stateless));
    const eligible = members.filter((m) => this.isEligible(m));
    const replicas = problem.numStandbyReplicas * stateful.length;
    const totalQuota = quotaOf(tasks.length - this.active.size + replicas, eligible.length);
    for (const subset of [stateful, stateless]) {
      const unplaced = subset.filter((task) => !this.active.has(task));
      if (eligible.length > 0) this.placeOnProcesses(unplaced);
      for (const processId of this.eligibleProcesses()) {
        const own = unplaced.filter((task) => this.processOf.get(task) === processId);
        this.fanOut(processId, own, { sticky: true, balanceSubtopologies: true }, (task, member) =>
          this.active.set(task, member),
        );
      }
    }
    for (const member of eligible) recordCount(totalQuota, this.count(member));
    this.placeStandbys(inPartitionOrder(stateful), totalQuota);
    return this.result();
  }

  placeOnProcesses(unplaced: readonly Task[]): void {
    this.shares = this.apportionTasks(unplaced);
    this.keepOnHolders(unplaced);
    for (const replicas of [true, false]) this.moveToLocalState(unplaced, replicas);
    this.releaseSurplus(unplaced);
    this.placeRemaining(unplaced);
  }

  /** Rounds shares down. Leftover tasks go to current holders first, then by largest remainder. */
  apportionTasks(unplaced: readonly Task[]): Map<string, number> {
    const all = this.processOf.size + unplaced.length;
    const even = (p: string): number => all * this.eligibleMembersOf(p).length;
    const floor = (p: string): number => Math.floor(even(p) / this.eligibleCount());
    const remainder = (p: string): number => even(p) % this.eligibleCount();
    const needsExtra = (p: string): number => (this.placedOn(p) > floor(p) ? 1 : 0);
    const holdsExtra = (p: string): number => (this.heldBy(p, unplaced) > floor(p) ? 1 : 0);
    const shares = new Map(this.processIds.map((p) => [p, floor(p)]));
    const left = all - this.processIds.reduce((sum, p) => sum + floor(p), 0);
    const eligible = this.processIds
      .filter((p) => remainder(p) > 0)
      .sort(
        (a, b) =>
          needsExtra(b) - needsExtra(a) ||
          holdsExtra(b) - holdsExtra(a) ||
          remainder(b) - remainder(a) ||
          this.heldBy(b, unplaced) - this.heldBy(a, unplaced) ||
          byCodeUnits(a, b),
      );
    for (const p of eligible.slice(0, left)) shares.set(p, floor(p) + 1);
    return shares;
  }

  /** Keeps tasks on their process. Tasks whose state a receiver has are considered last. */
  keepOnHolders(unplaced: readonly Task[]): void {
    const receivers = this.processIds.filter(
      (p) => this.heldBy(p, unplaced) < (this.shares.get(p) ?? 0),
    );
    const isMovable = (task: Task): boolean =>
      (this.candidates.get(task) ?? []).some((m) => receivers.includes(m.processId));
    const ordered = bySubtopology(unplaced).flatMap((subset) => [
      ...subset.filter((task) => !isMovable(task)),
      ...subset.filter(isMovable),
    ]);
    for (const task of ordered) {
      const processId = this.previousActive.get(task)?.processId;
      if (processId === undefined || this.eligibleMembersOf(processId).length === 0) continue;
      if (this.keepsEven(processId, task, unplaced)) this.processOf.set(task, processId);
    }
  }

  /** Moves unowned and surplus tasks to candidates with spare capacity. */
  moveToLocalState(unplaced: readonly Task[], replicas: boolean): void {
    for (const task of unplaced) {
      const from = this.processOf.get(task);
      if (from !== undefined && this.spareCapacity(from) >= 0) continue;
      const to = this.candidatesOf(task, replicas).find(
        ({ processId: p }) => this.spareCapacity(p) > 0 && this.keepsEven(p, task, unplaced),
      );
      if (to !== undefined) this.processOf.set(task, to.processId);
    }
  }

  releaseSurplus(unplaced: readonly Task[]): void {
    for (const task of inPartitionOrder(unplaced).reverse()) {
      const processId = this.processOf.get(task);
      if (processId !== undefined && this.spareCapacity(processId) < 0) this.processOf.delete(task);
    }
  }

  /**
   * Prefers a process below its share of the subtopology, then the least loaded one that keeps the
   * subtopology balanced, then the one that unbalances it least.
   */
  placeRemaining(unplaced: readonly Task[]): void {
    for (const task of unplaced) {
      if (this.processOf.has(task)) continue;
      const eligible = this.eligibleProcesses().filter((p) => this.spareCapacity(p) > 0);
      const [leastUneven] = eligible.toSorted(
        (a, b) =>
          this.excess(a, task, unplaced) - this.excess(b, task, unplaced) || byCodeUnits(a, b),
      );
      const [leastLoaded] = eligible
        .filter((p) => this.keepsEven(p, task, unplaced))
        .sort(
          (a, b) =>
            this.placedOn(a) * this.capacity(b) - this.placedOn(b) * this.capacity(a) ||
            byCodeUnits(a, b),
        );
      const below = eligible.find(
        (p) => this.subtopologyCountOn(p, task) < this.shareFloor(p, task, unplaced),
      );
      const processId = below ?? leastLoaded ?? leastUneven;
      if (processId !== undefined) this.processOf.set(task, processId);
    }
  }

  /** Whether the process can receive the task without unbalancing its subtopology. */
  keepsEven(processId: string, task: Task, unplaced: readonly Task[]): boolean {
    const surplus = (p: string): number =>
      this.subtopologyCountOn(p, task) - this.shareFloor(p, task, unplaced);
    if (surplus(processId) < 0) return true;
    if (surplus(processId) > 0 || !this.isFractional(processId, task, unplaced)) return false;
    const floors = this.processIds.map((p) => this.shareFloor(p, task, unplaced));
    const count = unplaced.filter((other) => other.subtopologyId === task.subtopologyId).length;
    const mayBeAbove = count - floors.reduce((sum, subset) => sum + subset, 0);
    const above = this.processIds.reduce((sum, p) => sum + Math.max(0, surplus(p)), 0);
    return above < mayBeAbove;
  }

  /** Returns how far the process exceeds its rounded-up share of the task's subtopology. */
  excess(processId: string, task: Task, unplaced: readonly Task[]): number {
    const most =
      this.shareFloor(processId, task, unplaced) +
      (this.isFractional(processId, task, unplaced) ? 1 : 0);
    return this.subtopologyCountOn(processId, task) - most;
  }

  shareFloor(processId: string, task: Task, unplaced: readonly Task[]): number {
    return Math.floor(this.scaledShare(processId, task, unplaced) / this.eligibleCount());
  }

  isFractional(processId: string, task: Task, unplaced: readonly Task[]): boolean {
    return this.scaledShare(processId, task, unplaced) % this.eligibleCount() !== 0;
  }

  /** Returns the process's share of the subtopology, multiplied by the eligible member count. */
  scaledShare(processId: string, { subtopologyId }: Task, unplaced: readonly Task[]): number {
    const count = unplaced.filter((other) => other.subtopologyId === subtopologyId).length;
    return count * this.eligibleMembersOf(processId).length;
  }

  subtopologyCountOn(processId: string, { subtopologyId }: Task): number {
    return [...this.processOf].filter(
      ([other, p]) => p === processId && other.subtopologyId === subtopologyId,
    ).length;
  }

  placedOn(processId: string): number {
    return [...this.processOf.values()].filter((p) => p === processId).length;
  }

  /** A negative value is a surplus. */
  spareCapacity(processId: string): number {
    return (this.shares.get(processId) ?? 0) - this.placedOn(processId);
  }

  /** Counts the tasks placed on the process in the previous pass and the unplaced ones it runs. */
  heldBy(processId: string, unplaced: readonly Task[]): number {
    const holds = (task: Task): boolean => this.previousActive.get(task)?.processId === processId;
    const earlier = [...this.processOf].filter(([task]) => !unplaced.includes(task));
    return earlier.filter(([, p]) => p === processId).length + unplaced.filter(holds).length;
  }

  eligibleCount(): number {
    return this.members.filter((m) => this.isEligible(m)).length;
  }
}

function bySubtopology(tasks: readonly Task[]): readonly Task[][] {
  const groups = new Map<string, Task[]>();
  for (const task of tasks) {
    groups.set(task.subtopologyId, [...(groups.get(task.subtopologyId) ?? []), task]);
  }
  return [...groups.values()];
}
