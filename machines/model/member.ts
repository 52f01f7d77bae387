import type { ClassicMember } from './migration.ts';
import type { HeldTasks } from './tasks.ts';
import type { KeyValue } from './topology.ts';

/** The address at which an application serves interactive queries. The port is a uint16. */
export type Endpoint = { readonly host: string; readonly port: number };

/** The value of the member metadata record (type 19). */
export type MemberMetadata = {
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly topologyEpoch: number;
  readonly processId: string;
  readonly userEndpoint: Endpoint | null;
  /** Sorted by key. */
  readonly clientTags: readonly KeyValue[];
  /** Present if the member has said since its join that it holds an identity of direct mode. */
  readonly hasBorrowed?: true;
};

/** A member's reconciliation state. `unknown` stands for a state written by a newer version. */
export type MemberState = 'stable' | 'unrevokedTasks' | 'unreleasedTasks' | 'unknown';

/** The value of the current assignment record (type 22). */
export type CurrentAssignment = {
  readonly memberEpoch: number;
  readonly previousMemberEpoch: number;
  readonly state: MemberState;
  /** The tasks that the member may run. */
  readonly assigned: HeldTasks;
  /** The tasks that the member must revoke and has not yet confirmed as revoked. */
  readonly pendingRevocation: HeldTasks;
};

/** The durable state of a group member. */
export type Member = {
  readonly memberId: string;
  /** Present if the member uses the classic protocol. */
  readonly classic?: ClassicMember;
} & MemberMetadata &
  CurrentAssignment;

/** What the Java library says about the sender of a heartbeat. */
export type DirectFields = {
  readonly holdsIdentity: boolean;
  /** Whether the application reaches the brokers through a gateway, and so stops with it. */
  readonly isThroughGateway: boolean;
  /** Whether the member's process waits for its drain. */
  readonly asksForDrain?: boolean;
};

/** The value of `group.protocol` in a member's application. */
export type MemberProtocol = 'classic' | 'streams';

export function protocolOf({ classic }: Member): MemberProtocol {
  return classic === undefined ? 'streams' : 'classic';
}

/** Whether the member has an active task, which includes one that it has yet to revoke. */
export function holdsActiveTask({ assigned, pendingRevocation }: Member): boolean {
  return assigned.active.length + pendingRevocation.active.length > 0;
}
