import type { GroupView } from '../../actors/group-coordinator.ts';
import type { TopicsPort } from '../../actors/ports.ts';
import type { PatternMatch } from '../../machines/model/patterns.ts';
import type { TopologyDescription, TopologyVersion } from '../description/plugin-api.d.ts';
import { descriptionGraph, heartbeatGraph } from './build-graph.ts';
import type { GraphNode, TopologyGraph } from './graph.ts';

/** The response of `/groups/{id}/topology`, and the input of every renderer. */
export type GroupTopology = {
  readonly groupId: string;
  readonly topologyEpoch: number;
  /** Null, like `description`, if the graph is built from the heartbeat alone. */
  readonly version: number | null;
  readonly description: TopologyDescription | null;
  readonly graph: TopologyGraph;
};

export type TopicLookup = Pick<TopicsPort, 'view' | 'ensureKnown'>;

/**
 * Limits the topics that are checked for existence. A description can name any number of topics,
 * and a gateway keeps polling each topic that it has looked up.
 */
const TOPIC_LOOKUPS_MAX = 1_000;

/** Builds the view of the topology that a group runs now, with missing topics marked. */
export async function currentTopology(
  { group, transient }: GroupView,
  stored: TopologyVersion | undefined,
  topics: TopicLookup,
): Promise<GroupTopology> {
  const { groupId, topology = { epoch: 0, subtopologies: [] } } = group;
  const { resolved } = transient.patterns;
  const matches = resolved?.topologyEpoch === topology.epoch ? resolved.matches : [];
  const heartbeat = { groupId, subtopologies: topology.subtopologies, matches };
  const graph =
    stored === undefined
      ? heartbeatGraph(heartbeat)
      : descriptionGraph(stored.description, heartbeat);
  return {
    groupId,
    topologyEpoch: topology.epoch,
    version: stored?.version ?? null,
    description: stored?.description ?? null,
    graph: { ...graph, topics: await markMissing(graph.topics, matches, topics) },
  };
}

/**
 * Builds the view of an earlier version from its description alone, so it shows no changelogs,
 * patterns or missing topics.
 */
export function pastTopology(
  groupId: string,
  { version, topologyEpoch, description }: TopologyVersion,
): GroupTopology {
  const graph = descriptionGraph(description, { groupId, subtopologies: [], matches: [] });
  return { groupId, topologyEpoch, version, description, graph };
}

async function markMissing(
  nodes: readonly GraphNode[],
  matches: readonly PatternMatch[],
  topics: TopicLookup,
): Promise<readonly GraphNode[]> {
  const isAbsent = (name: string) => topics.view().topic(name) === undefined;
  const candidates = nodes
    .filter(({ kind, name }) => kind === 'topic' && isAbsent(name))
    .slice(0, TOPIC_LOOKUPS_MAX)
    .map(({ name }) => name);
  // After a failed lookup, a topic that is absent from the metadata may still exist.
  const missing = new Set(
    (await topics.ensureKnown(candidates)) ? candidates.filter(isAbsent) : [],
  );
  const unmatched = new Set(
    matches.filter((match) => match.topics.length === 0).map(({ pattern }) => pattern),
  );
  return nodes.map((node) =>
    (node.kind === 'topic' ? missing : unmatched).has(node.name)
      ? { ...node, missing: true }
      : node,
  );
}
