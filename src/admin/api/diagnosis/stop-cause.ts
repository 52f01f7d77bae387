/** Says why a group has no members, and gives the advice that fits the cause. */

import type { MemberIdentity } from '../../../../machines/explain/events.ts';
import { configuredClientId } from '../../../../machines/model/stream-thread.ts';
import { formatTaskKeys } from '../../../../machines/model/task-list.ts';
import type { ObservedGroup } from '../../../history/classic/observed-group.ts';
import type { LagSample } from '../../../lag/types.ts';
import { printable } from '../../../lib/escape.ts';
import { hostAddress } from '../../../lib/format.ts';
import type { Finding } from '../types.ts';
import { failingRecordAdvice } from './failing-record.ts';
import { type Context, type Draft, duration, type Naming } from './finding.ts';
import { mayCauseStop } from './finding-order.ts';
import { lagFindings } from './lag-findings.ts';
import { MOVE_GRACE_MS } from './task-moves.ts';
import type { ExplainedTask } from './task-verdicts.ts';

export type Stop = {
  /** A clause that begins with "the group has no members". */
  readonly text: string;
  /** Undefined after an ordinary stop. */
  readonly advice?: string | undefined;
  /** The last member, unless it has stated a reason. */
  readonly last?: {
    readonly member: MemberIdentity;
    readonly hasLeft: boolean;
    /** Its last sign of life was at about this time. */
    readonly wentAtMs: number;
  };
  /** Whether the last member is known to have closed in an orderly way. */
  readonly isPlanned?: boolean;
};

const CLIENT_ID_LENGTH_MAX = 200;
const TASKS_NAMED_MAX = 4;
const EMPTY = 'the group has no members';
/** A closing thread commits, and leaves as soon as it has closed its stores. */
const CLOSING_MS = 5_000;
const POLL_TIMEOUT = /poll timeout/;
/** The reasons that the Java client states when it is closed, and the admin client's default. */
const ORDINARY_REASON =
  /^($|the consumer (is being closed|unsubscribed)|member was removed by an admin)/;
const POLL_ADVICE =
  'Take a thread dump to see why processing is slow, and raise max.poll.interval.ms or lower max.poll.records.';
export const EXPORT_ADVICE =
  'save them with "headgate groups reset-offsets GROUP --all-topics --to-current --export-undo offsets.csv".';
const EXPIRY_ADVICE = `The brokers expire the offsets of a stopped group after offsets.retention.minutes (seven days by default), unless Headgate keeps them, as it does for a streams group with a changelog. To be safe, ${EXPORT_ADVICE}`;

export function streamsStop({ observed, settings, nowMs }: Context): Stop {
  const departure = observed?.departure;
  if (departure === undefined) return { text: EMPTY };
  if (departure.known === undefined) return { text: `${EMPTY}; how the last one went is unknown` };
  const { member, predicate, atMs, hasLeft, shutdownRequester } = departure.known;
  return {
    text: `${EMPTY}; the last one, ${member.name}, ${predicate} ${duration(nowMs - atMs)} ago`,
    last: { member, hasLeft, wentAtMs: hasLeft ? atMs : atMs - settings.sessionTimeoutMs },
    isPlanned: hasLeft && shutdownRequester === undefined,
  };
}

/**
 * By default, a classic member does not leave, whether it is closed or fails. A leave states its
 * reason only from Kafka 3.2 on, so the poll timeout of an earlier client is not recognized.
 */
export function classicStop(group: ObservedGroup | undefined, nowMs: number): Stop {
  const { lastLeave, lastExpired } = group ?? {};
  if (lastExpired !== undefined) {
    const { member, seenAtMs: wentAtMs } = lastExpired;
    return {
      text: `${EMPTY}; the last one, ${member.name}, was last heard ${duration(nowMs - wentAtMs)} ago`,
      last: { member, hasLeft: false, wentAtMs },
    };
  }
  if (lastLeave === undefined) return { text: EMPTY };
  const { name, reason, atMs } = lastLeave;
  if (ORDINARY_REASON.test(reason)) return { text: EMPTY };
  return {
    text: `${EMPTY}; the last one, ${name}, left ${duration(nowMs - atMs)} ago, stating "${reason}"`,
    advice: POLL_TIMEOUT.test(reason)
      ? `The process may still be running. ${POLL_ADVICE}`
      : undefined,
  };
}

/** Words an empty group's headline. After the verdict Stopped, any finding would read as the cause. */
export function stoppedText(stop: Stop, first: Finding | undefined): string {
  if (first === undefined) return stop.text;
  const leads = first.kind === 'emptyGroup' || mayCauseStop(first);
  return leads ? first.text : `${stop.text}. Also, ${first.text}`;
}

/** An application that something has ended leaves records behind. Transaction markers are no work. */
export function hasWaitingRecords(lag: Pick<LagSample, 'progress'> | undefined): boolean {
  const { stopped, stalled, neverCommitted } = lag?.progress ?? {};
  return Boolean(stopped || stalled || neverCommitted);
}

export function requestedShutdown(requester?: NonNullable<Draft['members']>[number]): Draft {
  return {
    kind: 'shutdown',
    severity: 'error',
    text: `${requester?.name ?? 'a member'} requested an application shutdown`,
    advice: `Look for an uncaught exception in ${requester ? "that member's" : "the application's"} log, and correct its cause before you start the application again.`,
    members: requester ? [requester] : [],
  };
}

/**
 * Returns the findings about the lag of an empty group, after those that say what stopped it.
 *
 * @param stop The result of {@link examine}.
 */
export function stoppedFindings(
  stop: Stop,
  causes: readonly (Draft | undefined)[],
  tasks: readonly ExplainedTask[],
  naming: Naming,
): readonly (Draft | undefined)[] {
  const cause = causes.find((draft) => draft !== undefined);
  const { text, advice } = cause ? { ...stop, advice: cause.advice } : stop;
  const drafts = lagFindings(tasks, text, naming);
  const caution = drafts.some((draft) => draft?.kind === 'invalidOffset')
    ? 'First correct the invalid offset, or a start skips records. '
    : '';
  return [
    ...causes.map((draft) =>
      draft?.advice ? { ...draft, advice: caution + draft.advice } : draft,
    ),
    ...drafts.map((draft) =>
      draft?.kind === 'emptyGroup'
        ? { ...draft, advice: `${caution}${advice ?? draft.advice} ${EXPIRY_ADVICE}` }
        : draft,
    ),
  ];
}

/** Adds what the waiting records reveal about a stop. */
export function examine(stop: Stop, tasks: readonly ExplainedTask[]): Stop {
  if (stop.last === undefined) return stop;
  const waiting = tasks
    .filter(({ progress, isBlocked }) => progress === 'stalled' && !isBlocked)
    .sort((a, b) => a.progressSinceMs - b.progressSinceMs);
  if (waiting.length === 0) return stop;
  const { member, hasLeft, wentAtMs } = stop.last;
  const log = `the log of ${instanceOf(member)}`;
  if (hasLeft) {
    if (!lacksFinalCommit(tasks, waiting, wentAtMs)) return stop;
    return {
      text: `${stop.text} without a final commit, as after a poll timeout or an uncaught exception`,
      advice: `Look for either in ${log}. After a poll timeout, the process may still be running. ${POLL_ADVICE} ${failingRecordAdvice(waiting)} If the log has neither, a deployment may have stopped the instance while it was restoring state.`,
    };
  }
  // No thread leaves when an exception shuts its client down, so the last one need not have failed.
  const received = waiting.filter(
    ({ move: { lastAtMs = 0 }, progressSinceMs }) =>
      lastAtMs > wentAtMs - MOVE_GRACE_MS && lastAtMs > progressSinceMs,
  );
  const keys = received.map(({ task }) => task).sort();
  const circumstance =
    keys.length === 0
      ? ''
      : `, soon after the assignment of ${formatTaskKeys(keys.slice(0, TASKS_NAMED_MAX), keys.length)}`;
  const causes =
    received.length > 0
      ? failingRecordAdvice(received, received.length < waiting.length)
      : failingRecordAdvice(waiting);
  return {
    text: stop.text + circumstance,
    advice: `Unless the application was stopped on purpose, look for an exception in ${log} before you start it. ${causes}`,
  };
}

/**
 * A leave of the streams protocol has no reason. A thread that is closed commits what it has
 * processed, however, and one that exceeds its poll interval or fails does not. Without an earlier
 * commit, the thread may just have been closed during a restoration.
 */
function lacksFinalCommit(
  tasks: readonly ExplainedTask[],
  waiting: readonly ExplainedTask[],
  leftAtMs: number,
): boolean {
  const closingAtMs = leftAtMs - CLOSING_MS;
  const lastCommitAtMs = tasks.reduce((last, task) => Math.max(last, task.committedAtMs ?? 0), 0);
  const wasWaiting = waiting.some(({ progressSinceMs }) => progressSinceMs < closingAtMs);
  return wasWaiting && lastCommitAtMs > 0 && lastCommitAtMs < closingAtMs;
}

function instanceOf({ clientId, clientHost }: MemberIdentity): string {
  const name = printable(configuredClientId(clientId), CLIENT_ID_LENGTH_MAX);
  return `"${name}" at ${hostAddress(clientHost)}`;
}
