/** The JSON types of the migration routes, and the interface through which the admin API gets them. */

import type { MigrationPhase, MigrationPolicy } from '../../../machines/model/migration.ts';

/** Something that prevents the next step of a migration. */
export type Blocker = {
  readonly kind:
    | 'policy'
    | 'notStreams'
    | 'rebalancing'
    | 'directMember'
    | 'directCommits'
    | 'unsupportedMetadata'
    /** The classic members do not fit the topology of the joining member, or the group's limits. */
    | 'incompatible'
    | 'streamsMember'
    | 'silentMember'
    | 'awaitedMember'
    /** A request to the cluster or a write to the store failed. */
    | 'failure';
  readonly memberId: string | null;
  readonly text: string;
  /** Null if `text` includes the remedy, or if the gateway retries by itself. */
  readonly remedy: string | null;
};

export type MigrationMember = {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly protocol: 'classic' | 'streams';
};

export type MigrationStatus = {
  readonly groupId: string;
  readonly phase: MigrationPhase;
  /** When the phase began. Null in the phases Upstream and Native. */
  readonly sinceMs: number | null;
  readonly policy: MigrationPolicy;
  readonly members: readonly MigrationMember[];
  readonly blockers: readonly Blocker[];
  readonly warnings: readonly string[];
  /** Present before a group takeover, if a warning names inputs with different partition counts. */
  readonly hasUnequalInputs?: true;
  /** What happens next, or what the operator can do, once there are no blockers. */
  readonly nextStep: string;
};

export interface MigrationAdmin {
  /** Resolves to undefined if the group does not exist. @throws UpstreamError */
  status(groupId: string): Promise<MigrationStatus | undefined>;
  /** Starts to hand back a streams group, unless it returns blockers. */
  handBack(groupId: string): Promise<readonly Blocker[]>;
  /** Returns what delays a migration that has been attempted, without asking the cluster. */
  blockers(groupId: string): readonly Blocker[];
  /** Returns the observed classic members whose connections have closed. */
  disconnectedMemberIds(groupId: string): readonly string[];
  /** Returns the classic groups that a streams member is waiting to join. */
  waitingGroupIds(): readonly string[];
  /** Explains why a streams member is waiting to join the classic group, if one is. */
  waitingMessage(groupId: string): string | undefined;
  /** Explains why there is no streams group with this id, if it is known as a classic group. */
  notFoundMessage(groupId: string): string | undefined;
}
