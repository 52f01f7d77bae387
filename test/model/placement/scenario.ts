import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import { Chance } from '../../differential/chance.ts';

/**
 * - `planned`: processes are added, or drained and then stopped, one at a time.
 * - `restarts`: processes restart on the same disk, one at a time and without a drain.
 * - `drains`: processes stay in the group after a drain, while others fail.
 * - `stalls`: processes are added and drained while others stop restoring.
 * - `faults`: events of every kind overlap.
 * - `lies`: as `faults`, and processes report absurd offsets.
 */
export type Family = 'planned' | 'restarts' | 'drains' | 'stalls' | 'faults' | 'lies';

export type EventKind =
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

export type Scenario = {
  readonly family: Family;
  readonly seed: number;
  /** `random` is a custom assignor without any stickiness. */
  readonly assignor: (typeof ASSIGNORS)[number] | 'random';
  /** Only a gateway can measure changelogs. */
  readonly isGateway: boolean;
  readonly isStatic: boolean;
  readonly hasSlowRuns: boolean;
  readonly standbys: number;
  readonly processes: number;
  readonly threads: number;
  /** One for each partition of the stateful subtopology. */
  readonly changelogs: readonly Changelog[];
  readonly events: readonly Event[];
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
  lies: [...FAULTS, 'lie', 'lie', 'lie', 'lie', 'lie', 'lie'],
};

export function generateScenario(family: Family, seed: number): Scenario {
  const random = new Chance(seed);
  const isCalm = family === 'planned' || family === 'restarts';
  const isIdle = random.between(0, 3) === 0;
  const changelog = (): Changelog => {
    const isSmall = family !== 'restarts' && random.between(0, 7) === 0;
    if (isSmall) return { records: random.pick([0, 500]), recordsPerSecond: 0 };
    const recordsPerSecond = isIdle ? 0 : random.pick([0, 4, 20, 20]);
    return { records: random.between(150, 300) * 1000, recordsPerSecond };
  };
  const event = (): Event => ({
    kind: random.pick(EVENT_KINDS[family]),
    choice: random.between(0, 59),
    downtimeMs: random.pick(isCalm ? [2000, 8000] : [500, 8000, 30_000, 70_000]),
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
    processes: random.between(2, 4),
    threads: random.pick([1, 1, 2, 3]),
    changelogs: Array.from({ length: random.between(3, 8) }, changelog),
    events: Array.from({ length: isCalm ? 3 : 8 }, event),
  };
}
