/** The types of a handover, in which an active task passes from its holder to its receiver. */

import type { OpenTransaction } from './changelog-sizes.ts';
import type { TaskList } from './tasks.ts';

/** A task's state is derived from the assignments and the plan, and never stored. */
export type HandoverState =
  /** The task is with its target owner. */
  | 'running'
  /** The target moves the task, but the plan withholds it from its target owner for now. */
  | 'staged'
  /** The plan gives the task to its receiver, and the holder has yet to be told. */
  | 'granted'
  /** The holder has been told to revoke the task, and has not confirmed it. */
  | 'revoking'
  /** No member has the task. */
  | 'released'
  /** The receiver has been sent the task, and may not have opened it. */
  | 'opening';

/** The holds of a single task, which are guards of the handover machine. */
export type TaskHoldReason =
  | 'brokersUnreachable'
  | 'placeholderFailed'
  | 'targetDue'
  | 'receiverSilent'
  | 'demotionDeferred'
  | 'taskUnacknowledged';

/** Why the gateway could not replace a lent identity, which it must do before it grants a task. */
export type GrantObstacle = Extract<TaskHoldReason, 'brokersUnreachable' | 'placeholderFailed'>;

/** The holds of a member, whose assignment reaches it as a whole. */
export type MemberHoldReason =
  'epochUnconfirmed' | 'roleChangePending' | 'standbysLater' | 'promotionPending';

/** The holds that keep a task staged. */
type StagedHoldReason = 'transactionOpen' | 'epochPending';

/** The admin API exposes these values. */
export type HoldReason = TaskHoldReason | MemberHoldReason | StagedHoldReason;

/** A rule that delays a move which could otherwise go ahead. */
export type Hold = {
  readonly reason: HoldReason;
  /** The tasks that wait. */
  readonly tasks: TaskList;
  /** The member that the tasks wait for, if any. */
  readonly memberId: string | undefined;
  /** Wall-clock time at which the hold ends at the latest, if it has a limit. */
  readonly untilMs: number | undefined;
  readonly transaction?: OpenTransaction;
};

/** An active task that is not simply running. */
export type Handover = {
  /** A task id, such as `0_3`. */
  readonly task: string;
  readonly state: Exclude<HandoverState, 'running'>;
  /** The member that has the task and is to lose it. */
  readonly holder: string | undefined;
  /** The member that gets the task, if it is known. */
  readonly receiver: string | undefined;
  readonly hold: Hold | undefined;
};
