// Reduces the groups of each arm to one set of figures, and names the operations.

import { formatNumber } from '../lib/output.ts';
import type { CaseResult } from './application.ts';
import { type Case, DEFAULT_RATE, parseCase } from './case.ts';
import { longest, median } from './measurement.ts';

export type Outcome = Pick<CaseResult, 'scenario' | 'arm' | 'pauseTaskS' | 'balancedS'> & {
  readonly error?: string | undefined;
  /** Absent from the results of earlier versions of the benchmark. */
  readonly unmovedPauseTaskS?: number;
  readonly movedPauseTaskS?: number;
  readonly delayTaskS?: number;
  readonly longestPauseS?: number;
  readonly longestProtectedPauseS?: number | null;
  readonly handovers?: readonly { readonly seconds: number }[];
  readonly movedPauses?: readonly { readonly seconds: number }[];
  readonly operationS?: number | null;
  readonly restored?: { readonly replica: number };
};

export type Pauses = {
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
  readonly movedPauseTaskS: number | undefined;
  readonly delayTaskS: number | undefined;
  readonly longestPauseS: number | undefined;
  /** The same for the tasks of failed instances that had a caught-up replica elsewhere. */
  readonly longestProtectedPauseS: number | undefined;
  /** The handovers of all those groups. Undefined without any, or if the input is too slow to time them. */
  readonly handovers: Pauses | undefined;
  /** The same for every move, including those after a stop or a crash. */
  readonly moves: Pauses | undefined;
  /** Undefined unless all those groups completed the operation. */
  readonly operationS: number | undefined;
  /** Undefined unless all those groups ended balanced. */
  readonly balancedS: number | undefined;
  /** The records restored for standbys and warm-ups. */
  readonly replicaRecords: number | undefined;
  readonly counted: number;
  readonly groups: number;
};

export type Row = {
  readonly operation: string;
  /** How the application differs from the default one. Empty if it does not. */
  readonly variant: string;
  readonly headgate: Cell;
  /** The same case in direct mode. */
  readonly direct: Cell;
  /** The same case on the last release. */
  readonly released: Cell;
};

/** A pause starts with the first input that waits, so this rate understates it by at most 100 ms. */
const HANDOVER_RATE_MIN = 10;

export type Entry = Outcome & { readonly spec: Case };

/** In the order of the table. */
export const OPERATIONS: Readonly<Record<string, string>> = {
  'scale-out': 'Scale-out',
  'scale-in': 'Scale-in',
  replace: 'Replacement of one instance',
  surge: 'Surge deployment',
  'patient-surge': 'Patient surge',
  deployment: 'Kubernetes Deployment',
  'large-deployment': 'Kubernetes Deployment of ten instances',
  'rolling-restart': 'Rolling restart',
  kill: 'Crash',
  freeze: 'Frozen process',
  'large-freeze': 'One of ten processes frozen',
  'large-host-failure': 'Three of ten processes frozen',
  'freeze-and-replace': 'Frozen process and its replacement',
  'freeze-and-thaw': 'Temporary freeze',
  'repeated-freezes': 'Repeated freezes',
  'kill-and-restart': 'Crash and restart',
  'kill-and-return': 'Crash and late restart',
  'crash-loop': 'Crash loop',
  'kill-in-transaction': 'Crash inside a transaction',
  'kill-during-scale-out': 'Crash during a scale-out',
  skew: 'Skewed input',
};
export const UNBALANCED_NOTE = '† Not balanced when the measurement ended.';

/** Returns the cases of a run that performed an operation. */
export function entriesOf(outcomes: readonly Outcome[]): Entry[] {
  return outcomes
    .filter(({ scenario }) => Object.hasOwn(OPERATIONS, scenario))
    .map((outcome) => ({ ...outcome, spec: parseCase(`${outcome.scenario}:${outcome.arm}`) }));
}

export const rankOf = ({ scenario }: Case): number => Object.keys(OPERATIONS).indexOf(scenario);

/** Returns the rows of several runs. A row never mixes figures of different runs. */
export function rowsOf(runs: readonly (readonly Outcome[])[]): Row[] {
  const rows = runs.flatMap((outcomes) => {
    const entries = entriesOf(outcomes).filter(({ spec }) => spec.coordinator === 'headgate');
    const headgate = entries.filter(({ spec }) => !spec.isReleased);
    const specs = new Map(headgate.map(({ spec }) => [titleOf(spec), spec]));
    return [...specs].map(([title, spec]) => {
      const own = headgate.filter((entry) => titleOf(entry.spec) === title);
      const released = entries.filter(
        (entry) => entry.spec.isReleased && titleOf(entry.spec) === title,
      );
      return {
        spec,
        released: cellOf(released),
        operation: operationOf(spec),
        variant: variantOf(spec),
        headgate: cellOf(own.filter((entry) => !entry.spec.isDirect)),
        direct: cellOf(own.filter((entry) => entry.spec.isDirect)),
      };
    });
  });
  return rows
    .sort(
      (a, b) =>
        a.variant.localeCompare(b.variant, 'en') ||
        rankOf(a.spec) - rankOf(b.spec) ||
        Number(!a.spec.drain) - Number(!b.spec.drain) ||
        a.spec.standbys - b.spec.standbys,
    )
    .map(({ spec: _, ...row }) => row);
}

const titleOf = (spec: Case) => `${operationOf(spec)}; ${variantOf(spec)}`;

/** Returns the case with no other setting than `tuned=true`, or undefined if it is not tuned. */
export function tuningOf({ scenario, coordinator, isTuned }: Case): Case | undefined {
  return isTuned ? parseCase(`${scenario}:${coordinator}+tuned=true`) : undefined;
}

/** Returns the settings of an arm that have no shorthand and are not part of its tuning, as `KEY=VALUE`. */
export function settingsOf(spec: Case): string[] {
  const tuned = tuningOf(spec);
  const implied = tuned === undefined ? [] : allSettingsOf(tuned);
  return allSettingsOf(spec).filter((setting) => !implied.includes(setting));
}

function allSettingsOf({ groupConfig, properties, headgateSettings }: Case): string[] {
  return [groupConfig, properties, headgateSettings].flatMap((settings) =>
    Object.entries(settings).map((entry) => entry.join('=')),
  );
}

function operationOf({ scenario, standbys, drain }: Case): string {
  return [
    OPERATIONS[scenario],
    standbys > 0 && (standbys === 1 ? 'one standby' : `${standbys} standbys`),
    drain && (drain === 'active-only' ? 'with a drain of active tasks' : 'with a drain'),
  ]
    .filter(Boolean)
    .join(', ');
}

/** Says how the application differs from the default one. Empty if it does not. */
export function applicationOf(spec: Case): string {
  return [
    spec.threads > 1 && `${spec.threads} threads`,
    spec.subtopologies > 1 && `${spec.subtopologies} subtopologies`,
    spec.repartitions && 'a repartition topic',
    spec.exactlyOnce && 'exactly-once',
    spec.inMemory && 'in-memory stores',
    spec.isStateless && 'stateless',
    spec.records !== undefined && `${formatNumber(spec.records)} records of state per task`,
    spec.keys !== undefined && `compacted to ${formatNumber(spec.keys)} keys`,
    spec.valueBytes !== undefined && `values of ${formatNumber(spec.valueBytes)} bytes`,
    spec.restoresAtFullSpeed && 'restoration at full speed',
    spec.bulkRate > 0 && `${spec.bulkRate} bulk records per second`,
    spec.rate !== DEFAULT_RATE && `${spec.rate} records per second`,
  ]
    .filter(Boolean)
    .join(', ');
}

function variantOf(spec: Case): string {
  const arm = [
    spec.isTuned && 'tuned',
    spec.isStatic && 'static members',
    spec.leaves !== undefined && `leave=${spec.leaves}`,
  ];
  return [applicationOf(spec), ...arm, ...settingsOf(spec)].filter(Boolean).join(', ');
}

/** A Kafka group counts even if it is not balanced, because finishing could only add pauses. */
export function cellOf(entries: readonly Entry[]): Cell {
  const counted = entries.filter(
    ({ error, balancedS, spec }) =>
      error === undefined && (balancedS !== null || spec.coordinator !== 'headgate'),
  );
  const pauses = counted.map(({ pauseTaskS }) => pauseTaskS);
  return {
    pauseTaskS: median(pauses),
    range: pauses.length > 1 ? [Math.min(...pauses), Math.max(...pauses)] : undefined,
    unmovedPauseTaskS: median(counted.flatMap(({ unmovedPauseTaskS }) => unmovedPauseTaskS ?? [])),
    movedPauseTaskS: medianOfAll(counted.map(({ movedPauseTaskS }) => movedPauseTaskS)),
    delayTaskS: medianOfAll(counted.map(({ delayTaskS }) => delayTaskS)),
    longestPauseS: medianOfAll(counted.map((entry) => entry.longestPauseS)),
    longestProtectedPauseS: medianOfAll(counted.map((entry) => entry.longestProtectedPauseS)),
    handovers: pausesOf(counted, 'handovers'),
    moves: pausesOf(counted, 'movedPauses'),
    operationS: medianOfAll(counted.map(({ operationS }) => operationS)),
    balancedS: medianOfAll(counted.map(({ balancedS }) => balancedS)),
    replicaRecords: medianOfAll(counted.map(({ restored }) => restored?.replica)),
    counted: counted.length,
    groups: entries.length,
  };
}

function medianOfAll(values: readonly (number | null | undefined)[]): number | undefined {
  return values.every((value) => typeof value === 'number') ? median(values) : undefined;
}

function pausesOf(entries: readonly Entry[], key: 'handovers' | 'movedPauses'): Pauses | undefined {
  const pauses = entries
    .filter(({ spec }) => spec.rate >= HANDOVER_RATE_MIN)
    .flatMap((entry) => entry[key]?.map(({ seconds }) => seconds) ?? []);
  const [medianS, longestS] = [median(pauses), longest(pauses)];
  if (medianS === undefined || longestS === undefined) return undefined;
  return { count: pauses.length, medianS, longestS };
}

export function formatCell({ pauseTaskS, counted, groups, balancedS }: Cell): string {
  if (groups === 0) return '-';
  if (pauseTaskS === undefined) return 'no result';
  const share = counted < groups ? ` (${counted} of ${groups} groups)` : '';
  return `${formatNumber(pauseTaskS)}${balancedS === undefined ? '†' : ''}${share}`;
}

export function formatTitle({ operation, variant }: Pick<Row, 'operation' | 'variant'>): string {
  return variant === '' ? operation : `${operation} (${variant})`;
}

export function markdownTable(
  header: readonly string[],
  lines: readonly (readonly string[])[],
): string {
  const format = (cells: readonly string[]) => `| ${cells.join(' | ')} |\n`;
  return `${format(header)}|---${'|--:'.repeat(header.length - 1)}|\n${lines.map(format).join('')}`;
}
