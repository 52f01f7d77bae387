import type { ClassicGroupRow } from '../../../admin/api/types.ts';

const TONES = { Stable: 'ok', Rebalancing: 'info', Silent: 'warning', Empty: 'neutral' };

export function ClassicBadge({ group: { state } }: { readonly group: ClassicGroupRow }) {
  return <span class={`badge ${TONES[state]}`}>{state}</span>;
}
