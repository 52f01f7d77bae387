/**
 * The structured events of a journal entry. They are stored and served as JSON, so their field names
 * and values are public. Readers must skip types that they do not know.
 */

import type { GroupEvent } from '../charts/group-machine.ts';
import type { GroupState } from '../model/group.ts';
import type { HoldReason } from '../model/handover.ts';
import type { MigrationPhase } from '../model/migration.ts';
import type { WarmupStatus } from '../model/refinement.ts';
import type { Role } from '../model/tasks.ts';

/** A member id with its display name at the time of the event. */
export type MemberRef = { readonly memberId: string; readonly name: string };

export type MemberIdentity = MemberRef & {
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly processId: string;
};

/**
 * Why a member was removed. `replaced` means that it restarted under a new id and kept its tasks,
 * as a static member does, and `restarted` that a dynamic member restarted and lost them.
 * `disconnected` means that its process closed its connections, and `silent` that it exceeded the
 * takeover timeout.
 */
export type RemovalReason =
  | 'left'
  | 'sessionTimeout'
  | 'rebalanceTimeout'
  | 'fenced'
  | 'replaced'
  | 'restarted'
  | 'disconnected'
  | 'silent';

type ClassicTriggerKind = 'requested' | 'probing' | 'followUp' | 'migration' | 'unknown';

/** What made a new assignment necessary. */
export type Trigger = {
  /** `changed` covers topics, the topology, configs and member metadata. */
  readonly kind: RemovalReason | 'joined' | 'changed' | 'warmup' | 'drain' | ClassicTriggerKind;
  readonly memberId: string | null;
  /** A clause that can follow "because", such as "orders-1 left the group". */
  readonly text: string;
  /** Present if the trigger was deduced rather than observed. */
  readonly isInferred?: true;
};

/** What changed a group's state. A transition that bumps the group epoch has the bump's kind. */
export type TransitionTrigger = Pick<Trigger, 'memberId' | 'text'> & {
  readonly kind:
    | Trigger['kind']
    | 'targetComputed'
    | 'reconciled'
    | 'leftTemporarily'
    | 'returned'
    | 'deleted'
    | 'expired';
};

/** The details of a group's transition, which entries from earlier versions lack. */
export type TransitionDetails = {
  /** The event of the group machine that led to the new state. */
  readonly event: GroupEvent['type'];
  /** The group epoch after the transition or, if the group is Dead, before it. */
  readonly groupEpoch: number;
  readonly trigger: TransitionTrigger;
};

/** How the tasks of a classic group reached their new owner. */
export type Handover = {
  /** The copy that the new owner's process had. `stateless` is always inferred. */
  readonly state: 'standby' | 'disk' | 'none' | 'stateless';
  /** How long the tasks had no owner, or null if that is unknown. */
  readonly unownedMs: number | null;
  readonly isTimeInferred: boolean;
};

/** Task ids, such as `0_3`. Roles without tasks are omitted. */
export type TaskIdsByRole = { readonly [R in Role]?: readonly string[] };

/** Why a pause can be longer than its figure. docs/reference/history.md#paused-task-seconds explains each. */
export type PauseGap =
  'unreported' | 'rareReports' | 'classic' | 'unobserved' | 'stopped' | 'handover';

/** How long running tasks stood still. It is a lower bound if it has gaps or open tasks. */
export type Pause = {
  /** The sum over all tasks. */
  readonly taskMs: number;
  /** The part of `taskMs` in which a new owner opened and restored a task. */
  readonly restorationMs: number;
  readonly tasks: number;
  /** How many of `tasks` have yet to be seen running. */
  readonly openTasks: number;
  /** Whether the rebalance began in a group that ran no tasks. */
  readonly isStart: boolean;
  readonly gaps: readonly PauseGap[];
};

/** One period in which a task stood still. */
export type TaskPause = {
  readonly task: string;
  readonly startMs: number;
  readonly endMs: number;
  /** Present if a time is deduced from a last sign of life, or from reports of a restoration. */
  readonly isEstimate?: true;
  /** Present if the task had yet to be seen running. It stood still at least until `endMs`. */
  readonly isOpen?: true;
  /** Present if the task was found restoring after its group was loaded, so it may have stopped earlier. */
  readonly followsLoad?: true;
  /** Why the task can have stood still for longer. */
  readonly gap?: PauseGap;
};

/** The longest single pauses of a {@link Pause}. Entries from earlier versions lack the list. */
export type LongestPauses = { readonly longestPauses?: readonly TaskPause[] };

export type RebalanceId = Pick<Rebalance, 'firstEpoch' | 'startedAtMs'>;

/** The period from a group epoch bump until every member has its target assignment. */
export type Rebalance = {
  readonly firstEpoch: number;
  readonly lastEpoch: number;
  readonly startedAtMs: number;
  /** The sum of the three phases below. */
  readonly durationMs: number;
  /** Time in Assigning, which includes the initial delay and the assignment interval. */
  readonly assignmentMs: number;
  /** Time in Reconciling, while members revoke and receive tasks. */
  readonly revocationMs: number;
  /** Time in Stable, while tasks wait for their warm-ups. */
  readonly warmupMs: number;
  /**
   * `abandoned` means that the group became Empty, NotReady or Dead. `interrupted` means that the
   * end was not recorded, usually because the coordinator restarted.
   */
  readonly outcome: 'inProgress' | 'completed' | 'abandoned' | 'interrupted';
  /** The first few of `triggerCount` triggers. */
  readonly triggers: readonly Trigger[];
  readonly triggerCount: number;
  /** The `text` of its first few `drainUnfinished` events. Absent if it has none. */
  readonly unfinishedDrains?: readonly string[];
  /** The number of completed moves of active tasks. */
  readonly movedTasks: number;
  /** Absent if it is unknown, as in classic groups and in entries from earlier versions. */
  readonly pause?: Pause;
};

/** `src/history/wait-text.ts` words each reason. */
export type WaitReason =
  | 'initialDelay'
  | 'interval'
  | 'drainingReceiver'
  | 'target'
  | 'assignorFailed'
  | 'members'
  | 'plan'
  | 'disconnected'
  | 'silent'
  | 'away'
  | 'drained'
  | 'revocation'
  | 'overdue'
  | 'release'
  | 'heartbeat'
  | 'keptStandby'
  | Exclude<WarmupStatus, 'standby'>
  | HoldReason;

/** All that waits for one reason. Its size does not depend on the group's. */
export type Wait = {
  readonly reason: WaitReason;
  /** Up to two members, or a process, that are waited for. For `release`, the members that wait. */
  readonly names?: readonly string[];
  /** How many further members there are. */
  readonly others?: number;
  readonly tasks?: number;
  /** For `transactionOpen`, a clause that can follow "because". */
  readonly cause?: string;
};

export type JournalEvent =
  | { readonly type: 'memberJoined'; readonly member: MemberIdentity }
  | {
      readonly type: 'memberRemoved';
      readonly member: MemberIdentity;
      readonly reason: RemovalReason;
      readonly text: string;
      readonly isInferred?: true;
    }
  /** A draining member was removed, or left temporarily, while it had active tasks. */
  | { readonly type: 'drainUnfinished'; readonly member: MemberRef; readonly text: string }
  | { readonly type: 'epochBumped'; readonly trigger: Trigger }
  /** A target assignment was installed. The entry's `report` lists the planned moves. */
  | { readonly type: 'targetPlanned'; readonly cause: string | null }
  /** A member's tasks changed. A task counts as removed once the member has revoked it. */
  | {
      readonly type: 'tasksChanged';
      readonly member: MemberRef;
      readonly added: TaskIdsByRole;
      readonly removed: TaskIdsByRole;
    }
  /** Active tasks were handed to a new owner. `cause` is null if it is no longer known. */
  | {
      readonly type: 'tasksMoved';
      readonly tasks: readonly string[];
      readonly from: MemberRef;
      readonly to: MemberRef;
      readonly cause: string | null;
      readonly handover?: Handover;
    }
  /** A member of a classic group gave up active tasks and received them again. */
  | {
      readonly type: 'tasksReturned';
      readonly tasks: readonly string[];
      readonly member: MemberRef;
      readonly handover: Omit<Handover, 'state'>;
    }
  /**
   * The group's state changed. `from` is null for a new group. States that the group passed through
   * between the records of one decision are omitted, because no client can observe them.
   */
  | ({
      readonly type: 'stateChanged';
      readonly from: GroupState | null;
      readonly to: GroupState;
      /** Present if the group became empty after this member had requested a shutdown. */
      readonly shutdownRequester?: MemberRef;
    } & Partial<TransitionDetails>)
  | {
      readonly type: 'memberStateChanged';
      readonly member: MemberRef;
      /** States of the member machine. */
      readonly from: string;
      readonly to: string;
    }
  | {
      readonly type: 'migrationPhaseChanged';
      readonly from: MigrationPhase;
      readonly to: MigrationPhase;
    }
  | { readonly type: 'rebalanceStarted' }
  /**
   * What a rebalance waits for from this entry on, causes first. A bare reason stands for the wait that the
   * previous event had for it. `isSampled` means that not every later change is recorded.
   */
  | {
      readonly type: 'waitsChanged';
      readonly waits: readonly (Wait | WaitReason)[];
      readonly isSampled?: true;
    }
  | ({ readonly type: 'rebalanceEnded'; readonly rebalance: Rebalance } & LongestPauses)
  /** `loadedAtMs` is when the instance that stops had loaded the group, unless it created the group. */
  | { readonly type: 'coordinatorStopped'; readonly loadedAtMs?: number }
  /** An instance has loaded the group. Its tasks are not known to run until `membersHeard`. */
  | { readonly type: 'coordinatorLoaded' }
  /** Every member has sent a heartbeat since the group was loaded, or is gone. */
  | { readonly type: 'membersHeard' }
  /** A pause still lasts. The event has its figure so far, which then survives a restart of Headgate. */
  | ({
      readonly type: 'pauseContinued';
      readonly of: RebalanceId | null;
      readonly pause: Pause;
    } & LongestPauses)
  /** The last task of a pause runs again, after the end of its rebalance or without any. */
  | ({
      readonly type: 'pauseMeasured';
      readonly of: RebalanceId | null;
      readonly pause: Pause;
    } & LongestPauses);

export type EventOf<T extends JournalEvent['type']> = Extract<JournalEvent, { type: T }>;
