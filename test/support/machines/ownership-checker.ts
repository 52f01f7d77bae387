import type { Group } from '../../../machines/model/group.ts';
import {
  forEachTask,
  intersectTasks,
  taskKey,
  toTaskList,
  unionTasks,
} from '../../../machines/model/task-list.ts';
import {
  NO_TASKS_BY_ROLE,
  ROLES,
  type Role,
  type TaskList,
  type TasksByRole,
} from '../../../machines/model/tasks.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';

/**
 * Checks task ownership from the clients' point of view. It tracks the tasks that each member was
 * sent and has not reported as revoked. That is an upper bound on what the member is running,
 * whether or not the responses arrived.
 */
export class OwnershipChecker {
  readonly #granted = new Map<string, TasksByRole>();

  /** Records an accepted request. Omitting a task from the owned lists, or leaving, releases it. */
  recordRequest({
    memberId,
    memberEpoch,
    activeTasks,
    standbyTasks,
    warmupTasks,
  }: HeartbeatRequest): void {
    if (memberEpoch < 0) {
      this.#granted.delete(memberId);
      return;
    }
    if (activeTasks === null || standbyTasks === null || warmupTasks === null) return;
    const owned = { active: activeTasks, standby: standbyTasks, warmup: warmupTasks };
    this.#change(memberId, (role, granted) => intersectTasks(granted, toTaskList(owned[role])));
  }

  /** Records a response that was sent, even if it is then lost. */
  recordResponse({ memberId, activeTasks, standbyTasks, warmupTasks }: HeartbeatResponse): void {
    if (activeTasks === null || standbyTasks === null || warmupTasks === null) return;
    const lists = { active: activeTasks, standby: standbyTasks, warmup: warmupTasks };
    this.#change(memberId, (role, granted) => unionTasks(granted, lists[role]));
  }

  /**
   * Describes each violation of two invariants:
   *
   * - An active task has at most one owner.
   * - At most one member per process holds a stateful task, in any role.
   *
   * Members that are no longer in the group own nothing.
   */
  violations(group: Group | undefined): readonly string[] {
    const owners = new Map<string, Set<string>>();
    const replicas = new Map<string, Set<string>>();
    const stateful = new Set(
      (group?.topology?.subtopologies ?? [])
        .filter(({ stateChangelogTopics }) => stateChangelogTopics.length > 0)
        .map(({ subtopologyId }) => subtopologyId),
    );
    for (const memberId of [...this.#granted.keys()]) {
      const member = group?.members.get(memberId);
      if (member === undefined) {
        this.#granted.delete(memberId);
        continue;
      }
      for (const role of ROLES) {
        forEachTask(this.#tasksOf(memberId)[role], (subtopologyId, partition) => {
          const task = taskKey(subtopologyId, partition);
          if (role === 'active') add(owners, task, memberId);
          if (stateful.has(subtopologyId)) {
            add(replicas, `${task} in ${member.processId}`, memberId);
          }
        });
      }
    }
    return [
      ...describeConflicts(owners).map((conflict) => `Two owners: ${conflict}`),
      ...describeConflicts(replicas).map((conflict) => `Two replicas: ${conflict}`),
    ];
  }

  /** Throws if there are any {@link violations}. */
  assertValid(group: Group | undefined): void {
    const violations = this.violations(group);
    if (violations.length > 0) throw new Error(violations.join('; '));
  }

  /** Captures the current state and returns a reusable restore function. */
  snapshot(): () => void {
    const granted = [...this.#granted];
    return () => {
      this.#granted.clear();
      for (const [memberId, tasks] of granted) this.#granted.set(memberId, tasks);
    };
  }

  #tasksOf(memberId: string): TasksByRole {
    return this.#granted.get(memberId) ?? NO_TASKS_BY_ROLE;
  }

  #change(memberId: string, change: (role: Role, granted: TaskList) => TaskList): void {
    const granted = this.#tasksOf(memberId);
    this.#granted.set(memberId, {
      active: change('active', granted.active),
      standby: change('standby', granted.standby),
      warmup: change('warmup', granted.warmup),
    });
  }
}

function add(sets: Map<string, Set<string>>, key: string, memberId: string): void {
  const known = sets.get(key);
  if (known === undefined) sets.set(key, new Set([memberId]));
  else known.add(memberId);
}

function describeConflicts(sets: ReadonlyMap<string, ReadonlySet<string>>): readonly string[] {
  return [...sets]
    .filter(([, members]) => members.size > 1)
    .map(([key, members]) => `${key} with ${[...members].join(' and ')}`);
}
