import { escapeDot } from '../../lib/escape.ts';
import type { GraphNode, NodeKind } from '../graph.ts';
import type { GroupTopology } from '../view.ts';
import { COLORS, colorName, nodeLabel, subtopologyLabel, TEXT_COLOR, title } from './labels.ts';

const FONT = `fontname="Helvetica", fontcolor="${TEXT_COLOR}"`;
/** Leaves room for fallback fonts, which can be wider than the Helvetica that Graphviz measures. */
const CHARACTER_WIDTH_INCHES = 0.105;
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

/** Renders Graphviz DOT. In the SVG, nodes keep their ids and frames are `s0`, `s1` and so on. */
export function topologyDot(view: GroupTopology): string {
  const { topics, subtopologies, edges } = view.graph;
  const lines = [
    `graph [label=${label(title(view), ' ')}, labelloc=t, fontsize=16, ranksep=0.3, pad=0.3, bgcolor=white, ${FONT}]`,
    `node [shape=box, style=filled, fontsize=12, height=0.4, margin="0.2,0.07", ${FONT}]`,
    'edge [color="#7b8794", arrowsize=0.8]',
    ...topics.map(nodeLine),
    ...subtopologies.flatMap((subtopology, index) =>
      view.description === null
        ? subtopology.nodes.map(nodeLine)
        : [
            `subgraph cluster_${index} {`,
            `  graph [id=s${index}, label=${label(subtopologyLabel(subtopology))}, labeljust=l, fontsize=10, style=rounded, color="#9aa5b1", margin=18]`,
            ...subtopology.nodes.map((node) => `  ${nodeLine(node)}`),
            '}',
          ],
    ),
    ...edges.map(
      ({ from, to, kind }) => `${from} -> ${to}${kind === 'state' ? ' [style=dashed]' : ''}`,
    ),
  ];
  return `digraph topology {\n${lines.map((line) => `  ${line}\n`).join('')}}\n`;
}

function nodeLine(node: GraphNode): string {
  const { fill, line } = COLORS[colorName(node)];
  const lines = nodeLabel(node);
  const width = Math.max(1, ...lines.map(({ length }) => length * CHARACTER_WIDTH_INCHES));
  return `${node.id} [id=${node.id}, label=${label(...lines)}, width=${width.toFixed(2)}, ${SHAPES[node.kind]}, fillcolor="${fill}", color="${line}"]`;
}

function label(...lines: readonly string[]): string {
  return `"${lines.map(escapeDot).join('\\n')}"`;
}
