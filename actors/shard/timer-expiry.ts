import {
  decideInitialDelayExpired,
  decideRebalanceExpired,
  decideSessionExpired,
} from '../../machines/heartbeat/timeouts.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { Reachability } from '../../machines/model/reachability.ts';
import type { DecisionContext, GroupDecision } from '../../machines/state/decision.ts';
import { decideSuspectCheck } from '../../machines/takeover/closed-connections.ts';
import { decideSilenceCheck } from '../../machines/takeover/silent-processes.ts';
import type { DecisionCause } from '../ports.ts';
import type { TimerPurpose } from './timer-purpose.ts';

type GroupTimer = Exclude<TimerPurpose, { type: 'deferral' | 'sweep' }>;

/** Maps an expired group timer to its decision function and journal cause. */
export function commandForTimer(
  purpose: GroupTimer,
  reachability: Reachability,
): {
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
    case 'predecessor': {
      const { memberId, silenceMs } = purpose;
      return {
        cause: 'process restarted',
        memberId,
        // The timer's own rounding makes it late, never early, so a shorter silence means a heartbeat.
        decide: (entry, context) =>
          Math.ceil(reachability.silenceMs(memberId)) < silenceMs
            ? undefined
            : decideSessionExpired(entry, memberId, context, 'its process has restarted'),
      };
    }
    case 'suspectCheck':
      return {
        cause: 'connection closed',
        memberId: null,
        decide: (entry, context) => decideSuspectCheck(entry, reachability, context),
      };
    case 'silenceCheck':
      return {
        cause: 'process silent',
        memberId: null,
        decide: (entry, context) => decideSilenceCheck(entry, reachability, context),
      };
    case 'initialDelay':
      return { cause: 'initial delay over', memberId: null, decide: decideInitialDelayExpired };
  }
}
