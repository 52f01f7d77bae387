/**
 * Finds the periods in which an instance had a task open, and decides whether a write came after one.
 *
 * For example, an instance opens a task at 0 s, is cut off at 10 s and removed at 14 s. When its cut
 * ends at 30 s, the brokers append what it has written meanwhile. Those are *late writes*, which can
 * overwrite the next owner's under at-least-once.
 */

import type { ApplicationCase } from '../application-case.ts';
import { DELIVERY_TIMEOUT_MS, POLL_INTERVAL_MS_MAX, REQUEST_TIMEOUT_MS } from '../limits.ts';
import type { Observation } from '../observation.ts';
import { endOfSilence, findUnnoticedRemoval, isLive } from './live-removals.ts';

export type Tenure = {
  readonly name: string;
  readonly task: string;
  readonly openedAt: number;
  /** When the instance closed the task or exited. Infinity if it has done neither. */
  readonly closedAt: number;
  /** When it was removed, lost the task or exited. Infinity if nothing excuses a late write. */
  readonly lostAt: number;
  /** The last time at which one of its writes can arrive. */
  readonly writtenBy: number;
};

/** @param events Everything but the output, in order. */
export function findTenures(spec: ApplicationCase, events: readonly Observation[]): Tenure[] {
  return events.flatMap((open, index) => {
    if (open.type !== 'open') return [];
    const { name, task, at: openedAt } = open;
    const later = events.slice(index).filter((event) => 'name' in event && event.name === name);
    const end = later.find((event) =>
      event.type === 'close' ? event.task === task : ['kill', 'stopped'].includes(event.type),
    );
    const closedAt = end?.at ?? Infinity;
    const removal =
      findUnnoticedRemoval(name, openedAt, events) ??
      later.find(
        (event) =>
          event.type === 'removal' && event.at <= closedAt && isLive(event, event.at, events),
      );
    // A revocation flushes every write before it closes the task.
    const isRevoked = end?.type === 'close' && end.cause === 'revoked';
    const hasExcuse = !spec.exactlyOnce && !(spec.keepsSessions && removal !== undefined);
    const lostAt = hasExcuse ? (removal?.at ?? (isRevoked ? Infinity : closedAt)) : Infinity;
    const arrivalOf = (at: number, retryMs: number): number =>
      Math.max(at + retryMs, endOfSilence(name, at, events) + REQUEST_TIMEOUT_MS);
    // A producer that is still running retries its writes, and a thread learns of a removal only at a poll.
    const isRunning = end?.type === 'close' && end.cause !== 'shutdown';
    const pollMs = spec.slowMs === undefined ? 0 : POLL_INTERVAL_MS_MAX;
    const noticedBy = removal ? endOfSilence(name, removal.at, events) + pollMs : Infinity;
    const writtenBy = Math.min(
      arrivalOf(closedAt, isRunning ? DELIVERY_TIMEOUT_MS : 0),
      arrivalOf(noticedBy + DELIVERY_TIMEOUT_MS, 0),
    );
    return { name, task, openedAt, closedAt, lostAt, writtenBy };
  });
}

/** Returns the instance's last tenure of a task that had begun at a time. */
export function tenureAt(
  tenures: readonly Tenure[],
  name: string,
  task: string,
  at: number,
): Tenure | undefined {
  return tenures.findLast(
    (each) => each.name === name && each.task === task && each.openedAt <= at,
  );
}

/** Whether a record that the brokers appended at this time is a late write with an excuse. */
export function isLateWrite(tenure: Tenure | undefined, at: number): boolean {
  return tenure !== undefined && at >= tenure.lostAt && at <= tenure.writtenBy;
}
