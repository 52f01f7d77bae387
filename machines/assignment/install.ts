import { explainTargetChanges } from '../explain/explain-moves.ts';
import { runToCompletion } from '../lib/run-to-completion.ts';
import type { TargetChange } from '../model/assignment-analysis.ts';
import type { Group } from '../model/group.ts';
import type { TasksByRole } from '../model/tasks.ts';
import { NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import type { RunInFlight } from '../model/transient-state.ts';
import type { RunOutcome } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import type { NewTarget, PreparedTarget } from '../state/new-target.ts';
import { type TargetsOfGroup, targetsChanged, tasksChanged } from '../state/off-target.ts';
import { byMember, newTarget, noteChange, prepareTarget, recordsOf } from './prepare-target.ts';

/** Gives every member an empty target. Used while the topology is not ready. */
export function installEmptyTarget(builder: DecisionBuilder): void {
  const { group } = builder;
  const changes: TargetChange[] = [];
  for (const memberId of group.members.keys()) {
    noteChange(changes, memberId, group.targets.get(memberId), NO_TASKS_BY_ROLE);
  }
  install(builder, group.groupEpoch, newTarget(group, changes.sort(byMember)));
}

/**
 * Installs the result of an assignor run as the group's target assignment.
 *
 * Membership may have changed during the run. Members that left are skipped, new members get an
 * empty target, and the replacement of a static member inherits its target. A prepared target is
 * reused, and its records are rebuilt only if members or their targets have changed.
 */
export function installResult(
  builder: DecisionBuilder,
  run: RunInFlight,
  outcome: Extract<RunOutcome, { kind: 'assigned' }>,
): void {
  const { groupEpoch, problem, result, hasPendingAnalysis } = outcome;
  const prepared = outcome.prepared ?? runToCompletion(prepareTarget(problem.group, result));
  const assignor = result.fallback?.assignor ?? problem.assignor;
  const target = withWhatCameSince(prepared, builder.group, run);
  install(builder, groupEpoch, target, hasPendingAnalysis === true ? assignor : undefined);
}

/** Adjusts a prepared target for the changes to the group since its run started. */
function withWhatCameSince(
  { group: then, changes, records, made }: PreparedTarget,
  now: Group,
  { instanceIds }: RunInFlight,
): NewTarget {
  let sofar = made;
  /** Members that joined, left or had their target changed during the run. */
  const others = new Set<string>();
  then.members.forEachChange(now.members, (memberId, before, after) => {
    if (before === undefined || after === undefined) others.add(memberId);
    if (before?.assigned === after?.assigned) return;
    sofar = { ...sofar, ...tasksChanged(sofar, memberId, before?.assigned, after?.assigned) };
  });
  then.targets.forEachChange(now.targets, (memberId) => others.add(memberId));
  if (others.size === 0) return { changes, records, made: sofar };

  const changed = new Map(changes.map(({ memberId, after }) => [memberId, after]));
  const found = (memberId: string) => changed.get(memberId) ?? then.targets.get(memberId);
  const handedOn = (memberId: string) => {
    const instanceId = now.members.get(memberId)?.instanceId ?? null;
    const replaced = instanceId === null ? undefined : instanceIds.get(instanceId);
    return replaced === undefined || now.members.has(replaced) ? undefined : found(replaced);
  };
  const ofOthers: TargetChange[] = [];
  const values = Array.from(others, (memberId) => {
    const before = now.targets.get(memberId);
    if (!now.members.has(memberId)) return { memberId, value: before ?? null };
    const after = then.members.has(memberId) ? found(memberId) : handedOn(memberId);
    const noted = ofOthers.length;
    noteChange(ofOthers, memberId, before, after ?? NO_TASKS_BY_ROLE);
    return { memberId, value: ofOthers[noted]?.after ?? before ?? null };
  });
  const all = [...changes.filter(({ memberId }) => !others.has(memberId)), ...ofOthers];
  all.sort(byMember);
  return {
    changes: all,
    records: recordsOf(now.groupId, all),
    made: withValues(sofar, now, values),
  };
}

/** Sets the targets of the given members. A null value deletes the target. */
function withValues(
  made: TargetsOfGroup,
  { members }: Group,
  values: readonly { readonly memberId: string; readonly value: TasksByRole | null }[],
): TargetsOfGroup {
  let { targets } = made;
  for (const { memberId, value } of values) {
    targets = value === null ? targets.delete(memberId) : targets.set(memberId, value);
  }
  return { targets, ...targetsChanged({ ...made, members }, values) };
}

/**
 * Writes a record for each changed target, then the assignment epoch, even if no target changed.
 *
 * @param assignor The assignor's name if an analysis of its run will follow.
 */
function install(
  builder: DecisionBuilder,
  assignmentEpoch: number,
  { changes, records, made }: NewTarget,
  assignor?: string,
): void {
  const { groupId } = builder.group;
  builder.writeTargets(records, made);
  builder.write({
    type: 'targetMetadata',
    groupId,
    value: { assignmentEpoch, assignmentTimestampMs: builder.context.nowMs },
  });
  builder.updateTransient({ targetQuality: undefined });
  if (assignor === undefined) explainTargetChanges(builder, changes);
  else {
    const { incarnation } = builder.transient;
    builder.explainLater({ assignor, changes, incarnation, group: builder.group });
  }
}
