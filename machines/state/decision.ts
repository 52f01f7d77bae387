/**
 * The contract between the pure decision functions in `machines/` and the shard actor that calls
 * them: what a decision may read, and what it returns.
 */

import type { ApplicationDefaults } from '../model/application-defaults.ts';
import type { GroupProblem, GroupResult, RunProblem } from '../model/assignment.ts';
import type { PendingExplanation } from '../model/assignment-analysis.ts';
import type { ChangelogQuery, ChangelogSizes } from '../model/changelog-sizes.ts';
import type { GroupEntry } from '../model/group.ts';
import type { LimitsView } from '../model/group-limits.ts';
import type { GrantObstacle } from '../model/handover.ts';
import type { LineFacts } from '../model/line-facts.ts';
import type { Line } from '../model/member-steps.ts';
import type { PatternQuery } from '../model/patterns.ts';
import type { Behaviour } from '../model/profile.ts';
import type { CoordinatorSettings, GroupSettings } from '../model/settings.ts';
import type { TopicsView } from '../model/topics.ts';
import type { CreatableTopic } from '../model/topology.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import type { Client, HeartbeatRequest, HeartbeatResponse } from './commands.ts';
import type { PreparedTarget } from './new-target.ts';
import type { GroupRecord } from './records.ts';

/** The outcome of one command, as plain data that the shard actor executes. */
export type Decision<TRecord, TTransient, TReply, TEffect> = {
  /** Records to apply and write atomically. Empty for an idle heartbeat. */
  readonly records: readonly TRecord[];
  /** The next transient state. It is rolled back with the records if the write fails. */
  readonly transient: TTransient;
  /** Sent after the records are committed. */
  readonly reply: Reply<TReply>;
  /**
   * Executed when the records are submitted to the log, and undone if the write fails. Topic
   * creation and the abort of a transaction cannot be undone, so they wait for the commit.
   */
  readonly effects: readonly TEffect[];
  /** The explanation for the journal, one line per element. Empty for routine commands. */
  readonly because: readonly Line[];
  /** If absent, every line is a note and the group epoch was not bumped. */
  readonly facts?: ExplanationFacts | undefined;
  /** Set if the journal entry must wait for the analysis of a newly installed target. */
  readonly pendingExplanation?: PendingExplanation | undefined;
};

/** What the journal needs to know about an explanation, apart from its text. */
export type ExplanationFacts = {
  /** One element for each line of `because`. */
  readonly lines: readonly LineFacts[];
  /** Why the group epoch was bumped, if it was. */
  readonly epochReasons: readonly string[] | undefined;
};

/** Either a response, or a heartbeat that is deferred until its assignor run finishes. */
export type Reply<T> =
  | { readonly kind: 'response'; readonly value: T }
  | { readonly kind: 'deferred'; readonly deferred: DeferredHeartbeat };

/** The data needed to complete a heartbeat after waiting for an assignor run. */
export type DeferredHeartbeat = {
  readonly run: number;
  readonly request: HeartbeatRequest;
  readonly client: Client;
  /** Whether the heartbeat is a join. The response to a join always carries task lists. */
  readonly joined: boolean;
  /** Whether the heartbeat created the group. */
  readonly created: boolean;
  /** Whether the heartbeat has already bumped the endpoint epoch, which it may do only once. */
  readonly endpointEpochRaised: boolean;
};

/** The inputs of a decision other than the group entry and the command. */
export type DecisionContext = {
  /** Wall-clock time. */
  readonly nowMs: number;
  readonly settings: GroupSettings;
  /** Returns the settings for defaults that may not be durable yet. If absent, `settings` applies to any. */
  readonly settingsWith?: ((application: ApplicationDefaults) => GroupSettings) | undefined;
  readonly coordinator: CoordinatorSettings;
  /** If absent, the size and number of groups are unlimited. */
  readonly limits?: LimitsView | undefined;
  readonly behaviour: Behaviour;
  readonly topics: TopicsView;
  /** The group's latest changelog sizes. Absent if the deployment cannot measure changelogs. */
  readonly changelogSizes?: ChangelogSizes | undefined;
  /** The incarnation number to use if this decision creates a group. */
  readonly freshIncarnation: number;
  /** Whether one more member may be given the short heartbeat interval. */
  readonly mayShortenInterval: boolean;
  /** Returns the most that the coordinator has delayed a member's heartbeats in the given past period. */
  readonly ownDelayMs?: ((periodMs: number) => number) | undefined;
  /** Returns why a group's released task could not be granted now. Absent in standalone mode. */
  readonly grantObstacle?: ((groupId: string) => GrantObstacle | undefined) | undefined;
  /** Describes recent failures to create the topics, for the MISSING_INTERNAL_TOPICS status. */
  readonly creationFailures: (topics: readonly CreatableTopic[]) => string | undefined;
};

/**
 * A side effect for the shard actor to execute. Timers are keyed by group and, if given, member.
 */
export type Effect =
  | { readonly type: 'armSession'; readonly memberId: string; readonly delayMs: number }
  | {
      readonly type: 'armRebalance';
      readonly memberId: string;
      readonly delayMs: number;
      readonly memberEpoch: number;
    }
  | { readonly type: 'cancelRebalance'; readonly memberId: string }
  /** Cancels the session and rebalance timers of a removed member. */
  | { readonly type: 'cancelMember'; readonly memberId: string }
  /** Ends the member's session early if it stays silent for this long after its last heartbeat. */
  | {
      readonly type: 'armPredecessor';
      readonly memberId: string;
      readonly silenceMs: number;
      readonly minDelayMs?: number;
    }
  | {
      readonly type: 'abortTransaction';
      readonly memberId: string;
      readonly transactionalId: string;
    }
  | { readonly type: 'armSuspectCheck'; readonly delayMs: number }
  | { readonly type: 'armSilenceCheck'; readonly delayMs: number }
  | { readonly type: 'armInitialDelay'; readonly delayMs: number }
  | { readonly type: 'cancelInitialDelay' }
  | { readonly type: 'startRun'; readonly run: AssignmentRun }
  /** Lets the assignor prepare for a run that is delayed. */
  | { readonly type: 'prepareRun'; readonly problem: GroupProblem }
  | { readonly type: 'searchTopics'; readonly query: PatternQuery }
  | { readonly type: 'measureChangelogs'; readonly query: ChangelogQuery }
  | {
      readonly type: 'createTopics';
      readonly topics: readonly CreatableTopic[];
      readonly failureTtlMs: number;
    };

/** One run of the assignor. Its outcome echoes these fields, so that a stale one can be dropped. */
export type AssignmentRun = {
  readonly incarnation: number;
  readonly run: number;
  readonly groupEpoch: number;
  readonly problem: RunProblem;
};

export type RunOutcome =
  | {
      readonly kind: 'assigned';
      readonly incarnation: number;
      readonly run: number;
      readonly groupEpoch: number;
      readonly problem: RunProblem;
      readonly result: GroupResult;
      /** The result converted to records ahead of time. If absent, installation converts it. */
      readonly prepared?: PreparedTarget;
      /** Whether move reasons and quality metrics will follow. */
      readonly hasPendingAnalysis?: boolean;
    }
  | {
      readonly kind: 'failed';
      readonly incarnation: number;
      readonly run: number;
      readonly reason: string;
    };

export type GroupDecision<TReply> = Decision<GroupRecord, GroupTransientState, TReply, Effect> & {
  /** The entry with the records already applied. If absent, the caller applies them. */
  readonly nextEntry?: GroupEntry;
};
export type HeartbeatDecision = GroupDecision<HeartbeatResponse>;
