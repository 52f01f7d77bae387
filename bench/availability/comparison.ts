// Sets the arms of each operation side by side, and compares Headgate with the best of Kafka's.

import { LAST_RELEASE } from '../../test/support/released-build.ts';
import { formatNumber } from '../lib/output.ts';
import {
  type Case,
  COORDINATORS,
  type Coordinator,
  isPatient,
  scenarioOf,
  workloadOf,
} from './case.ts';
import {
  applicationOf,
  type Cell,
  cellOf,
  type Entry,
  entriesOf,
  formatCell,
  formatTitle,
  markdownTable,
  OPERATIONS,
  type Outcome,
  rankOf,
  settingsOf,
  tuningOf,
  UNBALANCED_NOTE,
} from './table.ts';

export type Arm = Cell & { readonly name: string; readonly spec: Case };

/** The arms that performed one operation on one application, in one run. */
export type Comparison = {
  readonly operation: string;
  /** How the application differs from the default one. Empty if it does not. */
  readonly variant: string;
  readonly arms: readonly Arm[];
  /** The arm of Kafka that paused least, whatever its settings and standbys. */
  readonly baseline: Arm | undefined;
};

const COORDINATOR_NAMES: Readonly<Record<Coordinator, string>> = {
  'kafka-streams': 'Kafka, streams protocol',
  'kafka-classic': 'Kafka, classic protocol',
  headgate: 'Headgate',
};

/** Names the coordinator and every setting in which an arm differs from the defaults. */
export function nameOf(spec: Case): string {
  const { coordinator, isTuned, standbys, drain } = spec;
  const tuned = tuningOf(spec);
  const settings = [
    isTuned && 'tuned',
    standbys !== (tuned?.standbys ?? 0) && (standbys === 1 ? 'a standby' : `${standbys} standbys`),
    spec.leaves !== tuned?.leaves && `${spec.leaves ? 'a' : 'no'} leave on close`,
    spec.isStatic && 'static members',
    ...settingsOf(spec),
  ].filter(Boolean);
  return [
    COORDINATOR_NAMES[coordinator] + (spec.isReleased ? ` ${LAST_RELEASE}` : ''),
    spec.isDirect && 'direct mode',
    settings.join(', ') || 'defaults',
    isPatient(spec) && 'waiting for balance',
    spec.plan.isDeployment && deploymentOf(spec),
    drain && (drain === 'active-only' ? 'with a drain of active tasks' : 'with a drain'),
  ]
    .filter(Boolean)
    .join(', ');
}

/** Names the waits in which an arm differs from its example Deployment. */
function deploymentOf({ example, minReadyS, drainTimeoutS }: Case): string {
  return [
    'in a Deployment',
    minReadyS !== example.minReadyS && `ready=${minReadyS}`,
    drainTimeoutS !== example.drainTimeoutS && `timeout=${drainTimeoutS}`,
  ]
    .filter(Boolean)
    .join(', ');
}

/** Returns the comparisons of several runs. One comparison never mixes figures of different runs. */
export function comparisonsOf(runs: readonly (readonly Outcome[])[]): Comparison[] {
  return runs
    .flatMap((outcomes) => groupBy(entriesOf(outcomes), workloadOf))
    .sort(
      ([a], [b]) =>
        applicationOf(a.spec).localeCompare(applicationOf(b.spec), 'en') ||
        rankOf(a.spec) - rankOf(b.spec),
    )
    .flatMap(separateStaticMembers)
    .map(({ entries, suffix }) => {
      const [{ spec }] = entries;
      const arms = groupBy(entries, nameOf)
        .map((own) => ({ ...cellOf(own), name: nameOf(own[0].spec), spec: own[0].spec }))
        .sort(compareArms);
      const baseline = leastPaused(arms.filter((arm) => arm.spec.coordinator !== 'headgate'));
      const operation = (OPERATIONS[scenarioOf(spec)] ?? spec.scenario) + suffix;
      return { operation, variant: applicationOf(spec), arms, baseline };
    });
}

/** Returns the first of the arms that paused least, or undefined if none has a result. */
export function leastPaused(arms: readonly Arm[], figure: Figure = 'pauseTaskS'): Arm | undefined {
  return arms
    .filter((arm) => arm[figure] !== undefined)
    .sort((a, b) => (a[figure] ?? 0) - (b[figure] ?? 0))[0];
}

/** If Headgate ran with both kinds of members, each kind is compared with the same kind on Kafka. */
function separateStaticMembers(
  entries: [Entry, ...Entry[]],
): { entries: [Entry, ...Entry[]]; suffix: string }[] {
  const suffixOf = ({ isStatic }: Case) => (isStatic ? ', static members' : '');
  const own = entries.filter(({ spec }) => spec.coordinator === 'headgate');
  if (groupBy(own, suffixOf).length < 2) return [{ entries, suffix: '' }];
  return groupBy(entries, suffixOf)
    .map((kind) => ({ entries: kind, suffix: suffixOf(kind[0].spec) }))
    .sort((a, b) => a.suffix.length - b.suffix.length);
}

function groupBy(entries: readonly Entry[], keyOf: (spec: Case) => string): [Entry, ...Entry[]][] {
  const groups = new Map<string, [Entry, ...Entry[]]>();
  for (const entry of entries) {
    const key = keyOf(entry.spec);
    groups.set(key, [...(groups.get(key) ?? []), entry]);
  }
  return [...groups.values()];
}

/** Kafka comes first, then Headgate without a drain, and each goes from the defaults to the tuned arm. */
function compareArms(a: Arm, b: Arm): number {
  const order = ({ spec }: Arm) => [
    COORDINATORS.indexOf(spec.coordinator),
    Number(spec.drain !== undefined),
    Number(spec.isTuned),
    spec.standbys,
    Number(isPatient(spec)),
  ];
  const other = order(b);
  const differences = order(a).map((value, index) => value - (other[index] ?? 0));
  return differences.find((difference) => difference !== 0) ?? a.name.localeCompare(b.name, 'en');
}

/** The measures without a threshold. The results of earlier versions of the benchmark lack them. */
const SUMS = [
  { figure: 'delayTaskS', title: 'Sum of delays' },
  { figure: 'movedPauseTaskS', title: 'Sum of moves' },
] as const;

/** The medians of the groups' longest pauses. */
const LONGEST_PAUSES = [
  { figure: 'longestPauseS', title: "A group's longest pause" },
  { figure: 'longestProtectedPauseS', title: 'With a surviving replica' },
] as const;

type Figure = 'pauseTaskS' | 'replicaRecords' | (typeof SUMS)[number]['figure'];

/** Returns the arm of Kafka with which a figure is compared. Each measure of pauses has its own best arm. */
function baselineOf({ arms, baseline }: Comparison, figure: Figure): Arm | undefined {
  if (!SUMS.some((sum) => sum.figure === figure)) return baseline;
  return leastPaused(
    arms.filter(({ spec }) => spec.coordinator !== 'headgate'),
    figure,
  );
}

/** Returns a figure of a Headgate arm relative to that of the baseline, if the latter is positive. */
export function ratioOf(
  arm: Arm,
  comparison: Comparison,
  figure: Figure = 'pauseTaskS',
): number | undefined {
  const [own, reference] = [arm[figure], baselineOf(comparison, figure)?.[figure] ?? 0];
  if (arm.spec.coordinator !== 'headgate' || own === undefined) return undefined;
  return reference > 0 ? own / reference : undefined;
}

export function formatSeconds(value: number | undefined, decimals = 0): string {
  return value === undefined ? '-' : `${formatNumber(value, decimals)} s`;
}

function formatRange({ range }: Cell): string {
  if (range === undefined || range[0] === range[1]) return '';
  return ` (${range.map((value) => formatNumber(value)).join(' to ')})`;
}

/** Formats one Markdown table for each comparison. */
export function formatComparisons(comparisons: readonly Comparison[]): string {
  const tables = comparisons.map((comparison) => {
    const hasReplicas = comparison.arms.some(({ replicaRecords }) => replicaRecords);
    const sums = SUMS.filter(({ figure }) =>
      comparison.arms.some((arm) => arm[figure] !== undefined),
    );
    const longestPauses = LONGEST_PAUSES.filter(({ figure }) =>
      comparison.arms.some((arm) => arm[figure] !== undefined),
    );
    const ratio = (arm: Arm, figure: Figure) =>
      arm === baselineOf(comparison, figure)
        ? 'baseline'
        : formatNumber(ratioOf(arm, comparison, figure), 2);
    const header = [
      ...[formatTitle(comparison), 'Task-seconds', 'Ratio'],
      ...sums.flatMap(({ title }) => [title, 'Ratio']),
      ...longestPauses.map(({ title }) => title),
      ...['Median pause', 'Longest pause', 'Duration', 'Balanced after'],
      ...(hasReplicas ? ['Replica records', 'Ratio'] : []),
    ];
    const lines = comparison.arms.map((arm) => [
      arm.name,
      formatCell(arm) + formatRange(arm),
      ratio(arm, 'pauseTaskS'),
      ...sums.flatMap(({ figure }) => [formatSeconds(arm[figure], 1), ratio(arm, figure)]),
      ...longestPauses.map(({ figure }) => formatSeconds(arm[figure], 1)),
      ...[arm.moves?.medianS, arm.moves?.longestS].map((value) => formatSeconds(value, 2)),
      ...[arm.operationS, arm.balancedS].map((value) => formatSeconds(value)),
      ...(hasReplicas ? [formatNumber(arm.replicaRecords), ratio(arm, 'replicaRecords')] : []),
    ]);
    return markdownTable(header, lines);
  });
  const text = tables.join('\n');
  return text.includes('†') ? `${text}\n${UNBALANCED_NOTE}\n` : text;
}
