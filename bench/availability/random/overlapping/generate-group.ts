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

/** A thread gets two records a second, so it falls behind by a sixth of them. */
const SLOW_RECORD_MS = 600;
const DEFERRED = DEFERRED_KINDS.filter((kind) => !DEFERRED_OPERATORS[kind].repartitions);

/**
 * Returns one application of a batch with the fault `overlapping`. Its position in the batch fixes
 * some settings, so that every batch has each of these:
 *
 * - 0: at-least-once in direct mode with the default timeouts, which must keep its sessions.
 * - 1 and 2: exactly-once and at-least-once in direct mode, with the command of docs/failures.md.
 * - 3: exactly-once without that command.
 * - 4: slow records.
 */
export function generateGroup(
  seed: number,
  position: number,
  headgateFault: HeadgateFault,
): ApplicationCase {
  const chance = new Chance(seed);
  const keepsSessions = position === 0;
  const exactlyOnce = position === 4 ? chance.percent(50) : position % 2 === 1;
  const hasCommand = position === 4 ? chance.percent(50) : position === 1 || position === 2;
  const mode = position < 3 || chance.percent(50) ? 'direct' : 'gateway';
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
    },
    hasPunctuator: false,
    skipsFailedWrites: false,
    hasCache: chance.percent(50),
    subtopologies: [stores],
    partitions: 2 * JVMS_MIN,
    threads: 1,
    exactlyOnce,
    isStatic: !keepsSessions && chance.percent(25),
    // With standbys, Headgate removes a process whose connections were reset before its session ends.
    standbys: hasCommand ? 1 : keepsSessions ? 0 : chance.between(0, 1),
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
