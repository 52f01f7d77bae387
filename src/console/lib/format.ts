import { formatNumber } from '../../lib/format.ts';

export {
  formatAge,
  formatBehind,
  formatCount,
  formatDuration,
  formatNumber,
} from '../../lib/format.ts';

/** Orders ids by the numbers in them, so that `0_2` precedes `0_10`. */
export const compareNaturally = new Intl.Collator('en-US', { numeric: true }).compare;

/** Formats a local time, with the date unless it is today. */
export function formatTime(atMs: number): string {
  const date = new Date(atMs);
  const time = date.toLocaleTimeString('en-GB');
  if (date.toDateString() === new Date().toDateString()) return time;
  return `${date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })} ${time}`;
}

export function formatRate(perSecond: number): string {
  if (perSecond > 0 && perSecond < 0.1) return '<0.1/s';
  return `${formatNumber(perSecond < 10 ? Number(perSecond.toFixed(1)) : Math.round(perSecond))}/s`;
}
