import type { RebalancesResponse } from '../../../admin/api/types.ts';
import { escapeLine } from '../../../lib/escape.ts';
import { formatRebalanceDuration } from '../../../lib/format.ts';
import { Time } from '../../components/time.tsx';
import { formatCount, formatTime } from '../../lib/format.ts';

/** Places the rebalances on one time axis, which makes bursts and regular patterns visible. */
export function TimeStrip({
  history: { rebalances, nowMs },
}: {
  readonly history: Pick<RebalancesResponse, 'rebalances' | 'nowMs'>;
}) {
  const startMs = rebalances[0]?.startedAtMs;
  if (startMs === undefined) return null;
  const share = (ms: number) => `${(100 * ms) / Math.max(1, nowMs - startMs)}%`;
  const totalMs = rebalances.reduce((sum, { durationMs }) => sum + durationMs, 0);
  return (
    <div class="padded">
      <div class="time-strip" role="img" aria-label="Rebalances over time">
        {rebalances.map(({ firstEpoch, startedAtMs, durationMs, triggers }) => (
          <div
            key={`${startedAtMs} ${firstEpoch}`}
            title={`${formatTime(startedAtMs)} ${escapeLine(triggers[0]?.text ?? '')}`}
            style={{ left: share(startedAtMs - startMs), width: share(durationMs) }}
          />
        ))}
      </div>
      <p class="time-axis detail">
        <Time atMs={startMs} />
        <span>
          {formatCount(rebalances.length, 'rebalance')}, {formatRebalanceDuration(totalMs)} in total
        </span>
        <Time atMs={nowMs} />
      </p>
    </div>
  );
}
