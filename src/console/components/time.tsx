import { formatTime } from '../lib/format.ts';

export function Time({ atMs }: { readonly atMs: number }) {
  const utc = new Date(atMs).toISOString();
  return (
    <time dateTime={utc} title={utc}>
      {formatTime(atMs)}
    </time>
  );
}
