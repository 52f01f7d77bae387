import type {
  ClassicJoinRequest,
  ClassicLeaveRequest,
  ClassicRequest,
  TakeoverRequest,
} from '../machines/migration/commands.ts';
import type { ClassicAssignment } from '../machines/model/classic-metadata.ts';
import type { ApiError } from '../machines/model/errors.ts';
import type { StoredPlaceholder } from '../machines/model/migration.ts';

/** Resolves to undefined once the change is durable, or to the reason why it was not made. */
type Outcome = Promise<ApiError | undefined>;

/**
 * The interface through which a gateway migrates groups and serves their classic members. A
 * takeover moves a classic group from the cluster to Headgate, and a hand-back returns it. During
 * either, the group is frozen: no task moves and no member expires. See docs/migration.md.
 *
 * Errors are returned, never thrown. A step that the group's phase forbids gets INVALID_REQUEST.
 */
export interface MigrationCoordinator {
  /** Performs a dry run of {@link beginTakeover}. */
  validateTakeover(request: TakeoverRequest): Outcome;
  /** Imports a classic group and freezes it. An error names the blocking member and the remedy. */
  beginTakeover(request: TakeoverRequest): Outcome;
  /** Starts the members' session timers and admits requests. */
  completeTakeover(groupId: string): Outcome;
  /** Deletes the imported group. Its journal is kept. */
  abortTakeover(groupId: string, reason: string): Outcome;
  /**
   * Freezes a group that has only classic members. A repeated call updates the stored placeholder.
   */
  beginHandBack(groupId: string, placeholder: StoredPlaceholder | null): Outcome;
  /** Resumes coordinating the group. This is safe only while no member has rejoined upstream. */
  abortHandBack(groupId: string, reason: string): Outcome;
  /** Deletes the group. Its journal is kept. */
  completeHandBack(groupId: string): Outcome;

  /** Resolves to the member's generation. */
  join(request: ClassicJoinRequest): Promise<number | ApiError>;
  sync(request: ClassicRequest): Promise<ClassicAssignment | ApiError>;
  heartbeat(request: ClassicRequest): Promise<'NONE' | 'REBALANCE_IN_PROGRESS' | ApiError>;
  /** Removes a classic member. This is also allowed during a hand-back, to fence a late member. */
  leave(request: ClassicLeaveRequest): Outcome;
}
