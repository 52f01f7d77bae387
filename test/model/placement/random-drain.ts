/** Draws rows like those of the table of drains, which has only the shapes that someone thought of. */

import { errorMessage } from '../../../machines/lib/error-message.ts';
import { Chance } from '../../differential/chance.ts';
import { type DrainResult, measureDrain } from './busy-drain.ts';
import { drainOf, formatInputs, parseInputs, type Row, writesOfTwoTasks } from './drain-table.ts';

const TASKS_MAX = 24;

export function generateRow(seed: number): Pick<Row, 'inputs'> {
  const chance = new Chance(seed);
  for (;;) {
    const [instances, added] = [chance.between(1, 4), chance.between(0, 2)];
    const [threads, tasks] = [chance.between(1, 3), chance.pick([1, 2, 2, 3, 4, 6, 8])];
    const standbys = chance.pick([0, 0, 1]);
    const complication = chance.pick(['none', 'overlap', 'failure']);
    const row = parseInputs(
      [
        instances,
        added,
        threads,
        tasks,
        1_000 * chance.between(12, 40),
        chance.pick(['equal', 'unequal']),
        chance.pick(['disk', 'memory']),
        standbys,
        chance.pick([0, 2, 8, 20, 30]),
        chance.pick(standbys === 0 ? [5, 30, 50, 80, 110] : [5, 20, 30]),
        complication,
      ].join(' '),
    );
    const lost = complication === 'none' ? 1 : 2;
    const hasReceiver = instances >= lost && instances + added > lost;
    if (hasReceiver && instances * threads * tasks <= TASKS_MAX && writesOfTwoTasks(row) <= 0.8)
      return row;
  }
}

/** @throws With the row and the seed if the checker reports a violation, or the drain does not end. */
export function runRandomDrain(seed: number, row = generateRow(seed)): DrainResult {
  try {
    return measureDrain(drainOf(row, seed));
  } catch (cause) {
    const title = `The row "${formatInputs(row)}" fails with TEST_SEED=${seed}.`;
    throw new Error(`${title} ${errorMessage(cause)}`, { cause });
  }
}
