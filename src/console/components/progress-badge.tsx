import type { Progress } from '../../lag/types.ts';

/** The label and tone of each kind of progress, with those that need attention first. */
export const PROGRESS: Readonly<Record<Progress, readonly [label: string, tone: string]>> = {
  stalled: ['Stalled', 'error'],
  fallingBehind: ['Falling behind', 'warning'],
  stopped: ['Stopped', 'warning'],
  unknown: ['Unknown', 'neutral'],
  catchingUp: ['Catching up', 'info'],
  neverCommitted: ['Never committed', 'neutral'],
  keepingUp: ['Keeping up', 'ok'],
  idle: ['Idle', 'neutral'],
};

export function ProgressBadge({ progress }: { readonly progress: Progress }) {
  const [label, tone] = PROGRESS[progress] ?? [progress, 'neutral'];
  return <span class={`badge ${tone}`}>{label}</span>;
}
