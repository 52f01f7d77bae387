/**
 * Finds where a store has lost updates under at-least-once, and the removal that explains each loss.
 *
 * A count exceeds its offset by a *surplus*: the records that were counted twice. A kill can raise the
 * surplus, but only a loss lowers it. For example, an instance is removed with a count of 100, and
 * writes that count to the changelog when its cut ends. By then the next owner has written 130. A store
 * that is restored before the owner's next write continues from 100, so the surplus falls by 30.
 */

import { HANDOVER_MS_MAX } from '../limits.ts';
import type { Observation, Output } from '../observation.ts';
import { endOfSilence, type TakenTask } from './live-removals.ts';

export type CountFall = {
  /** The first output of the store that lacks the updates. */
  readonly output: Output;
  readonly records: number;
  readonly excuse: TakenTask['exception'] | undefined;
};

/**
 * @param outputs One stream of one task, in the order in which the brokers have appended it.
 * @param removals The removals that took this task from a live instance. Each excuses one fall.
 * @param events Everything but the output, in order.
 */
export function findCountFalls(
  outputs: readonly Output[],
  removals: readonly TakenTask[],
  events: readonly Observation[],
): CountFall[] {
  const unused = new Set(removals);
  const surplusByOffset = new Map<number, number>();
  const surplusByInstance = new Map<string, number>();
  const falls: CountFall[] = [];
  for (const output of outputs) {
    const { name, offset, count } = output;
    if (count === undefined) continue;
    const surplus = count - (offset + 1);
    const records = (surplusByOffset.get(offset - 1) ?? 0) - surplus;
    // A removed instance can continue beside the next owner, each with its own surplus.
    if (records > 0 && surplusByInstance.get(name) !== surplus) {
      const removal = [...unused].find((each) => explains(each, output, outputs, events));
      if (removal !== undefined) unused.delete(removal);
      falls.push({ output, records, excuse: removal?.exception });
    }
    surplusByOffset.set(offset, surplus);
    surplusByInstance.set(name, surplus);
  }
  return falls;
}

/** Whether the store can have been restored from a late write of the removed instance. */
function explains(
  { name, task, openedAt, at }: TakenTask,
  fall: Output,
  outputs: readonly Output[],
  events: readonly Observation[],
): boolean {
  const isEnd = (event: Observation): boolean =>
    'name' in event &&
    event.name === name &&
    event.at >= at &&
    (event.type === 'close' ? event.task === task : ['kill', 'stopped'].includes(event.type));
  // The instance flushes its cache when it closes the task, and a cut delays that write.
  const writtenAt = endOfSilence(name, events.find(isEnd)?.at ?? at, events) + HANDOVER_MS_MAX;
  const earlier = outputs.filter((output) => output.at <= writtenAt);
  const own = earlier.filter((output) => output.name === name && output.at >= openedAt);
  const written = (own.findLast((output) => output.at <= at) ?? own[0])?.count ?? Infinity;
  // The owner overwrites the late write before it commits any later record.
  const isOfThatTime = earlier.some(({ offset }) => offset + 1 >= fall.offset);
  return fall.at > at && isOfThatTime && (fall.count ?? 0) > written;
}
