// Prints benchmark results and progress.

import { cpus } from 'node:os';

const CLEAR_LINE = '\r\x1b[K';

/** A row of a results table: its label, the property that it shows, and the decimal places. */
export type ResultRow<Result> = readonly [label: string, key: keyof Result, decimals?: number];

/** Prints a table with one column per result, or one line of JSON per result. */
export function printResults<Result extends Readonly<Record<string, number | undefined>>>(
  results: readonly Result[],
  rows: readonly ResultRow<Result>[],
  json: boolean,
): void {
  if (json) {
    for (const result of results) console.log(JSON.stringify(result));
    return;
  }
  const lines = rows.map(([label, key, decimals]) => ({
    label,
    values: results.map((result) => formatNumber(result[key], decimals)),
  }));
  const labelWidth = Math.max(...lines.map(({ label }) => label.length));
  const valueWidth = Math.max(...lines.flatMap(({ values }) => values.map(({ length }) => length)));
  console.log(`${describeMachine()}\n`);
  for (const { label, values } of lines) {
    const columns = values.map((value) => value.padStart(valueWidth));
    console.log([label.padEnd(labelWidth), ...columns].join('  '));
  }
}

export function describeMachine(): string {
  return `Node ${process.version}, ${cpus()[0]?.model ?? 'unknown CPU'} x ${cpus().length}`;
}

/** Formats a number with thousands separators, and a missing value as "-". */
export function formatNumber(value: number | null | undefined, decimals = 0): string {
  const options = { minimumFractionDigits: decimals, maximumFractionDigits: decimals };
  return value?.toLocaleString('en-US', options) ?? '-';
}

/** Writes a progress line to standard error. On a terminal, it replaces the previous one. */
export function showProgress(text: string): void {
  const { isTTY, columns } = process.stderr;
  // A line that wraps could not be cleared.
  process.stderr.write(isTTY ? CLEAR_LINE + text.slice(0, columns || undefined) : `${text}\n`);
}

export function clearProgress(): void {
  if (process.stderr.isTTY) process.stderr.write(CLEAR_LINE);
}

/** Formats a help section of terms and their descriptions. */
export function formatLegend(heading: string, entries: Readonly<Record<string, string>>): string {
  const width = Math.max(...Object.keys(entries).map((term) => term.length));
  const lines = Object.entries(entries).map(([term, text]) => `  ${term.padEnd(width)}  ${text}\n`);
  return `${heading}\n${lines.join('')}`;
}
