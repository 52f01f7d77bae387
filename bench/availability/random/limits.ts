/** The settings that a placement case runs with, and the times that the judge allows. */

/** Headgate's defaults. */
export const ACCEPTABLE_LAG = 10_000;
export const HEARTBEAT_INTERVAL_MS = 5000;
export const SESSION_TIMEOUT_MS = 45_000;
const DEFAULT_TAKEOVER_TIMEOUT_MS = 20_000;
/** The clients' default. A request to a silent peer may take this long to be sent again. */
export const REQUEST_TIMEOUT_MS = 30_000;

/** A live receiver hears of a revoked task within one heartbeat interval, and opens it as quickly. */
export const HANDOVER_MS_MAX = 2 * HEARTBEAT_INTERVAL_MS;
/** During setup, the threads of all cases are busy with their history. */
export const SETUP_STEP_MS_MAX = 30_000;
/** The tasks of a dead member have a new owner after this time. */
export const REMOVAL_MS_MAX = SESSION_TIMEOUT_MS + 2 * HANDOVER_MS_MAX;
/** An open task gets a record every second, and a pause that a heartbeat ends lasts for its interval. */
export const PAUSE_MS_MAX = HEARTBEAT_INTERVAL_MS;
/** A live process was heard at most two intervals of 1 s ago, so a shorter failure cannot fill a takeover timeout of 4 s. */
export const SILENCE_MS_MIN = 2000;
/** A live process was heard at most an interval and a second ago, so a shorter failure cannot fill the default timeout. */
export const DEFAULT_SILENCE_MS_MIN = DEFAULT_TAKEOVER_TIMEOUT_MS - HEARTBEAT_INTERVAL_MS - 1000;
/** A process that continues after a freeze sends its overdue heartbeats within this time. */
export const WAKE_UP_MS_MAX = 1500;
/** Three measurements that are 2 s apart must show that a process writes nothing. */
export const NO_WRITES_MS_MIN = 4000;
/** No timeout of the clients or of Headgate explains such a long wait without any activity. */
export const STALL_MS = 120_000;
/** The default of `delivery.timeout.ms`, after which a producer gives a record up. */
export const DELIVERY_TIMEOUT_MS = 120_000;
/** The default of `max.poll.interval.ms`. */
export const POLL_INTERVAL_MS_MAX = 300_000;
/** Once no fault is left, a task has output within a session or a transaction timeout, and a handover. */
export const RESUME_MS_MAX = 90_000;
/** The timeout of a drain among overlapping faults. */
export const DRAIN_TIMEOUT_S = 90;
/** Such a drain ends within this time if nothing holds it up. */
export const DRAIN_MS_MAX = 30_000;
