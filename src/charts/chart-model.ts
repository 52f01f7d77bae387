import type { Chart } from '../../machines/charts/index.ts';
import { transitionsOf } from '../../machines/charts/transitions.ts';

/** A state machine as plain data. This is the public JSON format of `visualize` and `/charts`. */
export type ChartModel = {
  readonly name: string;
  readonly title: string;
  readonly initial: string;
  /** The states to highlight, each with a caption: `{ Stable: 'group orders' }`. */
  readonly marks: Readonly<Record<string, string>>;
  readonly states: readonly ChartState[];
  /** For each state and event, the first transition whose guard passes is taken. */
  readonly transitions: readonly ChartTransition[];
};

export type ChartState = {
  readonly name: string;
  readonly final: boolean;
  readonly note: string | null;
  /** The actors that run while the machine is in this state. */
  readonly invokes: readonly string[];
  /** The state's transitions under their legacy names. Prefer {@link ChartModel.transitions}. */
  readonly on: readonly LegacyHandler[];
};

export type ChartTransition = {
  readonly from: string;
  readonly event: string;
  readonly guard: string | null;
  readonly to: string;
  readonly actions: readonly string[];
  /** The label of the transition's arrow, or null if it is not drawn. */
  readonly cause: string | null;
  /** Null if the event is sent to the machine, rather than caused by an invoked actor or a delay. */
  readonly trigger:
    | { readonly kind: 'done' | 'error'; readonly actor: string }
    | { readonly kind: 'after'; readonly delay: string }
    | null;
};

type LegacyHandler = {
  readonly event: string;
  /** The event's transitions, in guard order. */
  readonly ways: readonly { readonly guard: string | null; readonly target: string }[];
};

/**
 * Maps event and guard names to the older names that {@link ChartState.on} keeps for compatibility.
 */
const LEGACY_NAMES: Readonly<Record<string, string>> = {
  RECORD_APPLIED: 'SETTLED',
  LEAVE: 'REMOVED',
  FENCED: 'REMOVED',
  SESSION_EXPIRED: 'REMOVED',
  REBALANCE_TIMEOUT: 'REMOVED',
  DISCONNECTED: 'REMOVED',
  SILENT: 'REMOVED',
  REPLACED: 'REMOVED',
  membersAreReconciling: 'membersAreMoving',
  revocationIsPending: 'hasNotLetGo',
};

/** Builds the model from the definition that the coordinator runs. */
export function readChartModel(
  { name, title, machine }: Chart,
  marks: ChartModel['marks'] = {},
): ChartModel {
  const initial = machine.root.initial.target?.[0]?.key;
  if (initial === undefined) throw new Error(`State machine "${name}" has no initial state`);
  const transitions = transitionsOf(machine);
  const states = Object.entries(machine.states).map(([state, node]) => ({
    name: state,
    final: node.type === 'final',
    note: node.description ?? null,
    invokes: node.invoke.map(({ src }) => String(src)),
    on: legacyHandlers(transitions.filter(({ from }) => from === state).filter(fitsLegacyFormat)),
  }));
  return { name, title, initial, marks, states, transitions };
}

/** The legacy format has no triggers, so it would apply a delay's guard to a sent event too. */
function fitsLegacyFormat({ trigger, guard }: ChartTransition): boolean {
  return trigger === null || guard === null;
}

/** If several events share a legacy name, the first one represents them all. */
function legacyHandlers(transitions: readonly ChartTransition[]): readonly LegacyHandler[] {
  const legacyName = (name: string) => LEGACY_NAMES[name] ?? name;
  const handlers: LegacyHandler[] = [];
  for (const { event } of transitions) {
    if (handlers.some((handler) => handler.event === legacyName(event))) continue;
    const ways = transitions
      .filter((transition) => transition.event === event)
      .map(({ guard, to }) => ({ guard: guard === null ? null : legacyName(guard), target: to }));
    handlers.push({ event: legacyName(event), ways });
  }
  return handlers;
}
