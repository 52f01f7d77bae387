/** The durations that membership and placement depend on, apart from those that are settings. */

import type { GroupSettings } from './settings.ts';

/** A thread returns from its poll in this time. The default of `poll.ms` is 100. */
export const OPENING_MS = 500;
/** A client promotes a caught-up replica in this time, with a margin. */
export const PROMOTION_MS = 1_000;
/** The heartbeat interval of a member whose progress decides where a task runs. */
export const RESTORING_HEARTBEAT_INTERVAL_MS = 1_000;
/** Shorter than that heartbeat interval, so that every such heartbeat can carry a report. */
export const RESTORING_REPORT_INTERVAL_MS = 500;
/** The heartbeat interval of a member that must follow other members' moves, or report its new tasks. */
export const MEDIUM_HEARTBEAT_INTERVAL_MS = 1_000;
/** A replica that is still restoring advances by more than the acceptable lag in this time. */
export const IDLE_REPLICA_MS = 10_000;

/** The longest that a warm-up is held back for a measurement of its changelogs. */
export const MEASUREMENT_TIMEOUT_MS = 2_000;
/** A measurement stays fresh for a heartbeat that is this late. */
export const HEARTBEAT_SLACK_MS = 1_000;
/** Waiting tasks are measured again after this time, which also retries a failed measurement. */
export const REMEASURE_MS = 30_000;

/** The takeover timeout of an exactly-once group with standbys that has set none: four default heartbeat intervals. */
export const DEFAULT_TAKEOVER_TIMEOUT_MS = 20_000;
/** The default heartbeat interval of a group that has set a takeover timeout. */
export const TAKEOVER_HEARTBEAT_INTERVAL_MS = 1_000;
/** A disconnected process is checked this often, so that a stall of Headgate shows as a late check. */
export const SUSPECT_CHECK_INTERVAL_MS = 500;
/** Its changelogs are measured this long before its removal, which depends on them. */
export const MEASUREMENT_LEAD_MS = 2_000;
/** The time that its removal and the assignor get before the next heartbeat of its heirs. */
export const ASSIGNMENT_MARGIN_MS = 100;
/** After a longer delay on Headgate's side, a member's silence is no evidence that it has failed. */
export const DISTURBING_DELAY_MS = 1_000;
/** A busy client's heartbeat, or the close of a killed JVM's connections, can be this late. */
const CLIENT_DELAY_MS = 2_500;
/** A replacement thread joins within this time of the failed thread's leave. A new JVM takes longer. */
export const REPLACEMENT_JOIN_MS = 1_000;

/**
 * At least this much of the initial delay remains after a wait in the gateway is subtracted, so that
 * all members that the gateway kept waiting can join before the first assignment.
 */
export const REMAINING_DELAY_MIN_MS = 500;
/**
 * The first heartbeat interval is not shortened below this value, so that the initial delay and the
 * assignor run can finish before the member's next heartbeat.
 */
export const FIRST_INTERVAL_MIN_MS = 1_000;

/** Durations in multiples of a group's regular heartbeat interval. */
export const INTERVALS = {
  /** A heartbeat that is later than this after it was due has been missed. */
  grace: 0.5,
  /** A live client notices a closed connection when its next heartbeat is due, and then reconnects. */
  reconnection: 2,
  /** A member hears of a change within one interval, and gets another to respond. */
  response: 2,
  /** A member hears of new tasks, acknowledges them, and then reports their offsets. */
  report: 3,
  /** A holder hears of a handover and confirms its revocation, and then the receiver hears of it. */
  handover: 3,
  /** A process from which nothing has been accepted for this long is overdue. */
  overdue: 2,
  /** The shortest takeover timeout. */
  takeover: 4,
} as const;

/** The default heartbeat interval, for which the multiples leave a client enough time. */
const INTERVAL_FLOOR_MS = 5_000;

/**
 * Returns the interval in which a wait for a client's own work is counted. A shorter heartbeat interval
 * does not make a client restore, close a store, report or reconnect any sooner.
 */
export function flooredIntervalMs({
  heartbeatIntervalMs,
}: Pick<GroupSettings, 'heartbeatIntervalMs'>): number {
  return Math.max(heartbeatIntervalMs, INTERVAL_FLOOR_MS);
}

/** Whether a member on the regular interval has missed a heartbeat after this silence. */
export function hasMissedHeartbeat(
  silenceMs: number,
  { heartbeatIntervalMs }: Pick<GroupSettings, 'heartbeatIntervalMs'>,
): boolean {
  return silenceMs > (1 + INTERVALS.grace) * heartbeatIntervalMs;
}

/** Returns the time that a process gets to reconnect after it has closed its connections. */
export function disconnectTimeoutOf({
  disconnectTimeoutMs,
  heartbeatIntervalMs,
}: GroupSettings): number {
  return Math.max(disconnectTimeoutMs, INTERVALS.reconnection * heartbeatIntervalMs);
}

/** Returns the longest silence after which a member's connection still counts as having worked. */
export function liveSilenceMaxMs({
  heartbeatIntervalMs,
}: Pick<GroupSettings, 'heartbeatIntervalMs'>): number {
  return heartbeatIntervalMs + Math.max(INTERVALS.grace * heartbeatIntervalMs, CLIENT_DELAY_MS);
}

/**
 * Whether a wall-clock time is less than a duration away. The clock may have been set back, so a time
 * in the future counts too, and no wait outlasts twice its duration.
 */
export function isWithin(durationMs: number, atMs: number | undefined, nowMs: number): boolean {
  return atMs !== undefined && Math.abs(nowMs - atMs) < durationMs;
}
