import { escapeDot } from '../lib/escape.ts';
import {
  type Arrow,
  type ChartDrawing,
  type Frame,
  invokeCaptions,
  wrapLabel,
} from './chart-drawing.ts';
import type { ChartModel, ChartState } from './chart-model.ts';

/** Graphviz has metrics only for single font names. It measures a list as Times, which is narrower. */
const FONT = 'fontname="Helvetica"';
const TEXT_COLOR = '#1f2933';
const LINE_COLOR = '#7b8794';
const STATE_FILL = '#f8fbff';
const STATE_LINE = '#3b6ea5';
/** The fill is translucent, so that a nested frame is darker. */
const FRAME_FILL = `${STATE_LINE}1c`;
const MARK_FILL = '#ffd479';
const MARK_LINE = '#b7791f';
const MARK_LENGTH_MAX = 200;

/** Renders a diagram as Graphviz DOT. States run from left to right in definition order. */
export function chartDot({ model, title, arrows, frames }: ChartDrawing): string {
  const lines = [
    `graph [label=${label([title, ''])}, labelloc=t, fontsize=20, rankdir=LR, compound=true, newrank=true, nodesep=0.45, ranksep=0.15, pad=0.3, bgcolor=white, ${FONT}, fontcolor="${TEXT_COLOR}"]`,
    `node [${FONT}, fontsize=15, fontcolor="${TEXT_COLOR}", shape=box, style="rounded,filled", color="${STATE_LINE}", fillcolor="${STATE_FILL}", height=0.9, margin="0.1,0.08"]`,
    `edge [${FONT}, fontsize=14, fontcolor="${TEXT_COLOR}", color="${LINE_COLOR}", arrowsize=0.8]`,
    `start [shape=circle, label="", width=0.16, height=0.16, style=filled, fillcolor="${TEXT_COLOR}", color="${TEXT_COLOR}"]`,
    ...model.states.map((state) => stateLine(state, model)),
    ...clusterLines(frames, 0),
    `start -> ${quote(model.initial)}`,
    ...arrows.map((arrow) => arrowLine(arrow, model)),
    ...frames.map((frame, depth) => frameArrowLine(frame, depth, model)),
  ];
  return `digraph ${quote(model.name)} {\n${lines.map((line) => `  ${line}\n`).join('')}}\n`;
}

function stateLine(state: ChartState, { marks }: ChartModel): string {
  const { name, final, note } = state;
  const mark = marks[name];
  const captions = [
    ...invokeCaptions(state),
    ...(note === null ? [] : wrapLabel(`(${note})`)),
    ...(mark === undefined ? [] : [truncate(mark)]),
  ];
  const attributes = [
    `label=${captions.length === 0 ? quote(name) : label([name, ...captions])}`,
    ...(mark === undefined
      ? []
      : [`fillcolor="${MARK_FILL}"`, `color="${MARK_LINE}"`, 'penwidth=2']),
    ...(final ? ['peripheries=2'] : []),
  ];
  return `${quote(name)} [${attributes.join(', ')}]`;
}

/** A frame has no border, because Graphviz may place the labels of arrows across a cluster's edge. */
function clusterLines(frames: readonly Frame[], depth: number): readonly string[] {
  const frame = frames[depth];
  if (frame === undefined) return [];
  const body = [
    `graph [label="", style="rounded,filled", color=transparent, fillcolor="${FRAME_FILL}", class=frame, margin=14]`,
    ...frame.states.map(quote),
    ...clusterLines(frames, depth + 1),
  ];
  return [`subgraph cluster_${depth} {`, ...body.map((line) => `  ${line}`), '}'];
}

/** Graphviz orders nodes by their edges, so an arrow to an earlier state is written in reverse. */
function arrowLine({ id, from, to, label: text }: Arrow, model: ChartModel): string {
  const attributes = `label=${arrowLabel(text)}, ${transitionClasses(id, [from], to)}`;
  return stateIndex(model, to) < stateIndex(model, from)
    ? `${quote(to)} -> ${quote(from)} [dir=back, ${attributes}]`
    : `${quote(from)} -> ${quote(to)} [${attributes}]`;
}

/** Graphviz connects only nodes, so the arrow starts at a state and is clipped at the frame. */
function frameArrowLine(
  { id, states, to, label: text }: Frame,
  depth: number,
  model: ChartModel,
): string {
  const first = states[0] ?? '';
  const previous = states.findLast((state) => stateIndex(model, state) < stateIndex(model, to));
  const attributes = `label=${arrowLabel(text)}, ${transitionClasses(id, states, to)}`;
  return previous === undefined
    ? `${quote(to)} -> ${quote(first)} [dir=back, lhead=cluster_${depth}, ${attributes}]`
    : `${quote(previous)} -> ${quote(to)} [ltail=cluster_${depth}, ${attributes}]`;
}

/** The console finds a transition's arrow by these SVG classes. */
function transitionClasses(id: string, sources: readonly string[], to: string): string {
  return `class=${quote([...sources.map((from) => `from_${from}`), `to_${to}`, id].join(' '))}`;
}

function stateIndex({ states }: ChartModel, state: string): number {
  return states.findIndex(({ name }) => name === state);
}

function quote(text: string): string {
  return `"${escapeDot(text)}"`;
}

/** Builds an arrow's label as a table, the only kind of label that Graphviz pads on all sides. */
function arrowLabel(text: string): string {
  const lines = wrapLabel(text).map((line) =>
    line.replace(/[&<>]/g, (sign) => `&#${sign.charCodeAt(0)};`),
  );
  return `<<table border="0" cellpadding="1"><tr><td> ${lines.join(' <br/> ')} </td></tr></table>>`;
}

/** Builds a multi-line label, padded so that the text does not touch its box. */
function label(lines: readonly string[]): string {
  return `"${lines.map((line) => `  ${escapeDot(line)}  `).join('\\n')}"`;
}

/** Graphviz cannot lay out very wide nodes, and an id can have thousands of characters. */
function truncate(text: string): string {
  const characters = [...text];
  return characters.length > MARK_LENGTH_MAX
    ? `${characters.slice(0, MARK_LENGTH_MAX).join('')}…`
    : text;
}
