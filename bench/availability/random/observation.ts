import type { Peer } from './overlapping/links.ts';
import type { RemovalException } from './overlapping/live-removals.ts';

type OfInstance = { readonly at: number; readonly name: string };
type OfThread = OfInstance & { readonly thread: string };

export type Close = OfThread & {
  readonly type: 'close';
  readonly task: string;
  readonly cause: 'revoked' | 'shutdown' | 'lost' | 'corrupted';
};

/** A committed output record. `at` is the broker's append time, and `offset` that of the input. */
export type Output = OfInstance & {
  readonly type: 'output';
  readonly task: string;
  readonly stream: string;
  readonly offset: number;
  readonly count?: number;
};

/** `task` is the name of a store, followed by `_` and the partition. */
export type Restoration = OfInstance & {
  readonly type:
    | `restore${'Start' | 'Batch' | 'End' | 'Suspended'}`
    | `replica${'Start' | 'Batch' | 'End'}`;
  readonly task: string;
  readonly offset: number;
  readonly records: number;
};

/** The message of an exception includes its causes. */
export type ThreadFailure = OfThread & {
  readonly type: 'fenced' | 'threadReplaced' | 'exception';
  readonly message: string;
};

/** A failed instance may return after the others have recovered, which moves shards once more. */
export type FaultStep = 'headgateFails' | 'headgateReturns' | 'headgateRecovered';

/** The stream time has jumped ahead, so the results of the input up to `offset` are due. */
export type WindowsClosed = {
  readonly type: 'windowsClosed';
  readonly at: number;
  readonly offset: number;
};

export type Freeze = OfInstance & { readonly type: 'freeze'; readonly lengthMs: number };

/** The instance's connections to a peer are reset or held for this time. */
export type Cut = OfInstance & {
  readonly type: 'cut';
  readonly from: Peer;
  readonly lengthMs: number;
};

/** Headgate has removed a member at any timeout. Only the fault `overlapping` records this. */
export type Removal = OfInstance & {
  readonly type: 'removal';
  readonly memberId: string;
  readonly exception: RemovalException;
};

/** Headgate has removed the members of an instance at the takeover timeout. */
export type SilentRemoval = OfInstance & {
  readonly type: 'silentRemoval';
  readonly memberIds: readonly string[];
  /** The removal followed a disturbance, and the journal says that the process wrote nothing. */
  readonly citesChangelogs?: true;
};

/** Headgate has assigned these active tasks to a member, whose next poll applies them. Only the fault `overlapping` records this. */
export type Grant = {
  readonly type: 'grant';
  readonly at: number;
  readonly memberId: string;
  readonly tasks: readonly string[];
};

/** A record of a table's input, changelog or output, or a row of its store. A tombstone has no offset and no writer. */
export type RowRecord = {
  readonly key: string;
  /** The offset of the input record that has set the row. */
  readonly offset?: number;
  readonly writer?: string;
  /** When the brokers appended the record to the changelog or the output. An input record's time is no later than that. */
  readonly at?: number;
};

export type RowSource = 'input' | 'changelog' | 'output' | 'store' | 'drainedStore';

/** All that one source has of a task's table, in order. Only the fault `overlapping` records this. */
export type Rows = OfInstance & {
  readonly type: 'rows';
  readonly task: string;
  readonly source: RowSource;
  readonly records: readonly RowRecord[];
};

/** The client's network thread has been told to revoke these active tasks. */
export type Revocation = OfThread & {
  readonly type: 'revocation';
  readonly tasks: readonly string[];
};

/** An event of the fault `overlapping`, and the broker, Headgate instances or JVM that it strikes. */
export type EventStep = {
  readonly type: 'eventBegins' | 'eventEnds';
  readonly at: number;
  readonly kind: string;
  readonly subject: string;
  readonly isAimed?: boolean;
};

/** A drain among overlapping events has ended after this time, and its instance is not safe. */
export type FailedDrain = OfInstance & {
  readonly type: 'drainFailed';
  readonly lengthMs: number;
  readonly message: string;
};

/** What an application has observed, or what was done to it. Only the removals and grants come from Headgate's reports. */
export type Observation =
  | Close
  | Output
  | Restoration
  | WindowsClosed
  | Freeze
  | Cut
  | Removal
  | SilentRemoval
  | Grant
  | Rows
  | Revocation
  | EventStep
  | FailedDrain
  /** Another Headgate instance owns the group's shard, after the fault of its owner that began at `faultAt`. */
  | { readonly type: 'shardMoved'; readonly at: number; readonly faultAt: number }
  /** The thread begins a record that takes this long. */
  | (OfThread & { readonly type: 'slowRecord'; readonly lengthMs: number })
  /** A record has begun to keep the thread from polling. */
  | (OfThread & { readonly type: 'blocked' })
  | (OfThread & { readonly type: 'open'; readonly task: string })
  /** The client has deleted a task's state, because it found no offset for this store. */
  | (OfThread & { readonly type: 'wiped'; readonly task: string; readonly store: string })
  | (OfThread & {
      readonly type: 'assignment';
      readonly active: readonly string[];
      readonly replicas: readonly string[];
      /** If false, the thread processes nothing. */
      readonly isReady: boolean;
    })
  | ThreadFailure
  /** The client's state as a member of the group, such as JOINING, STABLE or FENCED. */
  | (OfThread & { readonly type: 'membership'; readonly state: string; readonly memberId?: string })
  | (OfInstance & { readonly type: 'start'; readonly isDirect: boolean })
  | (OfInstance & { readonly type: 'state'; readonly state: string })
  | (OfInstance & { readonly type: 'threads'; readonly change: number })
  | (OfInstance & {
      readonly type: 'stop' | 'stopped' | 'kill' | 'drain' | 'drained' | 'removeThread';
    })
  | { readonly type: FaultStep | 'settled'; readonly at: number };

/** Returns the task of a restored store, or undefined for a global store. */
export function restoredTask({ task }: Restoration): string | undefined {
  const [, subtopology, partition] = /^(\d+)-.*_(\d+)$/.exec(task) ?? [];
  return subtopology && `${subtopology}_${partition}`;
}

/** A replica that only follows its changelog applies far fewer records at a time. */
const CATCH_UP_RECORDS_MIN = 200;

/** Whether an observation shows more than the steady flow of records. */
export function isActivity(observation: Observation): boolean {
  if (observation.type === 'replicaBatch') return observation.records >= CATCH_UP_RECORDS_MIN;
  return !['output', 'membership', 'slowRecord', 'rows', 'grant'].includes(observation.type);
}

/** Whether a thread has given up a task without a revocation or a shutdown. */
export function isTaskLoss(
  observation: Observation,
): observation is Close & { readonly cause: 'lost' | 'corrupted' } {
  return observation.type === 'close' && ['lost', 'corrupted'].includes(observation.cause);
}

/** Returns the first assignment in which a task is active. */
export function findAssignment(task: string, events: readonly Observation[]) {
  return events
    .filter((event) => event.type === 'assignment')
    .find(({ active }) => active.includes(task));
}

/** Returns the last disruption of Headgate that overlaps a period. The events must be in order. */
export function findDisruption(
  events: readonly Observation[],
  from: number,
  to: number,
): { readonly from: number; readonly to: number } | undefined {
  const start = events.findLast(
    ({ type, at }) => (type === 'headgateFails' || type === 'headgateReturns') && at < to,
  );
  if (start === undefined) return undefined;
  const end = events.find(({ type, at }) => type === 'headgateRecovered' && at > start.at);
  const recoveredAt = end?.at ?? Infinity;
  return recoveredAt > from ? { from: start.at, to: recoveredAt } : undefined;
}

export function formatObservation({ at, type, ...details }: Observation): string {
  const fields = Object.entries(details).map(([key, value]) => `${key}=${value}`);
  return [formatTime(at), type, ...fields].join(' ');
}

/** Formats the time of day in UTC, as the journal does. */
export function formatTime(at: number): string {
  return new Date(at).toISOString().slice(11, 23);
}
