/**
 * Decides whose open transaction may be aborted. Under exactly-once, a thread that dies leaves one
 * behind, which blocks its partitions until it times out. See docs/internals/gateway.md#transactions-of-removed-members.
 */

import { holdsActiveTask, type Member } from '../model/member.ts';
import { transactionalIdOf } from '../model/stream-thread.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { hasTemporarilyLeft } from './static-member.ts';

/** Returns the transactional id that a member may be using. Only an active task starts a producer. */
export function transactionalIdInUse(groupId: string, member: Member): string | undefined {
  return holdsActiveTask(member) ? transactionalIdOf(groupId, member) : undefined;
}

/** Asks for the abort of the transaction of a member that is being removed as presumably dead. */
export function abandonTransaction(builder: DecisionBuilder, member: Member): void {
  if (!builder.context.behaviour.abortsTransactions || hasTemporarilyLeft(member)) return;
  const { groupId, migration } = builder.group;
  const transactionalId = transactionalIdInUse(groupId, member);
  if (transactionalId !== undefined && migration === undefined)
    builder.addEffect({ type: 'abortTransaction', memberId: member.memberId, transactionalId });
}
