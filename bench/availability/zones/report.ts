import { quantile } from '../../lib/quantile.ts';
import { type Arm, isBaselineOf } from './arm.ts';
import { isFlowing, LOST_INSTANCE, type TaskResult } from './measure.ts';

export type Removal = {
  readonly afterMs: number;
  readonly wasLive: boolean;
  readonly text: string;
};
export type GroupResult = {
  readonly id: string;
  readonly arm: Arm;
  readonly tasks: readonly TaskResult[];
  readonly deaths: readonly string[];
  /** The removals in Headgate's journal. The list is empty for an arm in `kafka` mode. */
  readonly removals: readonly Removal[];
};
type Tasks = readonly TaskResult[];

export const HEADINGS = [
  'Arm',
  'Sum',
  'Ratio',
  'Lost tasks',
  'Other tasks',
  'Pause',
  'Sum of each group',
  'Removals',
];

/** Returns what makes the run fail. */
export function violationsOf({ id, arm, tasks, deaths, removals }: GroupResult): readonly string[] {
  const violations = [
    ...deaths.map((error) => `a thread died: ${error}`),
    ...removals
      .filter(({ wasLive }) => wasLive)
      .map(({ text }) => `a live process was removed: ${text}`),
  ];
  if (tasks.some(({ losses }) => losses > 0)) violations.push('results were lost');
  if (arm.flags.includes('eos') && tasks.some(({ duplicates }) => duplicates > 0))
    violations.push('results were duplicated');
  if (arm.mode !== 'kafka' && !isFlowing(tasks)) violations.push('a task did not resume');
  return violations.map((text) => `${arm.name} (${id}): ${text}`);
}

/**
 * Returns a row for the floor (the delay of the input itself), and one row for each
 * arm with the medians of its groups in seconds.
 */
export function rowsOf(floor: Tasks, results: readonly GroupResult[]): readonly string[][] {
  const arms = new Map(results.map(({ arm }) => [arm.name, arm]));
  const rows = [...arms.values()].map((arm) => {
    const own = results.filter((result) => result.arm.name === arm.name);
    const baseline = results.filter((result) => isBaselineOf(arm, result.arm));
    const removals = own
      .flatMap((result) => result.removals)
      .map(({ afterMs }) => seconds(afterMs));
    return [arm.name, ...figuresOf(own, baseline), removals.join(' ') || '-'];
  });
  return [['floor', ...figuresOf([{ tasks: floor }], []), '-'], ...rows];
}

type Groups = readonly { readonly tasks: Tasks }[];

function figuresOf(groups: Groups, baseline: Groups): readonly string[] {
  const longestDelayMs = (isLost: boolean): number =>
    median(groups, (tasks) =>
      Math.max(
        0,
        ...tasks
          .filter(({ owner }) => (owner === LOST_INSTANCE) === isLost)
          .map(({ delayMs }) => delayMs),
      ),
    );
  const sumMs = median(groups, sumOfDelaysMs);
  return [
    seconds(sumMs),
    baseline.length === 0 ? '-' : (sumMs / median(baseline, sumOfDelaysMs)).toFixed(2),
    seconds(longestDelayMs(true)),
    seconds(longestDelayMs(false)),
    seconds(median(groups, (tasks) => Math.max(...tasks.map(({ pauseMs }) => pauseMs)))),
    groups
      .map(({ tasks }) => `${isFlowing(tasks) ? '' : '>'}${seconds(sumOfDelaysMs(tasks))}`)
      .join(' '),
  ];
}

function median(groups: Groups, figure: (tasks: Tasks) => number): number {
  return quantile(
    groups.map(({ tasks }) => figure(tasks)),
    0.5,
  );
}

function sumOfDelaysMs(tasks: Tasks): number {
  return tasks.reduce((sum, { delayMs }) => sum + delayMs, 0);
}

function seconds(ms: number): string {
  return (ms / 1_000).toFixed(1);
}
