import type { Lane } from './overlapping/events.ts';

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

/** Each input partition gets one record in this time. */
export const TICK_MS = 1000;
/** The grace period of the deferred operators. It is longer than any replay. */
export const GRACE_TICKS = 240;

type DeferredOperator = {
  /** A result can wait until the grace period has passed in stream time. */
  readonly waitsForGrace: boolean;
  /** A store records that a result has been emitted, so a replay does not emit it again. */
  readonly recordsEmission: boolean;
  /** The operator adds subtopologies, whose tasks the judge does not observe. */
  readonly repartitions: boolean;
};

const BUFFERING = { waitsForGrace: true, recordsEmission: true, repartitions: false };
/** How far such an operator has emitted is committed with the offsets. */
const ON_CLOSE = { waitsForGrace: true, recordsEmission: false, repartitions: false };
const REPARTITIONING = { waitsForGrace: false, recordsEmission: false, repartitions: true };

/** The operators that emit later or only once. Their changelogs are small. */
export const DEFERRED_OPERATORS = {
  leftJoin: BUFFERING,
  outerJoin: BUFFERING,
  suppressedWindow: BUFFERING,
  suppressedSession: BUFFERING,
  windowOnClose: ON_CLOSE,
  sessionOnClose: ON_CLOSE,
  foreignKeyJoin: REPARTITIONING,
  repartition: REPARTITIONING,
  deduplicator: { ...BUFFERING, waitsForGrace: false },
  punctuatedStore: BUFFERING,
} as const satisfies Record<string, DeferredOperator>;

export type DeferredKind = keyof typeof DEFERRED_OPERATORS;
export const DEFERRED_KINDS = Object.keys(DEFERRED_OPERATORS) as readonly DeferredKind[];

export type StoreKind = keyof typeof STORE_HISTORIES | DeferredKind;

export function isDeferred(kind: StoreKind): kind is DeferredKind {
  return kind in DEFERRED_OPERATORS;
}

/** These kinds have a window or session store, which keeps its records and its offset in segments. */
export const SEGMENTED_KINDS: readonly StoreKind[] = [
  'window',
  'session',
  'join',
  'leftJoin',
  'outerJoin',
  'suppressedWindow',
  'suppressedSession',
  'windowOnClose',
  'sessionOnClose',
];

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
  | 'freeze'
  | 'replaceThread'
  | 'addThread'
  | 'removeThread'
  | 'pollTimeout';

/** `afterS` is the delay after the previous operation, which may still be in progress. */
export type Operation = {
  readonly kind: OperationKind;
  readonly instance: string;
  readonly afterS: number;
  /** The time from the SIGSTOP of a freeze until its SIGCONT. */
  readonly lengthMs?: number;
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
  'lostTasks',
] as const;
/** The faults that strike only Headgate. Their batches take turns. */
export const FAULT_KINDS = ['none', ...FAILOVERS, ...OUTAGES] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

/** The fault strikes once for each length, starting with the first round and then once a round. */
export type HeadgateFault = {
  readonly kind: FaultKind | 'overlapping';
  readonly lengthsMs: readonly number[];
  /** The fault `overlapping` has these events instead, which also strike brokers and applications. */
  readonly lanes?: readonly Lane[];
};

/** These brokers have versions 1 and 2 of the transaction protocol. */
export const BROKER_VERSIONS = ['3.9.2', '4.4.0'] as const;
export type BrokerVersion = (typeof BROKER_VERSIONS)[number];
export const CLIENT_VERSIONS = ['4.2.2', '4.3.2', '4.4.0'] as const;

/** A missing setting has the default of Kafka Streams. */
export type Timeouts = {
  readonly 'commit.interval.ms'?: number;
  readonly 'request.timeout.ms'?: number;
  readonly 'max.poll.interval.ms'?: number;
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

/** The `max.poll.interval.ms` of a case with the operation `pollTimeout`. */
export const SHORT_POLL_INTERVAL_MS = 20_000;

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
  /** The stores have a cache of the default size, where that merges no records that are checked. */
  readonly hasCache?: boolean;
  /** The stores of each subtopology. */
  readonly subtopologies: readonly (readonly Store[])[];
  readonly partitions: number;
  readonly threads: number;
  readonly exactlyOnce: boolean;
  readonly isStatic: boolean;
  readonly standbys: number;
  /**
   * With `mixed`, every other start of an instance is in direct mode. With `kafka`, the broker
   * coordinates the group, which checks the judge's expectations.
   */
  readonly mode: 'gateway' | 'direct' | 'mixed' | 'kafka';
  readonly instances: readonly string[];
  readonly headgateFault: HeadgateFault;
  /** A kill waits until the instance has committed offsets in a transaction that is still open. */
  readonly killsInTransaction?: boolean;
  /** After the rounds, each instance is drained and restarted with a topology that has another input. */
  readonly updatesTopology?: boolean;
  /** The group has a heartbeat interval of 1 s and a disconnect timeout of 3 s. */
  readonly hasShortHeartbeats?: boolean;
  /** The group has the takeover timeout that the manual recommends. */
  readonly hasTakeoverTimeout?: boolean;
  /** The takeover timeout also applies to tasks without a standby. */
  readonly isStandbyOptional?: boolean;
  /** No freeze or cut reaches the group's session timeout, so no low count is excused. */
  readonly keepsSessions?: boolean;
  /** The time that each record takes during the overlapping events. */
  readonly slowMs?: number;
  /** The time that closing a revoked task takes during those events. */
  readonly closeMs?: number;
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

/** Whether Headgate removes a silent instance of the group after 20 s, although the group has set no timeout. */
export function hasDefaultTimeout(spec: ApplicationCase): boolean {
  const { hasTakeoverTimeout, exactlyOnce, mode, standbys, isStatic } = spec;
  return !hasTakeoverTimeout && exactlyOnce && mode === 'direct' && standbys > 0 && !isStatic;
}

/** Returns the case's `commit.interval.ms`, or the default of Kafka Streams for its guarantee. */
export function commitIntervalMs({ timeouts, exactlyOnce }: ApplicationCase): number {
  return timeouts['commit.interval.ms'] ?? (exactlyOnce ? 100 : 30_000);
}
