/** Decides whether draining processes are safe to stop, and lists what they wait for. */

import { holdLookup } from '../handover/handovers.ts';
import { hasConnectedReceiver, isLive, latestTasksOf } from '../handover/receivers.ts';
import { stagedHolds } from '../handover/staged-holds.ts';
import type { HandoverView } from '../handover/view.ts';
import { hasTemporarilyLeft } from '../membership/static-member.ts';
import type { DrainProgress, DrainTask, ProcessProgress } from '../model/drain.ts';
import type { Group } from '../model/group.ts';
import type { Hold } from '../model/handover.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { isJavaClient } from '../model/presence.ts';
import { type KeptStandby, type TaskMove, UNREFINED } from '../model/refinement.ts';
import {
  forEachTask,
  hasTask,
  subtractTasks,
  taskKey,
  taskKeys,
  unionTasks,
} from '../model/task-list.ts';
import { NO_TASKS, ROLES, type Role, type TaskList } from '../model/tasks.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import { drainingProcesses, markedProcesses } from '../state/draining.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { hasUnmovableStore } from '../state/reported-stores.ts';
import { describeMarkedLoss } from '../topology/lost-topics.ts';
import { latestRefinement } from '../warmup/cached-refinement.ts';
import { withObstacle } from './obstacle.ts';

type GroupSnapshot = { readonly group: Group; readonly transient: GroupTransientState };

export type ProgressQuery = {
  /** The default is every marked process. An unknown process is reported as `left`. */
  readonly processIds?: readonly string[] | undefined;
  readonly activeOnly?: boolean | undefined;
};

/**
 * Reports the progress of drains. A process is safe to stop when all of these hold:
 *
 * - Its members have confirmed the revocation of all their tasks.
 * - The target is up to date and gives them none, so no earlier assignor run can give them any.
 * - Every active task has an owner. Otherwise the assignment that follows the process's leave could
 *   send a released task to a member that has not warmed it up.
 * - Those owners are live, and have acknowledged their new tasks. Otherwise the process may have the last copy of their tasks.
 * - The group has not lost a topic. Its members then lose their tasks although no state has been copied.
 *
 * It yields after each member and process, so that it can be paused.
 */
export function* computeDrainProgress(
  snapshot: GroupSnapshot,
  { processIds, activeOnly = false }: ProgressQuery,
  context: HandoverView['context'],
): Generator<void, DrainProgress> {
  const { group, transient } = snapshot;
  const { behaviour, settings } = context;
  const draining = drainingProcesses(group, behaviour);
  const ids = processIds ?? [...markedProcesses(group)].sort(byCodeUnits);
  if (ids.length === 0) return { kind: 'progress', isSafe: true, processes: [], warnings: [] };
  const view = { group, transient, context };
  const hasLostTopic = describeMarkedLoss(group, behaviour) !== undefined;
  const waits = new TaskWaits(view);
  const canFinish = draining.size > 0 && hasConnectedReceiver(view, draining);
  if (ids.some((processId) => draining.has(processId))) yield* waits.index();
  const progressOf = (processId: string): ProcessProgress => {
    const members = membersOfProcess(group, processId);
    const memberIds = members.map(({ memberId }) => memberId);
    const expiresAtMs = memberIds
      .map((memberId) => group.drainMarks.get(memberId)?.expiresAtMs)
      .find((atMs) => atMs !== undefined);
    const idle = { processId, memberIds, expiresAtMs, awaitsAssignment: false, tasks: [] };
    if (members.every(hasTemporarilyLeft)) return { ...idle, state: 'left' };
    // The group's next heartbeat ends a drain that an unmovable store forbids.
    if (expiresAtMs === undefined || hasUnmovableStore(group, settings))
      return { ...idle, state: 'notDraining' };
    if (hasLostTopic) return { ...idle, state: 'suspended', hasLostTopic };
    if (!draining.has(processId)) return { ...idle, state: 'suspended' };
    const awaitsAssignment = group.assignmentEpoch < group.groupEpoch;
    let tasks = waits.of(members, activeOnly ? ['active'] : ROLES);
    if (tasks.length === 0 && !awaitsAssignment && behaviour.usesPlacementRules)
      tasks = waits.ofDoubtfulOwners();
    const state = awaitsAssignment || tasks.length > 0 ? 'draining' : 'safe';
    if (state === 'draining' && !canFinish) return { ...idle, state: 'suspended' };
    return { ...idle, state, awaitsAssignment, tasks };
  };
  const processes: ProcessProgress[] = [];
  for (const processId of ids) {
    processes.push(progressOf(processId));
    yield;
  }
  const remaining = group.processMembers.size - draining.size;
  const lacksStandbys =
    draining.size > 0 && isStateful(group) && remaining <= settings.numStandbyReplicas;
  return {
    kind: 'progress',
    isSafe: !hasLostTopic && processes.every(({ state }) => state === 'safe' || state === 'left'),
    processes,
    warnings: lacksStandbys ? [standbyWarning(remaining, settings.numStandbyReplicas)] : [],
  };
}

export function isStateful({ topology }: Group): boolean {
  return topology?.subtopologies.some((sub) => sub.stateChangelogTopics.length > 0) === true;
}

function standbyWarning(remaining: number, standbys: number): string {
  const subject = remaining === 1 ? '1 process remains' : `${remaining} processes remain`;
  return `Only ${subject}, so each stateful task will have ${remaining - 1} of its ${standbys} standby replicas.`;
}

/** Finds the tasks that keep a process from being safe. It reads only members that are off target. */
class TaskWaits {
  readonly #snapshot: HandoverView;
  readonly #group: Group;
  readonly #frozen;
  readonly #moves = new Map<string, TaskMove>();
  /** All kept standbys of a task wait for the same replacement. */
  readonly #kept = new Map<string, KeptStandby>();
  /** For each role, the member whose target has a task that it does not have yet. */
  readonly #destinations = {
    active: new Map<string, string>(),
    standby: new Map<string, string>(),
    warmup: new Map<string, string>(),
  };

  /** The active tasks without an owner. Every draining process waits for them. */
  readonly #unowned: DrainTask[] = [];
  #stagedHolds: ReadonlyMap<string, Hold> = new Map();
  #ofDoubtfulOwners: readonly DrainTask[] | undefined;

  constructor(snapshot: HandoverView) {
    const { group } = snapshot;
    const { intermediate } = snapshot.transient;
    this.#snapshot = snapshot;
    this.#group = group;
    this.#frozen =
      intermediate?.assignmentEpoch === group.assignmentEpoch ? intermediate.refinement : UNREFINED;
  }

  /** Must complete before any other method is called. */
  *index(): Generator<void, void> {
    const { group, transient } = this.#snapshot;
    const { moves, keptStandbys } = latestRefinement(group, transient);
    yield;
    for (const move of moves) this.#moves.set(taskKey(move.subtopologyId, move.partition), move);
    for (const kept of keptStandbys)
      this.#kept.set(taskKey(kept.subtopologyId, kept.partition), kept);
    for (const memberId of [...group.offTarget.keys()].sort(byCodeUnits)) {
      const [member, target] = [group.members.get(memberId), group.targets.get(memberId)];
      if (member === undefined || target === undefined) continue;
      for (const role of ROLES) {
        for (const task of keysOf(subtractTasks(target[role], member.assigned[role])))
          this.#destinations[role].set(task, memberId);
      }
      yield;
    }
    this.#stagedHolds = stagedHolds(this.#snapshot);
    yield;
    for (const [task, destination] of this.#destinations.active) {
      if (group.holders.active.has(task)) continue;
      this.#unowned.push({
        task,
        role: 'active',
        memberId: undefined,
        destination,
        status: 'awaitingOwner',
        lag: undefined,
      });
    }
  }

  of(members: readonly Member[], roles: readonly Role[]): readonly DrainTask[] {
    const held: DrainTask[] = [];
    const listed = new Set<string>();
    for (const role of roles) {
      for (const member of members) {
        this.#forEachHeld(member, role, (wait) => {
          held.push(withObstacle(this.#snapshot, wait));
          if (role === 'active') listed.add(wait.task);
        });
      }
    }
    for (const wait of this.#unowned) if (!listed.has(wait.task)) held.push(wait);
    return held;
  }

  /** Lists the active tasks whose owners are not live, or whose stream threads may be blocked. */
  ofDoubtfulOwners(): readonly DrainTask[] {
    this.#ofDoubtfulOwners ??= [...this.#group.members.values()]
      .filter(({ classic }) => classic === undefined)
      .sort((a, b) => byCodeUnits(a.memberId, b.memberId))
      .flatMap((member) => {
        const { memberId: destination, assigned } = member;
        const wait = { role: 'active', memberId: undefined, destination, lag: undefined } as const;
        if (!isLive(this.#snapshot, member))
          return keysOf(assigned.active).map(
            (task): DrainTask => ({ ...wait, task, status: 'unheard' }),
          );
        const state = this.#snapshot.transient.members.get(destination);
        const tasks =
          isJavaClient(state) && !state?.acknowledged ? latestTasksOf(member) : NO_TASKS;
        const hold = {
          reason: 'taskUnacknowledged',
          tasks,
          memberId: destination,
          untilMs: undefined,
        } as const;
        return keysOf(tasks).map(
          (task): DrainTask => ({ ...wait, task, status: 'awaitingOwner', hold }),
        );
      });
    return this.#ofDoubtfulOwners;
  }

  /** This runs for thousands of tasks in one turn of the event loop, so it avoids spreads and sets. */
  #forEachHeld(member: Member, role: Role, visit: (wait: DrainTask) => void): void {
    const { memberId, assigned, pendingRevocation } = member;
    const holdOn = holdLookup(this.#snapshot, member);
    const target = this.#group.targets.get(memberId)?.[role] ?? NO_TASKS;
    const slice = this.#frozen.slices.get(memberId)?.[role] ?? NO_TASKS;
    const tasks = [assigned[role], pendingRevocation[role], slice].reduce<TaskList>(
      unionTasks,
      target,
    );
    forEachTask(tasks, (id, partition) => {
      const task = taskKey(id, partition);
      const report = (status: DrainTask['status'], destination?: string, lag?: bigint): void =>
        visit({ task, role, memberId, destination, status, lag });
      if (hasTask(target, id, partition)) return report('unplanned');
      const destination = this.#destinations[role].get(task);
      const isInSlice = hasTask(slice, id, partition);
      if (role === 'standby' && isInSlice) {
        const kept = this.#kept.get(task);
        return report('kept', kept?.replacement ?? destination, kept?.lag);
      }
      const hold = !isInSlice && hasTask(assigned[role], id, partition) && holdOn(id, partition);
      if (hold) {
        const isUnheard = hold.reason === 'receiverSilent';
        const [status, next] = isUnheard
          ? (['unheard', hold.memberId] as const)
          : (['revoking', destination] as const);
        return visit({ task, role, memberId, destination: next, status, lag: undefined, hold });
      }
      const move = role === 'active' ? this.#moves.get(task) : undefined;
      const isRunning = role === 'active' && hasTask(assigned.active, id, partition);
      if (isRunning && this.#frozen === UNREFINED && move?.kind !== 'staged')
        return report('unplanned', destination);
      const isReady =
        isRunning && isInSlice && (move?.kind !== 'staged' || move.runner !== memberId);
      const staged = isRunning ? this.#stagedHolds.get(task) : undefined;
      const waiting = move?.kind === 'staged' ? move.warming : 'revoking';
      const status = isReady ? 'handover' : waiting;
      // An obstacle says more about a destination that is itself the cause.
      if (
        staged === undefined ||
        (staged.memberId !== undefined && staged.memberId === destination)
      )
        return report(status, destination, move?.lag);
      return visit({ task, role, memberId, destination, status, lag: move?.lag, hold: staged });
    });
  }
}

function keysOf(tasks: TaskList): readonly string[] {
  return taskKeys(tasks, Number.POSITIVE_INFINITY);
}
