/**
 * Finds the removals of instances that were still running, and what each of them may cost.
 *
 * Without transactions, such an instance can write a task's count to the changelog after the next
 * owner has written a higher one. For example, it is removed at offset 100, and writes its count when
 * its cut ends, at which time the next owner is at offset 130. A store that is then restored from the
 * changelog counts up to 30 records too few, for good.
 */

import type { JournalEntry } from '../../../../actors/ports.ts';
import type { ApplicationCase } from '../application-case.ts';
import { GroupView } from '../group-view.ts';
import { HANDOVER_MS_MAX } from '../limits.ts';
import type { Observation, Output, Removal } from '../observation.ts';
import { instanceNameOf } from '../silent-removals.ts';

/** The other reasons follow a request of the instance itself, or of its successor. */
const EXCEPTIONS = {
  sessionTimeout: 'sessionTimeout',
  disconnected: 'disconnectTimeout',
  silent: 'takeoverTimeout',
  rebalanceTimeout: 'revocationTimeout',
} as const;
export type RemovalException = (typeof EXCEPTIONS)[keyof typeof EXCEPTIONS];

/** How far the count of one task may fall, from the time of a removal on. */
export type Allowance = {
  readonly task: string;
  readonly at: number;
  readonly records: number;
  readonly exception: RemovalException;
};

/** Returns the journal's removals for a timeout, one for each member. */
export function readRemovals(entries: readonly Pick<JournalEntry, 'atMs' | 'events'>[]): Removal[] {
  return entries.flatMap(({ atMs, events = [] }) =>
    events.flatMap((event) => {
      if (event.type !== 'memberRemoved' || !(event.reason in EXCEPTIONS)) return [];
      const { clientId, memberId } = event.member;
      const exception = EXCEPTIONS[event.reason as keyof typeof EXCEPTIONS];
      return { type: 'removal', at: atMs, name: instanceNameOf(clientId), memberId, exception };
    }),
  );
}

/**
 * Returns the removal of the current run of an instance in a period, if there is one.
 *
 * @param events The case's observations, in order.
 */
export function findLiveRemoval(
  name: string,
  from: number,
  to: number,
  events: readonly Observation[],
): Removal | undefined {
  return events
    .filter((event) => event.type === 'removal')
    .findLast(
      (removal) =>
        removal.name === name &&
        removal.at >= from &&
        removal.at <= to &&
        isLive(removal, to, events),
    );
}

/** Whether the run of the instance that had the removed member was still up at a time. */
function isLive({ name, memberId }: Removal, at: number, events: readonly Observation[]): boolean {
  const own = events.filter((event) => 'name' in event && event.name === name && event.at <= at);
  const joined = own.findIndex(
    (event) => event.type === 'membership' && event.memberId === memberId,
  );
  return (
    joined >= 0 && !own.slice(joined).some(({ type }) => type === 'kill' || type === 'stopped')
  );
}

/** Returns the end of the freeze or cut that an instance had at a time, or else that time. */
export function endOfSilence(name: string, at: number, events: readonly Observation[]): number {
  const ends = events
    .filter((event) => event.type === 'freeze' || event.type === 'cut')
    .filter((event) => event.name === name && event.at <= at)
    .map((event) => event.at + event.lengthMs);
  return Math.max(at, ...ends);
}

/** @param events Everything but the output, in order. */
export function findAllowances(
  spec: ApplicationCase,
  events: readonly Observation[],
  outputs: readonly Output[],
): Allowance[] {
  if (spec.exactlyOnce || spec.keepsSessions) return [];
  const view = new GroupView(spec);
  const allowances: Allowance[] = [];
  for (const [index, event] of events.entries()) {
    view.apply(event);
    if (event.type !== 'removal' || !isLive(event, event.at, events)) continue;
    const { name, at, exception } = event;
    for (const task of view.tasksOn(name)) {
      const isEnd = (later: Observation): boolean =>
        'name' in later &&
        later.name === name &&
        (later.type === 'kill' || (later.type === 'close' && later.task === task));
      // The instance flushes its cache when it closes the task, and a cut delays that write.
      const closedAt = events.slice(index).find(isEnd)?.at ?? at;
      const writtenAt = endOfSilence(name, closedAt, events) + HANDOVER_MS_MAX;
      const reached = (accepts: (output: Output) => boolean): number =>
        outputs.reduce(
          (max, output) =>
            output.task === task && accepts(output) ? Math.max(max, output.offset) : max,
          0,
        );
      const records =
        reached((output) => output.at <= writtenAt) -
        reached((output) => output.name === name && output.at <= at);
      allowances.push({ task, at, records, exception });
    }
  }
  return allowances;
}
