/**
 * Protects state that only one stream thread has. The members of a process share a state directory,
 * but an in-memory store is lost when its thread closes the task. `refine.ts` defines the terms.
 */

import { indexedOffsets, isLagAcceptable, NOT_STARTED } from '../model/lag.ts';
import { type MovementIndex, NONE, type RefinerMember } from '../model/movement-index.ts';
import type { Detours, MovementPlan } from '../model/refinement.ts';
import { findRivals } from '../model/stream-thread.ts';
import { hasTask, subtractTasks, taskKey, unionTasks } from '../model/task-list.ts';
import { INTERVALS } from '../model/timing.ts';
import { membersIn, membersOf, processOf, replicasOf, taskOf } from './find-movements.ts';
import type { Planner } from './plan-movement.ts';

/**
 * Whether the target owner would have to restore state that another member of its process has open.
 * A thread reports a task that it does not have only with the offsets of its persistent stores. If
 * the task has several changelogs, that sum must therefore be near the end.
 *
 * @param openOffset The offset that the other member reports. A running task has none.
 */
export function mayLoseState(
  { index, reports, limits }: Planner,
  movement: number,
  openOffset: bigint | undefined,
): boolean {
  const owner = index.members[index.targetOwners[movement] ?? NONE] as RefinerMember;
  if (!limits.usesPlacementRules || owner.reportsOffsets === 'no') return false;
  const { subtopologyId, partition } = taskOf(index, movement);
  const reported = indexedOffsets(owner.taskOffsets).get(taskKey(subtopologyId, partition));
  const onDisk = reported === NOT_STARTED || hasRivals(index, movement) ? undefined : reported;
  if (onDisk !== undefined && hasOneChangelog(index, subtopologyId)) return false;
  const lost =
    openOffset === undefined ? reports.lagAt(movement, onDisk) : openOffset - (onDisk ?? 0n);
  return !isLagAcceptable(lost, limits.acceptableRecoveryLag);
}

/** Two instances with one process id, as from a copied state directory, do not share their disk. */
function hasRivals(index: MovementIndex, movement: number): boolean {
  const members = membersIn(index, processOf(index, index.targetOwners[movement] ?? NONE));
  const clients = members.map((member) => ({ clientId: index.members[member]?.clientId ?? '' }));
  return findRivals(clients) !== undefined;
}

function hasOneChangelog({ taskIndex }: MovementIndex, id: string): boolean {
  const subtopology = taskIndex.subtopologies.find(({ subtopologyId }) => subtopologyId === id);
  return subtopology?.stateChangelogTopics?.length === 1;
}

/**
 * Sends each running task that cannot change its thread to another process first. From there it
 * moves to its target owner like any other task. Returns undefined if no task takes a detour.
 */
export function planDetours(planner: Planner, plans: readonly MovementPlan[]): Detours | undefined {
  const { index } = planner;
  let members: RefinerMember[] | undefined;
  const rerouted = new Set<number>();
  const finalOwners = new Map<string, string>();
  for (const [movement, { outcome, warming }] of plans.entries()) {
    const isHeld = outcome === 'noDetour' || warming === 'sameThread';
    const via = isHeld ? pickDetour(planner, movement) : NONE;
    if (via === NONE) continue;
    members ??= [...index.members];
    const changed = members;
    const { subtopologyId, partition } = taskOf(index, movement);
    const task = [{ subtopologyId, partitions: [partition] }];
    const move = (role: 'active' | 'standby', from: number, to: number): void => {
      for (const member of [from, to]) {
        const before = changed[member] as RefinerMember;
        const { active, standby, warmup } = before.target;
        const target = { active, standby, warmup };
        target[role] = (member === from ? subtractTasks : unionTasks)(target[role], task);
        changed[member] = { ...before, target };
        rerouted.add(member);
      }
    };
    const owner = index.targetOwners[movement] ?? NONE;
    finalOwners.set(taskKey(subtopologyId, partition), index.members[owner]?.memberId ?? '');
    move('active', owner, via);
    // A process has at most one copy of a task, so its standby changes places with the task.
    for (const member of membersOf(index.standbyTargets, movement)) {
      if (processOf(index, member) === processOf(index, via))
        move('standby', member, index.holders[movement] ?? NONE);
    }
  }
  return members && { members, rerouted, finalOwners };
}

/** The time by which the target owner has reported its state directory since the target was made. */
export function reportDeadlineMs({ limits }: Planner): number {
  return (limits.targetAtMs ?? 0) + INTERVALS.response * limits.flooredIntervalMs;
}

/** Returns the member on another process that runs the task in between, or `NONE`. */
function pickDetour(planner: Planner, movement: number): number {
  const { index, reports, limits } = planner;
  if (limits.keepsProcesses || !reports.isHolderRunning(movement)) return NONE;
  const home = processOf(index, index.holders[movement] ?? NONE);
  const isEligible = (member: number): boolean => {
    const { acceptsNewTasks, reportsOffsets } = index.members[member] as RefinerMember;
    return processOf(index, member) !== home && acceptsNewTasks && reportsOffsets !== 'no';
  };
  const memberOf = (replica: number): number => index.replicas.members[replica] ?? NONE;
  const { subtopologyId, partition } = taskOf(index, movement);
  const replicas = replicasOf(index, movement).filter((replica) => isEligible(memberOf(replica)));
  const standbyTargets = membersOf(index.standbyTargets, movement).filter(isEligible);
  const started = replicas
    .map(memberOf)
    .find((member) =>
      hasTask(index.members[member]?.assigned.warmup ?? [], subtopologyId, partition),
    );
  const { nowMs, targetAtMs = 0 } = limits;
  const isReportDue = nowMs >= targetAtMs && nowMs < reportDeadlineMs(planner);
  if (isReportDue) return started ?? NONE;
  // A standby that runs the task no longer protects it, so a process without one comes first.
  const standbyProcesses = standbyTargets.map((member) => processOf(index, member));
  const isSpare = (member: number): boolean => !standbyProcesses.includes(processOf(index, member));
  const bestOf = (entries: readonly number[]): number | undefined => {
    const replica = entries.find((entry) => reports.isCaughtUp(movement, entry)) ?? entries[0];
    return replica === undefined ? undefined : memberOf(replica);
  };
  const spareReplica = bestOf(replicas.filter((replica) => isSpare(memberOf(replica))));
  if (spareReplica !== undefined) return spareReplica;
  const ids = index.members
    .filter((_, member) => isEligible(member) && isSpare(member))
    .map(({ memberId }) => memberId);
  const memberId = ids.sort()[(index.tasks[movement] ?? 0) % ids.length];
  return index.memberIndexById.get(memberId ?? '') ?? bestOf(replicas) ?? standbyTargets[0] ?? NONE;
}
