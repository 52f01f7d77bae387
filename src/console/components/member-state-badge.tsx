import { memberStateLabel } from '../../lib/member-state-labels.ts';

const TONES: Readonly<Record<string, string>> = {
  stable: 'ok',
  unrevokedTasks: 'warning',
  unreleasedTasks: 'info',
  away: 'warning',
  silent: 'warning',
  disconnected: 'warning',
  unknown: 'error',
};

export function MemberStateBadge({ state }: { readonly state: string }) {
  return <span class={`badge ${TONES[state] ?? 'neutral'}`}>{memberStateLabel(state)}</span>;
}
