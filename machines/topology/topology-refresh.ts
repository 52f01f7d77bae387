/** Keeps a group's topology up to date with joining members and with topic metadata. */

import { truncateList } from '../lib/truncate-list.ts';
import { ApiError } from '../model/errors.ts';
import { JOIN_EPOCH, NOT_VALIDATED } from '../model/ids.ts';
import type { ResolvedPatterns } from '../model/patterns.ts';
import type { Behaviour } from '../model/profile.ts';
import type { TopicsView } from '../model/topics.ts';
import type { ConfiguredTopology, Topology } from '../model/topology.ts';
import type { HeartbeatRequest } from '../state/commands.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { configureTopology, topicsHash } from './internal-topics.ts';
import { resolveTopology } from './resolve-topology.ts';
import { sameTopology } from './topology.ts';

/**
 * Stores the topology of a join if the group has none. Otherwise compares the topology epochs, even
 * if the group is empty:
 *
 * - An older epoch is fenced, or accepted without comparison with `acceptStaleTopologyJoin`.
 * - The same epoch must have the same topology.
 * - The next epoch replaces the group's topology if `topologyUpdates` is set.
 * - Any other epoch is rejected.
 *
 * @returns The reason to bump the group epoch, if any.
 * @throws ApiError STREAMS_TOPOLOGY_FENCED for an older epoch. Other mismatches get
 *   STREAMS_INVALID_TOPOLOGY_EPOCH, or INVALID_REQUEST without `topologyUpdates`.
 */
export function adoptTopology(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
): string | undefined {
  const { group } = builder;
  const { topology } = request;
  if (request.memberEpoch !== JOIN_EPOCH || topology === null) return undefined;
  const present = group.topology;
  if (present === undefined) {
    writeTopology(builder, topology);
    return `Member ${request.memberId} initialized the topology at epoch ${topology.epoch}`;
  }
  const { behaviour } = builder.context;
  if (topology.epoch < present.epoch) {
    if (behaviour.acceptStaleTopologyJoin) return undefined;
    throw new ApiError(
      'STREAMS_TOPOLOGY_FENCED',
      `Cannot join with topology epoch ${topology.epoch}: the group is already at topology epoch ${present.epoch}`,
    );
  }
  if (topology.epoch === present.epoch) {
    if (sameTopology(topology, present, behaviour)) return undefined;
    throw otherTopology(
      behaviour,
      `Cannot join with topology epoch ${topology.epoch}: the group has a different topology with the same epoch`,
    );
  }
  if (!behaviour.topologyUpdates || topology.epoch > present.epoch + 1) {
    const wanted = behaviour.topologyUpdates ? ` or ${present.epoch + 1}` : '';
    throw otherTopology(
      behaviour,
      `Cannot join with topology epoch ${topology.epoch}: expected ${present.epoch}${wanted}`,
    );
  }
  writeTopology(builder, topology);
  return `Member ${request.memberId} updated the topology from epoch ${present.epoch} to ${topology.epoch}`;
}

function otherTopology(behaviour: Behaviour, text: string): ApiError {
  const error = behaviour.topologyUpdates ? 'STREAMS_INVALID_TOPOLOGY_EPOCH' : 'INVALID_REQUEST';
  return new ApiError(error, text);
}

function writeTopology(builder: DecisionBuilder, topology: Topology): void {
  builder.write({ type: 'topology', groupId: builder.group.groupId, value: topology });
}

/**
 * Configures the group's topology if it or its topics have changed, or if no result is cached.
 *
 * @returns The current metadata hash and the reason to bump the group epoch, if any.
 * @throws ApiError STREAMS_INVALID_TOPOLOGY if partition counts cannot be derived.
 */
export function refreshTopology(builder: DecisionBuilder): {
  readonly metadataHash: bigint;
  readonly reason: string | undefined;
} {
  const { group, transient, context } = builder;
  const { topology } = group;
  const before = transient.configured;
  const isFresh = before !== undefined && !transient.refreshDue;
  if (topology === undefined || (isFresh && before.topologyEpoch === topology.epoch)) {
    return { metadataHash: group.metadataHash, reason: undefined };
  }
  const { inForce, patterns } = resolveAgain(builder, topology);
  const metadataHash = topicsHash(inForce, context.topics);
  const isSame = before?.topologyEpoch === topology.epoch && before.metadataHash === metadataHash;
  const configured = isSame
    ? before
    : configureTopology(inForce, context.topics, context.behaviour, patterns);
  builder.updateTransient({ configured, refreshDue: false });
  if (metadataHash === group.metadataHash) return { metadataHash, reason: undefined };
  const wasReady = group.validatedTopologyEpoch === topology.epoch;
  const reason = describeTopicChange(before, configured, wasReady, context.topics);
  return { metadataHash, reason };
}

/** Applies the cached pattern matches to the topics that currently exist. */
function resolveAgain(
  builder: DecisionBuilder,
  topology: Topology,
): { readonly inForce: Topology; readonly patterns: ResolvedPatterns | undefined } {
  const { transient, context } = builder;
  const { resolved } = transient.patterns;
  if (resolved?.topologyEpoch !== topology.epoch) return { inForce: topology, patterns: undefined };
  const again = resolveTopology(topology, resolved.matches, context.topics);
  const patterns = { ...resolved, ...again };
  builder.updateTransient({ patterns: { ...transient.patterns, resolved: patterns } });
  return { inForce: patterns.topology, patterns };
}

/** Returns the topology epoch if the topology is ready, and otherwise NOT_VALIDATED. */
export function validatedEpoch(configured: ConfiguredTopology | undefined): number {
  if (configured === undefined || configured.problem !== undefined) return NOT_VALIDATED;
  return configured.topologyEpoch;
}

/**
 * Describes a metadata change for the journal. `wasReady` comes from the stored group, so it is
 * known even after a load, when `before` is undefined.
 */
function describeTopicChange(
  before: ConfiguredTopology | undefined,
  after: ConfiguredTopology,
  wasReady: boolean,
  topics: TopicsView,
): string {
  if (after.problem !== undefined) return `Topology is not ready: ${after.problem.detail}`;
  if (!wasReady) return 'All topics required by the topology exist';
  const resized = after.subtopologies.flatMap(({ subtopologyId, taskCount, ...subtopology }) => {
    const was = before?.subtopologies.find((each) => each.subtopologyId === subtopologyId);
    if (was === undefined || was.taskCount === taskCount) return [];
    const widest = subtopology.sourceTopics.find(
      (name) => topics.topic(name)?.partitionCount === taskCount,
    );
    const why = widest === undefined ? '' : `Topic ${widest} now has ${taskCount} partitions: `;
    return [
      `${why}subtopology ${subtopologyId} has ${taskCount} tasks instead of ${was.taskCount}`,
    ];
  });
  if (resized.length > 0) return resized.join('; ');
  return describeSources(before, after) ?? 'Topics changed';
}

/** Describes the source topics that were added or removed through pattern matches. */
function describeSources(
  before: ConfiguredTopology | undefined,
  after: ConfiguredTopology,
): string | undefined {
  const were = new Set(before?.subtopologies.flatMap((one) => one.sourceTopics));
  const are = new Set(after.subtopologies.flatMap((one) => one.sourceTopics));
  const come = [...are].filter((name) => !were.has(name));
  const gone = [...were].filter((name) => !are.has(name));
  if (were.size === 0 || come.length + gone.length === 0) return undefined;
  return [
    ...(come.length === 0 ? [] : [`Source topics added: ${truncateList(come)}`]),
    ...(gone.length === 0 ? [] : [`Source topics removed: ${truncateList(gone)}`]),
  ].join('; ');
}
