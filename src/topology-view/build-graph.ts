import type { PatternMatch } from '../../machines/model/patterns.ts';
import type { Subtopology } from '../../machines/model/topology.ts';
import { PATTERNS_MAX } from '../../workers/regex/pattern-pool.ts';
import type { TopologyDescription } from '../description/plugin-api.d.ts';
import { GraphBuilder, type GraphNode, type TopologyGraph } from './graph.ts';
import { type LinkedNode, linkDescription } from './link-description.ts';

/** The part of a topology that members send in heartbeats: its topics, but not its processors. */
export type HeartbeatTopology = {
  readonly groupId: string;
  readonly subtopologies: readonly Subtopology[];
  readonly matches: readonly PatternMatch[];
};

/** Builds a graph with one node for each subtopology. Heartbeats do not name output topics. */
export function heartbeatGraph({ subtopologies, matches }: HeartbeatTopology): TopologyGraph {
  const graph = new GraphBuilder();
  const built = subtopologies.map((subtopology) => {
    const tasks = graph.node('tasks', subtopology.subtopologyId);
    for (const name of subtopology.sourceTopics) graph.connect(graph.topic(name), tasks);
    for (const pattern of subtopology.sourceTopicRegex)
      graph.connect(graph.topic(pattern, 'pattern'), tasks);
    for (const { name } of subtopology.repartitionSourceTopics)
      graph.connect(graph.topic(name), tasks);
    for (const name of subtopology.repartitionSinkTopics) graph.connect(tasks, graph.topic(name));
    for (const { name } of subtopology.stateChangelogTopics)
      graph.connect(tasks, graph.topic(name), 'state');
    return { subtopologyId: subtopology.subtopologyId, global: false, nodes: [tasks] };
  });
  addMatches(graph, matches);
  return graph.build(built);
}

/** Builds the processor graph. Patterns and changelogs come from the heartbeat. */
export function descriptionGraph(
  description: TopologyDescription,
  { groupId, subtopologies, matches }: HeartbeatTopology,
): TopologyGraph {
  const graph = new GraphBuilder();
  const patterns = patternsBySubtopology(description, subtopologies);
  const prefix = `${groupId}-`;
  const changelogs = new Map(
    subtopologies
      .flatMap(({ stateChangelogTopics }) => stateChangelogTopics)
      .filter(({ name }) => name.startsWith(prefix))
      .map(({ name }) => [name.slice(prefix.length), name]),
  );
  const built = linkDescription(description).map(({ id, global, nodes }) => ({
    subtopologyId: id,
    global,
    nodes: addNodes(graph, nodes, changelogs, patterns.get(id) ?? []),
  }));
  addMatches(graph, matches);
  return graph.build(built);
}

/**
 * Returns each subtopology's source topic patterns. Each source node without topics gets an edge
 * from every pattern, so the map is left empty if there are more than `PATTERNS_MAX` such nodes.
 */
function patternsBySubtopology(
  description: TopologyDescription,
  subtopologies: readonly Subtopology[],
): ReadonlyMap<string, readonly string[]> {
  const patternSources = description.subtopologies
    .flatMap(({ nodes }) => nodes)
    .filter((node) => node.type === 'source' && node.topics.length === 0);
  if (patternSources.length > PATTERNS_MAX) return new Map();
  return new Map(
    subtopologies.map(({ subtopologyId, sourceTopicRegex }) => [
      subtopologyId,
      [...new Set(sourceTopicRegex)],
    ]),
  );
}

/**
 * Adds a subtopology's nodes, stores and edges to the graph, and returns the nodes and stores.
 *
 * @param changelogs The full names of changelog topics, keyed by name without the application id.
 */
function addNodes(
  graph: GraphBuilder,
  linked: readonly LinkedNode[],
  changelogs: ReadonlyMap<string, string>,
  patterns: readonly string[],
): readonly GraphNode[] {
  const nodes = new Map(
    linked.map((entry) => [entry, graph.node(entry.node.type, entry.node.name)]),
  );
  const stores = new Map<string, GraphNode>();
  const topic = (name: string) => graph.topic(name);
  const store = (name: string) => {
    const node = stores.get(name) ?? graph.node('store', name);
    stores.set(name, node);
    const changelog = changelogs.get(`${name}-changelog`);
    if (changelog !== undefined) graph.connect(node, graph.topic(changelog), 'state');
    return node;
  };
  // The protocol does not say which source reads which pattern, so each source that has no topics
  // is connected to all of them.
  const inputs = (topics: readonly string[]) =>
    topics.length > 0
      ? topics.map(topic)
      : patterns.map((pattern) => graph.topic(pattern, 'pattern'));
  for (const [{ node, successors }, self] of nodes) {
    for (const next of successors.flatMap((entry) => nodes.get(entry) ?? []))
      graph.connect(self, next);
    if (node.type === 'source') {
      for (const input of inputs(node.topics)) graph.connect(input, self);
    } else if (node.type === 'processor') {
      for (const name of node.stores) graph.connect(self, store(name), 'state');
    } else if (node.topic !== null) graph.connect(self, topic(node.topic));
  }
  return [...nodes.values(), ...stores.values()];
}

function addMatches(graph: GraphBuilder, matches: readonly PatternMatch[]): void {
  for (const { pattern, topics } of matches) {
    const node = graph.topic(pattern, 'pattern');
    for (const name of topics) graph.connect(graph.topic(name), node);
  }
}
