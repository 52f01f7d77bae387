import { escapeMermaid } from '../../lib/escape.ts';
import type { GraphNode, NodeKind } from '../graph.ts';
import type { GroupTopology } from '../view.ts';
import { COLORS, colorName, nodeLabel, subtopologyLabel, TEXT_COLOR } from './labels.ts';

const BRACKETS: Readonly<Record<NodeKind, readonly [string, string]>> = {
  source: ['([', '])'],
  processor: ['(', ')'],
  sink: ['([', '])'],
  tasks: ['(', ')'],
  store: ['[(', ')]'],
  topic: ['[', ']'],
  pattern: ['[[', ']]'],
};

/** Renders a Mermaid flowchart. */
export function topologyMermaid({ graph, description }: GroupTopology): string {
  const lines = [
    ...graph.topics.map(nodeLine),
    ...graph.subtopologies.flatMap((subtopology, index) =>
      description === null
        ? subtopology.nodes.map(nodeLine)
        : [
            `subgraph s${index}["${escapeMermaid(subtopologyLabel(subtopology))}"]`,
            ...subtopology.nodes.map((node) => `  ${nodeLine(node)}`),
            'end',
          ],
    ),
    ...graph.edges.map(
      ({ from, to, kind }) => `${from} ${kind === 'state' ? '-.->' : '-->'} ${to}`,
    ),
    ...Object.entries(COLORS).map(
      ([name, { fill, line }]) =>
        `classDef ${name} fill:${fill},stroke:${line},color:${TEXT_COLOR}`,
    ),
  ];
  return `flowchart TB\n${lines.map((line) => `  ${line}\n`).join('')}`;
}

function nodeLine(node: GraphNode): string {
  const [open, close] = BRACKETS[node.kind];
  const label = nodeLabel(node).map(escapeMermaid).join('<br>');
  return `${node.id}${open}"${label}"${close}:::${colorName(node)}`;
}
