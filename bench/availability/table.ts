// Compares each Headgate arm with the Kafka arms that ran at the same time.

import { formatNumber } from '../lib/output.ts';
import type { CaseResult } from './application.ts';
import { type Case, DEFAULT_RATE, parseCase, workloadOf } from './case.ts';
import { longest, median } from './measurement.ts';

export type Outcome = Pick<CaseResult, 'scenario' | 'arm' | 'pauseTaskS' | 'balancedS'> & {
  readonly error?: string | undefined;
  /** Absent from the results of earlier versions of the benchmark. */
  readonly unmovedPauseTaskS?: number;
  readonly handovers?: readonly { readonly seconds: number }[];
};

export type Handovers = {
  readonly count: number;
  readonly medianS: number;
  readonly longestS: number;
};

/** The median of the groups that count, in paused task-seconds. */
export type Cell = {
  readonly pauseTaskS: number | undefined;
  /** The lowest and the highest figure, if several groups count. */
  readonly range: readonly [number, number] | undefined;
  readonly unmovedPauseTaskS: number | undefined;
  /** The handovers of all those groups. Undefined without any, or if the input is too slow to time them. */
  readonly handovers: Handovers | undefined;
  readonly counted: number;
  readonly groups: number;
  readonly isBalanced: boolean;
};

export type Row = {
  readonly operation: string;
  /** How the application differs from the default one. Empty if it does not. */
  readonly variant: string;
  readonly headgate: Cell;
  readonly streams: Cell;
  readonly classic: Cell;
  readonly staticStreams: Cell;
  /** The same case in direct mode. */
  readonly direct: Cell;
  /** The same case on each release that ran it. */
  readonly releases: ReadonlyMap<string, Cell>;
};

/** A pause starts with the first input that waits, so this rate understates it by at most 100 ms. */
const HANDOVER_RATE_MIN = 10;

type Entry = Outcome & { readonly spec: Case };

/** In the order of the table. */
const OPERATIONS: Readonly<Record<string, string>> = {
  'scale-out': 'Scale-out',
  'scale-in': 'Scale-in',
  replace: 'Replacement of one instance',
  surge: 'Surge deployment',
  'rolling-restart': 'Rolling restart',
  kill: 'Crash',
  'kill-in-transaction': 'Crash inside a transaction',
  'kill-during-scale-out': 'Crash during a scale-out',
  skew: 'Skewed input',
};
export const UNBALANCED_NOTE = '† Not balanced when the measurement ended.';

/** Returns the rows of several runs. A row never mixes figures of different runs. */
export function rowsOf(runs: readonly (readonly Outcome[])[]): Row[] {
  const rows = runs.flatMap((outcomes) => {
    const entries = outcomes
      .filter(({ scenario }) => Object.hasOwn(OPERATIONS, scenario))
      .map((outcome) => ({ ...outcome, spec: parseCase(`${outcome.scenario}:${outcome.arm}`) }));
    const headgate = entries.filter(({ spec }) => spec.coordinator === 'headgate' && !spec.release);
    const specs = new Map(headgate.map(({ spec }) => [titleOf(spec), spec]));
    return [...specs].map(([title, spec]) => {
      const kafka = (coordinator: Case['coordinator'], isStatic: boolean) =>
        cellOf(
          entries.filter(
            ({ spec: other }) =>
              other.coordinator === coordinator &&
              other.isStatic === isStatic &&
              workloadOf(other) === workloadOf(spec) &&
              applicationSettings(other).every((each) => applicationSettings(spec).includes(each)),
          ),
        );
      const own = headgate.filter((entry) => titleOf(entry.spec) === title);
      const released = entries.filter((entry) => titleOf(entry.spec) === title);
      const releases = [...new Set(released.flatMap((entry) => entry.spec.release ?? []))];
      return {
        spec,
        releases: new Map(
          releases.map((release) => [
            release,
            cellOf(released.filter((entry) => entry.spec.release === release)),
          ]),
        ),
        operation: operationOf(spec),
        variant: variantOf(spec),
        headgate: cellOf(own.filter((entry) => !entry.spec.isDirect)),
        direct: cellOf(own.filter((entry) => entry.spec.isDirect)),
        streams: kafka('kafka-streams', spec.isStatic),
        classic: kafka('kafka-classic', spec.isStatic),
        staticStreams: spec.isStatic ? cellOf([]) : kafka('kafka-streams', true),
      };
    });
  });
  const rank = ({ scenario }: Case) => Object.keys(OPERATIONS).indexOf(scenario);
  return rows
    .sort(
      (a, b) =>
        a.variant.localeCompare(b.variant, 'en') ||
        rank(a.spec) - rank(b.spec) ||
        Number(!a.spec.drain) - Number(!b.spec.drain) ||
        a.spec.standbys - b.spec.standbys,
    )
    .map(({ spec: _, ...row }) => row);
}

const titleOf = (spec: Case) => `${operationOf(spec)}; ${variantOf(spec)}`;
const pairs = (settings: Case['properties']) =>
  Object.entries(settings).map((entry) => entry.join('='));
const applicationSettings = ({ leaves, groupConfig, properties }: Case) => [
  ...(leaves ? ['leave=true'] : []),
  ...pairs({ ...groupConfig, ...properties }),
];

function operationOf({ scenario, standbys, drain }: Case): string {
  return [
    OPERATIONS[scenario],
    standbys > 0 && (standbys === 1 ? 'one standby' : `${standbys} standbys`),
    drain && (drain === 'true' ? 'with a drain' : 'with a drain of active tasks'),
  ]
    .filter(Boolean)
    .join(', ');
}

function variantOf(spec: Case): string {
  return [
    spec.threads > 1 && `${spec.threads} threads`,
    spec.subtopologies > 1 && `${spec.subtopologies} subtopologies`,
    spec.repartitions && 'a repartition topic',
    spec.exactlyOnce && 'exactly-once',
    spec.isStatic && 'static members',
    spec.inMemory && 'in-memory stores',
    spec.rate !== DEFAULT_RATE && `${spec.rate} records per second`,
    ...applicationSettings(spec),
    ...pairs(spec.headgateSettings),
  ]
    .filter(Boolean)
    .join(', ');
}

/** A Kafka group counts even if it is not balanced, because finishing could only add pauses. */
function cellOf(entries: readonly Entry[]): Cell {
  const counted = entries.filter(
    ({ error, balancedS, spec }) =>
      error === undefined && (balancedS !== null || spec.coordinator !== 'headgate'),
  );
  const pauses = counted.map(({ pauseTaskS }) => pauseTaskS);
  return {
    pauseTaskS: median(pauses),
    range: pauses.length > 1 ? [Math.min(...pauses), Math.max(...pauses)] : undefined,
    unmovedPauseTaskS: median(counted.flatMap(({ unmovedPauseTaskS }) => unmovedPauseTaskS ?? [])),
    handovers: handoversOf(counted),
    counted: counted.length,
    groups: entries.length,
    isBalanced: counted.every(({ balancedS }) => balancedS !== null),
  };
}

function handoversOf(entries: readonly Entry[]): Handovers | undefined {
  const pauses = entries
    .filter(({ spec }) => spec.rate >= HANDOVER_RATE_MIN)
    .flatMap(({ handovers = [] }) => handovers.map(({ seconds }) => seconds));
  const [medianS, longestS] = [median(pauses), longest(pauses)];
  if (medianS === undefined || longestS === undefined) return undefined;
  return { count: pauses.length, medianS, longestS };
}

/** Headgate relative to the better of Kafka's two coordinators, if both ran and both paused. */
export function ratioOf({ headgate, streams, classic }: Row): number | undefined {
  const kafka = Math.min(streams.pauseTaskS ?? 0, classic.pauseTaskS ?? 0);
  return headgate.pauseTaskS === undefined || kafka === 0 ? undefined : headgate.pauseTaskS / kafka;
}

export function formatCell({ pauseTaskS, counted, groups, isBalanced }: Cell): string {
  if (groups === 0) return '-';
  if (pauseTaskS === undefined) return 'no result';
  const share = counted < groups ? ` (${counted} of ${groups} groups)` : '';
  return `${formatNumber(pauseTaskS)}${isBalanced ? '' : '†'}${share}`;
}

function formatRange({ range }: Cell): string {
  if (range === undefined || range[0] === range[1]) return '';
  return ` (${range.map((value) => formatNumber(value)).join(' to ')})`;
}

/** Formats one Markdown table for each variant. */
export function formatTables(rows: readonly Row[]): string {
  const tables = [...new Set(rows.map(({ variant }) => variant))].map((variant) => {
    const own = rows.filter((row) => row.variant === variant);
    const hasStatic = own.some(({ staticStreams }) => staticStreams.groups > 0);
    const hasDirect = own.some(({ direct }) => direct.groups > 0);
    const header = [
      variant === '' ? 'Operation' : `With ${variant}`,
      'Headgate',
      ...(hasDirect ? ['Direct mode'] : []),
      ...['Kafka, streams', 'Kafka, classic', 'Ratio'],
      ...(hasStatic ? ['Kafka, static members'] : []),
    ];
    const lines = own.map((row) => [
      row.operation,
      formatCell(row.headgate) + formatRange(row.headgate),
      ...(hasDirect ? [formatCell(row.direct)] : []),
      ...[row.streams, row.classic].map(formatCell),
      formatNumber(ratioOf(row), 2),
      ...(hasStatic ? [formatCell(row.staticStreams)] : []),
    ]);
    return markdownTable(header, lines);
  });
  const text = tables.join('\n');
  return text.includes('†') ? `${text}\n${UNBALANCED_NOTE}\n` : text;
}

export function formatTitle({ operation, variant }: Row): string {
  return variant === '' ? operation : `${operation} (${variant})`;
}

/** Formats the pause per moved task, for the rows whose input is fast enough to show it. */
export function formatHandovers(rows: readonly Row[]): string {
  const lines = rows.flatMap((row) =>
    [['Headgate', row.headgate] as const, ['Direct mode', row.direct] as const, ...row.releases]
      .flatMap(([name, { handovers }]) => (handovers === undefined ? [] : { name, ...handovers }))
      .map(({ name, count, medianS, longestS }) => [
        formatTitle(row),
        name,
        `${count}`,
        ...[medianS, longestS].map((value) => `${formatNumber(value, 2)} s`),
      ]),
  );
  const header = ['Operation', 'On', 'Handovers', 'Median pause', 'Longest pause'];
  return lines.length === 0 ? '' : markdownTable(header, lines);
}

export function markdownTable(
  header: readonly string[],
  lines: readonly (readonly string[])[],
): string {
  const format = (cells: readonly string[]) => `| ${cells.join(' | ')} |\n`;
  return `${format(header)}|---${'|--:'.repeat(header.length - 1)}|\n${lines.map(format).join('')}`;
}
