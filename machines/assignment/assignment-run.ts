/** Decides when the assignor may run and builds its input. */

import type { RunProblem } from '../model/assignment.ts';
import type { Group } from '../model/group.ts';
import type { GroupSettings } from '../model/settings.ts';
import { flooredIntervalMs, INTERVALS, isWithin } from '../model/timing.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import { hasPart } from '../model/transient-state.ts';
import type { AssignmentRun, DecisionContext } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { drainingProcesses, membersOutside } from '../state/draining.ts';
import { bumpGroupEpoch, withStoredConfigs } from '../state/group-epoch.ts';
import { hasUnloggedStore } from '../state/reported-stores.ts';
import { assignorInUse } from './assignor-in-use.ts';
import { isReconciledTo } from './reconcile.ts';

const PREPARED_MEMBERS_MIN = 200;
const PREPARED_EPOCHS = 64;

/** Why a new target is not available yet. Clients see the ASSIGNMENT_DELAYED status. */
export type Delay = 'initialDelay' | 'interval' | 'runInFlight' | 'runFailed';

/**
 * Returns the first reason why the assignor cannot run now. If the wall clock has moved backwards,
 * the assignment interval counts as elapsed, so that the wait stays bounded.
 */
export function delayOf(
  group: Group,
  transient: GroupTransientState,
  settings: GroupSettings,
  nowMs: number,
): Delay | undefined {
  const { assignmentIntervalMs } = settings;
  const isInInterval = (sinceMs: number): boolean =>
    nowMs >= sinceMs && nowMs - sinceMs < assignmentIntervalMs;
  if (transient.inInitialDelay) return 'initialDelay';
  if (group.assignmentTimestampMs !== 0 && isInInterval(group.assignmentTimestampMs))
    return 'interval';
  if (transient.run !== undefined) return 'runInFlight';
  // Clients see this short wait as the assignment interval.
  if (isDrainingReceiverBusy(group, transient, settings, nowMs)) return 'interval';
  if (transient.runFailedAtMs !== undefined && isInInterval(transient.runFailedAtMs))
    return 'runFailed';
  return undefined;
}

/**
 * Whether a marked member is in the middle of taking over a running task. A new target would leave
 * that task without an owner, and forbid its only caught-up replica to run it. The handover therefore
 * finishes first, unless the holder does not respond.
 */
export function isDrainingReceiverBusy(
  { drainMarks, members, assignmentEpoch }: Group,
  { intermediate }: GroupTransientState,
  settings: GroupSettings,
  nowMs: number,
): boolean {
  if (drainMarks.size === 0 || intermediate?.assignmentEpoch !== assignmentEpoch) return false;
  if (!isWithin(handoverWaitMs(settings), intermediate.frozenAtMs, nowMs)) return false;
  for (const memberId of drainMarks.keys()) {
    const member = hasPart(intermediate, memberId, 'readyReceiver')
      ? members.get(memberId)
      : undefined;
    if (member !== undefined && !isReconciledTo(member, assignmentEpoch)) return true;
  }
  return false;
}

/** How long after a plan the next target may wait for that plan's handovers. */
export function handoverWaitMs(settings: GroupSettings): number {
  return INTERVALS.handover * flooredIntervalMs(settings);
}

/**
 * Starts an assignor run on the builder's current view of the group.
 *
 * @param waitingMemberId The member whose response is deferred until the run finishes, if any.
 * @returns The run number.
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

/** Bumps the group epoch and starts the assignor. If it cannot run yet, a heartbeat starts it. */
export function reassign(builder: DecisionBuilder, reason: string): void {
  bumpGroupEpoch(builder, [reason]);
  const { group, transient, context } = builder;
  const { configured, refreshDue } = transient;
  if (configured === undefined || configured.problem !== undefined || refreshDue) return;
  if (delayOf(group, transient, context.settings, context.nowMs) !== undefined) return;
  const stored = group.lastAssignmentConfigs;
  const settings = withStoredConfigs(context.settings, stored, context.behaviour);
  startRun(builder, configured, settings, undefined);
}

/** Lets the assignor encode a large group ahead of a delayed run, a batch of changes at a time. */
export function prepareRun(builder: DecisionBuilder, configured: ConfiguredTopology): void {
  const { members, groupEpoch } = builder.group;
  if (members.size < PREPARED_MEMBERS_MIN || groupEpoch % PREPARED_EPOCHS !== 0) return;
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

/**
 * Builds the assignor's input, which omits draining processes. Stickiness is based on current
 * assignments, not on targets.
 */
export function problemOf(
  { group, transient }: { readonly group: Group; readonly transient: GroupTransientState },
  configured: ConfiguredTopology,
  { settings, behaviour }: Pick<DecisionContext, 'settings' | 'behaviour'>,
): RunProblem {
  const { assignToStaleMembers, placeAsKafka } = behaviour;
  const { assignorMissing } = settings;
  const keepsProcesses = group.membersByTopologyEpoch.size > 1 && hasUnloggedStore(group, settings);
  return {
    groupId: group.groupId,
    assignor: assignorInUse(settings, behaviour, configured.subtopologies),
    ...(assignorMissing !== undefined && { assignorMissing }),
    topologyEpoch: configured.topologyEpoch,
    subtopologies: configured.subtopologies,
    members: membersOutside(group, drainingProcesses(group, behaviour)),
    reports: transient.members,
    targets: group.targets,
    group,
    numStandbyReplicas: settings.numStandbyReplicas,
    acceptableRecoveryLag: settings.acceptableRecoveryLag,
    rackAwareAssignmentTags: settings.rackAwareAssignmentTags,
    placeAsKafka,
    assignToStaleMembers,
    ...(keepsProcesses && { keepsProcesses }),
  };
}
