import type { RunProblem } from '../model/assignment.ts';
import type { Group } from '../model/group.ts';
import type { GroupSettings } from '../model/settings.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import type { AssignmentRun, DecisionContext } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { assignorInUse } from './assignor-in-use.ts';

/** Why a due target is not computed now; each one shows as status ASSIGNMENT_DELAYED (ASG-2). */
export type Delay = 'initialDelay' | 'interval' | 'runInFlight' | 'runFailed';

/**
 * What keeps a due target from being computed, the first in order (ASG-2). A wall clock that went back counts as
 * an interval that is over: nobody waits for ever.
 */
export function delayOf(
  group: Group,
  transient: GroupTransientState,
  settings: GroupSettings,
  nowMs: number,
): Delay | undefined {
  const { assignmentIntervalMs } = settings;
  const isWithin = (sinceMs: number): boolean =>
    nowMs >= sinceMs && nowMs - sinceMs < assignmentIntervalMs;
  if (transient.delaying) return 'initialDelay';
  if (group.assignmentTimestampMs !== 0 && isWithin(group.assignmentTimestampMs)) return 'interval';
  if (transient.run !== undefined) return 'runInFlight';
  if (transient.runFailedAtMs !== undefined && isWithin(transient.runFailedAtMs))
    return 'runFailed';
  return undefined;
}

/**
 * Starts a run of the assignor over the group as the draft has it (OFF-2).
 *
 * @param waitingMemberId whose answer waits for it; undefined if nobody's does.
 * @returns the number of the run.
 */
export function startRun(
  builder: DecisionBuilder,
  configured: ConfiguredTopology,
  settings: GroupSettings,
  waitingMemberId: string | undefined,
): number {
  const { group, transient } = builder;
  const run: AssignmentRun = {
    incarnation: transient.incarnation,
    run: transient.nextRun,
    groupEpoch: group.groupEpoch,
    problem: snapshot(builder, configured, settings),
  };
  builder.updateTransient({
    nextRun: transient.nextRun + 1,
    run: {
      run: run.run,
      groupEpoch: group.groupEpoch,
      topologyEpoch: configured.topologyEpoch,
      instanceIds: group.staticMembers,
      waitingMemberId,
    },
  });
  builder.addEffect({ type: 'startRun', run });
  return run.run;
}

/** Lets the assignor get ready for a run that is due and has to wait. */
export function prepareRun(builder: DecisionBuilder, configured: ConfiguredTopology): void {
  builder.addEffect({
    type: 'prepareRun',
    problem: snapshot(builder, configured, builder.context.settings),
  });
}

function snapshot(
  { group, transient, context }: DecisionBuilder,
  configured: ConfiguredTopology,
  settings: GroupSettings,
): RunProblem {
  return problemOf({ group, transient }, configured, { settings, behaviour: context.behaviour });
}

/** The assignor's input: what every member has now, not what it is to have (ASG-7). */
export function problemOf(
  { group, transient }: { readonly group: Group; readonly transient: GroupTransientState },
  configured: ConfiguredTopology,
  { settings, behaviour }: Pick<DecisionContext, 'settings' | 'behaviour'>,
): RunProblem {
  const { assignToStaleMembers, placeAsKafka } = behaviour;
  const { assignorMissing } = settings;
  return {
    groupId: group.groupId,
    assignor: assignorInUse(settings, behaviour, configured.subtopologies),
    ...(assignorMissing !== undefined && { assignorMissing }),
    topologyEpoch: configured.topologyEpoch,
    subtopologies: configured.subtopologies,
    members: group.members,
    reports: transient.members,
    targets: group.targets,
    group,
    numStandbyReplicas: settings.numStandbyReplicas,
    acceptableRecoveryLag: settings.acceptableRecoveryLag,
    rackAwareAssignmentTags: settings.rackAwareAssignmentTags,
    placeAsKafka,
    assignToStaleMembers,
  };
}
