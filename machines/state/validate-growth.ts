import { ApiError } from '../model/errors.ts';
import type { GroupEntry } from '../model/group.ts';
import type { LimitsView, Requester } from '../model/group-limits.ts';
import { storedGrowthBytes } from '../model/group-size.ts';

/** The retriable rejection of an existing member, which keeps its tasks and its session. */
export class MemberOverBudgetError extends ApiError {
  constructor(text: string) {
    super('COORDINATOR_LOAD_IN_PROGRESS', text);
  }
}

/**
 * Checks a change against the memory budget. Offset reports are not part of this check, because
 * one that does not fit is ignored instead.
 *
 * @throws ApiError GROUP_MAX_SIZE_REACHED for a newcomer, or {@link MemberOverBudgetError}.
 */
export function validateGrowth(
  before: GroupEntry | undefined,
  after: GroupEntry,
  requester: Requester,
  limits: LimitsView | undefined,
): void {
  const refusal = limits?.memory.findRefusal(
    after.groupId,
    storedGrowthBytes(before, after),
    requester,
  );
  if (refusal === undefined) return;
  throw requester === 'member'
    ? new MemberOverBudgetError(refusal)
    : new ApiError('GROUP_MAX_SIZE_REACHED', refusal);
}
