import type { MemberRow, TaskRow, TasksResponse, TroubledTask } from '../../../admin/api/types.ts';
import { ProgressBadge } from '../../components/progress-badge.tsx';
import { Text } from '../../components/text.tsx';
import { formatNumber } from '../../lib/format.ts';
import { isOnTarget } from './placements.ts';

type Props = { readonly row: TaskRow; readonly members: readonly MemberRow[] };

/** Indexes the tasks that have a warning or are being restored. */
export function troublesByTask({
  troubled = [],
  restoring = [],
}: Pick<TasksResponse, 'troubled' | 'restoring'>): ReadonlyMap<string, TroubledTask> {
  const paused = restoring.map(
    (task): TroubledTask => ({ task, progress: 'unknown', cause: 'restoring' }),
  );
  return new Map([...paused, ...troubled].map((row) => [row.task, row]));
}

/** A task in trouble is not called "On target", which would make it look healthy. */
export function TaskStatus({
  trouble,
  row,
  members,
}: Props & { readonly trouble: TroubledTask | undefined }) {
  return (
    <div class="chips">
      {trouble && <ProgressBadge {...trouble} />}
      {(!trouble || !isOnTarget(row, members)) && <PlacementStatus row={row} members={members} />}
    </div>
  );
}

function PlacementStatus({ row, members }: Props) {
  const { current, target, revoking, warmup, keptStandby, hold } = row;
  if (hold !== undefined) {
    return (
      <div class="row">
        <span class="badge info">Held</span>
        <span class="detail">
          because <Text>{hold.text}</Text>
        </span>
      </div>
    );
  }
  if (revoking?.active) return <span class="badge warning">Being revoked</span>;
  if (current.active === undefined) return <span class="badge warning">Unassigned</span>;
  if (warmup?.status === 'handover') return <span class="badge warmup">About to move</span>;
  if (warmup?.status === 'noRoom') return <span class="badge neutral">Queued for warm-up</span>;
  if (warmup?.status === 'warmup' || warmup?.status === 'standby') {
    const { lag, progress } = warmup;
    return (
      <div class="row">
        <span class="badge warmup">Warming up</span>
        {progress !== null && <progress aria-label="Restored state" value={progress} />}
        <span class="detail">
          {progress !== null && `${Math.floor(progress * 100)}% · `}
          lag {lag === null ? 'not reported' : formatNumber(lag)}
          {warmup.interim && ' · on an interim owner'}
        </span>
      </div>
    );
  }
  if (row.isDeferred) {
    return (
      <div class="row">
        <span class="badge info">Replica deferred</span>
        <span class="detail">because a process that has gone may return with its state</span>
      </div>
    );
  }
  if (keptStandby !== undefined) {
    return (
      <div class="row">
        <span class="badge info">Standby kept</span>
        <span class="detail">
          lag of its replacement{' '}
          {keptStandby.lag === null ? 'not reported' : formatNumber(keptStandby.lag)}
        </span>
      </div>
    );
  }
  if (isOnTarget(row, members)) return <span class="badge ok">On target</span>;
  return (
    <span class="badge info">
      {current.active[0] === target.active?.[0] ? 'Standby change planned' : 'Move planned'}
    </span>
  );
}
