import { ASSIGNOR_ERRORS } from '../../../../machines/model/classic-metadata.ts';
import type { ObservedGroup } from '../../../history/classic/observed-group.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import type { AdminDependencies } from '../../dependencies.ts';
import type { Diagnosis } from '../types.ts';
import { deletedRecords } from './deletion-finding.ts';
import { failingInstance, findFailing } from './failing-instance.ts';
import { type Draft, duration, type Naming, toFindings } from './finding.ts';
import { worstSeverity } from './finding-order.ts';
import { lagFindings, runningText, unknownLag } from './lag-findings.ts';
import { withOutage } from './outage-finding.ts';
import { refusedJoin, withLoginAdvice } from './refusal-finding.ts';
import {
  classicStop,
  examine,
  hasWaitingRecords,
  requestedShutdown,
  stoppedFindings,
  stoppedText,
} from './stop-cause.ts';
import { classicOwnership, judgeTasks, tasksOfNote } from './task-verdicts.ts';
import { mispartitionedTopics, missingSources, missingTopics } from './topic-findings.ts';

type Dependencies = Pick<
  AdminDependencies,
  'classic' | 'migrations' | 'lag' | 'refusals' | 'outage' | 'settings' | 'clock'
>;

/** Each classic member chooses its session timeout, and this is the client's default. */
const SESSION_TIMEOUT_MS = 45_000;

/**
 * Diagnoses a group that the cluster coordinates, from its lag and its observed rebalances.
 *
 * @param group Undefined if its metadata cannot be decoded or stored.
 */
export function* diagnoseClassic(
  groupId: string,
  group: ObservedGroup | undefined,
  state: string,
  dependencies: Dependencies,
): Work<Diagnosis> {
  const { lag, settings, clock } = dependencies;
  const nowMs = clock.nowMs();
  const members = [...(group?.recorder.members.values() ?? [])];
  const nameOf = (id: string): string =>
    members.find(({ memberId }) => memberId === id)?.name ?? id;
  const naming: Naming = { names: { nameOf }, nowMs };
  const sampled = tasksOfNote(lag, groupId);
  const tasks =
    sampled.length === 0
      ? []
      : yield* judgeTasks(sampled, yield* classicOwnership(group), settings.group(groupId), nowMs);
  const total = lag.total(groupId);
  const stop = classicStop(group, nowMs);
  const failure = group && assignmentFailure(group);
  const absence = absenceOf(groupId, members, dependencies);
  const stoppedAtMs = hasWaitingRecords(total)
    ? (group?.lastLeave?.atMs ?? group?.lastExpired?.seenAtMs)
    : undefined;
  const outage = dependencies.outage?.();
  const drafts: readonly (Draft | undefined)[] = [
    failingInstance(findFailing(group?.recorder.failures, outage, nowMs), members, nowMs),
    deletedRecords(total, nowMs),
    group && rebalanceStorm(group, nowMs),
    ...(members.length === 0
      ? stoppedFindings(examine(stop, tasks), [failure], tasks, naming)
      : [failure, ...lagFindings(tasks, undefined, naming)]),
    refusedJoin(dependencies.refusals?.latest(groupId, stoppedAtMs), nowMs),
    absence === undefined
      ? undefined
      : { kind: 'disconnectedProcess', severity: 'info', text: absence },
    // Nothing else is known about such a group, so its finding cannot wait.
    unknownLag(total, tasks, group === undefined ? Number.POSITIVE_INFINITY : nowMs),
  ];
  const findings = toFindings(
    withOutage(withLoginAdvice(drafts), outage, SESSION_TIMEOUT_MS, nowMs),
    naming,
  );
  const taskCount = members.reduce((sum, { active }) => sum + active.length, 0);
  const running = runningText(members.length, taskCount, total);
  const usual: Pick<Draft, 'severity' | 'text'> =
    group === undefined
      ? { severity: 'info', text: 'its members and tasks are unknown' }
      : { severity: 'ok', text: members.length === 0 ? stop.text : running };
  const isStopped = group !== undefined && members.length === 0;
  const text = isStopped ? stoppedText(stop, findings[0]) : (findings[0] ?? usual).text;
  const severity = worstSeverity(findings) ?? usual.severity;
  return { severity, headline: `${state}: ${text}.`, findings };
}

/** A classic member that closes or crashes stays in its group until its session expires. */
export function absenceOf(
  groupId: string,
  owners: readonly { readonly memberId: string; readonly name: string }[],
  { classic, migrations, clock }: Dependencies,
): string | undefined {
  if (classic?.group(groupId)?.mayHaveExpired(clock.nowMs()))
    return 'its members have stopped sending heartbeats';
  const closed = new Set(migrations?.disconnectedMemberIds(groupId));
  const [first, ...others] = new Set(owners.filter(({ memberId }) => closed.has(memberId)));
  if (first === undefined) return undefined;
  return others.length === 0
    ? `${first.name} has closed its connection`
    : `${others.length + 1} members have closed their connections`;
}

/** Every member stops if the leader fails, so this lasts until a later generation has succeeded. */
function assignmentFailure({ topicProblem, assignorError }: ObservedGroup): Draft | undefined {
  if (topicProblem?.kind === 'repaired') return undefined;
  if (topicProblem?.kind === 'mispartitioned') return mispartitionedTopics(topicProblem.text);
  if (topicProblem) return missingSources(topicProblem.names, topicProblem.isEveryInput);
  switch (assignorError) {
    case ASSIGNOR_ERRORS.missingSourceTopics:
      return missingTopics('the leader reported that source topics are missing');
    case ASSIGNOR_ERRORS.shutdownRequested:
      return requestedShutdown();
    case ASSIGNOR_ERRORS.assignmentFailed:
      return {
        kind: 'assignorFailed',
        severity: 'error',
        text: 'the leader failed to compute an assignment',
        advice: "Kafka Streams stops on this error. Look for its cause in the application's log.",
      };
    default:
      return undefined;
  }
}

function rebalanceStorm({ recorder }: ObservedGroup, nowMs: number): Draft | undefined {
  const storm = recorder.storms.find(nowMs);
  if (storm === undefined) return undefined;
  const { memberId, name, rebalances, sinceMs, text } = storm;
  return {
    kind: 'rebalanceStorm',
    sinceMs,
    severity: 'warning',
    text: `${name} has caused ${rebalances} rebalances in ${duration(nowMs - sinceMs)}; most recently, ${text}`,
    advice:
      "Check the application's log for an uncaught exception, a crash, or an exceeded max.poll.interval.ms or transaction.timeout.ms.",
    members: [{ memberId, name }],
  };
}
