import { Chance } from '../../../test/differential/chance.ts';
import {
  type ApplicationCase,
  BROKER_VERSIONS,
  type BrokerVersion,
  CLIENT_VERSIONS,
  DEFERRED_KINDS,
  DEFERRED_OPERATORS,
  FAILOVERS,
  FAULT_KINDS,
  type HeadgateFault,
  type Operation,
  type OperationKind,
  OUTAGES,
  PLACEMENT_TIMEOUTS,
  SHORT_POLL_INTERVAL_MS,
  STORE_HISTORIES,
  type Store,
  type Timeouts,
} from './application-case.ts';
import { generateLanes } from './overlapping/events.ts';
import { generateGroup } from './overlapping/generate-group.ts';

const NAMES = [...'abcdefghijklmnop'];
const INSTANCES_MAX = 4;
const ROUNDS = 2;
type ImmediateKind = keyof typeof STORE_HISTORIES;
const STORE_KINDS = Object.keys(STORE_HISTORIES) as ImmediateKind[];
const LARGE_KINDS = ['keyValue', 'keyValue', 'window', 'session', 'join', 'sourceTable'] as const;
/** Consecutive seeds share a broker and a fault of Headgate, so that they can run at once. */
export const BATCH_SIZE = 5;
/** A cycle has a batch for each kind of fault, and one more for an outage. */
const BATCHES_PER_CYCLE = FAULT_KINDS.length + 1;
export const CYCLE_SIZE = BATCH_SIZE * BATCHES_PER_CYCLE;
/** The cases from this seed on have a takeover timeout, and every other one has static members. */
export const FIRST_TAKEOVER_SEED = 1_400_000_000;
/** The takeovers of the cases from this seed on require no standby. The earlier ones always have a standby. */
export const FIRST_OPTIONAL_STANDBY_SEED = 1_750_000_000;
/** The cases from this seed on have the fault `overlapping`. */
export const FIRST_OVERLAPPING_SEED = 2_110_000_000;
/** A freeze is either too short for a removal or longer than the takeover timeout. */
const FREEZE_RANGES_MS = [
  [500, 1900],
  [5000, 14_000],
  [5000, 14_000],
] as const;
/** The inner bounds are default timeouts of the clients, the library and the broker. */
const LENGTH_RANGES_MS = [
  [100, 3000],
  [3000, 10_000],
  [10_000, 20_000],
  [20_000, 45_000],
  [45_000, 70_000],
] as const;
/** A member notices the loss of its identity and reaches its deadline within the shorter time. */
export const LOST_TASKS_RANGE_MS = [58_000, 70_000] as const;
/** The manual requires this setting through the gateway. */
const GATEWAY_TIMEOUTS: Timeouts = {
  'producer.transaction.timeout.ms': PLACEMENT_TIMEOUTS['producer.transaction.timeout.ms'],
};
const WEIGHTS: Readonly<Record<ApplicationCase['checks'], Partial<Record<OperationKind, number>>>> =
  {
    placement: {
      scaleOut: 4,
      drainAndStop: 3,
      drainAndRestart: 4,
      restart: 2,
      kill: 3,
      killAndRestart: 1,
      freeze: 10,
      replaceThread: 3,
      addThread: 2,
      removeThread: 2,
    },
    // A drain needs a Headgate that works, and a client of Kafka 4.4.
    survival: {
      scaleOut: 4,
      stop: 5,
      restart: 4,
      kill: 1,
      killAndRestart: 1,
      replaceThread: 2,
      addThread: 1,
      removeThread: 2,
      pollTimeout: 3,
    },
  };

type Batch = { readonly broker: BrokerVersion; readonly headgateFault: HeadgateFault };

/** Returns what a seed shares with its batch. The brokers swap their faults in every cycle. */
export function batchOf(seed: number): Batch {
  const batch = Math.floor(seed / BATCH_SIZE);
  const cycle = Math.floor(seed / CYCLE_SIZE);
  // The complement is no case's seed.
  const chance = new Chance(~batch);
  if (seed >= FIRST_OVERLAPPING_SEED) {
    const lanes = generateLanes(chance);
    return { broker: '4.4.0', headgateFault: { kind: 'overlapping', lengthsMs: [], lanes } };
  }
  const kind = FAULT_KINDS[batch % BATCHES_PER_CYCLE] ?? chance.pick(OUTAGES);
  const strikes =
    kind === 'none' ? 0 : FAILOVERS.some((failover) => failover === kind) ? 1 : ROUNDS;
  const lengthsMs = Array.from({ length: strikes }, () => {
    const [minMs, maxMs] =
      kind === 'lostTasks' ? LOST_TASKS_RANGE_MS : chance.pick(LENGTH_RANGES_MS);
    return chance.between(minMs, maxMs);
  });
  return {
    broker: BROKER_VERSIONS[((batch % BATCHES_PER_CYCLE) + cycle) % 2 === 0 ? 0 : 1],
    headgateFault: { kind, lengthsMs },
  };
}

export function generateCase(seed: number): ApplicationCase {
  const chance = new Chance(seed);
  const { headgateFault } = batchOf(seed);
  if (headgateFault.kind === 'overlapping')
    return generateGroup(seed, seed % BATCH_SIZE, headgateFault);
  const isOutage = OUTAGES.some((kind) => kind === headgateFault.kind);
  const isSurvival = isOutage || (headgateFault.kind !== 'none' && chance.percent(30));
  const checks = isSurvival ? 'survival' : 'placement';
  const hasTakeoverTimeout = seed >= FIRST_TAKEOVER_SEED;
  const isStandbyOptional = seed >= FIRST_OPTIONAL_STANDBY_SEED;
  // The takeover of a large task without a standby costs a long restoration, so many of these cases have none.
  const hasOnlySmallState = isSurvival || (isStandbyOptional && chance.percent(60));
  const mustBeStatic = hasTakeoverTimeout && seed % 2 === 0;
  const clientVersion = isSurvival && !mustBeStatic ? chance.pick(CLIENT_VERSIONS) : '4.4.0';
  const memoryPercent = chance.pick([0, 0, 40, 100]);
  const store = (kind: ImmediateKind, history?: Store['history']): Store => ({
    kind,
    history: hasOnlySmallState
      ? 'small'
      : (history ?? chance.pick<Store['history']>(STORE_HISTORIES[kind])),
    inMemory: chance.percent(memoryPercent),
  });
  const stores = (min: number, max: number) =>
    Array.from({ length: chance.between(min, max) }, () => store(chance.pick(STORE_KINDS)));
  // The checks of placement must know every task.
  const kinds = DEFERRED_KINDS.filter(
    (kind) => isSurvival || !DEFERRED_OPERATORS[kind].repartitions,
  );
  const deferred = (min: number, max: number): Store[] => {
    const picked = Array.from({ length: chance.between(min, max) }, () => chance.pick(kinds));
    return [...new Set(picked)].map((kind) => ({
      kind,
      history: 'small',
      inMemory: chance.percent(memoryPercent),
    }));
  };
  const others = isSurvival
    ? [...stores(0, 1), ...deferred(2, 4)]
    : [...stores(0, 2), ...deferred(1, 2)];
  const subtopologies = [[store(chance.pick(LARGE_KINDS), 'large'), ...others]];
  if (chance.percent(40)) subtopologies.push(stores(0, 2));
  // Through the gateway, a standalone coordinator would be another cluster, and not an outage.
  // A member that uses the gateway has no identity to lose.
  const losesTasks = headgateFault.kind === 'lostTasks';
  const mode =
    isSurvival && (chance.percent(75) || headgateFault.kind === 'standalone' || losesTasks)
      ? 'direct'
      : chance.pick(['gateway', 'gateway', 'direct', 'mixed'] as const);
  const settings = {
    checks,
    clientVersion,
    mode,
    partitions: subtopologies.length === 1 ? chance.between(4, 7) : chance.between(3, 4),
    threads: chance.between(1, 3),
    exactlyOnce: chance.percent(50),
    isStatic: hasTakeoverTimeout ? mustBeStatic : clientVersion === '4.4.0' && chance.percent(25),
    standbys: hasTakeoverTimeout && !isStandbyOptional ? 1 : chance.between(0, 1),
    ...(hasTakeoverTimeout && { hasTakeoverTimeout }),
    ...(isStandbyOptional && { isStandbyOptional }),
    // The fewer instances there are, the more tasks return to the disk on which they were lost.
    instances: NAMES.slice(0, losesTasks ? chance.between(1, 2) : chance.between(2, 3)),
  } as const;
  const rounds =
    headgateFault.kind === 'closeInOutage'
      ? closingRounds(headgateFault, settings.instances)
      : generateRounds(chance, settings);
  const hasPollTimeout = rounds.flat().some(({ kind }) => kind === 'pollTimeout');
  return {
    id: `seed${seed}`,
    subtopologies,
    ...settings,
    timeouts: {
      ...(isSurvival ? generateTimeouts(chance, settings) : PLACEMENT_TIMEOUTS),
      ...(hasPollTimeout && { 'max.poll.interval.ms': SHORT_POLL_INTERVAL_MS }),
    },
    hasCache: chance.percent(50),
    hasPunctuator: isSurvival && chance.percent(50),
    skipsFailedWrites: isSurvival && mode === 'direct' && chance.percent(50),
    headgateFault,
    rounds,
    killsInTransaction: settings.exactlyOnce && chance.percent(70),
    updatesTopology: !isSurvival && mode === 'direct' && chance.percent(70),
    hasShortHeartbeats: chance.percent(30),
  };
}

function generateTimeouts(
  chance: Chance,
  { mode, exactlyOnce }: Pick<ApplicationCase, 'mode' | 'exactlyOnce'>,
): Timeouts {
  const defaults = mode === 'direct' ? {} : GATEWAY_TIMEOUTS;
  if (chance.percent(40)) return defaults;
  const transactionMs = chance.pick([5000, 10_000, 30_000, 60_000]);
  const requestMs = chance.pick([5000, 10_000, 30_000]);
  // A transaction stays open for a commit interval, and a delivery includes at least one request.
  const commitsMs = [100, 1000, 5000, 30_000].filter(
    (ms) => !exactlyOnce || ms < transactionMs / 2,
  );
  return {
    ...defaults,
    'commit.interval.ms': chance.pick(commitsMs),
    'request.timeout.ms': requestMs,
    'producer.transaction.timeout.ms': transactionMs,
    ...(mode === 'direct' && {
      'producer.max.block.ms': chance.pick([5000, 15_000, 30_000, 60_000]),
      'producer.delivery.timeout.ms': requestMs + chance.pick([5000, 20_000, 90_000]),
    }),
  };
}

/** A fault begins 3 s into its round, so the first instance closes 3 s before the fault ends. */
function closingRounds({ lengthsMs }: HeadgateFault, instances: readonly string[]): Operation[][] {
  return lengthsMs.map((lengthMs) =>
    instances.map((instance, index) => ({
      kind: 'restart',
      instance,
      afterS: index === 0 ? Math.max(3, lengthMs / 1000) : 0,
    })),
  );
}

function generateRounds(
  chance: Chance,
  {
    checks,
    instances,
    threads,
    isStatic,
    hasTakeoverTimeout,
  }: Pick<ApplicationCase, 'checks' | 'instances' | 'threads' | 'isStatic' | 'hasTakeoverTimeout'>,
): Operation[][] {
  const running = new Set(instances);
  const unused = NAMES.slice(instances.length);
  return Array.from({ length: ROUNDS }, () => {
    // One instance stays in the group for the whole round, so that no drain may be refused.
    const survivor = chance.pick([...running]);
    const available = new Set([...running].filter((name) => name !== survivor));
    const draining: string[] = [];
    const targets = (kind: OperationKind): readonly string[] => {
      if (kind === 'scaleOut') return running.size < INSTANCES_MAX ? unused.slice(0, 1) : [];
      if (kind === 'addThread' || kind === 'pollTimeout')
        return [survivor, ...available, ...draining];
      if (kind === 'removeThread') return threads > 1 ? [survivor, ...available, ...draining] : [];
      if (kind === 'replaceThread') return [...available, ...draining];
      // The earlier seeds lack these operations, so that they keep their cases.
      if (!hasTakeoverTimeout && (kind === 'freeze' || (kind === 'killAndRestart' && isStatic)))
        return [];
      // An instance that was added in this round may not have joined, so it cannot be drained yet.
      return [...available].filter((name) => !kind.startsWith('drain') || !added.has(name));
    };
    const added = new Set<string>();
    // A round without operations lets the fault strike a stable group.
    const length = chance.between(checks === 'survival' ? 0 : 1, 3);
    return Array.from({ length }, (): Operation => {
      const choices = (Object.entries(WEIGHTS[checks]) as [OperationKind, number][])
        .map(([kind, weight]) => ({ kind, weight }))
        .filter(({ kind }) => targets(kind).length > 0);
      const { kind } = chance.weighted(choices);
      const instance = chance.pick(targets(kind));
      if (kind === 'scaleOut') {
        for (const set of [running, available, added]) set.add(instance);
        unused.shift();
      } else if (!kind.endsWith('Thread') && kind !== 'pollTimeout') available.delete(instance);
      if (kind.startsWith('drain')) draining.push(instance);
      if (kind === 'drainAndStop' || kind === 'stop' || kind === 'kill') running.delete(instance);
      const operation = { kind, instance, afterS: chance.pick([1, 2, 2, 4, 8]) };
      if (kind !== 'freeze') return operation;
      const [minMs, maxMs] = chance.pick(FREEZE_RANGES_MS);
      return { ...operation, lengthMs: chance.between(minMs, maxMs) };
    });
  });
}
