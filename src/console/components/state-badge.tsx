import type { GroupRow } from '../../admin/api/types.ts';

export function StateBadge({ group: { state, severity } }: { readonly group: GroupRow }) {
  return <span class={`badge ${state === 'Empty' ? 'neutral' : severity}`}>{state}</span>;
}
