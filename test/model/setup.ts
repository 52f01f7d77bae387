import { decideDelete } from '../../machines/admin/delete.ts';
import { decideHeartbeat } from '../../machines/heartbeat/heartbeat.ts';
import { decideLoaded } from '../../machines/heartbeat/loaded.ts';
import { decideDeferralExpired, decideRunFinished } from '../../machines/heartbeat/target.ts';
import {
  decideInitialDelayExpired,
  decideRebalanceExpired,
  decideSessionExpired,
} from '../../machines/heartbeat/timeouts.ts';
import type { Profile } from '../../machines/model/profile.ts';
import type { Topology } from '../../machines/model/topology.ts';
import { topicsChanged } from '../../machines/topology/topics-changed.ts';
import type { TestAssignor } from '../support/machines/in-memory-coordinator.ts';
import { subtopology, topicInfo, topology } from '../support/machines/topology-samples.ts';
import type { Version } from '../support/rollouts/application.ts';
import type { PartitionCounts } from '../support/rollouts/harms.ts';
import type { MoveKind } from './moves.ts';

/** The production decision functions, bundled so that a mutant can replace one. */
export const DECISIONS = {
  heartbeat: decideHeartbeat,
  runFinished: decideRunFinished,
  deferralExpired: decideDeferralExpired,
  sessionExpired: decideSessionExpired,
  rebalanceExpired: decideRebalanceExpired,
  initialDelayExpired: decideInitialDelayExpired,
  delete: decideDelete,
  loaded: decideLoaded,
  topicsChanged,
};
export type Decisions = typeof DECISIONS;

/** The events that a setup allows in addition to joins and successful heartbeats. */
export type Faults = {
  /** Members leave or crash. */
  readonly leaves: boolean;
  /** Requests and responses are lost. */
  readonly losses: boolean;
  /** A request that the client timed out arrives later. At most one is in flight. */
  readonly lateRequests: boolean;
  /** Sessions of live members expire. */
  readonly timers: boolean;
  /** The coordinator restarts and replays its log. */
  readonly restarts: boolean;
  /** Assignor runs are asynchronous, so they can fail or finish after they have become stale. */
  readonly slowRuns: boolean;
  /** The empty group is deleted. */
  readonly deletion: boolean;
  /** A source topic is deleted and recreated. */
  readonly topics: boolean;
  /** Static members leave temporarily. */
  readonly temporaryLeaves: boolean;
  /** Members join with the next topology. */
  readonly upgrades: boolean;
};

/**
 * Bounds a search by its faults instead of its depth. Such a search also models closed connections,
 * drains, state on disk and the restoration of active tasks.
 */
export type Budget = {
  /** How often each unfair move may occur on a path. Other unfair moves never occur. */
  readonly moves: Readonly<Partial<Record<MoveKind, number>>>;
  /** The limit on their sum. */
  readonly total: number;
  /** How many members the initial stable group has. The others can join later. */
  readonly stableMembers: number;
  /** Each member's client id. A member that repeats one is that thread's next run, with its disk. */
  readonly threads: readonly string[];
};

/** The versions of an application, each of which a member may bring at any time. */
export type Rollout = {
  /** The first has epoch 0. Several may share a later epoch. */
  readonly versions: readonly Version[];
  /** The topics of all versions, which exist from the start. */
  readonly topics: PartitionCounts;
};

/** The parameters of one model to check. */
export type Setup = {
  readonly name: string;
  readonly profile: Profile;
  /** The process ids of the members A, B, C and D. */
  readonly processes: readonly string[];
  /** Each member's instance id, or null if dynamic. Members that share one replace each other. */
  readonly instances: readonly (string | null)[];
  /** The task counts of stateless subtopology 0 and stateful subtopology 1. */
  readonly tasks: readonly [number, number];
  readonly standbys: number;
  /** The limit on concurrent warm-ups. If it is positive, members report task offsets. */
  readonly warmups: number;
  /** The result of measuring changelogs, in trace notation. Absent if they cannot be measured. */
  readonly changelogs?: string;
  /** Whether a response waits for the assignor run that its heartbeat started. */
  readonly defersResponses: boolean;
  /** Whether the initial rebalance delay is enabled. */
  readonly initialDelay: boolean;
  /** Whether the minimum interval between assignments is enabled. */
  readonly assignmentInterval: boolean;
  /**
   * If true, a client runs and reports new tasks immediately, and only closing takes time. If
   * false, it reports its old tasks until it is fully reconciled, as Kafka Streams does.
   */
  readonly opensImmediately: boolean;
  readonly assignor: TestAssignor;
  /** Whether the initial state is a stable group of all members instead of no group. */
  readonly startsStable: boolean;
  readonly faults: Faults;
  readonly budget?: Budget;
  /** The subtopologies of topology epochs 1, 2 and so on. By default there is one update. */
  readonly updates?: readonly Topology['subtopologies'][];
  /** Replaces `tasks` and `updates`. */
  readonly rollout?: Rollout;
  readonly decisions: Decisions;
};

/** Whether the promises apply. The coordinator then knows the connection of each request. */
export function hasJavaClients({ profile, opensImmediately }: Setup): boolean {
  return profile === 'kip' && !opensImmediately;
}

export const MEMBERS: readonly string[] = ['A', 'B', 'C', 'D'];

export const TOPOLOGY = topology(
  subtopology('0', { sourceTopics: ['in'] }),
  subtopology('1', { sourceTopics: ['in2'], stateChangelogTopics: [topicInfo('log')] }),
);
export const STATELESS = topology(subtopology('0', { sourceTopics: ['in'] }));

/** Drops the stateless subtopology, so that the stateful one takes over id 0. */
export const RENUMBERED = topology(
  subtopology('0', { sourceTopics: ['in2'], stateChangelogTopics: [topicInfo('log')] }),
);

/** Without a rollout, the number of a version is its topology epoch. */
export function topologyOf({ tasks, updates, rollout }: Setup, version: number): Topology {
  const generated = rollout?.versions[version];
  if (generated !== undefined) return generated.topology;
  if (version > 0)
    return { epoch: version, subtopologies: updates?.[version - 1] ?? RENUMBERED.subtopologies };
  return tasks[1] === 0 ? STATELESS : TOPOLOGY;
}

/** Returns the number of the version whose topology the coordinator has stored. */
export function versionOf({ rollout }: Setup, stored: Topology): number {
  return rollout?.versions.findIndex(({ topology }) => topology === stored) ?? stored.epoch;
}

export function partitionCounts({ tasks, rollout }: Setup): Record<string, number> {
  const [stateless, stateful] = tasks;
  return rollout ? { ...rollout.topics } : { in: stateless, in2: stateful, log: stateful };
}
