import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import { Chance } from '../../differential/chance.ts';

/**
 * - `planned`: processes are added, or drained and then stopped, one at a time.
 * - `restarts`: processes restart on the same disk, one at a time and without a drain.
 * - `drains`: processes stay in the group after a drain, while others fail.
 * - `stalls`: processes are added and drained while others stop restoring.
 * - `faults`: events of every kind overlap.
 * - `lies`: as `faults`, and processes report absurd offsets.
 * - `threads`: threads are added, removed and replaced, and tasks are swapped by load.
 * - `outages`: hosts fail, processes freeze and messages are lost or late, also during drains.
 * - `takeovers`: with a takeover timeout, processes fall silent or are slow, also across disturbances.
 * - `departures`: as `faults` and `threads`, with a takeover timeout.
 * - `zones`: as `takeovers`, but standbys are optional, more tasks are small, and zones are lost.
 * - `rules`: as `faults`, with placement rules turned off. Only convergence and refinements are checked.
 */
export const FAMILIES = [
  'planned',
  'restarts',
  'drains',
  'stalls',
  'faults',
  'lies',
  'threads',
  'outages',
  'takeovers',
  'departures',
  'zones',
  'rules',
] as const;
export type Family = (typeof FAMILIES)[number];

/** Each keeps a live process from sending heartbeats until 7 s after it has ended. */
export const DISTURBANCES = [
  /** No process reaches the coordinator, but the connections survive. */
  'networkOutage',
  /** As `networkOutage`, but all connections are closed, and it can be too short to be noticed. */
  'proxyRestart',
  'coordinatorStall',
  'brokerOutage',
  'slowRequest',
  'throttledRequest',
  'load',
] as const;
export type Disturbance = (typeof DISTURBANCES)[number];

export type EventKind =
  | Disturbance
  | 'add'
  | 'drain'
  | 'undo'
  /** Drains a process, and stops it as soon as that is reported to be safe. */
  | 'retire'
  | 'stop'
  | 'kill'
  | 'restart'
  | 'restartWiped'
  | 'crashAndRestart'
  | 'connectionReset'
  /** A process stops without closing its connections. */
  | 'hostFailure'
  | 'hostFailureAndRestart'
  /** A process neither works nor sends heartbeats for the downtime. */
  | 'freeze'
  /** As `freeze`, but 14 s longer, and the coordinator or a broker fails at the same time. */
  | 'zoneLoss'
  /** For a minute, the heartbeats of a process are late, but within the takeover timeout. */
  | 'slowHeartbeats'
  /** A process keeps working, but does not reach the coordinator for the downtime. */
  | 'isolate'
  /** As `isolate`, but its connections are reset first. */
  | 'cutOff'
  /** For a minute, some requests of a process are lost or late, and some responses are lost. */
  | 'flakyNetwork'
  | 'retention'
  | 'addThread'
  | 'removeThread'
  | 'replaceThread'
  | 'swap'
  /** A process restores nothing for longer than `warmup.wait.max.ms`. */
  | 'stall'
  | 'lie'
  | 'failover'
  /** A failover during which no request fails, so that no client has a reason to resend anything. */
  | 'silentFailover';

export type Event = {
  readonly kind: EventKind;
  /** Selects one of the running processes. */
  readonly choice: number;
  readonly downtimeMs: number;
  /** The time until the next event. */
  readonly gapMs: number | 'untilSettled';
};

export type Changelog = { readonly records: number; readonly recordsPerSecond: number };

export type Store = {
  readonly isPersistent: boolean;
  /**
   * Retention has deleted all records of an `expired` changelog, and deletes those of an `expiring`
   * one in an event. `source` is the task's input topic.
   */
  readonly changelog: 'plain' | 'empty' | 'expired' | 'expiring' | 'source';
};

export type Scenario = {
  readonly family: Family;
  readonly seed: number;
  /** `random` is a custom assignor without any stickiness. */
  readonly assignor: (typeof ASSIGNORS)[number] | 'random';
  /** The assignor sees no offsets of this task, like a custom one that overlooks a copy of it. */
  readonly overlookedTask?: number;
  /** Only a gateway can measure changelogs. */
  readonly isGateway: boolean;
  readonly isStatic: boolean;
  readonly hasSlowRuns: boolean;
  readonly standbys: number;
  /** The limit on warm-ups for drains: 20 by default, and 2 if the number is set explicitly. */
  readonly drainWarmupsMax: number;
  readonly takeoverTimeoutMs?: number;
  readonly isStandbyOptional?: true;
  /** The default timeout spares every thread with an active task, because none reports exactly-once. */
  readonly hasDefaultDisconnectTimeout?: true;
  readonly processes: number;
  readonly threads: number;
  /**
   * Gives the input a backlog. A thread that is running a stateful task then takes between three
   * quarters of this time and all of it for the records of one poll.
   */
  readonly pollIntervalMaxMs?: number;
  /** Whether a thread's other tasks get the share of its restoration rate that a task does not need. */
  readonly usesWholeRate?: true;
  /** The stores of each stateful task. */
  readonly stores: readonly Store[];
  /** One for each partition of the stateful subtopology. */
  readonly changelogs: readonly Changelog[];
  readonly events: readonly Event[];
  /** Turns the placement rules off, without which the promises do not hold. */
  readonly usesPlacementRules?: false;
  /** Whether to compare each refinement with a full one, which is slow. */
  readonly checksRefinements?: true;
};

const FAULTS: readonly EventKind[] = [
  ...(['add', 'add', 'drain', 'drain', 'undo', 'retire', 'retire', 'stop', 'kill'] as const),
  ...(['restart', 'restartWiped', 'crashAndRestart', 'connectionReset', 'stall'] as const),
  ...(['failover', 'silentFailover', 'silentFailover'] as const),
];

const EVENT_KINDS: Readonly<Record<Family, readonly EventKind[]>> = {
  planned: ['add', 'retire'],
  restarts: ['restart'],
  drains: ['add', 'drain', 'drain', 'kill', 'restartWiped', 'restartWiped', 'failover'],
  stalls: ['add', 'drain', 'retire', 'stall', 'stall', 'undo'],
  faults: FAULTS,
  rules: FAULTS,
  lies: [...FAULTS, 'lie', 'lie', 'lie', 'lie', 'lie', 'lie'],
  threads: ['add', 'retire', 'addThread', 'addThread', 'removeThread', 'replaceThread', 'swap'],
  outages: [
    ...(['add', 'drain', 'retire', 'retire', 'undo', 'kill', 'failover', 'retention'] as const),
    ...([
      'hostFailure',
      'hostFailureAndRestart',
      'freeze',
      'isolate',
      'flakyNetwork',
      'flakyNetwork',
    ] as const),
  ],
  takeovers: [
    ...DISTURBANCES,
    ...(['freeze', 'freeze', 'freeze', 'freeze', 'isolate', 'slowHeartbeats'] as const),
    ...(['hostFailure', 'hostFailureAndRestart', 'crashAndRestart', 'flakyNetwork'] as const),
    ...(['add', 'retire', 'restart'] as const),
  ],
  zones: [
    ...(['zoneLoss', 'zoneLoss', 'zoneLoss', 'freeze', 'freeze', 'freeze', 'isolate'] as const),
    ...(['load', 'networkOutage', 'hostFailureAndRestart', 'add', 'restart'] as const),
  ],
  departures: [...FAULTS, 'restart', 'stop', 'freeze', 'removeThread', 'replaceThread'],
};

export const ONE_PERSISTENT_STORE: readonly Store[] = [{ isPersistent: true, changelog: 'plain' }];

/** Enough for a replica to fall behind while its thread restores an active task. */
const BUSY_RECORDS_PER_SECOND = 400;

/** Returns a scenario with stores of any kind, and sometimes with one busy task. */
export function generateScenario(family: Family, seed: number): Scenario {
  const scenario = generateSimpleScenario(family, seed);
  // Other stores need the rules that this family turns off.
  if (family === 'rules') return scenario;
  const random = new Chance(seed + 0x5bd1_e995);
  // A restart keeps only the state that is on disk.
  const isPersistent = (): boolean => family === 'restarts' || random.percent(55);
  const stores: Store[] = [
    { isPersistent: isPersistent(), changelog: random.pick(['plain', 'plain', 'plain', 'source']) },
  ];
  if (random.percent(55)) {
    const changelog = random.pick(['plain', 'plain', 'empty', 'expired', 'expiring'] as const);
    stores.push({ isPersistent: isPersistent(), changelog });
  }
  const busyTask = family === 'restarts' ? -1 : random.between(-3, 2);
  const changelogs = scenario.changelogs.map(({ records, recordsPerSecond }, task) => ({
    records,
    recordsPerSecond:
      task === busyTask && recordsPerSecond > 0 ? BUSY_RECORDS_PER_SECOND : recordsPerSecond,
  }));
  return { ...scenario, stores, changelogs };
}

/** Returns a scenario in which every task has one persistent store and little input. */
export function generateSimpleScenario(family: Family, seed: number): Scenario {
  const random = new Chance(seed);
  const isCalm = family === 'planned' || family === 'restarts' || family === 'threads';
  const hasTakeovers = family === 'takeovers' || family === 'departures' || family === 'zones';
  const downtimesMs = hasTakeovers
    ? [500, 2500, 5000, 14_000, 70_000]
    : [500, 8000, 30_000, 70_000];
  const lacksStandbys = family === 'zones' && seed % 2 === 0;
  const isIdle = random.between(0, family === 'zones' ? 9 : 3) === 0;
  const changelog = (): Changelog => {
    const isSmall = family !== 'restarts' && random.between(0, 7) < (lacksStandbys ? 6 : 1);
    if (isSmall) return { records: random.pick([0, 500]), recordsPerSecond: 0 };
    const recordsPerSecond = isIdle ? 0 : random.pick([family === 'zones' ? 4 : 0, 4, 20, 20]);
    // Shorter restorations make up for the cost of five times as many heartbeats.
    return { records: random.between(150, 300) * (hasTakeovers ? 300 : 1000), recordsPerSecond };
  };
  const event = (): Event => ({
    kind: random.pick(EVENT_KINDS[family]),
    choice: random.between(0, 59),
    downtimeMs: random.pick(isCalm ? [2000, 8000] : downtimesMs),
    gapMs: isCalm
      ? 'untilSettled'
      : random.pick([0, 500, 2000, 6000, 20_000, 40_000, 'untilSettled']),
  });
  return {
    family,
    seed,
    assignor: random.pick(
      family === 'restarts' ? ['sticky', 'highly_available'] : [...ASSIGNORS, 'random'],
    ),
    isGateway: random.between(0, 2) > 0,
    isStatic: random.between(0, 3) === 0,
    hasSlowRuns: random.between(0, 1) === 0,
    standbys: random.pick(family === 'restarts' ? [0] : [0, 0, 1, 1, 2]),
    drainWarmupsMax: new Chance(seed + 0x27d4_eb2f).pick([20, 20, 20, 3, 2]),
    processes: random.between(family === 'threads' ? 1 : 2, 4),
    threads: random.pick([1, 1, 2, 3]),
    stores: ONE_PERSISTENT_STORE,
    changelogs: Array.from({ length: random.between(3, 8) }, changelog),
    events: Array.from({ length: isCalm ? 3 : 8 }, event),
    ...(family === 'rules' && { usesPlacementRules: false, checksRefinements: true }),
    ...(hasTakeovers && {
      takeoverTimeoutMs: random.pick([4000, 4000, 6000]),
      standbys: random.pick([1, 1, 2]),
      isStatic: random.percent(50),
    }),
    ...(family === 'zones' && {
      isStandbyOptional: true,
      isGateway: random.percent(90),
      processes: random.between(3, 4),
      threads: random.pick([1, 1, 2]),
      // Most failures must not overlap, or most processes would be silent.
      events: Array.from({ length: 6 }, () => ({
        ...event(),
        downtimeMs: random.pick([5000, 14_000]),
        ...(random.percent(75) && { gapMs: 'untilSettled' as const }),
      })),
    }),
    ...(lacksStandbys && { standbys: 0 }),
  };
}

/** Replaces parts of a `takeovers` scenario, so that one event meets four processes with standbys. */
export function takeoverAfter(kind: EventKind, downtimeMs: number): Partial<Scenario> {
  return {
    processes: 4,
    threads: 1,
    standbys: 1,
    isGateway: true,
    changelogs: Array.from({ length: 4 }, () => ({ records: 60_000, recordsPerSecond: 20 })),
    events: [{ kind, choice: 0, downtimeMs, gapMs: 'untilSettled' }],
  };
}
