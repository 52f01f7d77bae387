import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import { byCodeUnits } from '../../../machines/model/ids.ts';
import { has, inPartitionOrder, type Task } from './common.ts';
import { ReferenceGroup } from './group.ts';

/** A task assigned to a process, before a member is chosen. */
type Placement = { readonly task: Task; readonly processId: string };

/** A slow, straightforward implementation of `balanced` that serves as a test oracle. */
export function referenceBalanced(problem: AssignmentProblem): AssignmentResult {
  return new ReferenceBalanced(problem).assign();
}

class ReferenceBalanced extends ReferenceGroup {
  /** The active tasks, and below them the standbys, that have a process but no member yet. */
  readonly actives: Placement[] = [];
  readonly standbyProcesses = new Map<Task, string[]>();

  assign(): AssignmentResult {
    const stateful = this.tasks.filter((task) => task.stateful);
    const stateless = this.tasks.filter((task) => !task.stateful);
    this.keepStaleActives(inPartitionOrder(stateful), inPartitionOrder(stateless));
    this.distributeActives(stateful);
    this.fanOutActives(stateful, true);
    this.placeStandbys(stateful);
    this.levelStandbys(stateful);
    this.fanOutStandbys();
    this.distributeActives(stateless);
    this.fanOutActives(stateless, false);
    return this.result();
  }

  distributeActives(subset: readonly Task[]): void {
    for (const task of subset.filter((other) => !this.active.has(other))) {
      const processId = this.least(this.eligibleProcesses(), (p) => this.activesOn(p));
      if (processId !== undefined) this.actives.push({ task, processId });
    }
  }

  /** Places standbys for rack diversity and then by load, ignoring quotas and local state. */
  placeStandbys(stateful: readonly Task[]): void {
    const standbysPerTask = Math.min(this.problem.numStandbyReplicas, this.processIds.length - 1);
    const holders = (task: Task): string[] => [
      ...this.processIds.filter((p) => this.holds(p, task)),
      ...(this.standbyProcesses.get(task) ?? []),
    ];
    const placed = (task: Task): number =>
      this.standbysOf(task).length + (this.standbyProcesses.get(task)?.length ?? 0);
    const place = (task: Task, processId: string): void => {
      this.standbyProcesses.set(task, [...(this.standbyProcesses.get(task) ?? []), processId]);
    };
    for (const task of stateful) {
      for (const member of this.candidatesOf(task, true)) {
        const keeps = !this.isEligible(member) && has(member.standby, task);
        if (keeps && placed(task) < standbysPerTask && !this.holds(member.processId, task)) {
          this.standbysOf(task).push(member);
        }
      }
    }
    for (const task of stateful) {
      const tags = [...this.problem.rackAwareAssignmentTags];
      while (tags.length > 0 && placed(task) < standbysPerTask) {
        const processId = this.mostDiverse(holders(task), tags);
        if (processId === undefined) tags.shift();
        else place(task, processId);
      }
    }
    for (const task of stateful) {
      while (placed(task) < standbysPerTask) {
        const available = this.eligibleProcesses().filter((p) => !holders(task).includes(p));
        const processId = this.least(available, (p) => this.tasksOn(p));
        if (processId === undefined) break;
        place(task, processId);
      }
    }
  }

  /** Moves standbys between processes with equal tags until no move improves the balance. */
  levelStandbys(stateful: readonly Task[]): void {
    const hasSameTags = (p: string, q: string): boolean =>
      this.problem.rackAwareAssignmentTags.every(
        (key) => this.tagOf(p, key) === this.tagOf(q, key),
      );
    for (let isMoving = true; isMoving;) {
      isMoving = false;
      for (const from of this.processIds) {
        for (const to of this.eligibleProcesses().filter((other) => hasSameTags(from, other))) {
          for (const task of stateful) {
            const replicas = this.standbyProcesses.get(task) ?? [];
            if (!replicas.includes(from) || replicas.includes(to) || this.holds(to, task)) continue;
            const without = (this.tasksOn(from) - 1) * this.capacity(to);
            if (without < (this.tasksOn(to) + 1) * this.capacity(from)) continue;
            replicas[replicas.indexOf(from)] = to;
            isMoving = true;
          }
        }
      }
    }
  }

  mostDiverse(holders: readonly string[], tags: readonly string[]): string | undefined {
    const isNew = (process: string, key: string): boolean => {
      const value = this.tagOf(process, key);
      return value !== undefined && holders.every((p) => this.tagOf(p, key) !== value);
    };
    const vector = (process: string): string =>
      tags.map((key) => (isNew(process, key) ? '1' : '0')).join('');
    const available = this.eligibleProcesses().filter(
      (p) => !holders.includes(p) && vector(p).startsWith('1'),
    );
    const best = available.map(vector).sort(byCodeUnits).at(-1);
    return this.least(
      available.filter((p) => vector(p) === best),
      (p) => this.tasksOn(p),
    );
  }

  fanOutActives(subset: readonly Task[], sticky: boolean): void {
    for (const processId of this.processIds) {
      const own = this.actives.filter((placement) => placement.processId === processId);
      const tasks = own.map(({ task }) => task).filter((task) => subset.includes(task));
      this.fanOut(processId, tasks, { sticky }, (task, member) => this.active.set(task, member));
    }
    const left = this.actives.filter(({ task }) => !subset.includes(task));
    this.actives.splice(0, this.actives.length, ...left);
  }

  fanOutStandbys(): void {
    for (const processId of this.processIds) {
      const tasks = this.tasks.filter((task) =>
        this.standbyProcesses.get(task)?.includes(processId),
      );
      this.fanOut(processId, tasks, { sticky: true }, (task, member) =>
        this.standbysOf(task).push(member),
      );
    }
    this.standbyProcesses.clear();
  }

  activesOn(processId: string): number {
    const assigned = [...this.active.values()].filter((m) => m.processId === processId).length;
    return assigned + this.actives.filter((placement) => placement.processId === processId).length;
  }

  tasksOn(processId: string): number {
    const replicas = [...this.standbyProcesses.values()].filter((list) =>
      list.includes(processId),
    ).length;
    const assigned = this.membersOf(processId).reduce((sum, m) => sum + this.count(m), 0);
    // All placed active tasks already have a member when standbys are placed.
    return assigned + replicas;
  }

  least(processIds: readonly string[], load: (processId: string) => number): string | undefined {
    return processIds.toSorted(
      (a, b) => load(a) * this.capacity(b) - load(b) * this.capacity(a) || byCodeUnits(a, b),
    )[0];
  }
}
