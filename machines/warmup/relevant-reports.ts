import { isLagAcceptable, lagBetween } from '../model/lag.ts';
import { type MovementIndex, NONE, type RefinerMember } from '../model/movement-index.ts';
import { sumRestoringLags } from './reports.ts';
import { movementOf } from './find-movements.ts';

/** A member with what it reports. */
export type Reporter = Pick<
  RefinerMember,
  'processId' | 'assigned' | 'target' | 'taskOffsets' | 'taskEndOffsets' | 'reportsOffsets'
>;

/**
 * Whether a report can make a difference to a refinement. Of the reports in a large group few do, even where every task
 * moves:
 *
 * - how far a copy is matters where the task goes to its process, for there it is waited for;
 * - elsewhere it only matters whether it is caught up, and so could run the task meanwhile; and of the active task whether
 *   it runs, or is restored;
 * - a member that a task goes to may have more or less to restore before.
 *
 * @param index of the refinement.
 * @param before the member with what it reported before; it has the same tasks now.
 */
export function isReportRelevant(
  index: MovementIndex,
  before: Reporter,
  after: Reporter,
  acceptableRecoveryLag: bigint,
): boolean {
  if (isTargetOwner(index, after)) {
    if (before.reportsOffsets !== after.reportsOffsets) return true;
    const previous = sumRestoringLags(before, acceptableRecoveryLag);
    if (previous !== sumRestoringLags(after, acceptableRecoveryLag)) return true;
  }
  const previous = reportsOf(index, before);
  const current = reportsOf(index, after);
  return differ(previous, current) || differ(current, previous);

  /** A report is waited for, or says something else than what the other says of its task. */
  function differ(reports: Reports, others: Reports): boolean {
    for (const [movement, report] of reports) {
      if (ownerProcessOf(index, movement) === after.processId) return true;
      const other = others.get(movement);
      if (classify(report, acceptableRecoveryLag) !== classify(other, acceptableRecoveryLag))
        return true;
    }
    return false;
  }
}

/** A task that moves is to be the member's. */
function isTargetOwner(index: MovementIndex, { target }: Reporter): boolean {
  const isMoving = (subtopologyId: string, partition: number): boolean =>
    movementOf(index, subtopologyId, partition) !== NONE;
  return target.active.some(({ subtopologyId, partitions }) =>
    partitions.some((partition) => isMoving(subtopologyId, partition)),
  );
}

/** What a member last said of a task. */
type Report = { offset: bigint | undefined; end: bigint | undefined };
/** By mover. */
type Reports = ReadonlyMap<number, Readonly<Report>>;

/** What a member reports of tasks that move. */
function reportsOf(index: MovementIndex, { taskOffsets, taskEndOffsets }: Reporter): Reports {
  const reports = new Map<number, Report>();
  for (const { subtopologyId, partition, offset } of taskOffsets) {
    const movement = movementOf(index, subtopologyId, partition);
    if (movement !== NONE) reports.set(movement, { offset, end: undefined });
  }
  for (const { subtopologyId, partition, offset: end } of taskEndOffsets) {
    const movement = movementOf(index, subtopologyId, partition);
    if (movement === NONE) continue;
    const report = reports.get(movement);
    if (report === undefined) reports.set(movement, { offset: undefined, end });
    else report.end = end;
  }
  return reports;
}

/** Undefined: nobody in the group is to have it. */
function ownerProcessOf(
  { targetOwners, members }: MovementIndex,
  movement: number,
): string | undefined {
  const targetOwner = targetOwners[movement] ?? NONE;
  return targetOwner === NONE ? undefined : members[targetOwner]?.processId;
}

/** What a report of a copy, or of the active task, says to whoever does not wait for it. */
function classify(
  report: Report | undefined,
  acceptableRecoveryLag: bigint,
): 'caughtUp' | 'restoring' | 'unreported' {
  if (report?.offset === undefined || report.end === undefined) return 'unreported';
  const lag = lagBetween(report.offset, report.end);
  return isLagAcceptable(lag, acceptableRecoveryLag) ? 'caughtUp' : 'restoring';
}
