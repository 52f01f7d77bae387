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
 * What the clients of one group were told to run and have not reported as dropped: the most that they can be running,
 * whatever became of the answers. Two laws hold over it at every instant, in every test that plays a history.
 *
 * Source: scenarios S08 and S10.
 */
export class OwnershipChecker {
  readonly #granted = new Map<string, TasksByRole>();

  /** A request that was accepted: what it says it owns is all it still runs; a join starts with nothing. */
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

  /** An answer was sent, whether or not it arrives. Without lists it tells nothing new. */
  recordResponse({ memberId, activeTasks, standbyTasks, warmupTasks }: HeartbeatResponse): void {
    if (activeTasks === null || standbyTasks === null || warmupTasks === null) return;
    const lists = { active: activeTasks, standby: standbyTasks, warmup: warmupTasks };
    this.#change(memberId, (role, granted) => unionTasks(granted, lists[role]));
  }

  /**
   * One owner: no active task with two members. One copy per process: no stateful task with two members of a process,
   * in whatever roles; one member that changes its own role has one copy. Members that the group does not have any
   * more have lost what they had.
   *
   * @returns what breaks a law, in words.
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
      ...describeConflicts(replicas).map((conflict) => `Two copies: ${conflict}`),
    ];
  }

  /** Throws what {@link violations} finds. */
  assertValid(group: Group | undefined): void {
    const violations = this.violations(group);
    if (violations.length > 0) throw new Error(violations.join('; '));
  }

  /** As it is now. @returns what brings it back, as often as wanted. */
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
