// The results of `node bench/checkout/compare.ts`, as JSON and as a Markdown table.

import { formatNumber } from '../../lib/output.ts';

/** One quantity, measured for Headgate and for a baseline in the same run. */
export type Figure = {
  readonly row: number;
  readonly label: string;
  readonly unit: string;
  readonly better: 'lower' | 'higher';
  readonly headgate: number;
  readonly baselineName: string;
  readonly baseline: number;
};

export type Report = {
  readonly machine: string;
  /** Whether the workloads were reduced, in which case the figures only show that the command works. */
  readonly quick: boolean;
  readonly figures: readonly Figure[];
};

/** Returns undefined if a value was too small to measure. */
export function ratioOf({ headgate, baseline }: Figure): number | undefined {
  return headgate > 0 && baseline > 0 ? headgate / baseline : undefined;
}

export function captionOf({ machine, quick }: Report): string {
  return quick ? `${machine}; reduced workloads, not representative` : machine;
}

export function formatTable(report: Report): string {
  const lines = report.figures.map((figure) => {
    const { row, label, unit, better, headgate, baselineName, baseline } = figure;
    const withUnit = (value: number) =>
      `${value.toLocaleString('en-US', { maximumSignificantDigits: 3 })} ${unit}`;
    const ratio = formatNumber(ratioOf(figure), 2);
    const cells = [row, label, withUnit(headgate), withUnit(baseline), baselineName, ratio, better];
    return `| ${cells.join(' | ')} |`;
  });
  return [
    `${captionOf(report)}\n`,
    '| Row | Measurement | Headgate | Baseline | Compared with | Ratio | Better |',
    '|--:|---|--:|--:|---|--:|---|',
    ...lines,
  ].join('\n');
}

/**
 * Reads the saved output of one or more runs, in which each report is a line of JSON. A later run of
 * a row replaces an earlier one.
 */
export function parseReports(text: string): Report {
  const reports = text
    .split('\n')
    .filter((line) => line.startsWith('{'))
    .map((line): Report => JSON.parse(line));
  if (
    reports.length === 0 ||
    !reports.every(({ figures }) => Array.isArray(figures) && figures.every(isFigure))
  ) {
    throw new Error('expected the JSON lines that bench/checkout/compare.ts prints');
  }
  const latest = new Map(
    reports.flatMap((report) => report.figures.map(({ row }) => [row, report])),
  );
  const used = [...latest.values()];
  return {
    machine: [...new Set(used.map(({ machine }) => machine))].join('; '),
    quick: used.some(({ quick }) => quick),
    figures: [...latest]
      .sort(([a], [b]) => a - b)
      .flatMap(([row, { figures }]) => figures.filter((figure) => figure.row === row)),
  };
}

function isFigure(figure: Partial<Figure> | null): boolean {
  const { row, headgate, baseline, label, unit, better, baselineName } = figure ?? {};
  return (
    [row, headgate, baseline].every(Number.isFinite) &&
    [label, unit, better, baselineName].every((value) => typeof value === 'string')
  );
}
