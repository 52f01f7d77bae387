/** Draws the events of the fault `overlapping`. A lane is a sequence of events, and all lanes run at the same time. */

import type { Chance } from '../../../../test/differential/chance.ts';

/** The events of a lane add up to about this time. */
const LANE_MS = 300_000;
/** A JVM is silent for less than the session timeout, even with a heartbeat interval before and after. */
export const SHORT_SILENCE_MS_MAX = 30_000;
export const JVMS_MIN = 3;
/** An aimed fault that has seen no revocation for this long strikes all the same. */
export const AIM_MS_MAX = 30_000;
/** An event's length is drawn from one of these ranges. The inner bounds are timeouts of the clients, the brokers and Headgate. */
const LENGTH_RANGES_MS = [
  [500, 3000],
  [3000, 10_000],
  [10_000, 20_000],
  [20_000, 45_000],
  [45_000, 70_000],
] as const;
/** The time that a restart adds to an event's length, for planning only. */
const RECOVERY_MS = 15_000;
const DRAIN_MS = 40_000;
/** A quarter of all faults are aimed, and most often those that can move a shard. */
const AIMED_PERCENT = { broker: 13, headgate: 60, jvm: 13, operation: 0 } as const;
/** A fault that is aimed at the owner of a shard outlasts the failover, so that the shard moves. */
const AIMED_AT_OWNER_MS_MIN = 20_000;
/** In the lanes of the JVMs, the first event is a kill, and so is every third one after it. */
const KILL_PERIOD = 3;

const BROKER_EVENTS = (['kill', 'freeze', 'restart'] as const).flatMap((action) =>
  (['any', 'controller', 'coordinator'] as const).map(
    (target) => ({ part: 'broker', action, target }) as const,
  ),
);
const HEADGATE_EVENTS = [
  ...(['kill', 'freeze', 'restart', 'cut'] as const).flatMap((action) =>
    (['one', 'all'] as const).map((target) => ({ part: 'headgate', action, target }) as const),
  ),
  { part: 'headgate', action: 'lose', target: 'one' },
] as const;
const JVM_KILL = { part: 'jvm', action: 'kill' } as const;
const JVM_SILENCES = [
  { part: 'jvm', action: 'freeze' },
  ...(['reset', 'hold'] as const).flatMap((action) =>
    (['brokers', 'headgate', 'both'] as const).map(
      (target) => ({ part: 'jvm', action, target }) as const,
    ),
  ),
] as const;
const OPERATIONS = (
  ['drainOnSigterm', 'drainByCommand', 'rollout', 'scaleOut', 'scaleIn'] as const
).map((action) => ({ part: 'operation', action }) as const);

export const EVENT_KINDS = [
  ...BROKER_EVENTS,
  ...HEADGATE_EVENTS,
  JVM_KILL,
  ...JVM_SILENCES,
  ...OPERATIONS,
];
type EventKind = (typeof EVENT_KINDS)[number];

/**
 * An aimed fault drains an instance of one group, and waits for a revocation. It then strikes that group's
 * coordinator on the brokers, the owner of its shard, or the task's holder or receiver.
 */
export type Aim = {
  /** The position of the group in its batch. */
  readonly group: number;
  readonly jvm: 'holder' | 'receiver';
};

export type OverlappingEvent<Part = EventKind['part']> = Extract<EventKind, { part: Part }> & {
  /** The time since the end of the lane's previous event. */
  readonly afterMs: number;
  /** How long a process stays down, frozen or cut off. */
  readonly lengthMs: number;
  /** Selects one of the brokers, instances, groups or JVMs. */
  readonly choice: number;
  readonly aim?: Aim;
};
export type Lane = readonly OverlappingEvent[];

/** Returns a name such as "broker kill controller". */
export function nameOf(kind: EventKind): string {
  return [kind.part, kind.action, ...('target' in kind ? [kind.target] : [])].join(' ');
}

/** The brokers have one lane, so that at most one of them is down at a time. */
export function generateLanes(chance: Chance): readonly Lane[] {
  let jvms = JVMS_MIN;
  // A rollout needs room for one more JVM.
  const pickOperation = (): EventKind => {
    const excluded = jvms === JVMS_MIN ? ['scaleIn'] : ['scaleOut', 'rollout'];
    const operation = chance.pick(OPERATIONS.filter(({ action }) => !excluded.includes(action)));
    jvms += Number(operation.action === 'scaleOut') - Number(operation.action === 'scaleIn');
    return operation;
  };
  const pickJvmEvent = (index: number): EventKind =>
    index % KILL_PERIOD === 0 ? JVM_KILL : chance.pick<EventKind>(JVM_SILENCES);
  return [
    generateLane(chance, () => chance.pick(BROKER_EVENTS), 30_000),
    generateLane(chance, () => chance.pick(HEADGATE_EVENTS), 30_000),
    generateLane(chance, pickJvmEvent, 40_000),
    generateLane(chance, pickJvmEvent, 80_000),
    generateLane(chance, pickOperation, 30_000),
  ];
}

function generateLane(chance: Chance, pick: (index: number) => EventKind, gapMsMax: number): Lane {
  const lane: OverlappingEvent[] = [];
  for (let plannedMs = 0; plannedMs < LANE_MS;) {
    const drawn = pick(lane.length);
    const aim = chance.percent(AIMED_PERCENT[drawn.part]) ? generateAim(chance) : undefined;
    const kind = aim === undefined ? drawn : aimedKind(drawn);
    const [minMs, maxMs] = chance.pick(LENGTH_RANGES_MS);
    const floorMs = aim !== undefined && kind.part === 'headgate' ? AIMED_AT_OWNER_MS_MIN : 0;
    const drawnMs = Math.max(chance.between(minMs, maxMs), floorMs);
    // A freeze stops every group of its JVM, including the one that must keep its session.
    const isLimited = kind.part === 'jvm' && kind.action === 'freeze';
    const lengthMs = isLimited ? Math.min(drawnMs, SHORT_SILENCE_MS_MAX) : drawnMs;
    const afterMs = chance.between(0, gapMsMax);
    lane.push({ ...kind, afterMs, lengthMs, choice: chance.between(0, 59), ...(aim && { aim }) });
    const drains = kind.action === 'rollout' ? JVMS_MIN : Number(kind.action !== 'scaleOut');
    plannedMs += afterMs + RECOVERY_MS + (kind.part === 'operation' ? drains * DRAIN_MS : lengthMs);
  }
  return lane;
}

/** The last group of a batch is too slow to revoke a task in time. */
function generateAim(chance: Chance): Aim {
  return { group: chance.between(0, 3), jvm: chance.pick(['holder', 'receiver'] as const) };
}

function aimedKind(kind: EventKind): EventKind {
  if (kind.part === 'broker') return { ...kind, target: 'coordinator' };
  return kind.part === 'headgate' ? { ...kind, target: 'one' } : kind;
}
