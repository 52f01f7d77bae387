import { Chance } from '../../../../test/differential/chance.ts';
import {
  type ApplicationCase,
  DEFERRED_KINDS,
  DEFERRED_OPERATORS,
  type HeadgateFault,
  PLACEMENT_TIMEOUTS,
  type Store,
} from '../application-case.ts';
import { JVMS_MIN } from './events.ts';

/** Every group from this seed on has the default takeover timeout. A search starts here only if it names such a seed. */
export const FIRST_DEFAULT_TIMEOUT_SEED = 2_146_000_000;
/** A thread gets two records a second, so it falls behind by a sixth of them. */
const SLOW_RECORD_MS = 600;
const DEFERRED = DEFERRED_KINDS.filter((kind) => !DEFERRED_OPERATORS[kind].repartitions);

type Role = Pick<ApplicationCase, 'exactlyOnce' | 'mode'> & {
  readonly keepsSessions: boolean;
  /** Whether the group has the command of docs/failures.md. */
  readonly hasCommand: boolean;
};

const DEFAULT_TIMEOUT_ROLE: Role = {
  keepsSessions: false,
  exactlyOnce: true,
  hasCommand: false,
  mode: 'direct',
};

/**
 * Returns one application of a batch with the fault `overlapping`. Its position in the batch fixes
 * some settings, so that every batch has each of these:
 *
 * - 0: at-least-once in direct mode with the default timeouts, which must keep its sessions.
 * - 1 and 2: exactly-once and at-least-once in direct mode, with the command of docs/failures.md.
 * - 3: exactly-once without that command.
 * - 4: slow records.
 *
 * From {@link FIRST_DEFAULT_TIMEOUT_SEED} on, the position decides only about slow records.
 */
export function generateGroup(
  seed: number,
  position: number,
  headgateFault: HeadgateFault,
): ApplicationCase {
  const chance = new Chance(seed);
  const needsDefaultTimeout = seed >= FIRST_DEFAULT_TIMEOUT_SEED;
  const { keepsSessions, exactlyOnce, hasCommand, mode } = needsDefaultTimeout
    ? DEFAULT_TIMEOUT_ROLE
    : generateRole(chance, position);
  const inMemory = chance.percent(30);
  const stores: Store[] = [
    {
      kind: chance.pick(['keyValue', 'keyValue', 'window', 'session']),
      history: 'large',
      inMemory,
    },
  ];
  // Under at-least-once, a kill can lose a deferred result, which would need a further excuse.
  if (exactlyOnce) stores.push({ kind: chance.pick(DEFERRED), history: 'small', inMemory });
  const hasShortCommits = !keepsSessions && !exactlyOnce && chance.percent(50);
  return {
    id: `seed${seed}`,
    checks: 'survival',
    clientVersion: '4.4.0',
    timeouts: {
      ...(mode === 'gateway' && {
        'producer.transaction.timeout.ms': PLACEMENT_TIMEOUTS['producer.transaction.timeout.ms'],
      }),
      ...(hasShortCommits && { 'commit.interval.ms': 1000 }),
      // Five groups that commit every 100 ms starve each other's open tasks on two cores.
      ...(needsDefaultTimeout && {
        'commit.interval.ms': PLACEMENT_TIMEOUTS['commit.interval.ms'],
      }),
    },
    hasPunctuator: false,
    skipsFailedWrites: false,
    hasCache: chance.percent(50),
    subtopologies: [stores],
    partitions: 2 * JVMS_MIN,
    threads: 1,
    exactlyOnce,
    isStatic: !keepsSessions && !needsDefaultTimeout && chance.percent(25),
    // With standbys, Headgate removes a process whose connections were reset before its session ends.
    standbys: hasCommand || needsDefaultTimeout ? 1 : keepsSessions ? 0 : chance.between(0, 1),
    mode,
    instances: Array.from({ length: JVMS_MIN }, (_, index) => `j${index + 1}`),
    headgateFault,
    rounds: [[]],
    ...(hasCommand && { hasTakeoverTimeout: true, isStandbyOptional: true }),
    ...(keepsSessions && { keepsSessions }),
    ...((position === 4 || (position > 0 && chance.percent(15))) && { slowMs: SLOW_RECORD_MS }),
    // An aimed fault must land before the holder has confirmed its revocation.
    ...(position < 4 && chance.percent(85) && { closeMs: chance.between(1500, 3000) }),
  };
}

function generateRole(chance: Chance, position: number): Role {
  return {
    keepsSessions: position === 0,
    exactlyOnce: position === 4 ? chance.percent(50) : position % 2 === 1,
    hasCommand: position === 4 ? chance.percent(50) : position === 1 || position === 2,
    mode: position < 3 || chance.percent(50) ? 'direct' : 'gateway',
  };
}
