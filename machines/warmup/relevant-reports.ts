/**
 * Detects offset reports that cannot change a group's refinement (its warm-up plan), so that the
 * cached one can be kept. `refine.ts` defines the terms.
 */

import { isLagAcceptable, lagBetween } from '../model/lag.ts';
import { type MovementIndex, NONE, type RefinerMember } from '../model/movement-index.ts';
import { movementOf } from './find-movements.ts';
import { sumRestoringLags } from './reports.ts';

/** A member and its reported offsets. */
export type Reporter = Pick<
  RefinerMember,
  'processId' | 'assigned' | 'target' | 'taskOffsets' | 'taskEndOffsets' | 'reportsOffsets'
>;

/**
 * Whether a new report can change the refinement. Few do, even if every task is moving:
 *
 * - On a task's target process, every offset matters, because the wait tracks its progress.
 * - Elsewhere, it only matters whether a replica or the holder is caught up, which decides the
 *   runner.
 * - For a target owner, its restoring lag and whether it reports offsets also matter.
 *
 * @param index The index of the cached refinement.
 * @param before The member with its previous report. Its tasks must be the same as in `after`.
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

  /** Whether a task in `reports` is moving to this process or has another status in `others`. */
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

/** Whether the member is the target owner of any movement. */
function isTargetOwner(index: MovementIndex, { target }: Reporter): boolean {
  const isMoving = (subtopologyId: string, partition: number): boolean =>
    movementOf(index, subtopologyId, partition) !== NONE;
  return target.active.some(({ subtopologyId, partitions }) =>
    partitions.some((partition) => isMoving(subtopologyId, partition)),
  );
}

/** The offsets that a member last reported for one task. */
type Report = { offset: bigint | undefined; end: bigint | undefined };
/** Keyed by movement. */
type Reports = ReadonlyMap<number, Readonly<Report>>;

/** Collects a member's reported offsets for moving tasks. */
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

/** Returns the id of the target process, or undefined if the task has no target owner. */
function ownerProcessOf(
  { targetOwners, members }: MovementIndex,
  movement: number,
): string | undefined {
  const targetOwner = targetOwners[movement] ?? NONE;
  return targetOwner === NONE ? undefined : members[targetOwner]?.processId;
}

/** Reduces a report to the distinctions that matter outside the target process. */
function classify(
  report: Report | undefined,
  acceptableRecoveryLag: bigint,
): 'caughtUp' | 'restoring' | 'unreported' {
  if (report?.offset === undefined || report.end === undefined) return 'unreported';
  const lag = lagBetween(report.offset, report.end);
  return isLagAcceptable(lag, acceptableRecoveryLag) ? 'caughtUp' : 'restoring';
}
