import { useContext, useEffect, useMemo, useState } from 'preact/hooks';
import { ConnectionStatus } from '../api/live-updates.ts';
import { formatAge } from '../lib/format.ts';

type Props = { readonly sinceMs: number | null; readonly nowMs: number };

/** Shows how long a group has been in its state, based on the server's clock. */
export function StateAge({ sinceMs, nowMs }: Props) {
  const isLive = useContext(ConnectionStatus) === 'live';
  const receivedAtMs = useMemo(Date.now, [nowMs]);
  const [tickAtMs, setTickAtMs] = useState(0);
  useEffect(() => {
    if (!isLive) return;
    const timer = setInterval(() => setTickAtMs(Date.now()), 1_000);
    return () => clearInterval(timer);
  }, [isLive]);
  if (sinceMs === null) return <span class="muted">Since startup</span>;
  return <span>{formatAge(nowMs - sinceMs + Math.max(0, tickAtMs - receivedAtMs))}</span>;
}
