/**
 * Runs real applications through mishaps on Kafka's two coordinators and on Headgate, and prints the
 * table of docs/reference/mishaps.md. The scenarios are those of the tests in test/interop.
 */

import '../../src/lib/exit-on-old-node.js';
import { Command } from 'commander';
import { libraryJar } from '../../test/support/direct/java-library.ts';
import { oracleSkipReason } from '../../test/support/oracle.ts';
import { formatLegend } from '../lib/output.ts';
import { runBench, UsageError } from '../lib/run-bench.ts';
import { Rig } from './mishaps/rig.ts';
import type { Row } from './mishaps/row.ts';
import { ROWS } from './mishaps/rows.ts';
import { formatTable, playRows } from './mishaps/table.ts';

type Flags = { readonly only?: string };

function selectRows(ids: readonly string[]): readonly Row[] {
  const unknown = ids.find((id) => !ROWS.some((row) => row.id === id));
  if (unknown !== undefined)
    throw new UsageError(`Unknown row "${unknown}". --help lists the rows.`);
  return ROWS.filter(({ id }) => ids.includes(id));
}

const legend = Object.fromEntries(ROWS.map(({ id, title }) => [id, title]));
const command = new Command('node bench/checkout/mishaps.ts')
  .description("Compare an application's results after mishaps, on Kafka and on Headgate.")
  .option('--only <rows>', 'run only these rows, separated by commas')
  .addHelpText('after', formatLegend('\nRows:', legend));

await runBench<Flags>(command, async ({ only }) => {
  const rows = only === undefined ? ROWS : selectRows(only.split(','));
  const skipReason = oracleSkipReason();
  if (skipReason !== undefined) throw new Error(skipReason);
  libraryJar();
  await Rig.use(async (rig) => console.log(formatTable(await playRows(rows, rig, console.error))));
});
