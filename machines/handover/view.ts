import type { Group } from '../model/group.ts';
import type { TasksByRole } from '../model/tasks.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import type { DecisionContext } from '../state/decision.ts';

/** What the holds depend on. A decision's builder fits, and so does a reader's snapshot of a group. */
export type HandoverView = {
  readonly group: Group;
  readonly transient: GroupTransientState;
  readonly context: Pick<
    DecisionContext,
    'nowMs' | 'settings' | 'behaviour' | 'ownDelayMs' | 'grantObstacle'
  >;
};

/** What a member's heartbeat adds to the view. */
export type HeartbeatFacts = {
  /** The tasks that the member would reconcile to without a hold. */
  readonly slice: TasksByRole;
  /** The tasks that the heartbeat reports, if any. */
  readonly owned: TasksByRole | undefined;
  /** Whether it was sent before the client learned of the member's epoch. */
  readonly isUnconfirmed: boolean;
  readonly isJavaClient: boolean;
  readonly isJoin: boolean;
};
