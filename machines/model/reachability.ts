/** What the shard knows about the members' ability to reach it. */
export type Reachability = {
  /** Returns the time since a member's session was last extended. */
  readonly silenceMs: (memberId: string) => number;
  /** The time since an upstream problem could last have kept a client from reconnecting. */
  readonly msSinceAnyBrokerDown: number;
  /** The time since no broker was reachable. It counts as infinite if it is absent. */
  readonly msSinceAllBrokersDown?: number;
  /** How long this instance has reached some broker without interruption. It counts as 0 if it is absent. */
  readonly clusterReachedForMs?: number;
  /** Returns anything else that may have silenced a live member lately, as a clause that follows "since". */
  readonly findDisturbance?: (periodMs: number) => string | undefined;
};
