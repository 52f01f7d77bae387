import type { Delay } from '../assignment/assignment-run.ts';
import { delayOf, prepareRun, startRun } from '../assignment/assignment-run.ts';
import { installEmptyTarget, installResult } from '../assignment/install.ts';
import { hasTemporarilyLeft } from '../membership/static-member.ts';
import { fallbackText } from '../model/assignors.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import type { GroupEntry } from '../model/group.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import type { HeartbeatResponse } from '../state/commands.ts';
import { heartbeatErrorResponse } from '../state/commands.ts';
import type {
  DecisionContext,
  DeferredHeartbeat,
  GroupDecision,
  HeartbeatDecision,
  RunOutcome,
} from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { concludeHeartbeat } from './conclude.ts';

/** What a heartbeat found about the target. */
export type TargetFound =
  /** The answer can go; with the reason why the target is not there yet, if so. */
  | { readonly kind: 'go'; readonly delay: Delay | undefined }
  /** The answer waits for the run (OFF-8). */
  | { readonly kind: 'wait'; readonly run: number };

/**
 * Step 11: sees to a due target. A topology that is not ready gives an empty one at once; else a run of the
 * assignor is started, unless something keeps it (ASG-1, ASG-2, ASG-9).
 */
export function findTarget(builder: DecisionBuilder, memberId: string): TargetFound {
  const { group, transient, context } = builder;
  const { configured } = transient;
  if (group.assignmentEpoch >= group.groupEpoch) {
    return { kind: 'go', delay: transient.delaying ? 'initialDelay' : undefined };
  }
  const delay = delayOf(group, transient, context.settings, context.nowMs);
  const isReady = configured !== undefined && configured.problem === undefined;
  if (!isReady && (delay === undefined || delay === 'runInFlight' || delay === 'runFailed')) {
    // Whatever a run still computes is for a topology that is gone (OFF-5).
    builder.updateTransient({ run: undefined, runFailedAtMs: undefined, fallback: undefined });
    installEmptyTarget(builder);
    return { kind: 'go', delay: undefined };
  }
  if (delay === 'runInFlight' && transient.run?.waitingMemberId === memberId) {
    return { kind: 'wait', run: transient.run.run };
  }
  if (configured === undefined) return { kind: 'go', delay };
  if (delay !== undefined) {
    prepareRun(builder, configured);
    return { kind: 'go', delay };
  }
  const waits = context.coordinator.assignorAnswerWaitMs > 0;
  const run = startRun(builder, configured, context.settings, waits ? memberId : undefined);
  return waits ? { kind: 'wait', run } : { kind: 'go', delay: 'runInFlight' };
}

/**
 * A run of the assignor ended: its result is installed if it is still for the group as it is, else dropped; a
 * failed run changes nothing but the time of the next one (OFF-3 to OFF-6).
 *
 * @param held the heartbeat whose answer waits for this run; answered in the same batch (OFF-8).
 * @returns undefined answer if none was held.
 */
export function decideRunFinished(
  entry: GroupEntry | undefined,
  outcome: RunOutcome,
  held: DeferredHeartbeat | undefined,
  context: DecisionContext,
): GroupDecision<HeartbeatResponse | undefined> {
  const builder = new DecisionBuilder(
    entry ?? emptyGroupEntry(held?.request.groupId ?? ''),
    context,
  );
  const delay = entry?.group === undefined ? undefined : endRun(builder, outcome);
  return builder.build({
    kind: 'answer',
    value: held === undefined ? undefined : answerHeld(builder, held, delay),
  });
}

/**
 * The answer of a heartbeat waited long enough, or its member or group went away meanwhile: it is answered with
 * what is installed (OFF-8). Errors are in the answer; nothing is thrown.
 */
export function decideDeferralExpired(
  entry: GroupEntry | undefined,
  held: DeferredHeartbeat,
  context: DecisionContext,
): HeartbeatDecision {
  const builder = new DecisionBuilder(entry ?? emptyGroupEntry(held.request.groupId), context);
  const { run } = builder.transient;
  const waitsOn = run?.run === held.run && run.waitingMemberId === held.request.memberId;
  if (waitsOn) builder.updateTransient({ run: { ...run, waitingMemberId: undefined } });
  return builder.build({ kind: 'answer', value: answerHeld(builder, held, presentDelay(builder)) });
}

/** Takes the outcome of a run in. @returns why its target is not there, if it is not. */
function endRun(builder: DecisionBuilder, outcome: RunOutcome): Delay | undefined {
  const { group, transient, context } = builder;
  const { run, configured } = transient;
  const isOurs = outcome.incarnation === transient.incarnation && outcome.run === run?.run;
  if (run === undefined || !isOurs) return presentDelay(builder);
  builder.updateTransient({ run: undefined });
  if (outcome.kind === 'failed') {
    builder.updateTransient({ runFailedAtMs: context.nowMs });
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
      `The target computed for epoch ${run.groupEpoch} is dropped: the group moved on`,
    );
    return presentDelay(builder);
  }
  const { fallback: standIn } = outcome.result;
  builder.updateTransient({ runFailedAtMs: undefined, fallback: standIn });
  if (standIn !== undefined) builder.explain(fallbackText(standIn));
  installResult(builder, run, outcome);
  return undefined;
}

/** The answer to a held heartbeat as its member stands now; with its group or itself gone, the error it would meet. */
function answerHeld(
  builder: DecisionBuilder,
  held: DeferredHeartbeat,
  delay: Delay | undefined,
): HeartbeatResponse {
  const { groupId, memberId, memberEpoch } = held.request;
  if (!builder.hasMember(memberId)) {
    // A join is never told that its group is not there: it made it, and can make it again.
    return builder.hasGroup || memberEpoch === JOIN_EPOCH
      ? heartbeatErrorResponse(
          'UNKNOWN_MEMBER_ID',
          `Cannot find member "${memberId}" in group "${groupId}"`,
        )
      : heartbeatErrorResponse('GROUP_ID_NOT_FOUND', `Cannot find streams group "${groupId}"`);
  }
  if (hasTemporarilyLeft(builder.member(memberId))) {
    return heartbeatErrorResponse(
      'FENCED_MEMBER_EPOCH',
      `Member "${memberId}" left for a while before it was answered: it must join again`,
    );
  }
  return concludeHeartbeat(builder, { ...held, returned: false }, delay);
}

/** Why the target is behind the group epoch now; undefined when it is not. */
function presentDelay(builder: DecisionBuilder): Delay | undefined {
  if (!builder.hasGroup) return undefined;
  const { group, transient, context } = builder;
  if (group.assignmentEpoch >= group.groupEpoch) return undefined;
  // Nothing keeps the next run: it starts with the next heartbeat, and this one came to nothing.
  return delayOf(group, transient, context.settings, context.nowMs) ?? 'runFailed';
}
