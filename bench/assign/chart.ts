// Draws the time of an assignment against the size of the group, on logarithmic axes.

import { formatNumber } from '../../src/lib/format.ts';
import { CARD, drawCard, drawLegendEntry, text } from '../lib/svg.ts';
import { parseCaseName, SCENARIO_LABELS } from './cases.ts';
import type { AssignRow } from './report.ts';

/** The size on the horizontal axis. */
export type SizeAxis = 'members' | 'tasks';

type Point = { readonly scenario: string; readonly size: number; readonly ms: number };
type Series = { readonly key: string; readonly label: string; readonly points: readonly Point[] };
/** `fractionOf` is 0 at the first tick and 1 at the last. */
type Scale = { readonly ticks: readonly number[]; readonly fractionOf: (value: number) => number };

const HEIGHT = 480;
const PLOT = { left: 92, width: 310, pitch: 408, top: 136, height: 250 };
const LEGEND_PITCH = 140;
const US_PER_MS = 1_000;
const CUSTOM_STYLES = ['#8957e5', '#db61a2', '#1b9aaa', '#9e6a03'].map(
  (color, index) => `.custom${index}{color:${color}}`,
);
const STYLES = {
  light:
    '.series{fill:currentColor}polyline{fill:none;stroke:currentColor;stroke-width:2}' +
    '.highly_available{color:#0969da}.sticky{color:#bc4c00}.balanced{color:#1a7f37}.kafka{color:#59636e}' +
    CUSTOM_STYLES.join(''),
  dark: '.highly_available{color:#4493f8}.sticky{color:#f0883e}.balanced{color:#3fb950}.kafka{color:#b7bdc8}',
};

/** Draws one panel for each scenario, with one line for each assignor. */
export function drawChart(rows: readonly AssignRow[], axis: SizeAxis, caption: string): string {
  const assignors = new Set(rows.map(({ cell }) => parseCaseName(cell).assignor));
  const series: Series[] = [
    ...[...assignors].map((label, index) => {
      const own = rows.filter(({ cell }) => parseCaseName(cell).assignor === label);
      // The name of a custom assignor need not be a valid or unused class name.
      const key = own[0]?.isCustom ? `custom${index % CUSTOM_STYLES.length}` : label;
      return { key, label, points: pointsOf(own, axis, 'wholeUs') };
    }),
    {
      key: 'kafka',
      label: "Kafka's sticky, assignor only",
      points: pointsOf(rows, axis, 'kafkaUs'),
    },
  ].filter(({ points }) => points.length > 0);
  const points = series.flatMap((line) => line.points);
  const sizes = logScale(points.map(({ size }) => size));
  const times = logScale(points.map(({ ms }) => ms));
  const panels = (['full', 'incremental'] as const).flatMap((scenario, index) => {
    const left = PLOT.left + index * PLOT.pitch;
    const xOf = (size: number) => Math.round(left + PLOT.width * sizes.fractionOf(size));
    const yOf = (ms: number) => Math.round(PLOT.top + PLOT.height * (1 - times.fractionOf(ms)));
    const bottom = PLOT.top + PLOT.height;
    return [
      text(left, PLOT.top - 14, SCENARIO_LABELS[scenario], 'font-size="14" font-weight="bold"'),
      ...times.ticks.flatMap((ms) => [
        `<path d="M${left} ${yOf(ms)}h${PLOT.width}"/>`,
        text(left - 8, yOf(ms) + 4, `${formatNumber(ms)} ms`, 'class="note" text-anchor="end"'),
      ]),
      ...sizes.ticks.flatMap((size) => [
        `<path d="M${xOf(size)} ${PLOT.top}V${bottom}"/>`,
        text(xOf(size), bottom + 20, formatNumber(size), 'class="note" text-anchor="middle"'),
      ]),
      text(left + PLOT.width / 2, bottom + 42, describeAxis(rows, axis), 'text-anchor="middle"'),
      ...series.flatMap(({ key, points }) => {
        const positions = points
          .filter((point) => point.scenario === scenario)
          .map(({ size, ms }) => [xOf(size), yOf(ms)]);
        return [
          `<polyline class="${key}" points="${positions.join(' ')}"/>`,
          ...positions.map(
            ([x, y]) => `<circle class="series ${key}" cx="${x}" cy="${y}" r="3.5"/>`,
          ),
        ];
      }),
    ];
  });
  const pitch = Math.min(LEGEND_PITCH, (CARD.width - 2 * CARD.margin) / series.length);
  const legend = series.flatMap(({ key, label }, index) =>
    drawLegendEntry(`series ${key}`, label, index * pitch),
  );
  return drawCard({
    title: 'Assignment time by group size',
    subtitle: `CPU time${rows.some(({ isCustom }) => isCustom) ? ' (elapsed time for a custom assignor)' : ''} of the fastest run, end to end. Both axes are logarithmic. Lower is better.`,
    caption,
    height: HEIGHT,
    styles: STYLES,
    elements: [...legend, ...panels],
  });
}

function pointsOf(
  rows: readonly AssignRow[],
  axis: SizeAxis,
  time: 'wholeUs' | 'kafkaUs',
): Point[] {
  return rows
    .map((row) => ({
      scenario: parseCaseName(row.cell).scenario,
      size: row[axis],
      ms: (row[time] ?? 0) / US_PER_MS,
    }))
    .filter(({ ms }) => ms > 0)
    .sort((a, b) => a.size - b.size);
}

/** Names the axis, and gives the other size, such as "tasks (10 to 100 members)". */
function describeAxis(rows: readonly AssignRow[], axis: SizeAxis): string {
  const other = axis === 'tasks' ? 'members' : 'tasks';
  const values = rows.map((row) => row[other]);
  const range = new Set([Math.min(...values), Math.max(...values)]);
  return `${axis} (${other}: ${[...range].map(formatNumber).join(' to ')})`;
}

/** The ticks are the powers of ten around the values, and their multiples by 2 and 5 if few. */
function logScale(values: readonly number[]): Scale {
  const [min, max] = [Math.min(...values), Math.max(...values)];
  const steps = max / min <= 20 ? [1, 2, 5] : [1];
  const candidates: number[] = [];
  for (let power = Math.floor(Math.log10(min)); power <= Math.log10(max) + 1; power++) {
    candidates.push(...steps.map((step) => Number(`${step}e${power}`)));
  }
  const first = candidates.findLast((tick) => tick <= min) ?? min;
  const last = candidates.find((tick) => tick >= max && tick > first) ?? max;
  return {
    ticks: candidates.filter((tick) => tick >= first && tick <= last),
    fractionOf: (value) => Math.log(value / first) / Math.log(last / first),
  };
}
