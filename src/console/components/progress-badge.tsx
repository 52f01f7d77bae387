import type { Cause, Progress } from '../../lag/types.ts';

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

type Props = { readonly progress: Progress; readonly cause?: Cause | null | undefined };

export function progressLabel({ progress, cause }: Props): string {
  if (cause === 'restoring') return 'Restoring';
  return cause === 'openTransaction' ? 'Blocked' : (PROGRESS[progress]?.[0] ?? progress);
}

function progressTone({ progress, cause }: Props): string {
  return cause === 'restoring' ? 'error' : (PROGRESS[progress]?.[1] ?? 'neutral');
}

export function ProgressBadge(props: Props) {
  return <span class={`badge ${progressTone(props)}`}>{progressLabel(props)}</span>;
}
