/** Finds the removals, fencing, lost tasks and wiped state that no fault explains. */

import { type ApplicationCase, hasDefaultTimeout } from '../application-case.ts';
import {
  HANDOVER_MS_MAX,
  POLL_INTERVAL_MS_MAX,
  REQUEST_TIMEOUT_MS,
  SESSION_TIMEOUT_MS,
  SILENCE_MS_MIN,
  STALL_MS,
} from '../limits.ts';
import { isTaskLoss, type Observation, type Removal } from '../observation.ts';
import { findFaultPeriods, overlaps, type Period, subtractPeriods } from './fault-periods.ts';
import type { Fault } from './find-faults.ts';
import { findTakenTasks, isLive } from './live-removals.ts';

/**
 * The judge checks a removal at the takeover timeout itself, with a narrower bound, if the group has that timeout.
 *
 * @param events Everything but the output, in order.
 */
export function findWrongRemovals(spec: ApplicationCase, events: readonly Observation[]): Fault[] {
  const taken = findTakenTasks(spec, events);
  return events.flatMap((event) => {
    if (event.type !== 'removal') return [];
    const { name, memberId, exception, at } = event;
    if (!events.some((other) => other.type === 'membership' && other.memberId === memberId))
      return { at, text: `${name} was never seen to have the removed member ${memberId}.` };
    if (exception === 'takeoverTimeout') {
      if (!spec.hasTakeoverTimeout && !hasDefaultTimeout(spec))
        return {
          at,
          text: `Promise 1: ${name} was removed at a takeover timeout, which its group does not have.`,
        };
      const isJudged = events.some(
        (other) => other.type === 'silentRemoval' && other.memberIds.includes(memberId),
      );
      return isJudged
        ? []
        : { at, text: `The journal gives no silence for the removal of ${name}.` };
    }
    if (!isLive(event, at, events)) return [];
    const text = `Promise 1: ${name} was removed at its ${exception} while it was running.`;
    // Under at-least-once, the default disconnect timeout applies only to an instance without tasks.
    const mayRemove =
      exception === 'disconnectTimeout'
        ? spec.exactlyOnce ||
          spec.hasShortHeartbeats ||
          !taken.some((task) => task.name === name && task.at === at)
        : !spec.keepsSessions;
    if (!mayRemove) return { at, text };
    if (followsSilence(event, events)) return { at, text, excuse: exception };
    return {
      at,
      text,
      excuse: waitsForLostInstance(spec, event, events) ? 'lostHeadgateNode' : undefined,
    };
  });
}

/**
 * Whether freezes or cuts explain a removal. After either, a client may still wait for a request to
 * Headgate to time out. For a session to end, they and Headgate's faults must fill nearly all of it.
 */
function followsSilence({ name, at, exception }: Removal, events: readonly Observation[]): boolean {
  const silences = events
    .filter((event) => event.type === 'freeze' || event.type === 'cut')
    .filter((event) => event.name === name && event.lengthMs >= SILENCE_MS_MIN)
    .map((event): Period => {
      const isOfBrokers = event.type === 'cut' && event.from === 'brokers';
      const graceMs = isOfBrokers ? HANDOVER_MS_MAX : REQUEST_TIMEOUT_MS;
      return { from: event.at, to: event.at + event.lengthMs + graceMs };
    });
  if (!silences.some(({ from, to }) => from < at && at <= to)) return false;
  if (exception !== 'sessionTimeout') return true;
  const outages = findFaultPeriods(events).filter(({ kind }) => kind.startsWith('headgate'));
  const session = { from: at - SESSION_TIMEOUT_MS + HANDOVER_MS_MAX, to: at };
  return subtractPeriods(session, [...silences, ...outages]).length === 0;
}

/**
 * Whether a lost Headgate instance explains the end of a session. Through the gateway, a heartbeat and
 * the next lookup can each wait for a silent connection, and two default request timeouts outlast a session.
 */
function waitsForLostInstance(
  spec: ApplicationCase,
  { name, at, exception }: Removal,
  events: readonly Observation[],
): boolean {
  if (exception !== 'sessionTimeout' || spec.timeouts['request.timeout.ms'] !== undefined)
    return false;
  const start = events
    .filter((event) => event.type === 'start')
    .findLast((event) => event.name === name && event.at <= at);
  if (start?.isDirect !== false) return false;
  // Silent connections outlast the event, so only its beginning counts.
  return findFaultPeriods(events).some(
    ({ kind, from }) =>
      kind.startsWith('headgate lose') &&
      start.at < from &&
      at >= from + SESSION_TIMEOUT_MS - HANDOVER_MS_MAX &&
      at <= from + 2 * REQUEST_TIMEOUT_MS + HANDOVER_MS_MAX,
  );
}

/** Fencing, a lost task and wiped state each need a recent fault of their instance, a broker or Headgate. */
export function findUnexplainedLosses(
  spec: ApplicationCase,
  events: readonly Observation[],
): Fault[] {
  const shared = findFaultPeriods(events).filter(({ kind }) => !kind.startsWith('jvm'));
  // A thread learns of a loss only at its next poll.
  const withinMs = STALL_MS + (spec.slowMs === undefined ? 0 : POLL_INTERVAL_MS_MAX);
  return events.flatMap((loss) => {
    if (loss.type !== 'fenced' && loss.type !== 'wiped' && !isTaskLoss(loss)) return [];
    const own = events.flatMap((event): Period | [] => {
      if (!('name' in event) || event.name !== loss.name) return [];
      if (event.type === 'freeze' || event.type === 'cut')
        return { from: event.at, to: event.at + event.lengthMs };
      // A stop can end without a clean close, and its state is wiped only when the task is next opened.
      if (event.type !== 'kill' && event.type !== 'stop') return [];
      const isReopened = (open: Observation): boolean =>
        open.type === 'open' &&
        open.name === loss.name &&
        'task' in loss &&
        open.task === loss.task &&
        open.at > event.at &&
        open.at < loss.at;
      return {
        from: event.at,
        to: loss.type === 'wiped' && !events.some(isReopened) ? Infinity : event.at,
      };
    });
    const before = { from: loss.at - withinMs, to: loss.at };
    if ([...shared, ...own].some((fault) => overlaps(fault, before))) return [];
    const what =
      'task' in loss
        ? `${loss.type === 'wiped' ? 'wiped' : 'lost'} task ${loss.task}`
        : 'was fenced';
    return {
      at: loss.at,
      text: `${loss.thread} ${what} without a fault in the last ${withinMs} ms.`,
    };
  });
}
