import type { Group } from '../../machines/model/group.ts';
import type { Member } from '../../machines/model/member.ts';
import type {
  InterimReason,
  KeptStandby,
  Refinement,
  TaskMove,
} from '../../machines/model/refinement.ts';
import { subtractTasks, taskKey } from '../../machines/model/task-list.ts';
import {
  NO_TASKS_BY_ROLE,
  ROLES,
  type Role,
  type TaskList,
  type TasksByRole,
} from '../../machines/model/tasks.ts';
import type { GroupTransientState } from '../../machines/model/transient-state.ts';
import { latestRefinement } from '../../machines/warmup/cached-refinement.ts';
import { deferredTasks } from '../../machines/warmup/defer-replicas.ts';
import type { HoldView } from './holds.ts';

/**
 * A task that is in a member's target but not yet assigned to it. `until` gives the reason:
 *
 * - `staged`: the active task cannot move until the replica on its new owner has caught up. A
 *   standby of that task can be waiting for the same move.
 * - `held`: the members in `heldBy` must revoke the task first. They can include this member.
 * - `heartbeat`: nothing blocks the task, and the member's next heartbeat will assign it.
 */
export type WaitingFor = {
  readonly task: string;
  readonly role: Role;
  readonly until: 'staged' | 'held' | 'heartbeat';
  readonly heldBy: readonly { readonly memberId: string; readonly processId: string }[];
  /** Present if a hold delays the move of the active task. */
  readonly hold?: HoldView;
  /** Present if a `staged` task waits because a process that has gone may return with its state. */
  readonly isDeferred?: true;
};

/** Why a member runs a task in place of its holder. Each follows the name of that member. */
export const INTERIM_REASONS: Readonly<Record<InterimReason, string>> = {
  replica: 'where a caught-up replica could resume processing at once',
  onDisk: 'where the most advanced state was on disk',
  mostAdvanced: 'where the most advanced replica was',
  drain: 'where a caught-up replica could relieve a draining process',
};

type StagedMove = Extract<TaskMove, { readonly kind: 'staged' }>;

/** A member's ownership of a task, which lasts until the member confirms the revocation. */
type Ownership = { readonly member: Member; readonly role: Role; readonly isRevoking: boolean };

/**
 * Explains which tasks each member is waiting for. It indexes the task owners once, because
 * scanning the members for each task would take O(tasks * members) time.
 */
export class PendingTasks {
  readonly #group: Group;
  readonly #refinement: Pick<Refinement, 'slices' | 'moves' | 'keptStandbys' | 'deferredStandbys'>;
  /** The tasks that get no new replica for now, because a process that has gone may return. */
  readonly deferred: ReadonlySet<string>;
  readonly #owners = new Map<string, Ownership[]>();

  /** @param owners The members to index now. Add the others before asking what blocks a task. */
  constructor(
    group: Group,
    transient: GroupTransientState,
    owners: Iterable<Member> = group.members.values(),
  ) {
    this.#group = group;
    this.#refinement = latestRefinement(group, transient);
    this.deferred = new Set(taskIds(deferredTasks(this.#refinement)));
    for (const member of owners) this.addOwner(member);
  }

  addOwner(member: Member): void {
    this.#addTasks(member, member.assigned, false);
    this.#addTasks(member, member.pendingRevocation, true);
  }

  /** The task moves that are waiting for a warm-up. */
  get staged(): readonly StagedMove[] {
    return this.#refinement.moves.filter((move) => move.kind === 'staged');
  }

  /** The standbys that the target drops, but that stay until their replacements have caught up. */
  get keptStandbys(): readonly KeptStandby[] {
    return this.#refinement.keptStandbys.filter(
      ({ memberId, hasTimedOut }) => !hasTimedOut && this.#group.members.has(memberId),
    );
  }

  /**
   * Returns the member's pending tasks, ordered by role and then by task.
   *
   * @param holds The holds of active tasks, by task.
   */
  forMember(member: Member, holds?: ReadonlyMap<string, HoldView>): readonly WaitingFor[] {
    const { memberId, assigned } = member;
    const target = this.#group.targets.get(memberId) ?? NO_TASKS_BY_ROLE;
    const intermediate = this.#refinement.slices.get(memberId) ?? target;
    return ROLES.flatMap((role) => {
      const assignedIds = new Set(taskIds(assigned[role]));
      const intermediateIds = new Set(taskIds(intermediate[role]));
      return taskIds(target[role])
        .filter((task) => !assignedIds.has(task))
        .map((task): WaitingFor => {
          const isStaged = !intermediateIds.has(task);
          const heldBy = isStaged ? [] : this.#findBlockers(task, member, role);
          const step = heldBy.length > 0 ? 'held' : 'heartbeat';
          const until = isStaged ? 'staged' : step;
          const hold = role === 'active' ? holds?.get(task) : undefined;
          if (isStaged && !hold && this.deferred.has(task))
            return { task, role, until, heldBy, isDeferred: true };
          return hold ? { task, role, until, heldBy, hold } : { task, role, until, heldBy };
        });
    });
  }

  /** Returns the tasks of the member's current step, including warm-ups, that others must release. */
  blockedTasks(member: Member): readonly Pick<WaitingFor, 'task' | 'heldBy'>[] {
    const { memberId, assigned } = member;
    const wanted = this.#refinement.slices.get(memberId) ?? this.#group.targets.get(memberId);
    return ROLES.flatMap((role) =>
      taskIds(subtractTasks(wanted?.[role] ?? [], assigned[role]))
        .map((task) => ({ task, heldBy: this.#findBlockers(task, member, role) }))
        .filter(({ heldBy }) => heldBy.length > 0),
    );
  }

  #addTasks(member: Member, tasks: TasksByRole, isRevoking: boolean): void {
    for (const role of ROLES) {
      for (const task of taskIds(tasks[role])) {
        const existing = this.#owners.get(task);
        const ownership = { member, role, isRevoking };
        if (existing === undefined) this.#owners.set(task, [ownership]);
        else existing.push(ownership);
      }
    }
  }

  /**
   * Returns the members that must revoke a task before this member can receive it: any owner in the
   * same process and, for an active task, its active owner. This must agree with `isBlocked`.
   */
  #findBlockers(task: string, { memberId, processId }: Member, role: Role): WaitingFor['heldBy'] {
    const blockers = (this.#owners.get(task) ?? []).filter(
      ({ member, role: heldRole, isRevoking }) => {
        // A member can change the role of its own task without revoking it.
        if (member.memberId === memberId) return isRevoking;
        return member.processId === processId || (role === 'active' && heldRole === 'active');
      },
    );
    return blockers.map(({ member }) => ({
      memberId: member.memberId,
      processId: member.processId,
    }));
  }
}

/** Flattens a task list into ids such as `0_2`, preserving the order. */
export function taskIds(list: TaskList): readonly string[] {
  return list.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => taskKey(subtopologyId, partition)),
  );
}
