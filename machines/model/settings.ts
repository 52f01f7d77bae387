/** The causes of a warning that an operator can declare normal for a group. */
export const SILENCEABLE_CAUSES = ['noFirstCommit', 'possibleRestoration'] as const;
export type SilenceableCause = (typeof SILENCEABLE_CAUSES)[number];

/** A group's effective settings: its own overrides, then the broker's, then the application's defaults. */
export type GroupSettings = {
  readonly sessionTimeoutMs: number;
  /** How long a process that has closed its connections may take to return. -1 disables it. */
  readonly disconnectTimeoutMs: number;
  /** Set if that timeout is no default. It then applies whatever the processing guarantee is. */
  readonly isDisconnectTimeoutSet?: true;
  /** How long a process may be silent before others take over. 0 if off, or if it lacks required standbys. */
  readonly takeoverTimeoutMs: number;
  /**
   * The takeover timeout that applies while every member reports exactly-once. Absent if the group has
   * no standbys, or if a setting replaces that default. `groupTimeoutOf` returns the timeout in use.
   */
  readonly defaultTakeoverTimeoutMs?: number;
  /** Set if a takeover needs no standby. */
  readonly isStandbyOptional?: true;
  readonly heartbeatIntervalMs: number;
  readonly numStandbyReplicas: number;
  readonly numWarmupReplicas: number;
  /** The higher limit on warm-ups for drains. Absent if `numWarmupReplicas` was set explicitly. */
  readonly drainWarmupsMax?: number;
  readonly acceptableRecoveryLag: bigint;
  readonly taskOffsetIntervalMs: number;
  readonly initialRebalanceDelayMs: number;
  readonly assignmentIntervalMs: number;
  /** How long a skew must last before tasks are swapped. 0 disables balancing by load. */
  readonly loadWindowMs: number;
  /** Absent if there are none. They affect only the diagnosis. */
  readonly silencedCauses?: readonly SilenceableCause[];
  /** The stores that may move although the library reports them. Absent if there are none. */
  readonly movableStores?: readonly string[];
  /** In order of priority. */
  readonly rackAwareAssignmentTags: readonly string[];
  /** The selected assignor, or the first registered one. `assignorInUse` makes the final choice. */
  readonly assignorName: string;
  /** Whether the group or the broker selected the assignor explicitly. */
  readonly assignorSelected: boolean;
  /** The assignor that the group selected, if it is no longer registered. */
  readonly assignorMissing?: string;
};

/** Returns the number of warm-ups up to which a group starts another for a draining process. */
export function drainWarmupsMaxOf(settings: GroupSettings): number {
  return settings.drainWarmupsMax ?? settings.numWarmupReplicas;
}

/** The coordinator-wide settings that decisions use. */
export type CoordinatorSettings = {
  /** `group.streams.max.size` */
  readonly maxGroupSize: number;
  /** `group.min.session.timeout.ms` and `group.max.session.timeout.ms` */
  readonly classicSessionTimeoutMs: { readonly min: number; readonly max: number };
  /** `assignor.answer.wait.ms`. At 0, a response never waits for an assignor run. */
  readonly assignorResponseWaitMs: number;
  /**
   * `handover.heartbeat.interval.ms`, the shorter interval used while tasks move. 0 disables it.
   */
  readonly handoverHeartbeatIntervalMs: number;
  /** `warmup.wait.max.ms`. 0 means no limit. */
  readonly warmupWaitMaxMs: number;
  /** `drain.expiry.ms` */
  readonly drainExpiryMs: number;
  /** `offset.metadata.max.bytes` */
  readonly offsetMetadataMaxBytes: number;
  /** `offsets.retention.minutes`, in ms. */
  readonly offsetsRetentionMs: number;
  /** True in gateway mode, where a group without local offsets may still have some upstream. */
  readonly offsetsStoredUpstream?: boolean;
  /** Whether the built-in store or a plugin keeps topology descriptions. */
  readonly storesDescriptions?: boolean;
};
