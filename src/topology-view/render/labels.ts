/** Labels and colours that the renderers share. The labels are not escaped. */

import type { GraphNode, GraphSubtopology, NodeKind } from '../graph.ts';
import type { GroupTopology } from '../view.ts';

/** Kafka's limit for topic names, which the Streams DSL also applies to processors and stores. */
const NAME_LENGTH_MAX = 249;

export const TEXT_COLOR = '#1f2933';
export const COLORS = {
  processor: { fill: '#eef4fb', line: '#3b6ea5' },
  store: { fill: '#fff4d6', line: '#b7791f' },
  topic: { fill: '#e6f4ec', line: '#2f7a55' },
  missing: { fill: '#fde8e8', line: '#c53030' },
} as const;

const COLOR_BY_KIND: Readonly<Record<NodeKind, keyof typeof COLORS>> = {
  source: 'processor',
  processor: 'processor',
  sink: 'processor',
  tasks: 'processor',
  store: 'store',
  topic: 'topic',
  pattern: 'topic',
};

export function colorName({ kind, missing }: GraphNode): keyof typeof COLORS {
  return missing ? 'missing' : COLOR_BY_KIND[kind];
}

export function truncateName(name: string): string {
  return name.length > NAME_LENGTH_MAX ? `${name.slice(0, NAME_LENGTH_MAX)}…` : name;
}

export function title({ groupId, topologyEpoch, version }: GroupTopology): string {
  const origin = version === null ? 'no description' : `version ${version}`;
  return `${truncateName(groupId)} (topology epoch ${topologyEpoch}, ${origin})`;
}

export function subtopologyLabel({ subtopologyId, global }: GraphSubtopology): string {
  return `Sub-topology ${truncateName(subtopologyId)}${global ? ' (global store)' : ''}`;
}

/** Returns the lines of a node's label. */
export function nodeLabel({ kind, name, missing }: GraphNode): readonly string[] {
  const text = truncateName(name) || '(unnamed)';
  if (kind === 'tasks') return [`Sub-topology ${text}`];
  if (kind === 'pattern') return [text, missing ? '(pattern, no matching topic)' : '(pattern)'];
  return missing ? [text, '(missing)'] : [text];
}
