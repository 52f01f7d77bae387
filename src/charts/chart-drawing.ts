import { memberStateLabel } from '../lib/member-state-labels.ts';
import type { ChartModel, ChartState, ChartTransition } from './chart-model.ts';

/** The arrows and frames of a diagram, independent of the output format. */
export type ChartDrawing = {
  readonly model: ChartModel;
  readonly title: string;
  readonly arrows: readonly Arrow[];
  /** Outermost first. Each frame contains the next. */
  readonly frames: readonly Frame[];
};

type Connector = {
  /** Unique within the diagram. */
  readonly id: string;
  readonly to: string;
  readonly label: string;
  /** The transitions that the arrow stands for. */
  readonly transitions: readonly ChartTransition[];
};

export type Arrow = Connector & { readonly from: string };

/** A box around states that share a transition, which is drawn as one arrow from the box. */
export type Frame = Connector & { readonly states: readonly string[] };

const FRAME_STATES_MIN = 3;
const LABEL_COLUMNS = 17;
/** An arrow with more causes than this is labelled with a summary of them. */
const CAUSES_MAX = 3;
/** The summaries, by chart and target state. */
const SUMMARIES: Readonly<Record<string, string>> = {
  'handover.granted': 'a hold applies',
  'member.removed': 'left, failed or was replaced',
};

/** Turns each transition that has a cause into an arrow, and merges repeated arrows into frames. */
export function arrangeChart(model: ChartModel): ChartDrawing {
  const arrows: Arrow[] = [];
  const frames: Frame[] = [];
  const nextId = () => `arrow_${arrows.length + frames.length}`;
  for (const candidate of groupTransitions(model)) {
    const { states, to, label } = candidate;
    const outer = frames.at(-1);
    const nests = outer === undefined || states.every((state) => outer.states.includes(state));
    if (states.length >= FRAME_STATES_MIN && nests) {
      frames.push({ id: nextId(), ...candidate });
      continue;
    }
    for (const from of states) {
      const transitions = candidate.transitions.filter((transition) => transition.from === from);
      arrows.push({ id: nextId(), from, to, label, transitions });
    }
  }
  return { model: labelledModel(model), title: model.title, arrows, frames };
}

/** Adds the console's word for a member state, where it differs from the machine's name. */
function labelledModel(model: ChartModel): ChartModel {
  if (model.name !== 'member') return model;
  const states = model.states.map((state) => {
    const label = memberStateLabel(state.name);
    return label.toLowerCase() === state.name ? state : { ...state, note: label };
  });
  return { ...model, states };
}

/** Groups labels that lead from the same states to the same target, largest groups first. */
function groupTransitions({ name, transitions }: ChartModel): readonly Omit<Frame, 'id'>[] {
  const groups = new Map<
    string,
    { states: string[]; to: string; transitions: ChartTransition[] }
  >();
  for (const transition of transitions) {
    const { to } = transition;
    const label = labelOf(transition);
    if (label === null) continue;
    const states = transitions
      .filter((other) => other.to === to && labelOf(other) === label)
      .map(({ from }) => from);
    const key = JSON.stringify([states, to]);
    const group = groups.get(key) ?? { states, to, transitions: [] };
    group.transitions.push(transition);
    groups.set(key, group);
  }
  return [...groups.values()]
    .map((group) => {
      const causes = [...new Set(group.transitions.map(labelOf))];
      const summary = causes.length > CAUSES_MAX ? SUMMARIES[`${name}.${group.to}`] : undefined;
      return { ...group, label: summary ?? causes.join(', or ') };
    })
    .sort((a, b) => b.states.length - a.states.length);
}

/** An invoked or delayed transition names its trigger: `load done: all records replayed`. */
function labelOf({ cause, trigger }: ChartTransition): string | null {
  if (cause === null || trigger === null) return cause;
  return trigger.kind === 'after'
    ? `after ${trigger.delay}: ${cause}`
    : `${trigger.actor} ${trigger.kind}: ${cause}`;
}

/** Returns a caption for each actor that the state invokes. */
export function invokeCaptions({ invokes }: ChartState): readonly string[] {
  return invokes.map((actor) => `invoke / ${actor}`);
}

/** Wraps text at word boundaries, so that neighbouring labels stay apart. */
export function wrapLabel(text: string): readonly string[] {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + word.length < LABEL_COLUMNS) {
      lines[lines.length - 1] = `${last} ${word}`;
    } else {
      lines.push(word);
    }
  }
  return lines;
}
