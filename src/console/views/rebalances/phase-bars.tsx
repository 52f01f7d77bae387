import type { Rebalance } from '../../../../machines/explain/events.ts';
import { formatRebalanceDuration } from '../../../lib/format.ts';

/** Shows each phase's share of a rebalance. Phases can alternate, so the bars are totals. */
export function PhaseBars({ rebalance }: { readonly rebalance: Rebalance }) {
  const phases = [
    { label: 'Assignment', tone: 'info', ms: rebalance.assignmentMs },
    { label: 'Reconciliation', tone: 'warning', ms: rebalance.revocationMs },
    { label: 'Warm-up', tone: 'warmup', ms: rebalance.warmupMs },
  ];
  return (
    <>
      {phases.map(({ label, tone, ms }) => (
        <div key={label} class="phases detail">
          <span>{label}</span>
          <div class="phase-track">
            {ms > 0 && (
              <div
                class={`phase-bar ${tone}`}
                style={{ width: `${(100 * ms) / rebalance.durationMs}%` }}
              />
            )}
          </div>
          <span class="numeric">{ms > 0 ? formatRebalanceDuration(ms) : '–'}</span>
        </div>
      ))}
    </>
  );
}
