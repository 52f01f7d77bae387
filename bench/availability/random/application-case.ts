/** For each kind of store, the histories that it can have. */
export const STORE_HISTORIES = {
  keyValue: ['small', 'large'],
  window: ['small', 'large', 'expired'],
  session: ['small', 'large', 'expired'],
  /** The history is that of the other side of a join of two streams. */
  join: ['small', 'large', 'expired'],
  suppress: ['small'],
  /** A table whose source topic is its changelog. */
  sourceTable: ['small', 'large'],
  unlogged: ['small'],
  globalTable: ['small'],
} as const;

export type StoreKind = keyof typeof STORE_HISTORIES;

export type Store = {
  readonly kind: StoreKind;
  /** A large changelog exceeds the acceptable lag. An expired one did, and has since been emptied. */
  readonly history: 'small' | 'large' | 'expired';
  readonly inMemory: boolean;
};

export type OperationKind =
  | 'scaleOut'
  | 'drainAndStop'
  | 'drainAndRestart'
  | 'stop'
  | 'restart'
  | 'kill'
  | 'killAndRestart'
  | 'replaceThread'
  | 'addThread'
  | 'removeThread';

/** `afterS` is the delay after the previous operation, which may still be in progress. */
export type Operation = {
  readonly kind: OperationKind;
  readonly instance: string;
  readonly afterS: number;
};

/** These faults strike one Headgate instance, and the others take over. */
export const FAILOVERS = ['freeze', 'kill'] as const;
/** These faults may cost members their tasks. All but `cutOffInstance` strike every instance. */
export const OUTAGES = [
  'crashLoop',
  'noService',
  'refusedConnections',
  'noBrokers',
  'cutOffInstance',
  'slowResponses',
  'closeInOutage',
  'emptyStore',
  'standalone',
] as const;
export const FAULT_KINDS = ['none', ...FAILOVERS, ...OUTAGES] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

/** The fault strikes once for each length, starting with the first round and then once a round. */
export type HeadgateFault = { readonly kind: FaultKind; readonly lengthsMs: readonly number[] };

/** These brokers have versions 1 and 2 of the transaction protocol. */
export const BROKER_VERSIONS = ['3.9.2', '4.4.0'] as const;
export type BrokerVersion = (typeof BROKER_VERSIONS)[number];
export const CLIENT_VERSIONS = ['4.2.2', '4.3.1', '4.4.0'] as const;

/** A missing setting has the default of Kafka Streams. */
export type Timeouts = {
  readonly 'commit.interval.ms'?: number;
  readonly 'request.timeout.ms'?: number;
  readonly 'producer.transaction.timeout.ms'?: number;
  readonly 'producer.max.block.ms'?: number;
  readonly 'producer.delivery.timeout.ms'?: number;
};

/**
 * The manual requires this transaction timeout through the gateway. The commit interval saves CPU,
 * so that many applications can run at once.
 */
export const PLACEMENT_TIMEOUTS = {
  'producer.transaction.timeout.ms': 60_000,
  'commit.interval.ms': 2000,
} as const;

/** A Kafka Streams application and what happens to it. */
export type ApplicationCase = {
  /** The application id. */
  readonly id: string;
  /**
   * A `placement` case must keep all promises. A `survival` case must only have the right output,
   * keep its threads and rejoin, because its fault or its timeouts may cost it its tasks.
   */
  readonly checks: 'placement' | 'survival';
  readonly clientVersion: (typeof CLIENT_VERSIONS)[number];
  readonly timeouts: Timeouts;
  /** Each task writes records on wall-clock time, so some transactions have no offsets. */
  readonly hasPunctuator: boolean;
  /** In direct mode, the production exception handler skips a record that cannot be written. */
  readonly skipsFailedWrites: boolean;
  /** The stores of each subtopology. */
  readonly subtopologies: readonly (readonly Store[])[];
  readonly partitions: number;
  readonly threads: number;
  readonly exactlyOnce: boolean;
  readonly isStatic: boolean;
  readonly standbys: number;
  /** With `mixed`, every other start of an instance is in direct mode. */
  readonly mode: 'gateway' | 'direct' | 'mixed';
  readonly instances: readonly string[];
  readonly headgateFault: HeadgateFault;
  /** A kill waits until the instance has committed offsets in a transaction that is still open. */
  readonly killsInTransaction?: boolean;
  /** After the rounds, each instance is drained and restarted with a topology that has another input. */
  readonly updatesTopology?: boolean;
  /** The group has the heartbeat interval and the disconnect timeout that the manual recommends. */
  readonly hasShortHeartbeats?: boolean;
  /** The group must settle after each round. */
  readonly rounds: readonly (readonly Operation[])[];
};

export type NamedStore = Store & { readonly name: string };

/** Names the stores. A name starts with the store's subtopology, unless the store is global. */
export function namedStores({ subtopologies }: ApplicationCase): NamedStore[][] {
  return subtopologies.map((stores, subtopology) =>
    stores.map((store, index) => {
      const prefix = store.kind === 'globalTable' ? 'global' : '';
      return { ...store, name: `${prefix}${subtopology}-${store.kind}${index}` };
    }),
  );
}

/** Returns the stores of each task. */
export function tasksOf(spec: ApplicationCase): Map<string, readonly NamedStore[]> {
  return new Map(
    namedStores(spec).flatMap((stores, subtopology) =>
      Array.from({ length: spec.partitions }, (_, p) => [`${subtopology}_${p}`, stores] as const),
    ),
  );
}

export function hasChangelog({ kind }: Store): boolean {
  return kind !== 'unlogged' && kind !== 'globalTable';
}
