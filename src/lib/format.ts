/** Number and duration formats that the console, the command line and the diagnosis share. */

const NUMBER = new Intl.NumberFormat('en-US');

export function formatNumber(value: number): string {
  return NUMBER.format(value);
}

export function formatCount(count: number, singular: string, plural = `${singular}s`): string {
  return `${formatNumber(count)} ${count === 1 ? singular : plural}`;
}

/** Formats a duration in at most two units, with a resolution of one second. */
export function formatAge(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1_000));
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  if (minutes === 0) return `${seconds} s`;
  if (hours === 0) return `${minutes} min ${seconds % 60} s`;
  return hours < 24
    ? `${hours} h ${minutes % 60} min`
    : `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/** Like {@link formatAge}, with a finer resolution below ten seconds. */
export function formatDuration(ms: number): string {
  if (ms < 1_000) return `${Math.max(0, Math.round(ms))} ms`;
  return ms < 10_000 ? `${(ms / 1_000).toFixed(1)} s` : formatAge(ms);
}

/** Formats the duration of a rebalance or of its phases, in every list and step alike. */
export function formatRebalanceDuration(ms: number): string {
  if (ms < 1_000 || ms >= 60_000) return formatDuration(ms);
  return `${Number((ms / 1_000).toFixed(1))} s`;
}

/** Formats a time behind, such as "12 s" or "at least 12 s". */
export function formatBehind(ms: number, isLowerBound: boolean | undefined): string {
  return `${isLowerBound ? 'at least ' : ''}${formatAge(ms)}`;
}

/** Removes the slash that Kafka puts before a client's address, as in `/10.0.0.1`. */
export function hostAddress(clientHost: string): string {
  return clientHost.replace(/^\//, '');
}
