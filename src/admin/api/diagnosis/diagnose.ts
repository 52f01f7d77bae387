import { REFUSAL_LASTS_MS } from '../../../history/join-refusals.ts';
import type { MemberNames } from '../../../history/member-names.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import type { Diagnosis } from '../types.ts';
import { namesOf } from '../views/members.ts';
import { deletedRecords } from './deletion-finding.ts';
import { drainFindings } from './drain-findings.ts';
import { availableMembers, failingInstance } from './failing-instance.ts';
import { type Context, type DiagnosisInput, type Draft, toFindings } from './finding.ts';
import { worstSeverity } from './finding-order.ts';
import { groupFindings } from './group-findings.ts';
import { lagFindings, runningText, unknownLag } from './lag-findings.ts';
import { loadFinding } from './load-findings.ts';
import { memberFindings } from './member-findings.ts';
import { migrationFinding } from './migration-finding.ts';
import { modeFindings } from './mode-findings.ts';
import {
  expiringOffsets,
  expiringTables,
  missingOutputs,
  missingRight,
  missingStandbys,
  repeatedRejoin,
  unsafeChangelogs,
} from './observed-findings.ts';
import { withOutage } from './outage-finding.ts';
import { placementFindings } from './placement-findings.ts';
import { refusedJoin, withLoginAdvice } from './refusal-finding.ts';
import { restorationFinding } from './restoration-finding.ts';
import { hasStaleMembers, withdrawnTopics } from './rollout-findings.ts';
import { sharedProcessFinding } from './shared-processes.ts';
import {
  examine,
  hasWaitingRecords,
  requestedShutdown,
  stoppedFindings,
  stoppedText,
  streamsStop,
} from './stop-cause.ts';
import { unknownMovableStore, unmovableStore } from './store-findings.ts';
import { type ExplainedTask, judgeStreamsGroup } from './task-verdicts.ts';
import { lostTopic, withStandaloneAdvice } from './topic-findings.ts';
import { warmupFinding } from './warmup-finding.ts';

const ROLLOUT_STEP_MS = 120_000;

/**
 * Explains what a group is waiting for, and reports any other problems that the group has.
 *
 * @param names Lets a caller that shows no text save the time and memory of naming the members.
 */
export function* diagnose(input: DiagnosisInput, names?: MemberNames): Work<Diagnosis> {
  const { group, observed, settings, nowMs } = input;
  const context = { ...input, names: names ?? (yield* namesOf(group)) };
  const isEmpty = group.members.size === 0;
  const { tasks, restoring } = yield* judgeStreamsGroup(
    input,
    observed?.tasks ?? [],
    observed?.moves,
  );
  const drafts = isEmpty ? emptyFindings(context, tasks) : yield* runningFindings(context, tasks);
  const all = [
    failingInstance(observed?.failing ?? [], availableMembers(group), nowMs),
    deletedRecords(observed?.lag, nowMs),
    restorationFinding(restoring, context),
    ...withLoginAdvice(drafts),
  ];
  const naming = { names: { nameOf: (id: string) => context.names.labelOf(id) }, nowMs };
  const findings = toFindings(
    withOutage(all, observed?.outage, settings.sessionTimeoutMs, nowMs),
    naming,
  );
  const severity = worstSeverity(findings) ?? 'ok';
  const text =
    findings[0]?.text ?? runningText(group.members.size, group.targetTaskCount, observed?.lag);
  // The headline of an empty group states only a problem or the cause of the stop.
  const isNews =
    severity === 'warning' || severity === 'error' || findings[0]?.kind === 'missingTopics';
  const news = isEmpty ? stoppedText(streamsStop(context), isNews ? findings[0] : undefined) : text;
  return { severity, headline: `${group.state}: ${news.replace(/\.$/, '')}.`, findings };
}

/** An empty group waits for nothing, whatever transient state its last member left behind. */
function emptyFindings(
  context: Context,
  tasks: readonly ExplainedTask[],
): readonly (Draft | undefined)[] {
  const { observed, refusal, nowMs } = context;
  const isUnfinished = hasWaitingRecords(observed?.lag);
  const stop = examine(streamsStop(context), tasks);
  // A rollout stops its old instances normally, soon after the refusal of the new one.
  const causeFromMs = stop.isPlanned ? (stop.last?.wentAtMs ?? 0) - ROLLOUT_STEP_MS : 0;
  const refusedAtMs = refusal?.atMs ?? 0;
  const isShown =
    nowMs - refusedAtMs < REFUSAL_LASTS_MS || (isUnfinished && refusedAtMs >= causeFromMs);
  const refused = isShown ? refusedJoin(refusal, nowMs) : undefined;
  const rollout = [withdrawnTopics(context)];
  const lost = lostTopic(context);
  if (observed === undefined) return [lost, refused, ...rollout];
  const { departure, topicFinding, rejoiners, lastRejoiners = [] } = observed;
  const requester = departure?.known?.shutdownRequester;
  // A topic that has replaced a lost one can have any partition count, and more would not help.
  const isSuperseded = lost !== undefined && topicFinding?.kind === 'mispartitionedTopics';
  const causes = [
    lost,
    isSuperseded ? undefined : topicFinding && withStandaloneAdvice(topicFinding, context),
    requester && requestedShutdown(requester),
  ];
  // Keep the findings that may explain the stop while records wait, unless the stop was planned.
  // They are only possible causes, so the stop keeps its own advice.
  const mayHaveDied = isUnfinished && !stop.isPlanned;
  return [
    repeatedRejoin(rejoiners.length === 0 && mayHaveDied ? lastRejoiners : rejoiners),
    mayHaveDied ? missingOutputs(observed) : undefined,
    refused,
    ...stoppedFindings(stop, causes, tasks, context),
    ...rollout,
    expiringOffsets(observed),
    unsafeChangelogs(observed),
    expiringTables(observed),
    unknownLag(observed.lag, tasks, context.nowMs),
  ];
}

function* runningFindings(
  context: Context,
  tasks: readonly ExplainedTask[],
): Work<readonly (Draft | undefined)[]> {
  const { group, observed, nowMs } = context;
  return [
    ...groupFindings(context),
    observed && repeatedRejoin(observed.rejoiners),
    sharedProcessFinding(context),
    ...drainFindings(context),
    ...(yield* memberFindings(context)),
    observed && missingOutputs(observed),
    ...lagFindings(tasks, undefined, context, hasStaleMembers(context)),
    refusedJoin(context.refusal, nowMs),
    observed && unsafeChangelogs(observed),
    observed && expiringTables(observed),
    missingRight(context),
    yield* warmupFinding(context),
    ...placementFindings(context),
    observed && missingStandbys(context, observed),
    migrationFinding(context),
    ...modeFindings(context),
    // Another finding names the topics that keep a group from being ready.
    group.state === 'NotReady' ? undefined : unknownLag(observed?.lag, tasks, nowMs),
    loadFinding(context, observed?.load),
    unknownMovableStore(context),
    unmovableStore(context),
  ];
}
