import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { CoordinatorKind } from '../../../test/interop/lost-state/round-application.ts';
import type { Rig } from './rig.ts';
import { COLUMNS, type Row, VERDICTS, type Verdict } from './row.ts';

/** The applications mostly wait. More than this many rows would starve them on two cores. */
const CONCURRENT_ROWS = 10;

/** The verdicts of a row, in the order of the columns. */
export type Result = { readonly title: string; readonly verdicts: readonly Verdict[] };

/**
 * Runs every row on every coordinator, and reports each cell with its evidence.
 *
 * @throws After all rows have run, if any run has failed for another reason than its mishap.
 */
export async function playRows(
  rows: readonly Row[],
  rig: Rig,
  report: (line: string) => void,
): Promise<readonly Result[]> {
  const coordinators = Object.keys(COLUMNS) as CoordinatorKind[];
  const failedRows = new Set<string>();
  const results: Result[] = [];

  /** Returns the verdict of each coordinator, or undefined where its run has failed. */
  async function playOnce({ id, prepare }: Row, run: number): Promise<(Verdict | undefined)[]> {
    const idOf = (coordinator: CoordinatorKind) => `${id}-${run}-${coordinator}`;
    if (rig.cleanUps.disposed) throw new Error('The comparison was interrupted.');
    const preparation = prepare(rig, coordinators.map(idOf));
    const cells = coordinators.map(async (coordinator) => {
      try {
        const { verdict, evidence } = await (await preparation)(coordinator, idOf(coordinator));
        report(`${idOf(coordinator)}: ${verdict}. ${evidence}`);
        return verdict;
      } catch (error) {
        report(`${idOf(coordinator)}: error. ${errorMessage(error)}`);
        failedRows.add(id);
        return undefined;
      }
    });
    return Promise.all(cells);
  }

  async function playRow(row: Row): Promise<readonly Verdict[]> {
    const runs: (Verdict | undefined)[][] = [];
    for (let run = 1; run <= (row.runs ?? 1); run++) runs.push(await playOnce(row, run));
    return coordinators.map(
      (_, column) =>
        VERDICTS.findLast((verdict) => runs.some((run) => run[column] === verdict)) ??
        'does not apply',
    );
  }

  const queue = rows.entries();
  async function work(): Promise<void> {
    for (const [index, row] of queue)
      results[index] = { title: row.title, verdicts: await playRow(row) };
  }
  await Promise.all(Array.from({ length: CONCURRENT_ROWS }, work));
  if (failedRows.size > 0)
    throw new Error(
      `No table is printed, because runs have failed for other reasons than their mishaps. Repeat them with --only ${[...failedRows].join(',')}.`,
    );
  return results;
}

/** Formats the results and the totals of each column as a Markdown table. */
export function formatTable(results: readonly Result[]): string {
  const headings = Object.values(COLUMNS);
  const totals = VERDICTS.map((verdict) => [
    `**Total: ${verdict}**`,
    ...headings.map(
      (_, column) => results.filter(({ verdicts }) => verdicts[column] === verdict).length,
    ),
  ]);
  const lines = [
    ['Mishap', ...headings],
    ...results.map(({ title, verdicts }) => [
      title,
      ...verdicts.map((verdict) => (verdict === 'wrong' ? '**wrong**' : verdict)),
    ]),
    ...totals,
  ].map((cells) => `| ${cells.join(' | ')} |`);
  return lines.toSpliced(1, 0, `|${'---|'.repeat(headings.length + 1)}`).join('\n');
}
