/** Finds the tasks that stood still although no fault was left. */

import type { JournalEntry } from '../../../../actors/ports.ts';
import { type ApplicationCase, tasksOf } from '../application-case.ts';
import { RESUME_MS_MAX } from '../limits.ts';
import type { Grant, Observation, Output } from '../observation.ts';
import { findFaultPeriods, type Period, subtractPeriods, uncoveredMs } from './fault-periods.ts';
import type { Fault } from './find-faults.ts';

/** Returns the journal's assignments of active tasks. A client logs one only when it polls. */
export function readGrants(entries: readonly Pick<JournalEntry, 'atMs' | 'events'>[]): Grant[] {
  return entries.flatMap(({ atMs, events = [] }) =>
    events.flatMap((event) =>
      event.type === 'tasksChanged' && event.added.active !== undefined
        ? { type: 'grant', at: atMs, memberId: event.member.memberId, tasks: event.added.active }
        : [],
    ),
  );
}

/**
 * Checks the output of each task from the end of the setup until the last rows were read.
 *
 * @param events Everything but the output, in order.
 */
export function findStalledTasks(
  spec: ApplicationCase,
  events: readonly Observation[],
  outputs: readonly Output[],
): Fault[] {
  const setUpAt = events.find(({ type }) => type === 'settled')?.at;
  if (setUpAt === undefined)
    return [{ at: events.at(-1)?.at ?? 0, text: 'The group was never seen to settle.' }];
  const endAt = (events.findLast(({ type }) => type === 'rows') ?? events.at(-1))?.at ?? setUpAt;
  const faults = findFaultPeriods(events);
  return [...tasksOf(spec).keys()].flatMap((task) => {
    const times = outputs
      .filter((output) => output.task === task && output.stream === 'input')
      .map(({ at }) => at)
      .filter((at) => at > setUpAt && at < endAt)
      .sort((a, b) => a - b);
    return [...times, endAt]
      .map((to, index) => ({ from: times[index - 1] ?? setUpAt, to }))
      .filter(({ from, to }) => to - from > RESUME_MS_MAX)
      .flatMap((gap) => {
        const work = findWork(events, findOwners(task, gap, events));
        const allWork = [...work, ...findWorkBeforePoll(task, gap, events)];
        return subtractPeriods(gap, faults).flatMap((calm): Fault | [] => {
          const idleMs = uncoveredMs(calm, work);
          if (idleMs <= RESUME_MS_MAX) return [];
          const text = `Task ${task} had no output for ${idleMs} ms without a fault or slow records.`;
          const isExcused = uncoveredMs(calm, allWork) <= RESUME_MS_MAX;
          return { at: calm.to, text, excuse: isExcused ? 'unpolledGrant' : undefined };
        });
      });
  });
}

/** Returns the instances that had a task open or were assigned it during a period. */
function findOwners(task: string, { from, to }: Period, events: readonly Observation[]): string[] {
  const opens = events
    .filter((event) => event.type === 'open')
    .filter((open) => open.task === task);
  const assignments = events
    .filter((event) => event.type === 'assignment')
    .filter(({ active }) => active.includes(task));
  const holder = opens.findLast(({ at }) => at <= from);
  const receivers = [...opens, ...assignments].filter(({ at }) => at > from && at <= to);
  return [...(holder ? [holder] : []), ...receivers].map(({ name }) => name);
}

/** Returns the slow records that a member processed between a task's grant in this period and its next applied assignment. */
function findWorkBeforePoll(task: string, gap: Period, events: readonly Observation[]): Period[] {
  const memberships = events.filter((event) => event.type === 'membership');
  return events
    .filter((event) => event.type === 'grant')
    .filter(({ tasks, at }) => tasks.includes(task) && at > gap.from && at <= gap.to)
    .flatMap(({ memberId, at }) => {
      const member = memberships.find((membership) => membership.memberId === memberId);
      if (member === undefined) return [];
      const polledAt =
        events.find(
          (event) => event.type === 'assignment' && event.name === member.name && event.at >= at,
        )?.at ?? Infinity;
      return findWork(events, [member.name]).filter(({ from }) => from >= at && from < polledAt);
    });
}

/** Returns the times in which these instances processed slow records instead of polling. */
function findWork(events: readonly Observation[], names: readonly string[]): Period[] {
  return events
    .filter((event) => event.type === 'slowRecord')
    .filter(({ name }) => names.includes(name))
    .map(({ at, lengthMs }) => ({ from: at, to: at + lengthMs }));
}
