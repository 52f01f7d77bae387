/** Compares every copy of a group's table with its input. `RowTable.java` describes the table. */

import { type ApplicationCase, tasksOf } from '../application-case.ts';
import type { Observation, RowRecord, RowSource, Rows } from '../observation.ts';
import type { Fault } from './find-faults.ts';
import { isLateWrite, type Tenure, tenureAt } from './tenures.ts';

const COPIES = {
  changelog: 'the changelog',
  output: 'the output',
  store: 'the store',
  drainedStore: 'the store after the final drain',
} as const;
const SOURCES = { input: 'the input', ...COPIES } as const satisfies Record<RowSource, string>;

export type RowComparison = {
  readonly faults: readonly Fault[];
  /** A row counts once, however many of its copies are compared or wrong. */
  readonly rowsCompared: number;
  readonly wrongRows: number;
  readonly excusedRows: number;
};

/** The records of each key, in order. */
type Histories = ReadonlyMap<string, readonly RowRecord[]>;
type WrongRow = { readonly key: string; readonly text: string; readonly isExcused: boolean };

/** @param events Everything but the output, in order. */
export function compareRows(
  spec: ApplicationCase,
  events: readonly Observation[],
  tenures: readonly Tenure[],
): RowComparison {
  const all = events.filter((event) => event.type === 'rows');
  const faults: Fault[] = [];
  let [rowsCompared, wrongRows, excusedRows] = [0, 0, 0];
  for (const task of tasksOf(spec).keys()) {
    const read = (source: string): Rows | undefined =>
      all.findLast((rows) => rows.task === task && rows.source === source);
    const input = read('input');
    const at = input?.at ?? events.at(-1)?.at ?? 0;
    for (const [source, name] of Object.entries(SOURCES))
      if (read(source) === undefined)
        faults.push({ at, text: `The rows of task ${task} were not read from ${name}.` });
    if (input?.records.length === 0)
      faults.push({ at, text: `The input of the rows of task ${task} is empty.` });
    if (input === undefined || input.records.length === 0) continue;
    const expected = historiesOf(input);
    if (expected.size === input.records.length)
      faults.push({ at, text: `No row of task ${task} has changed since it was loaded.` });
    const output = read('output');
    const inexact =
      spec.exactlyOnce && output ? findInexactKey(expected, historiesOf(output)) : undefined;
    if (inexact !== undefined)
      faults.push({
        at,
        text: `The output of task ${task} lacks or repeats a change of the row ${inexact}.`,
      });
    const changelog = historiesOf(read('changelog'));
    const own = tenures.filter((tenure) => tenure.task === task);
    const wrong = Object.entries(COPIES).flatMap(([source, name]) => {
      const rows = read(source);
      if (rows === undefined) return [];
      const found = historiesOf(rows);
      const isStore = source === 'store' || source === 'drainedStore';
      const differences = findWrongRows(expected, found, isStore ? changelog : undefined, own);
      const [first, ...others] = differences.filter(({ isExcused }) => !isExcused);
      if (first !== undefined) {
        const text = `In ${name}, task ${task} has ${others.length + 1} wrong rows. The row ${first.key} ${first.text}.`;
        faults.push({ at: rows.at, text });
      }
      return differences;
    });
    const keysOf = (rows: readonly WrongRow[]): number => new Set(rows.map(({ key }) => key)).size;
    rowsCompared += expected.size;
    wrongRows += keysOf(wrong);
    excusedRows += keysOf(wrong) - keysOf(wrong.filter(({ isExcused }) => !isExcused));
  }
  return { faults, rowsCompared, wrongRows, excusedRows };
}

function historiesOf(rows: Rows | undefined): Histories {
  const histories = new Map<string, RowRecord[]>();
  for (const record of rows?.records ?? [])
    histories.set(record.key, [...(histories.get(record.key) ?? []), record]);
  return histories;
}

/** The processor emits every input record, so exactly-once output has each key's whole history. */
function findInexactKey(input: Histories, output: Histories): string | undefined {
  const offsetsOf = (records: readonly RowRecord[] = []): string =>
    JSON.stringify(records.map(({ offset }) => offset));
  return [...input.keys()].find((key) => offsetsOf(input.get(key)) !== offsetsOf(output.get(key)));
}

/** @param changelog Present for a store, whose rows are explained by the records that it may have restored. */
function findWrongRows(
  expected: Histories,
  found: Histories,
  changelog: Histories | undefined,
  tenures: readonly Tenure[],
): WrongRow[] {
  return [...new Set([...expected.keys(), ...found.keys()])].flatMap((key) => {
    const input = expected.get(key) ?? [];
    const { offset: right, at: dueAt = 0 } = input.at(-1) ?? {};
    const { offset, writer } = found.get(key)?.at(-1) ?? {};
    if (offset === right) return [];
    const history = (changelog ?? found).get(key) ?? [];
    // A late write can only overwrite the right record with an earlier one. It does not explain the lack of one.
    const rightIndex = history.findLastIndex(
      ({ offset, at = 0 }) => offset === right && at >= dueAt,
    );
    const isEarlier = rightIndex >= 0 && input.some((record) => record.offset === offset);
    const overwrites = isEarlier ? history.slice(changelog ? rightIndex + 1 : -1) : [];
    const isExcused = overwrites.some(
      (record) => record.offset === offset && record.writer === writer && isLate(record, tenures),
    );
    return { key, text: describeRow(offset, writer, right), isExcused };
  });
}

/** A tombstone does not name its writer, so any former owner counts. */
function isLate({ writer, at }: RowRecord, tenures: readonly Tenure[]): boolean {
  if (at === undefined) return false;
  return tenures
    .filter(({ name }) => writer === undefined || name === writer)
    .some(({ name, task }) => isLateWrite(tenureAt(tenures, name, task, at), at));
}

function describeRow(
  offset: number | undefined,
  writer: string | undefined,
  right: number | undefined,
): string {
  if (offset === undefined) return `is missing, but was set at offset ${right}`;
  const truth = right === undefined ? 'was deleted' : `was last set at offset ${right}`;
  return `has offset ${offset} from ${writer}, but ${truth}`;
}
