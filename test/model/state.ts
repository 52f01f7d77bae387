import type { GroupResult } from '../../machines/model/assignment.ts';
import { type ChangelogSizes, NOT_MEASURED } from '../../machines/model/changelog-sizes.ts';
import { emptyGroupEntry } from '../../machines/model/empty.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { PatternQuery } from '../../machines/model/patterns.ts';
import type { TaskList, TasksByRole } from '../../machines/model/tasks.ts';
import { NO_TASKS_BY_ROLE } from '../../machines/model/tasks.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import type { AssignmentRun, DeferredHeartbeat } from '../../machines/state/decision.ts';
import type { GroupRecord } from '../../machines/state/records.ts';
import { GROUP_ID } from '../support/machines/in-memory-coordinator.ts';
import type { Budget, Setup } from './setup.ts';

/** The epoch of a client that is not running. */
export const OFFLINE = -1;

/**
 * A member's client-side state, modelled on Kafka Streams. The client has one request in flight at
 * a time and applies assignments with a delay. It sends its task lists when they change and after a
 * failed request.
 */
export type Client = {
  /** The member epoch: 0 before joining, or {@link OFFLINE}. */
  readonly epoch: number;
  /** The latest assignment received. */
  readonly assigned: TasksByRole;
  /** The assignment that the stream thread will apply next, even if a later one has arrived. */
  readonly applying: TasksByRole | undefined;
  /** The tasks that the client runs and reports as owned. */
  readonly running: TasksByRole;
  /** Whether its standby and warm-up tasks have no lag. Otherwise they are far behind. */
  readonly isCaughtUp: boolean;
  /** With a budget, the stateful tasks of which it has a current copy. Other copies are empty. */
  readonly disk: TaskList;
  /** With a budget, whether its offsets have changed since it last sent them. */
  readonly sendsOffsets: boolean;
  /**
   * With a budget, how the client has ended. Headgate can know of a `dead` client, because its
   * connection has closed, or because it has been silent for a while. After
   * `missedTarget`, it has been silent only since before the epoch.
   */
  readonly end: 'left' | 'unnoticed' | 'missedTarget' | 'dead' | undefined;
  /** Selects the client's topology. See `topologyOf`. */
  readonly version: number;
  /** Whether the next heartbeat includes the task lists. */
  readonly sendsTasks: boolean;
  /** Whether the client is waiting for a deferred response. */
  readonly isWaiting: boolean;
  /** The member was removed but does not know yet. Ownership checks ignore its tasks. */
  readonly isRemoved: boolean;
};

/** An unfinished assignor run and its precomputed result. */
export type PendingRun = { readonly run: AssignmentRun; readonly result: GroupResult };

/** The group and the state that its shard keeps for it. */
export type Coordinator = {
  readonly entry: GroupEntry;
  /** The compacted log: the latest record for each key. */
  readonly log: ReadonlyMap<string, GroupRecord>;
  /** Oldest first. */
  readonly runs: readonly PendingRun[];
  /** The unfinished searches for source topic patterns, oldest first. */
  readonly searches: readonly PatternQuery[];
  /** The deferred heartbeat. Its client receives the response only if it is still waiting. */
  readonly deferred: DeferredHeartbeat | undefined;
  /** The members whose session timer is armed. */
  readonly sessions: readonly string[];
  /** The member epoch for which each member's rebalance timer is armed. */
  readonly rebalances: ReadonlyMap<string, number>;
  /** The members whose predecessor timer is armed. */
  readonly predecessors: readonly string[];
  readonly initialDelayArmed: boolean;
  readonly isMeasuring: boolean;
  readonly changelogSizes: ChangelogSizes | undefined;
  /** The highest group incarnation so far. */
  readonly incarnation: number;
  readonly nowMs: number;
  /** The topic `in` exists. */
  readonly sourceExists: boolean;
};

/** A request that the client no longer waits for but that may still arrive. */
export type LateRequest = {
  readonly memberIndex: number;
  readonly request: HeartbeatRequest;
  readonly connectionId: number;
};

/** An immutable state of the whole system: coordinator, clients and network. */
export type ModelState = {
  readonly coordinator: Coordinator;
  readonly clients: readonly Client[];
  /**
   * For each member, the tasks sent in any response (even a lost one) and not since released by an
   * accepted request. It is empty for a removed member. The ownership invariants use it.
   */
  readonly granted: readonly TasksByRole[];
  /** The id of each client's current connection. A client that abandons a request opens a new one. */
  readonly connections: readonly number[];
  readonly late: LateRequest | undefined;
  /** How much of the budget the path has used. */
  readonly used: Budget['moves'];
};

export const OFFLINE_CLIENT: Client = {
  epoch: OFFLINE,
  assigned: NO_TASKS_BY_ROLE,
  applying: undefined,
  running: NO_TASKS_BY_ROLE,
  disk: [],
  sendsOffsets: false,
  end: undefined,
  isCaughtUp: false,
  version: 0,
  sendsTasks: true,
  isWaiting: false,
  isRemoved: false,
};

/** Returns the state with no group and all clients offline. */
export function emptyState(setup: Setup): ModelState {
  return {
    coordinator: {
      entry: emptyGroupEntry(GROUP_ID),
      log: new Map(),
      runs: [],
      searches: [],
      deferred: undefined,
      sessions: [],
      rebalances: new Map(),
      predecessors: [],
      initialDelayArmed: false,
      isMeasuring: false,
      changelogSizes: setup.changelogs === undefined ? undefined : NOT_MEASURED,
      incarnation: 0,
      nowMs: 10_000,
      sourceExists: true,
    },
    clients: setup.processes.map(() => OFFLINE_CLIENT),
    granted: setup.processes.map(() => NO_TASKS_BY_ROLE),
    connections: setup.processes.map((_, index) => 1000 * (index + 1)),
    late: undefined,
    used: {},
  };
}
