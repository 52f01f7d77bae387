/** The checks that only the fault `overlapping` has. */

import type { ExceptionId } from '../../../../test/support/exceptions.ts';
import type { ApplicationCase } from '../application-case.ts';
import { GroupView } from '../group-view.ts';
import type { Observation, Output } from '../observation.ts';
import { findCountFalls } from './count-falls.ts';
import { findFailedDrains } from './failed-drains.ts';
import { findStalledTasks } from './find-stalls.ts';
import { findTakenTasks, findUnnoticedRemoval, isLive } from './live-removals.ts';
import { findTenures, isLateWrite, type Tenure, tenureAt } from './tenures.ts';
import { findUnexplainedLosses, findWrongRemovals } from './unexplained-losses.ts';
import { compareRows } from './wrong-rows.ts';

export type Fault = {
  readonly at: number;
  readonly text: string;
  readonly excuse?: ExceptionId | undefined;
};

/** What a group has suffered, with or without an excuse. */
export type Harm = {
  readonly rowsCompared: number;
  readonly wrongRows: number;
  readonly excusedRows: number;
  /** The records by which the counts have fallen. */
  readonly lostUpdates: number;
  readonly liveRemovals: number;
};

/** @param events Everything but the output, in order. */
export function findOverlappingFaults(
  spec: ApplicationCase,
  events: readonly Observation[],
  outputs: readonly Output[],
): { readonly faults: readonly Fault[]; readonly harm: Harm } {
  const tenures = findTenures(spec, events);
  const { faults: rowFaults, ...rows } = compareRows(spec, events, tenures);
  const falls = findLostUpdates(spec, events, outputs, tenures);
  const liveRemovals = events.filter(
    (event) => event.type === 'removal' && isLive(event, event.at, events),
  ).length;
  const faults = [
    ...findWrongRemovals(spec, events),
    ...findUnexplainedLosses(spec, events),
    ...findSecondOwners(spec, events),
    ...findLateOutputs(outputs, tenures),
    // Under exactly-once, the judge's check of the output reports any wrong count.
    ...(spec.exactlyOnce ? [] : falls),
    ...rowFaults,
    ...findStalledTasks(spec, events, outputs),
    ...findFailedDrains(events),
  ];
  const lostUpdates = falls.reduce((sum, { records }) => sum + records, 0);
  return { faults, harm: { ...rows, lostUpdates, liveRemovals } };
}

/** A removed instance may run a task beside another one until it begins to rejoin. */
function findSecondOwners(spec: ApplicationCase, events: readonly Observation[]): Fault[] {
  const view = new GroupView(spec);
  const faults: Fault[] = [];
  for (const event of events) {
    const { at } = event;
    if (event.type === 'open') {
      for (const owner of view.ownersOf(event.task)) {
        const isRemoved = [owner, event].some(({ name }) => findUnnoticedRemoval(name, at, events));
        const text = `Promise 2: ${owner.thread} and ${event.thread} run task ${event.task}.`;
        faults.push({ at, text, excuse: isRemoved ? 'removedMemberRuns' : undefined });
      }
    } else if (event.type === 'membership' && event.state === 'JOINING') {
      for (const task of view.tasksOn(event.thread).filter((id) => view.ownersOf(id).length > 1))
        faults.push({
          at,
          text: `Promise 2: ${event.thread} rejoined, but still shares task ${task}.`,
        });
    }
    view.apply(event);
  }
  return faults;
}

/** Reports the first output of each instance that the brokers appended after it had closed the task, or should have. */
function findLateOutputs(outputs: readonly Output[], tenures: readonly Tenure[]): Fault[] {
  const faults = new Map<string, Fault>();
  for (const { name, task, offset, at } of outputs) {
    const tenure = tenureAt(tenures, name, task, at);
    if (tenure !== undefined && at <= Math.min(tenure.closedAt, tenure.writtenBy)) continue;
    const excuse = isLateWrite(tenure, at) ? 'lateWrite' : undefined;
    const key = `${name} ${task} ${tenure?.openedAt} ${excuse}`;
    const text = `${name} wrote offset ${offset} of task ${task}, which was no longer its own.`;
    if (!faults.has(key)) faults.set(key, { at, text, excuse });
  }
  return [...faults.values()];
}

function findLostUpdates(
  spec: ApplicationCase,
  events: readonly Observation[],
  outputs: readonly Output[],
  tenures: readonly Tenure[],
): (Fault & { readonly records: number })[] {
  const taken = spec.keepsSessions ? [] : findTakenTasks(spec, events);
  const keyOf = ({ stream, task }: Output): string => `"${stream}" of task ${task}`;
  return [...new Set(outputs.map(keyOf))].flatMap((key) => {
    const stream = outputs.filter((output) => keyOf(output) === key);
    const removals = taken.filter(({ task }) => task === stream[0]?.task);
    // An instance that has exited or lost its task without a removal must be seen to write late.
    for (const tenure of tenures) {
      const { name, task, openedAt, lostAt, closedAt } = tenure;
      const isLate = (output: Output): boolean =>
        tenureAt(tenures, output.name, output.task, output.at) === tenure &&
        isLateWrite(tenure, output.at);
      if (lostAt === closedAt && stream.some(isLate))
        removals.push({ name, task, openedAt, at: lostAt, exception: 'lateWrite' });
    }
    return findCountFalls(stream, removals, events).map(({ output, records, excuse }) => ({
      at: output.at,
      text: `The output ${key} has lost ${records} updates of its count before offset ${output.offset}.`,
      excuse,
      records,
    }));
  });
}
