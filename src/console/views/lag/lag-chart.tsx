import { useState } from 'preact/hooks';
import type { LagResponse } from '../../../lag/types.ts';
import { formatCount } from '../../lib/format.ts';
import { useWidth } from '../../lib/use-width.ts';

type Point = LagResponse['history'][number];
type KnownPoint = Point & { readonly records: number };

const MINUTE_MS = 60_000;
const SPAN_MIN_MS = 10 * MINUTE_MS;
/** Points that are further apart are not joined, because samples are missing between them. */
const JOIN_MAX_MS = 2.5 * MINUTE_MS;
const PLOT = { left: 56, right: 24, top: 10, bottom: 180 };
const HEIGHT = 208;
const TIME_LABEL_WIDTH = 64;
const COMPACT = new Intl.NumberFormat('en-US', { notation: 'compact', maximumFractionDigits: 1 });

/** Draws lag over time. The pointer or the arrow keys select the point that the caption shows. */
export function LagChart({ lag }: { readonly lag: LagResponse }) {
  const [container, width] = useWidth<HTMLDivElement>();
  const [selectedAtMs, setSelectedAtMs] = useState<number>();
  const points = pointsOf(lag);
  const endMs = Math.max(lag.nowMs, points.at(-1)?.atMs ?? 0);
  const startMs = Math.min(endMs - SPAN_MIN_MS, points[0]?.atMs ?? endMs);
  const right = Math.max(PLOT.left, width - PLOT.right);
  const runs = knownRuns(points);
  const peak = Math.max(0, ...points.map(({ records }) => records ?? 0));
  const ticks = recordTicks(peak);
  const x = (atMs: number) =>
    PLOT.left + ((atMs - startMs) / (endMs - startMs)) * (right - PLOT.left);
  const y = (records: number) =>
    PLOT.bottom - (records / (ticks.at(-1) ?? 1)) * (PLOT.bottom - PLOT.top);
  const selected = points.find(({ atMs }) => atMs === selectedAtMs) ?? points.at(-1);
  const index = selected ? points.indexOf(selected) : 0;
  const caption = selected ? describe(selected) : 'No samples yet';

  function onPointerMove({ clientX }: PointerEvent): void {
    const offset = clientX - (container.current?.getBoundingClientRect().x ?? 0);
    const distance = ({ atMs }: Point) => Math.abs(x(atMs) - offset);
    setSelectedAtMs(points.toSorted((a, b) => distance(a) - distance(b))[0]?.atMs);
  }

  function onKeyDown(event: KeyboardEvent): void {
    const targets = {
      ArrowLeft: index - 1,
      ArrowRight: index + 1,
      Home: 0,
      End: points.length - 1,
    };
    const point = points[targets[event.key as keyof typeof targets]];
    if (point === undefined) return;
    event.preventDefault();
    setSelectedAtMs(point.atMs);
  }

  return (
    <div
      ref={container}
      class="lag-chart"
      role="slider"
      tabIndex={0}
      aria-label={`Lag over time${runs.length > 0 ? `, at most ${formatCount(peak, 'record')}` : ''}`}
      aria-valuemin={0}
      aria-valuemax={Math.max(0, points.length - 1)}
      aria-valuenow={index}
      aria-valuetext={caption}
      onPointerMove={onPointerMove}
      onPointerLeave={() => setSelectedAtMs(undefined)}
      onKeyDown={onKeyDown}
      onBlur={() => setSelectedAtMs(undefined)}
    >
      <p>{caption}</p>
      <svg width="100%" height={HEIGHT} aria-hidden="true">
        {gapsBetween(runs, startMs, endMs, points.at(-1)).map(([fromMs, toMs]) => (
          <rect
            key={fromMs}
            class="gap"
            x={x(fromMs)}
            width={x(toMs) - x(fromMs)}
            y={PLOT.top}
            height={PLOT.bottom - PLOT.top}
          />
        ))}
        {ticks.map((records) => (
          <g key={records}>
            <line x1={PLOT.left} x2={right} y1={y(records)} y2={y(records)} />
            <text x={PLOT.left - 8} y={y(records) + 4} text-anchor="end">
              {COMPACT.format(records)}
            </text>
          </g>
        ))}
        {timeTicks(startMs, endMs, (right - PLOT.left) / TIME_LABEL_WIDTH).map((atMs) => (
          <g key={atMs}>
            <line x1={x(atMs)} x2={x(atMs)} y1={PLOT.bottom} y2={PLOT.bottom + 5} />
            <text x={x(atMs)} y={PLOT.bottom + 20} text-anchor="middle">
              {formatMinute(atMs)}
            </text>
          </g>
        ))}
        {runs.map((run) => (
          // The closing segment of no length makes a single point visible as a dot.
          <path
            key={run[0]?.atMs}
            class={run.length === 1 ? 'series single' : 'series'}
            d={`M${run.map(({ atMs, records }) => `${x(atMs)},${y(records)}`).join('L')}h0`}
          />
        ))}
        {selected && selectedAtMs !== undefined && (
          <line
            class="cursor"
            x1={x(selected.atMs)}
            x2={x(selected.atMs)}
            y1={PLOT.top}
            y2={PLOT.bottom}
          />
        )}
        {selected && selected.records !== null && (
          <circle cx={x(selected.atMs)} cy={y(selected.records)} r={4} />
        )}
      </svg>
    </div>
  );
}

/** Ends the history with the latest sample, so that the chart agrees with the figures. */
function pointsOf({ history, measuredAtMs, total }: LagResponse): readonly Point[] {
  if (measuredAtMs === null) return history;
  const earlier = history.filter(({ atMs }) => atMs < measuredAtMs);
  return [...earlier, { atMs: measuredAtMs, records: total.records }];
}

/** Splits the points into lines, which end wherever the lag is unknown. */
function knownRuns(points: readonly Point[]): readonly (readonly KnownPoint[])[] {
  const runs: KnownPoint[][] = [];
  for (const [index, { atMs, records }] of points.entries()) {
    if (records === null) continue;
    const previous = points[index - 1];
    if (!previous || previous.records === null || atMs - previous.atMs > JOIN_MAX_MS) runs.push([]);
    runs.at(-1)?.push({ atMs, records });
  }
  return runs;
}

/** Returns the periods outside the lines, except for the normal wait for the next sample. */
function gapsBetween(
  runs: ReturnType<typeof knownRuns>,
  startMs: number,
  endMs: number,
  last: Point | undefined,
): readonly (readonly [fromMs: number, toMs: number])[] {
  const isCurrent = last !== undefined && last.records !== null && endMs - last.atMs <= JOIN_MAX_MS;
  return [startMs, ...runs.map((run) => run.at(-1)?.atMs ?? startMs)]
    .map(
      (fromMs, index) => [fromMs, runs[index]?.[0]?.atMs ?? (isCurrent ? fromMs : endMs)] as const,
    )
    .filter(([fromMs, toMs]) => toMs > fromMs);
}

/** Returns up to six round numbers, from zero to at least the peak. */
function recordTicks(peak: number): readonly number[] {
  const top = Math.max(peak, 4);
  const unit = 10 ** Math.max(0, Math.floor(Math.log10(top / 5)));
  const step = unit * ([1, 2, 5].find((factor) => factor * unit * 5 >= top) ?? 10);
  return Array.from({ length: Math.ceil(top / step) + 1 }, (_, index) => index * step);
}

function timeTicks(startMs: number, endMs: number, countMax: number): readonly number[] {
  const minutes = (endMs - startMs) / MINUTE_MS;
  const stepMs = MINUTE_MS * ([1, 2, 5, 10, 15].find((step) => minutes / step <= countMax) ?? 30);
  const first = Math.ceil(startMs / stepMs);
  const length = Math.floor(endMs / stepMs) - first + 1;
  return Array.from({ length }, (_, index) => (first + index) * stepMs);
}

function formatMinute(atMs: number): string {
  return new Date(atMs).toLocaleTimeString('en-GB', { timeStyle: 'short' });
}

function describe({ atMs, records }: Point): string {
  return `${records === null ? 'Unknown' : formatCount(records, 'record')} at ${formatMinute(atMs)}`;
}
