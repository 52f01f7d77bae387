/** The checks that only the fault `overlapping` has. */

import type { ExceptionId } from '../../../../test/support/exceptions.ts';
import type { ApplicationCase } from '../application-case.ts';
import { GroupView } from '../group-view.ts';
import { REQUEST_TIMEOUT_MS } from '../limits.ts';
import type { Observation, Output, Removal } from '../observation.ts';
import { findCountFalls } from './count-falls.ts';
import { findTakenTasks, findUnnoticedRemoval, isLive } from './live-removals.ts';

export type Fault = {
  readonly event: Observation;
  readonly text: string;
  readonly excuse?: ExceptionId | undefined;
};

/** @param events Everything but the output, in order. */
export function findOverlappingFaults(
  spec: ApplicationCase,
  events: readonly Observation[],
  outputs: readonly Output[],
): Fault[] {
  return [
    ...findWrongRemovals(spec, events),
    ...findSecondOwners(spec, events),
    ...(spec.exactlyOnce ? [] : findLostUpdates(spec, events, outputs)),
  ];
}

/** The judge checks the removals at the takeover timeout itself, with a narrower bound. */
function findWrongRemovals(spec: ApplicationCase, events: readonly Observation[]): Fault[] {
  return events
    .filter((event) => event.type === 'removal')
    .filter((event) => event.exception !== 'takeoverTimeout' && isLive(event, event.at, events))
    .map((event) => ({
      event,
      text: `Promise 1: ${event.name} was removed at its ${event.exception} while it was running.`,
      excuse: !spec.keepsSessions && followsSilence(event, events) ? event.exception : undefined,
    }));
}

/** Whether a freeze or a cut explains a removal. After either, a client may still wait for a request to time out. */
function followsSilence({ name, at }: Removal, events: readonly Observation[]): boolean {
  return events.some(
    (event) =>
      (event.type === 'freeze' || event.type === 'cut') &&
      event.name === name &&
      event.at < at &&
      at <= event.at + event.lengthMs + REQUEST_TIMEOUT_MS,
  );
}

function findSecondOwners(spec: ApplicationCase, events: readonly Observation[]): Fault[] {
  const view = new GroupView(spec);
  const faults: Fault[] = [];
  for (const event of events) {
    if (event.type === 'open') {
      for (const owner of view.ownersOf(event.task)) {
        const isRemoved = [owner, event].some(({ name }) =>
          findUnnoticedRemoval(name, event.at, events),
        );
        faults.push({
          event,
          text: `Promise 2: ${owner.thread} and ${event.thread} run task ${event.task}.`,
          excuse: isRemoved ? 'removedMemberRuns' : undefined,
        });
      }
    }
    view.apply(event);
  }
  return faults;
}

function findLostUpdates(
  spec: ApplicationCase,
  events: readonly Observation[],
  outputs: readonly Output[],
): Fault[] {
  const taken = spec.keepsSessions ? [] : findTakenTasks(spec, events);
  const keyOf = ({ stream, task }: Output): string => `"${stream}" of task ${task}`;
  return [...new Set(outputs.map(keyOf))].flatMap((key) => {
    const records = outputs.filter((output) => keyOf(output) === key);
    const removals = taken.filter(({ task }) => task === records[0]?.task);
    return findCountFalls(records, removals, events).map(({ output, records: lost, excuse }) => ({
      event: output,
      text: `The output ${key} has lost ${lost} updates of its count before offset ${output.offset}.`,
      excuse,
    }));
  });
}
