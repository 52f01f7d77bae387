import {
  decideInitialDelayExpired,
  decideRebalanceExpired,
  decideSessionExpired,
} from '../../machines/heartbeat/timeouts.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { DecisionContext, GroupDecision } from '../../machines/state/decision.ts';
import type { DecisionCause } from '../ports.ts';
import type { TimerPurpose } from './timer-purpose.ts';

type GroupTimer = Extract<TimerPurpose, { type: 'session' | 'rebalance' | 'initialDelay' }>;

/** Maps an expired group timer to its decision function and journal cause. */
export function commandForTimer(purpose: GroupTimer): {
  readonly cause: DecisionCause;
  readonly memberId: string | null;
  readonly decide: (
    entry: GroupEntry,
    context: DecisionContext,
  ) => GroupDecision<undefined> | undefined;
} {
  switch (purpose.type) {
    case 'session':
      return {
        cause: 'session expired',
        memberId: purpose.memberId,
        decide: (entry, context) => decideSessionExpired(entry, purpose.memberId, context),
      };
    case 'rebalance':
      return {
        cause: 'rebalance timed out',
        memberId: purpose.memberId,
        decide: (entry, context) =>
          decideRebalanceExpired(entry, purpose.memberId, purpose.memberEpoch, context),
      };
    case 'initialDelay':
      return { cause: 'initial delay over', memberId: null, decide: decideInitialDelayExpired };
  }
}
