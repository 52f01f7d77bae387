import type { LagResponse } from '../../lag/types.ts';
import { formatAge, formatNumber } from '../../lib/format.ts';

const HEIGHT = 4;
const WIDTH_MAX = 64;
const POINT_WIDTH_MAX = 6;
const EIGHTHS = ' ▁▂▃▄▅▆▇█';

/** Draws the lag's history as bars. Returns '' if there are too few points, or none with a lag. */
export function formatLagChart({ history, nowMs }: Pick<LagResponse, 'history' | 'nowMs'>): string {
  const points = history.slice(-WIDTH_MAX);
  const peak = Math.max(0, ...points.map(({ records }) => records ?? 0));
  const [first, second] = points;
  if (first === undefined || second === undefined || peak === 0) return '';
  const pointWidth = Math.min(POINT_WIDTH_MAX, Math.floor(WIDTH_MAX / points.length));
  const draw = (cell: (records: number | null) => string) =>
    points.map(({ records }) => cell(records).repeat(pointWidth)).join('');
  const top = formatNumber(peak);
  const label = (text: string) => text.padStart(top.length);
  const bars = Array.from({ length: HEIGHT }, (_, row) => {
    const cells = draw((records) => {
      // Rounding up keeps a small lag distinct from none.
      const eighths = Math.ceil(((records ?? 0) / peak) * HEIGHT * 8) - (HEIGHT - 1 - row) * 8;
      return EIGHTHS.charAt(Math.min(8, Math.max(0, eighths)));
    });
    return `${label(row === 0 ? top : '')} │${cells}`;
  });
  const start = `${formatAge(nowMs - first.atMs)} ago `;
  const legend = points.some(({ records }) => records === null) ? '  (? is unknown)' : '';
  return [
    ...bars,
    `${label('0')} └${draw((records) => (records === null ? '?' : '─'))}`,
    `${label('')}  ${start.padEnd(points.length * pointWidth - 'now'.length)}now${legend}`,
  ]
    .map((line) => `${line.trimEnd()}\n`)
    .join('');
}
