/** The messages that a shard processes, and how its mailbox orders and prioritizes them. */

import type { QualityUpdate } from '../../machines/assignment/record-quality.ts';
import type { PersistentMap } from '../../machines/lib/persistent-map.ts';
import type { AcceptedCommit } from '../../machines/membership/late-writes.ts';
import type { ErrorName } from '../../machines/model/errors.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { SearchOutcome } from '../../machines/model/patterns.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import type { DecisionContext, GroupDecision, RunOutcome } from '../../machines/state/decision.ts';
import type { ClosedConnection } from '../../machines/takeover/closed-connections.ts';
import type { DecisionCause, PendingAnalysis } from '../ports.ts';
import type { MessageCost } from '../runtime/mailbox.ts';
import type { FiredTimer } from '../runtime/timers.ts';
import type { TimerPurpose } from './timer-purpose.ts';

/** The groups and offsets of one shard, by group id. */
export type GroupEntries = PersistentMap<GroupEntry>;

/** A request that may change a group. Its response waits for the group's pending writes. */
export type GroupCommand<T> = {
  readonly kind: 'command';
  readonly groupId: string;
  readonly cause: DecisionCause;
  readonly memberId: string | null;
  readonly cost: MessageCost;
  /** Present for a StreamsGroupHeartbeat. The time is monotonic. */
  readonly heartbeat?: { readonly request: HeartbeatRequest; readonly receivedAtMs: number };
  /** Returns undefined if there is nothing to do, in which case `reply` is not called. */
  readonly decide: (
    entry: GroupEntry | undefined,
    context: DecisionContext,
  ) => GroupDecision<T> | undefined;
  readonly errorResponse: (error: ErrorName, text: string | null) => T;
  readonly reply: (response: T) => void;
};

/** A read-only request. */
export type Query<T> = {
  readonly kind: 'query';
  /**
   * `committed` reads the last committed state and responds immediately. `applied` also sees
   * pending writes and responds once they are committed.
   */
  readonly isolation: 'committed' | 'applied';
  /** Undefined for a query over the whole shard. */
  readonly groupId: string | undefined;
  readonly cost: MessageCost;
  readonly read: (entries: GroupEntries) => T;
  readonly errorResponse: (error: ErrorName) => T;
  readonly reply: (response: T) => void;
};

// biome-ignore lint/suspicious/noExplicitAny: one mailbox holds every response type.
export type AnyCommand = GroupCommand<any>;
// biome-ignore lint/suspicious/noExplicitAny: one mailbox holds every response type.
export type AnyQuery = Query<any>;

/** A message in a shard's mailbox. Every decision about a group starts from one of these. */
export type Message =
  | AnyCommand
  | AnyQuery
  | { readonly kind: 'timer'; readonly fired: FiredTimer<TimerPurpose> }
  | {
      readonly kind: 'runFinished';
      readonly groupId: string;
      readonly outcome: RunOutcome;
      readonly analysis: PendingAnalysis | undefined;
    }
  | {
      readonly kind: 'connectionClosed';
      readonly groupId: string;
      readonly closed: ClosedConnection;
    }
  | { readonly kind: 'commitAccepted'; readonly groupId: string; readonly commit: AcceptedCommit }
  | { readonly kind: 'heartbeatReleased'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'recordQuality'; readonly groupId: string; readonly update: QualityUpdate }
  | { readonly kind: 'searchFinished'; readonly groupId: string; readonly outcome: SearchOutcome }
  | {
      readonly kind: 'marksLoaded';
      readonly groupId: string;
      readonly orphanIds: readonly string[];
    }
  | { readonly kind: 'topicsChanged'; readonly names: ReadonlySet<string> }
  | {
      readonly kind: 'topicsDeleted';
      readonly topics: readonly { readonly name: string; readonly topicId: string }[];
    };

/**
 * The queue keys for messages that concern the whole shard. Topic changes have a separate queue, so
 * that they do not wait behind slow queries.
 */
const ALL_GROUPS = Symbol('all groups');
const TOPIC_CHANGES = Symbol('topic changes');

/** Returns the key of the mailbox queue in which the message is ordered. */
export function queueKeyOf(message: Message): string | symbol {
  switch (message.kind) {
    case 'timer':
      return message.fired.payload.type === 'sweep' ? ALL_GROUPS : message.fired.payload.groupId;
    case 'query':
      return message.groupId ?? ALL_GROUPS;
    case 'topicsChanged':
    case 'topicsDeleted':
      return TOPIC_CHANGES;
    default:
      return message.groupId;
  }
}

/** Returns the member that a message can affect, if it names one. */
export function memberIdOf(message: Message): string | null {
  if (message.kind === 'connectionClosed') return message.closed.memberId;
  const subject = message.kind === 'timer' ? message.fired.payload : message;
  return 'memberId' in subject ? subject.memberId : null;
}

/**
 * Classifies a message for the scheduler. Topic changes can be slow but count as short, so that a
 * later heartbeat does not overtake them.
 */
export function costOf(message: Message): MessageCost {
  switch (message.kind) {
    case 'command':
    case 'query':
      return message.cost;
    case 'connectionClosed':
    case 'commitAccepted':
    case 'heartbeatReleased':
    case 'recordQuality':
    case 'topicsChanged':
    case 'topicsDeleted':
      return 'short';
    default:
      return 'long';
  }
}
