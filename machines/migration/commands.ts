/** The requests and responses of an online migration, independent of their wire encoding. */

import type { ClassicAssignment, ClassicSubscription } from '../model/classic-metadata.ts';
import type { HeartbeatRequest } from '../state/commands.ts';

/** A classic member as its JoinGroup request describes it. */
export type JoiningMember = {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly subscription: ClassicSubscription;
};

export type ImportedMember = JoiningMember & { readonly assignment: ClassicAssignment };

/** A stable classic group that is to become a streams group. */
export type TakeoverRequest = {
  readonly groupId: string;
  readonly generationId: number;
  /** The join of the first streams member. It supplies the topology and is not admitted yet. */
  readonly join: HeartbeatRequest;
  readonly members: readonly ImportedMember[];
};

export type ClassicJoinRequest = JoiningMember & {
  readonly groupId: string;
  /** Whether the request had no member id, so that the server generated `memberId`. */
  readonly hasGeneratedId: boolean;
};

export type ClassicSender = {
  readonly groupId: string;
  readonly memberId: string;
  readonly instanceId: string | null;
};

/** A SyncGroup or Heartbeat request. */
export type ClassicRequest = ClassicSender & { readonly generationId: number };

/** One member of a LeaveGroup request. A static member may be named by its instance id alone. */
export type ClassicLeaveRequest = ClassicSender & {
  /** Set if the gateway removes the member. It completes the text "was removed because". */
  readonly removalReason?: string;
};
