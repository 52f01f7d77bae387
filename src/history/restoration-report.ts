/** Decides from a member's report which tasks are being restored, for the diagnosis and the pauses. */

import {
  indexedOffsets,
  lagBetween,
  NOT_STARTED,
  offsetsByTask,
} from '../../machines/model/lag.ts';
import type { Member } from '../../machines/model/member.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { hasTask } from '../../machines/model/task-list.ts';
import { flooredIntervalMs, INTERVALS } from '../../machines/model/timing.ts';
import type { MemberTransientState } from '../../machines/model/transient-state.ts';

export type Restoration = {
  /** False if the report has only the task's end offset, or a negative offset. */
  readonly hasOffset: boolean;
  /** The sum of the offsets that have been restored. */
  readonly offset: number;
  /** The changelog records that remain, if known. */
  readonly records: number | undefined;
};

export type Restorations = ReadonlyMap<string, Restoration>;

export type PauseContext = {
  readonly settings: GroupSettings;
  /** Whether members are asked to report their new tasks with their next heartbeat. */
  readonly hasPromptReports: boolean;
};

const NONE: Restorations = new Map();

/**
 * Returns the tasks that a report shows as being restored. A client omits a running task from both
 * lists, but an end offset that has been reached may be left over from the task's time as a standby.
 *
 * The callers need different amounts of proof. A task that has just changed owners is known to have
 * stopped, so `RestorationWatch` continues its pause for any restoration with an offset. Any other
 * task is presumed to run, so the diagnosis and the start of a pause also ask {@link isConclusive}.
 *
 * @param owner If present, only the active tasks of this member are returned.
 */
export function readRestorations(
  state: Pick<MemberTransientState, 'taskOffsets' | 'taskEndOffsets'> | undefined,
  owner?: Pick<Member, 'assigned'>,
): Restorations {
  if (state === undefined || state.taskEndOffsets.length === 0) return NONE;
  const isWanted = (subtopologyId: string, partition: number): boolean =>
    owner === undefined || hasTask(owner.assigned.active, subtopologyId, partition);
  const restorations = new Map<string, Restoration>();
  for (const [task, end] of offsetsByTask(state.taskEndOffsets, isWanted)) {
    const reported = indexedOffsets(state.taskOffsets).get(task);
    const hasOffset = reported !== undefined && reported >= 0n;
    const lag = hasOffset ? lagBetween(reported, end) : undefined;
    if (lag !== undefined && lag <= 0n) continue;
    const offset = hasOffset && reported !== NOT_STARTED ? Number(reported) : 0;
    restorations.set(task, { hasOffset, offset, records: lag === undefined ? lag : Number(lag) });
  }
  return restorations;
}

/** Returns the time that a member may take to report the tasks that it has just been assigned. */
export function reportDueMs(settings: GroupSettings, hasPromptReports: boolean): number {
  return (
    INTERVALS.report * flooredIntervalMs(settings) +
    (hasPromptReports ? 0 : settings.taskOffsetIntervalMs)
  );
}

/**
 * Whether a report alone shows that its task does not run. Two kinds of report can be left over from
 * before the task ran:
 *
 * - The report has only an end offset. Different threads of the client update the two lists.
 * - The report shows no large lag, and the task has just been assigned. A standby that trailed by 50
 *   records runs at once when it is promoted, but keeps that lag until its member reports again.
 *
 * @param isNew Whether the task may have been assigned less than {@link reportDueMs} ago.
 */
export function isConclusive(
  { hasOffset, records = 0 }: Restoration,
  owner: Pick<Member, 'classic'> | undefined,
  isNew: boolean,
  { acceptableRecoveryLag }: GroupSettings,
): boolean {
  // A classic member reports only when it joins.
  if (!hasOffset || owner?.classic !== undefined) return false;
  return records > acceptableRecoveryLag || !isNew;
}
