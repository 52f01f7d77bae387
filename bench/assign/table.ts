// The text output of `bench assign`. Column widths are fixed, so rows can be printed as they arrive.

import { formatNumber } from '../lib/output.ts';
import type { Grid } from './grids.ts';
import type { AssignReport, AssignRow } from './report.ts';

type Column = {
  readonly heading: readonly [top: string, bottom: string];
  readonly format: (row: AssignRow) => string;
};

type Table = { readonly title: string; readonly columns: readonly Column[] };

const SHORT_LABEL_WIDTH = 30;
const CASE_NAME_WIDTH = 58;

export const THROUGHPUT: Table = {
  title: 'Throughput per CPU second, best run (end to end adds encoding, transfer and validation)',
  columns: [
    numberColumn(['assignor only', 'assignments/s'], (row) => row.assignmentsPerSecond),
    numberColumn(['assignor only', 'tasks/s'], (row) => row.tasksPerSecond),
    numberColumn(['end to end', 'assignments/s'], (row) => row.endToEndAssignmentsPerSecond),
    numberColumn(['end to end', 'tasks/s'], (row) => row.endToEndTasksPerSecond),
    { heading: ['', 'invariants'], format: ({ rules }) => formatViolations(rules) },
  ],
};

const BALANCE: Table = {
  title: 'Balance: task count of the busiest member minus that of the least busy',
  columns: [
    metricColumn(['stateful', 'active'], 'Q1'),
    metricColumn(['all', 'active'], 'Q2'),
    metricColumn(['active and', 'standby'], 'Q4a'),
    metricColumn(['avoidable within', 'a subtopology'], 'Q3'),
  ],
};

const PLACEMENT: Table = {
  title: 'Task movement and placement',
  columns: [
    percentColumn(['actives', 'unmoved'], 'Q5'),
    metricColumn(['avoidable', 'stateful moves'], 'Q7x'),
    metricColumn(['replicas', 'moved'], 'Q7'),
    metricColumn(['replicas', 'to build'], 'built'),
    percentColumn(['disk state', 'reused'], 'Q9'),
    percentColumn(['tag', 'diversity'], 'Q10'),
  ],
};

const EVENT_LOOP: Table = {
  title: 'Longest event loop delay during a rebalance',
  columns: [
    numberColumn(['', 'p50 ms'], (row) => row.loopHoldsMs?.p50, 1),
    numberColumn(['', 'p95 ms'], (row) => row.loopHoldsMs?.p95, 1),
    numberColumn(['without CPU wait', 'p95 ms'], (row) => row.loopHoldsMs?.ownP95, 1),
    numberColumn(['without CPU wait', 'max ms'], (row) => row.loopHoldsMs?.ownMax, 1),
    numberColumn(['idle loop', 'p95 ms'], (row) => row.loopHoldsMs?.idleP95, 1),
  ],
};

const COMPARISON: Table = {
  title: "Comparison with Kafka's assignor",
  columns: [
    numberColumn(['Kafka assignor', 'CPU µs'], (row) => row.kafkaUs),
    numberColumn(['assignor only', 'CPU µs'], (row) => row.kernelUs),
    numberColumn(['assignor only', 'speedup'], (row) => row.kernelRatio, 1),
    numberColumn(['end to end', 'CPU µs'], (row) => row.wholeUs),
    numberColumn(['end to end', 'speedup'], (row) => row.wholeRatio, 1),
  ],
};

export function formatHeader(table: Table, grid: Grid): string {
  return [
    table.title,
    formatLine(table, grid, '', ({ heading }) => heading[0]),
    formatLine(table, grid, 'case', ({ heading }) => heading[1]),
  ].join('\n');
}

export function formatRow(table: Table, grid: Grid, row: AssignRow): string {
  return formatLine(table, grid, formatCaseLabel(grid, row.cell), ({ format }) => format(row));
}

/** Formats the tables that follow the throughput table, omitting those without measurements. */
export function formatDetails({ grid, rows, summary }: AssignReport): string {
  const formatTable = (table: Table) =>
    [formatHeader(table, grid), ...rows.map((row) => formatRow(table, grid, row))].join('\n');
  const sections = [formatTable(BALANCE), formatTable(PLACEMENT)];
  if (rows.some((row) => row.loopHoldsMs !== null)) sections.push(formatTable(EVENT_LOOP));
  if (rows.some((row) => row.kafkaUs !== null)) {
    sections.push(formatTable(COMPARISON), formatSummary(summary));
  }
  return sections.join('\n\n');
}

/** The cases of the quick grid differ only in assignor and scenario, so they get short labels. */
export function formatCaseLabel(grid: Grid, caseName: string): string {
  if (grid !== 'quick') return caseName;
  const [assignor, ...parameters] = caseName.split('-');
  return `${assignor}, ${parameters.includes('incremental') ? 'member joins' : 'new group'}`;
}

export function formatViolations(counts: AssignRow['rules']): string {
  const violations = Object.entries(counts).map(([code, count]) => `${code}:${count}`);
  return violations.join(' ') || 'ok';
}

function formatSummary(summary: AssignReport['summary']): string {
  const format = (mean: number | null, worst: number | null) =>
    `geometric mean ${formatNumber(mean, 1)}, worst case ${formatNumber(worst, 1)}`;
  return [
    `Speedup, assignor only: ${format(summary.kernelRatioGeoMean, summary.kernelRatioWorst)}`,
    `Speedup, end to end: ${format(summary.wholeRatioGeoMean, summary.wholeRatioWorst)}`,
  ].join('\n');
}

function formatLine(
  { columns }: Table,
  grid: Grid,
  label: string,
  getText: (column: Column) => string,
): string {
  const values = columns.map((column) =>
    getText(column).padStart(Math.max(...column.heading.map((line) => line.length))),
  );
  const labelWidth = grid === 'quick' ? SHORT_LABEL_WIDTH : CASE_NAME_WIDTH;
  return [label.padEnd(labelWidth), ...values].join('  ').trimEnd();
}

function numberColumn(
  heading: Column['heading'],
  getValue: (row: AssignRow) => number | null | undefined,
  decimals = 0,
): Column {
  return { heading, format: (row) => formatNumber(getValue(row), decimals) };
}

function metricColumn(heading: Column['heading'], key: string): Column {
  return numberColumn(heading, ({ quality }) => quality[key]);
}

function percentColumn(heading: Column['heading'], key: string): Column {
  const format = ({ quality }: AssignRow) => {
    const fraction = quality[key];
    return typeof fraction === 'number' ? `${formatNumber(100 * fraction, 1)}%` : '-';
  };
  return { heading, format };
}
