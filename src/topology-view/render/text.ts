import type { TopologyDescription } from '../../description/plugin-api.d.ts';
import { escapeLine } from '../../lib/escape.ts';
import type { TopologyChange, TopologyDiff } from '../diff.ts';
import type { GraphNode, TopologyGraph } from '../graph.ts';
import { type LinkedNode, linkDescription } from '../link-description.ts';
import type { GroupTopology } from '../view.ts';
import { nodeLabel, truncateName } from './labels.ts';

const SIGNS = { added: '+', removed: '-', changed: '~' } as const;

/** Renders the layout of Kafka Streams' `Topology#describe()`, followed by any missing topics. */
export function topologyText({ description, graph }: GroupTopology): string {
  if (description === null) return heartbeatText(graph);
  const missing = graph.topics.filter((topic) => topic.missing).map(({ name }) => name);
  return (
    descriptionText(description) +
    joinLines(missing.length === 0 ? [] : [`Missing topics: ${missing.join(', ')}`])
  );
}

export function diffText({ from, to, changes }: TopologyDiff): string {
  return joinLines([
    `--- version ${from.version} (topology epoch ${from.topologyEpoch})`,
    `+++ version ${to.version} (topology epoch ${to.topologyEpoch})`,
    ...(changes.length === 0 ? ['No differences'] : changes.flatMap(changeLines)),
  ]);
}

function descriptionText(description: TopologyDescription): string {
  const lines = linkDescription(description).flatMap(({ id, global, nodes }) =>
    global
      ? [
          `  Sub-topology: ${id} for global store (will not generate tasks)`,
          ...nodes.flatMap(nodeLines),
        ]
      : [`  Sub-topology: ${id}`, ...nodes.flatMap(nodeLines), ''],
  );
  // Kafka Streams indents the first subtopology by one more space than the others.
  return `Topologies:\n ${joinLines(lines)}`;
}

function nodeLines({
  node,
  successors,
  predecessors,
  unknownSuccessors,
}: LinkedNode): readonly string[] {
  // Truncate names, because a node's name is printed once for each of its edges.
  const names = (nodes: readonly LinkedNode[]) =>
    nodes.map((entry) => truncateName(entry.node.name));
  const outgoing = `      --> ${[...names(successors), ...unknownSuccessors].join(', ') || 'none'}`;
  const incoming = `      <-- ${names(predecessors).join(', ') || 'none'}`;
  switch (node.type) {
    case 'source':
      return [`    Source: ${node.name} (topics: ${list(node.topics)})`, outgoing];
    case 'processor':
      return [`    Processor: ${node.name} (stores: ${list(node.stores)})`, outgoing, incoming];
    case 'sink': {
      const target = node.topic === null ? 'extractor class: unknown' : `topic: ${node.topic}`;
      return [`    Sink: ${node.name} (${target})`, incoming];
    }
  }
}

function heartbeatText({ subtopologies, topics, edges }: TopologyGraph): string {
  const topicsById = new Map(topics.map((topic) => [topic.id, topic]));
  const linesByNode = new Map(
    subtopologies.flatMap(({ nodes }) => nodes.map(({ id }): [string, string[]] => [id, []])),
  );
  const addLine = (nodeId: string, role: string, topic: GraphNode | undefined) => {
    if (topic !== undefined)
      linesByNode.get(nodeId)?.push(`    ${role}: ${nodeLabel(topic).join(' ')}`);
  };
  for (const { from, to, kind } of edges) {
    addLine(to, 'Reads', topicsById.get(from));
    addLine(from, kind === 'state' ? 'Changelog' : 'Writes', topicsById.get(to));
  }
  return joinLines([
    'Topologies (no description is stored, so processors and output topics are not shown):',
    ...subtopologies.flatMap(({ subtopologyId, nodes }) => [
      `  Sub-topology: ${subtopologyId}`,
      ...nodes.flatMap(({ id }) => linesByNode.get(id) ?? []),
      '',
    ]),
  ]);
}

function changeLines({ change, kind, name, fields }: TopologyChange): readonly string[] {
  return [
    `${SIGNS[change]} ${kind} ${name}`,
    ...fields.map(({ field, from, to }) => {
      const values = { added: [to], removed: [from], changed: [from, to] }[change];
      return `    ${field}: ${values.map(list).join(' -> ')}`;
    }),
  ];
}

function list(names: readonly string[]): string {
  return `[${names.join(', ')}]`;
}

function joinLines(lines: readonly string[]): string {
  return lines.map((line) => `${escapeLine(line)}\n`).join('');
}
