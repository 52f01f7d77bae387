import { describeTransaction } from '../explain/explain-refinement.ts';
import type { OpenTransaction } from '../model/changelog-sizes.ts';
import type { Hold } from '../model/handover.ts';

/** Returns why a hold applies, as a clause that can follow "because". */
export function describeHold(
  { reason, memberId = '', transaction }: Pick<Hold, 'reason' | 'memberId' | 'transaction'>,
  nameOf: (memberId: string) => string = (id) => id,
): string {
  const member = nameOf(memberId);
  switch (reason) {
    case 'transactionOpen':
      return `${describeTransaction(transaction as OpenTransaction)} would block the restoration`;
    case 'epochPending':
      return `the next plan waits for ${member} to reconcile`;
    case 'brokersUnreachable':
      return 'Headgate cannot reach the brokers, so no other member could take over';
    case 'placeholderFailed':
      return 'the placeholder cannot join the group on the brokers, so no other member could take over';
    case 'targetDue':
      return 'a new target assignment is due';
    case 'receiverSilent':
      return `${member} is to receive a task, but is busy or silent`;
    case 'demotionDeferred':
      return `${member} first takes over a task that has no owner`;
    case 'taskUnacknowledged':
      return `${member} has not acknowledged its tasks`;
    case 'epochUnconfirmed':
      return `${member} has not confirmed its epoch`;
    case 'roleChangePending':
      return `${member} has yet to complete the promotion or demotion of a task`;
    case 'standbysLater':
      return `${member} first revokes its active tasks`;
    case 'promotionPending':
      return `${member} has just taken over a task`;
  }
}
