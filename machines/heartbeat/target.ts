/** Starts assignor runs, handles their outcomes and completes the heartbeats that wait for them. */

import { type Delay, delayOf, prepareRun, startRun } from '../assignment/assignment-run.ts';
import { installEmptyTarget, installResult } from '../assignment/install.ts';
import { isReconciledTo } from '../assignment/reconcile.ts';
import { hasTemporarilyLeft } from '../membership/static-member.ts';
import { fallbackText } from '../model/assignors.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import type { GroupEntry } from '../model/group.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import type { Behaviour } from '../model/profile.ts';
import {
  type HeartbeatRequest,
  type HeartbeatResponse,
  heartbeatErrorResponse,
} from '../state/commands.ts';
import type {
  DecisionContext,
  DeferredHeartbeat,
  GroupDecision,
  HeartbeatDecision,
  RunOutcome,
} from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { concludeHeartbeat } from './conclude.ts';

export type TargetStatus =
  /** Respond now. `delay` is set if the new target is not available yet. */
  | { readonly kind: 'respond'; readonly delay: Delay | undefined }
  /** Defer the response until the run finishes. */
  | { readonly kind: 'defer'; readonly run: number };

/**
 * Starts an assignor run if the target is behind the group epoch and no delay applies. If the
 * topology is not ready, installs an empty target instead.
 */
export function updateTarget(builder: DecisionBuilder, memberId: string): TargetStatus {
  const { group, transient, context } = builder;
  const { configured } = transient;
  if (group.assignmentEpoch >= group.groupEpoch) {
    return { kind: 'respond', delay: transient.inInitialDelay ? 'initialDelay' : undefined };
  }
  const delay = delayOf(group, transient, context.settings, context.nowMs);
  const isReady = configured !== undefined && configured.problem === undefined;
  if (!isReady && (delay === undefined || delay === 'runInFlight' || delay === 'runFailed')) {
    // Abandon any run in flight, because its topology is no longer valid.
    builder.updateTransient({ run: undefined, runFailedAtMs: undefined, fallback: undefined });
    installEmptyTarget(builder);
    return { kind: 'respond', delay: undefined };
  }
  if (delay === 'runInFlight' && transient.run?.waitingMemberId === memberId) {
    return { kind: 'defer', run: transient.run.run };
  }
  if (configured === undefined) return { kind: 'respond', delay };
  if (delay !== undefined) {
    prepareRun(builder, configured);
    return { kind: 'respond', delay };
  }
  const shouldDefer = context.coordinator.assignorResponseWaitMs > 0;
  const run = startRun(builder, configured, context.settings, shouldDefer ? memberId : undefined);
  return shouldDefer ? { kind: 'defer', run } : { kind: 'respond', delay: 'runInFlight' };
}

/**
 * Whether a heartbeat that arrives during a run should wait for it. Its member may have to revoke a
 * task, and would otherwise hear of that a heartbeat later. A member in a handover never waits.
 */
export function mayAwaitRun(
  { group, transient }: GroupEntry,
  { memberId, memberEpoch, shutdownApplication }: HeartbeatRequest,
  behaviour: Behaviour,
): boolean {
  const member = group?.members.get(memberId);
  if (!behaviour.holdsHeartbeatsDuringRun || group === undefined || member === undefined)
    return false;
  return (
    transient.run?.waitingMemberId !== memberId &&
    member.assigned.active.length > 0 &&
    member.memberEpoch === memberEpoch &&
    isReconciledTo(member, group.assignmentEpoch) &&
    !shutdownApplication
  );
}

/**
 * Handles the end of an assignor run. The result is installed unless it is stale. A failure only
 * delays the next run.
 *
 * @param deferred The heartbeat that is waiting for this run, if any. The decision responds to it.
 */
export function decideRunFinished(
  entry: GroupEntry | undefined,
  outcome: RunOutcome,
  deferred: DeferredHeartbeat | undefined,
  context: DecisionContext,
): GroupDecision<HeartbeatResponse | undefined> {
  const builder = new DecisionBuilder(
    entry ?? emptyGroupEntry(deferred?.request.groupId ?? ''),
    context,
  );
  const delay = entry?.group === undefined ? undefined : endRun(builder, outcome);
  return builder.build({
    kind: 'response',
    value: deferred === undefined ? undefined : completeDeferred(builder, deferred, delay),
  });
}

/**
 * Completes a deferred heartbeat using the installed target, because the wait timed out or the
 * member was removed. Protocol errors are returned in the response, not thrown.
 */
export function decideDeferralExpired(
  entry: GroupEntry | undefined,
  deferred: DeferredHeartbeat,
  context: DecisionContext,
): HeartbeatDecision {
  const builder = new DecisionBuilder(entry ?? emptyGroupEntry(deferred.request.groupId), context);
  const { run } = builder.transient;
  const isWaiting = run?.run === deferred.run && run.waitingMemberId === deferred.request.memberId;
  if (isWaiting) builder.updateTransient({ run: { ...run, waitingMemberId: undefined } });
  return builder.build({
    kind: 'response',
    value: completeDeferred(builder, deferred, currentDelay(builder)),
  });
}

/** Applies a run's outcome. Returns the delay to report if no target was installed. */
function endRun(builder: DecisionBuilder, outcome: RunOutcome): Delay | undefined {
  const { group, transient, context } = builder;
  const { run, configured } = transient;
  const isCurrentRun = outcome.incarnation === transient.incarnation && outcome.run === run?.run;
  if (run === undefined || !isCurrentRun) return currentDelay(builder);
  builder.updateTransient({ run: undefined });
  if (outcome.kind === 'failed') {
    builder.updateTransient({ runFailedAtMs: context.nowMs, runFailure: outcome.reason });
    builder.explain(`Computing the target of epoch ${run.groupEpoch} failed: ${outcome.reason}`);
    return 'runFailed';
  }
  const isStale =
    group.members.size === 0 ||
    outcome.groupEpoch <= group.assignmentEpoch ||
    configured?.topologyEpoch !== run.topologyEpoch ||
    configured.problem !== undefined;
  if (isStale) {
    builder.explain(
      `Discarded the target computed for epoch ${run.groupEpoch} because the group has changed`,
    );
    return currentDelay(builder);
  }
  const { fallback } = outcome.result;
  builder.updateTransient({ runFailedAtMs: undefined, fallback });
  if (fallback !== undefined) builder.explain(fallbackText(fallback));
  installResult(builder, run, outcome);
  return undefined;
}

/** Builds the response to a deferred heartbeat, whose member or group may no longer exist. */
function completeDeferred(
  builder: DecisionBuilder,
  deferred: DeferredHeartbeat,
  delay: Delay | undefined,
): HeartbeatResponse {
  const { groupId, memberId, memberEpoch } = deferred.request;
  if (!builder.hasMember(memberId)) {
    // A join never gets GROUP_ID_NOT_FOUND, because retrying it recreates the group.
    return builder.hasGroup || memberEpoch === JOIN_EPOCH
      ? heartbeatErrorResponse(
          'UNKNOWN_MEMBER_ID',
          `Cannot find member "${memberId}" in group "${groupId}"`,
        )
      : heartbeatErrorResponse('GROUP_ID_NOT_FOUND', `Cannot find streams group "${groupId}"`);
  }
  if (hasTemporarilyLeft(builder.member(memberId))) {
    // The heartbeat was valid, and a client that closes would log that it has been fenced.
    return heartbeatErrorResponse(
      'COORDINATOR_LOAD_IN_PROGRESS',
      `Member "${memberId}" left temporarily while its heartbeat was pending`,
    );
  }
  return concludeHeartbeat(builder, { ...deferred, resumed: false }, delay);
}

/** Returns why the target is behind the group epoch, or undefined if it is up to date. */
function currentDelay(builder: DecisionBuilder): Delay | undefined {
  if (!builder.hasGroup) return undefined;
  const { group, transient, context } = builder;
  if (group.assignmentEpoch >= group.groupEpoch) return undefined;
  // If no delay applies, the last run gave no usable target and the next heartbeat starts another.
  return delayOf(group, transient, context.settings, context.nowMs) ?? 'runFailed';
}
