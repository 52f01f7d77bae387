/** Seeded applications and events with which the diagnosis is compared, in simulated and in real time. */

import { Chance } from '../differential/chance.ts';

export const FAULTS = [
  'hang',
  'hangOnFirstRecord',
  'poison',
  'slow',
  'pause',
  'stop',
  'longTransaction',
] as const;
export const HARMLESS = [
  'shortTransaction',
  'abortedRecords',
  'quietInput',
  'bursts',
  'leaderChanges',
] as const;
/** These events involve more than one task's offsets, so they run only in real time. */
export const GROUP_FAULTS = [
  'blockedRestoration',
  'deletedInput',
  'addedPartitions',
  'pollTimeout',
  'crashLoop',
] as const;
/** These faults end a thread or an instance, and must still be named ten minutes later. */
export const FATAL_FAULTS = [
  'badRecord',
  'badRecordAndNewThreads',
  'deletedOutput',
  'refusedDeployment',
] as const;
/** These faults delete waiting input, which must be the first finding for an hour. */
export const LOSSES = ['deletedWhileSlow', 'deletedWhileStopped', 'expiredRecords'] as const;
/** These faults lie outside the tasks, and must be the first finding while they last. */
export const ROOT_CAUSES = [
  'crashingInstance',
  'unopenableStore',
  'rejectedPassword',
  'noBroker',
  'noBrokerWithSasl',
] as const;
/** These events resemble a loss. */
export const HARMLESS_DELETIONS = [
  'compactedInput',
  'deletedMarkers',
  'purgedRepartition',
  'newGroupOnOldTopic',
  'resetToLatest',
  'resetToEarliest',
] as const;
const GROUP_EVENTS = [
  ...GROUP_FAULTS,
  'backlog',
  'rollingRestart',
  ...FATAL_FAULTS,
  'slowBesideRestoration',
  'drainedStaticMember',
  ...LOSSES,
  ...ROOT_CAUSES,
  ...HARMLESS_DELETIONS,
] as const;
export const SIMULATED_EVENTS = [...FAULTS, ...HARMLESS];
const EVENTS = [...SIMULATED_EVENTS, ...GROUP_EVENTS];
const MODES = ['streams', 'classic', 'direct'] as const;

export type VerdictEvent = (typeof EVENTS)[number];
export type VerdictCase = {
  readonly seed: number;
  readonly event: VerdictEvent;
  readonly mode: (typeof MODES)[number];
  readonly isExactlyOnce: boolean;
  readonly threads: number;
  /** A topology of `test/oracle/src/StreamsApp.java`. */
  readonly shape: string;
};

/** The topologies of the events that need a second input or an internal topic. */
const SHAPES: Partial<Record<VerdictEvent, readonly string[]>> = {
  quietInput: ['join'],
  deletedInput: ['join'],
  blockedRestoration: ['keyed'],
  addedPartitions: ['keyed', 'windowed'],
  slowBesideRestoration: ['keyed'],
  unopenableStore: ['keyed'],
  purgedRepartition: ['count'],
  // A join without a match writes nothing.
  deletedOutput: ['stateless', 'keyed', 'count', 'windowed'],
};
/** A classic group has no topology description, refuses no topology and cannot be drained. */
const STREAMS_ONLY: readonly VerdictEvent[] = [
  'deletedOutput',
  'refusedDeployment',
  'drainedStaticMember',
];

export const WARNING_DUE_MS = 180_000;

/** Three times as many consecutive seeds as events have each event in each of its modes. */
export function generateVerdictCase(
  seed: number,
  events: readonly VerdictEvent[] = EVENTS,
): VerdictCase {
  const random = new Chance(seed);
  const [round, index] = [Math.floor(seed / events.length), seed % events.length];
  const event = events[index] as VerdictEvent;
  const shape = random.pick(SHAPES[event] ?? ['stateless', 'keyed', 'count', 'windowed', 'join']);
  const isExactlyOnce = random.percent(event === 'longTransaction' ? 75 : 50);
  const mode = MODES[(round + index) % MODES.length] as VerdictCase['mode'];
  return {
    seed,
    event,
    mode: mode === 'classic' && STREAMS_ONLY.includes(event) ? 'streams' : mode,
    // Only an exactly-once restoration waits for a transaction.
    isExactlyOnce: isExactlyOnce || event === 'blockedRestoration',
    threads: random.between(1, 3),
    shape,
  };
}

/** An at-least-once application reads past an open transaction. */
export function isFaulty({ event, isExactlyOnce }: VerdictCase): boolean {
  return event === 'longTransaction'
    ? isExactlyOnce
    : isOneOf(event, [...FAULTS, ...GROUP_FAULTS, ...FATAL_FAULTS, ...LOSSES, ...ROOT_CAUSES]);
}

export function isOneOf<T extends VerdictEvent>(
  event: VerdictEvent,
  events: readonly T[],
): event is T {
  return events.some((each) => each === event);
}

export function describeCase({ event, mode, isExactlyOnce, threads, shape }: VerdictCase): string {
  const guarantee = isExactlyOnce ? 'exactly-once' : 'at-least-once';
  return `${event} (${mode}, ${guarantee}, ${shape}, threads: ${threads})`;
}
