/** Finds the removals of instances that were still running. */

import type { JournalEntry } from '../../../../actors/ports.ts';
import type { ApplicationCase } from '../application-case.ts';
import { GroupView } from '../group-view.ts';
import type { Observation, Removal } from '../observation.ts';
import { instanceNameOf } from '../silent-removals.ts';

/** The journal's reasons for a removal at a timeout. The others follow a request of the instance or of its successor. */
const EXCEPTIONS = {
  sessionTimeout: 'sessionTimeout',
  disconnected: 'disconnectTimeout',
  silent: 'takeoverTimeout',
  rebalanceTimeout: 'revocationTimeout',
} as const;
export type RemovalException = (typeof EXCEPTIONS)[keyof typeof EXCEPTIONS];

export type TakenTask = Pick<Removal, 'name' | 'at'> & {
  readonly task: string;
  readonly openedAt: number;
  readonly exception: RemovalException | 'lateWrite';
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

/**
 * Returns the removal of an instance that is still running at a time, and has not begun to rejoin.
 * A client that is removed while it waits for the response to its join repeats that join without
 * logging it, so a join counts from its end.
 */
export function findUnnoticedRemoval(
  name: string,
  at: number,
  events: readonly Observation[],
): Removal | undefined {
  const states = events
    .filter((event) => event.type === 'membership')
    .filter((event) => event.name === name && event.at <= at);
  const index = states.findLastIndex(({ state }) => state === 'JOINING');
  const join = index < 0 ? undefined : (states[index + 1] ?? states[index]);
  return findLiveRemoval(name, join?.at ?? 0, at, events);
}

/** Whether the run of the instance that had the removed member was still up at a time. */
export function isLive(
  { name, memberId }: Removal,
  at: number,
  events: readonly Observation[],
): boolean {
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

/** Returns the tasks that each instance had open when it was removed. */
export function findTakenTasks(spec: ApplicationCase, events: readonly Observation[]): TakenTask[] {
  const view = new GroupView(spec);
  const taken: TakenTask[] = [];
  for (const event of events) {
    view.apply(event);
    if (event.type !== 'removal' || !isLive(event, event.at, events)) continue;
    for (const task of view.tasksOn(event.name)) {
      const openedAt = view.ownersOf(task).find(({ name }) => name === event.name)?.at ?? event.at;
      taken.push({ ...event, task, openedAt });
    }
  }
  return taken;
}
