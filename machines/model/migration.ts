/** The state of an online migration between the classic and the streams protocol. */

import type { ClassicAssignment } from './classic-metadata.ts';
import type { TaskList } from './tasks.ts';

/** The values of `group.streams.migration.policy`. */
export const MIGRATION_POLICIES = ['disabled', 'upgrade', 'downgrade', 'bidirectional'] as const;
export type MigrationPolicy = (typeof MIGRATION_POLICIES)[number];

export function policyAllows(policy: MigrationPolicy, direction: 'upgrade' | 'downgrade'): boolean {
  return policy === direction || policy === 'bidirectional';
}

/** These names are part of the stored format. */
export const STORED_PHASES = ['TakingOver', 'Hosted', 'HandingBack'] as const;
export type StoredPhase = (typeof STORED_PHASES)[number];

/** `Upstream` means that no streams group exists, and `Native` that it has no migration record. */
export type MigrationPhase = 'Upstream' | 'Native' | StoredPhase;

/** The placeholder's membership in the upstream group. */
export type StoredPlaceholder = {
  readonly generationId: number;
  readonly memberId: string;
  readonly instanceId: string;
};

/** The value of a group's migration record. */
export type Migration = {
  readonly phase: StoredPhase;
  /** Wall-clock time at which the phase began. */
  readonly sinceMs: number;
  /** Set during a hand-back, when the placeholder cannot rejoin to learn its identity. */
  readonly placeholder: StoredPlaceholder | null;
};

/** The value of the record that marks a member as classic. */
export type ClassicMember = {
  readonly sessionTimeoutMs: number;
  /** The version of the Streams metadata in the member's subscription. */
  readonly metadataVersion: number;
};

/** What a classic member was offered in response to its latest JoinGroup. It is not persisted. */
export type ClassicOffer = {
  readonly generationId: number;
  /** SyncGroup returns this value unchanged, even if the member has been reconciled again since. */
  readonly assignment: ClassicAssignment;
  /** This field and the next three are the inputs from which the assignment was built. */
  readonly active: TaskList;
  readonly replicas: TaskList;
  readonly endpointEpoch: number;
  readonly metadataHash: bigint;
  /** The standbys and warm-ups that the member may be running, which it does not report. */
  readonly runningReplicas: TaskList;
  /** Whether the member gave up all its active tasks in order to rejoin. */
  readonly isEager: boolean;
};
