import type { QualityUpdate } from '../../machines/assignment/record-quality.ts';
import type { PersistentMap } from '../../machines/lib/persistent-map.ts';
import type { ErrorName } from '../../machines/model/errors.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { SearchOutcome } from '../../machines/model/patterns.ts';
import type { DecisionContext, GroupDecision, RunOutcome } from '../../machines/state/decision.ts';
import type { PendingAnalysis } from '../ports.ts';
import type { MessageCost } from '../runtime/mailbox.ts';
import type { FiredTimer } from '../runtime/timers.ts';
import type { TimerPurpose } from './timer-purpose.ts';

/** Everything known in one shard, by group id. */
export type GroupEntries = PersistentMap<GroupEntry>;

/** A command to one group: decided on its slot, answered once what it wrote and saw is committed. */
export type GroupCommand<T> = {
  readonly kind: 'command';
  readonly groupId: string;
  /** Named in the journal. */
  readonly cause: string;
  readonly memberId: string | null;
  readonly cost: MessageCost;
  /** Undefined: there is nothing to do, and nobody waits. */
  readonly decide: (
    entry: GroupEntry | undefined,
    context: DecisionContext,
  ) => GroupDecision<T> | undefined;
  /** The same answer as an error. */
  readonly errorResponse: (error: ErrorName, text: string | null) => T;
  readonly reply: (response: T) => void;
};

/** A question that changes nothing. */
export type Query<T> = {
  readonly kind: 'query';
  /**
   * `committed`: the state of the last commit, answered at once. `applied`: everything decided so far in this group,
   * answered once that is committed (BA-4).
   */
  readonly isolation: 'committed' | 'applied';
  /** The group it is about; undefined: the whole shard. */
  readonly groupId: string | undefined;
  readonly cost: MessageCost;
  readonly read: (entries: GroupEntries) => T;
  readonly errorResponse: (error: ErrorName) => T;
  readonly reply: (response: T) => void;
};

// biome-ignore lint/suspicious/noExplicitAny: a queue holds commands with answers of every type; each keeps its own.
export type AnyCommand = GroupCommand<any>;
// biome-ignore lint/suspicious/noExplicitAny: as above.
export type AnyQuery = Query<any>;

/** Everything that reaches a shard. What changes state is one of these; there is no other way in. */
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
  | { readonly kind: 'recordQuality'; readonly groupId: string; readonly update: QualityUpdate }
  | { readonly kind: 'searchFinished'; readonly groupId: string; readonly outcome: SearchOutcome }
  | { readonly kind: 'topicsChanged'; readonly names: ReadonlySet<string> }
  | {
      readonly kind: 'topicsDeleted';
      readonly topics: readonly { readonly name: string; readonly topicId: string }[];
    };

/** Lines of what is about all groups of a shard: news of topics do not wait for who asks about all groups. */
const ALL_GROUPS = Symbol('all groups');
const TOPIC_CHANGES = Symbol('news of topics');

/** What this message keeps its place among: the messages of its group, or others of its kind that are about all groups. */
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

/**
 * What a message takes. News of topics are short although they may not be: a heartbeat that comes after them is to know of
 * them.
 */
export function costOf(message: Message): MessageCost {
  switch (message.kind) {
    case 'command':
    case 'query':
      return message.cost;
    case 'recordQuality':
    case 'topicsChanged':
    case 'topicsDeleted':
      return 'short';
    default:
      return 'long';
  }
}
