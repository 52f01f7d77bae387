import { escapeDot } from '../../lib/escape.ts';
import type { GraphNode, NodeKind } from '../graph.ts';
import type { GroupTopology } from '../view.ts';
import { COLORS, colorName, nodeLabel, subtopologyLabel, TEXT_COLOR, title } from './labels.ts';

const FONT = `fontname="Helvetica", fontcolor="${TEXT_COLOR}"`;
const ROUNDED = 'style="rounded,filled"';
const SHAPES: Readonly<Record<NodeKind, string>> = {
  source: `${ROUNDED}, penwidth=2`,
  processor: ROUNDED,
  sink: `${ROUNDED}, penwidth=2`,
  tasks: ROUNDED,
  store: 'shape=cylinder',
  topic: 'shape=box',
  pattern: 'shape=box3d',
};

/** Renders Graphviz DOT. In the SVG, nodes keep their ids and subtopologies are `s0`, `s1`, ... */
export function topologyDot(view: GroupTopology): string {
  const { topics, subtopologies, edges } = view.graph;
  const lines = [
    `graph [label=${label(title(view), ' ')}, labelloc=t, fontsize=16, ranksep=0.3, pad=0.3, bgcolor=white, ${FONT}]`,
    `node [shape=box, style=filled, fontsize=12, height=0.4, margin="0.2,0.07", ${FONT}]`,
    'edge [color="#7b8794", arrowsize=0.8]',
    ...topics.map(nodeLine),
    ...subtopologies.flatMap((subtopology, index) => [
      `subgraph cluster_${index} {`,
      `  graph [id=s${index}, label=${label(subtopologyLabel(subtopology))}, labeljust=l, fontsize=12, style=rounded, color="#9aa5b1", margin=14]`,
      ...subtopology.nodes.map((node) => `  ${nodeLine(node)}`),
      '}',
    ]),
    ...edges.map(
      ({ from, to, kind }) => `${from} -> ${to}${kind === 'state' ? ' [style=dashed]' : ''}`,
    ),
  ];
  return `digraph topology {\n${lines.map((line) => `  ${line}\n`).join('')}}\n`;
}

function nodeLine(node: GraphNode): string {
  const { fill, line } = COLORS[colorName(node)];
  return `${node.id} [id=${node.id}, label=${label(...nodeLabel(node))}, ${SHAPES[node.kind]}, fillcolor="${fill}", color="${line}"]`;
}

function label(...lines: readonly string[]): string {
  return `"${lines.map(escapeDot).join('\\n')}"`;
}
