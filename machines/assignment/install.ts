/** Installs a new target assignment: writes its records and advances the assignment epoch. */

import { explainTargetChanges } from '../explain/explain-moves.ts';
import { runToCompletion } from '../lib/run-to-completion.ts';
import type { PendingExplanation, TargetChange } from '../model/assignment-analysis.ts';
import type { Group } from '../model/group.ts';
import type { TasksByRole } from '../model/tasks.ts';
import { NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import type { RunInFlight } from '../model/transient-state.ts';
import type { RunOutcome } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { drainingProcesses } from '../state/draining.ts';
import type { NewTarget, PreparedTarget } from '../state/new-target.ts';
import {
  type TargetState,
  trackAssignmentChange,
  trackTargetChanges,
} from '../state/off-target.ts';
import {
  addChange,
  byMember,
  newTarget,
  prepareTarget,
  toTargetRecords,
} from './prepare-target.ts';

/** Gives every member an empty target. Used while the topology is not ready. */
export function installEmptyTarget(builder: DecisionBuilder): void {
  const { group } = builder;
  const changes: TargetChange[] = [];
  for (const memberId of group.members.keys()) {
    addChange(changes, memberId, group.targets.get(memberId), NO_TASKS_BY_ROLE);
  }
  installChanges(builder, changes);
}

/** Installs a target for the current group epoch that no assignor has computed. */
export function installChanges(builder: DecisionBuilder, changes: readonly TargetChange[]): void {
  const { group } = builder;
  install(builder, group.groupEpoch, newTarget(group, changes.toSorted(byMember)));
}

/**
 * Installs the result of an assignor run as the group's target assignment.
 *
 * Membership may have changed during the run. Members that left are skipped, new members get an
 * empty target, and a member that replaced another one inherits that member's target. Records
 * that `prepareTarget` built in advance are reused unless members or their targets have changed.
 */
export function installResult(
  builder: DecisionBuilder,
  run: RunInFlight,
  outcome: Extract<RunOutcome, { kind: 'assigned' }>,
): void {
  const { groupEpoch, problem, result, hasPendingAnalysis } = outcome;
  const prepared =
    outcome.prepared ?? runToCompletion(prepareTarget(problem.group, result, problem));
  const assignor = result.fallback?.assignor ?? problem.assignor;
  const target = rebaseTarget(prepared, builder.group, run);
  const draining = drainingProcesses(problem.group, builder.context.behaviour);
  install(
    builder,
    groupEpoch,
    target,
    hasPendingAnalysis === true ? { assignor, draining } : undefined,
  );
}

/** Adjusts a prepared target for the changes to the group since its run started. */
function rebaseTarget(
  { group: original, changes, records, targetState }: PreparedTarget,
  current: Group,
  { instanceIds, predecessorIds }: RunInFlight,
): NewTarget {
  let rebased = targetState;
  /** Members that joined, left or had their target changed during the run. */
  const affectedIds = new Set<string>();
  original.members.forEachChange(current.members, (memberId, before, after) => {
    if (before === undefined || after === undefined) affectedIds.add(memberId);
    if (before?.assigned === after?.assigned) return;
    rebased = {
      ...rebased,
      ...trackAssignmentChange(rebased, memberId, before?.assigned, after?.assigned),
    };
  });
  original.targets.forEachChange(current.targets, (memberId) => affectedIds.add(memberId));
  if (affectedIds.size === 0) return { changes, records, targetState: rebased };

  const changed = new Map(changes.map(({ memberId, after }) => [memberId, after]));
  const computedTarget = (memberId: string) =>
    changed.get(memberId) ?? original.targets.get(memberId);
  const inheritedTarget = (memberId: string) => {
    const instanceId = current.members.get(memberId)?.instanceId ?? null;
    const replaced =
      instanceId === null ? predecessorIds?.get(memberId) : instanceIds.get(instanceId);
    return replaced === undefined || current.members.has(replaced)
      ? undefined
      : computedTarget(replaced);
  };
  const affectedChanges: TargetChange[] = [];
  const values = Array.from(affectedIds, (memberId) => {
    const before = current.targets.get(memberId);
    if (!current.members.has(memberId)) return { memberId, value: before ?? null };
    const after = original.members.has(memberId)
      ? computedTarget(memberId)
      : inheritedTarget(memberId);
    const changeIndex = affectedChanges.length;
    addChange(affectedChanges, memberId, before, after ?? NO_TASKS_BY_ROLE);
    return { memberId, value: affectedChanges[changeIndex]?.after ?? before ?? null };
  });
  const allChanges = [
    ...changes.filter(({ memberId }) => !affectedIds.has(memberId)),
    ...affectedChanges,
  ];
  allChanges.sort(byMember);
  return {
    changes: allChanges,
    records: toTargetRecords(current.groupId, allChanges),
    targetState: setTargets(rebased, current, values),
  };
}

/** Sets the targets of the given members. A null value deletes the target. */
function setTargets(
  targetState: TargetState,
  { members }: Group,
  values: readonly { readonly memberId: string; readonly value: TasksByRole | null }[],
): TargetState {
  let { targets } = targetState;
  for (const { memberId, value } of values) {
    targets = value === null ? targets.delete(memberId) : targets.set(memberId, value);
  }
  return { targets, ...trackTargetChanges({ ...targetState, members }, values) };
}

/**
 * Writes a record for each changed target, then the assignment epoch, even if no target changed.
 *
 * @param analyzed Describes the assignor run if its analysis will follow.
 */
function install(
  builder: DecisionBuilder,
  assignmentEpoch: number,
  { changes, records, targetState }: NewTarget,
  analyzed?: Pick<PendingExplanation, 'assignor' | 'draining'>,
): void {
  const { groupId } = builder.group;
  builder.writeTargets(records, targetState);
  builder.write({
    type: 'targetMetadata',
    groupId,
    value: { assignmentEpoch, assignmentTimestampMs: builder.context.nowMs },
  });
  builder.updateTransient({ targetQuality: undefined, isSwapTarget: false });
  if (analyzed === undefined) explainTargetChanges(builder, changes);
  else {
    const { incarnation } = builder.transient;
    builder.explainLater({ ...analyzed, changes, incarnation, group: builder.group });
  }
}
