/**
 * Runs the XState machines that have too many instances to be actors, or whose state is stored.
 *
 * XState's `transition()` creates an actor on every call, which is about 100 times slower than a
 * table lookup. Each machine is therefore compiled once into a transition table, and a test checks
 * that the two agree. Machines must be flat, with named guards and named transition actions.
 */
import type { AnyStateMachine } from 'xstate';
import { readTransition, type Transition } from './transitions.ts';

type MachineEvent = { readonly type: string };
type Guard = (args: { readonly event: MachineEvent }) => boolean;
type Candidate = { readonly guard: Guard | undefined; readonly transition: Transition };
type TransitionObserver = (transition: Transition) => void;

type CompiledMachine = {
  /** Candidates by state and event type, in the order in which their guards are evaluated. */
  readonly table: ReadonlyMap<string, ReadonlyMap<string, readonly Candidate[]>>;
  /** The argument of every guard call, reused to avoid an allocation. */
  readonly guardArgs: { event: MachineEvent };
  observer: TransitionObserver | undefined;
};

const compiledMachines = new WeakMap<AnyStateMachine, CompiledMachine>();

/**
 * Sends one event to a machine, without allocating.
 *
 * @returns The first transition whose guard passes, or undefined if the event is unhandled. The
 *   caller must execute its actions.
 */
export function stepWithActions<TState extends string, TAction extends string>(
  machine: AnyStateMachine,
  current: TState,
  event: MachineEvent,
): Transition<TState, TAction> | undefined {
  const { table, guardArgs, observer } = compiledMachines.get(machine) ?? compile(machine);
  const candidates = table.get(current)?.get(event.type);
  if (candidates === undefined) return undefined;
  guardArgs.event = event;
  for (const { guard, transition } of candidates) {
    if (guard !== undefined && !guard(guardArgs)) continue;
    observer?.(transition);
    return transition as Transition<TState, TAction>;
  }
  return undefined;
}

/** Returns the next state of a machine without actions. An unhandled event changes nothing. */
export function step<TState extends string>(
  machine: AnyStateMachine,
  current: TState,
  event: MachineEvent,
): TState {
  return stepWithActions(machine, current, event)?.to ?? current;
}

/** Sets or clears a callback for each transition taken. Tests use it to measure coverage. */
export function observeTransitions(
  machine: AnyStateMachine,
  observer: TransitionObserver | undefined,
): void {
  (compiledMachines.get(machine) ?? compile(machine)).observer = observer;
}

function compile(machine: AnyStateMachine): CompiledMachine {
  rejectUnsupportedFeatures(machine);
  const table = new Map<string, Map<string, Candidate[]>>();
  for (const [from, node] of Object.entries(machine.states)) {
    const byEvent = new Map<string, Candidate[]>();
    for (const [event, definitions] of node.transitions) {
      const candidates = definitions.map((definition) => {
        if (definition.actions.some((action) => typeof action !== 'string'))
          throw unsupported(machine, 'inline actions');
        return {
          guard: resolveGuard(machine, definition.guard),
          transition: readTransition(definition),
        };
      });
      byEvent.set(event, candidates);
    }
    table.set(from, byEvent);
  }
  const compiled = { table, guardArgs: { event: { type: '' } }, observer: undefined };
  compiledMachines.set(machine, compiled);
  return compiled;
}

/** Rejects every feature for which a table lookup would give a different result than XState. */
function rejectUnsupportedFeatures(machine: AnyStateMachine): void {
  const { root } = machine;
  for (const node of [root, ...Object.values(machine.states)]) {
    const isUsed = {
      'nested states': node !== root && Object.keys(node.states).length > 0,
      'parallel and history states': node.type === 'parallel' || node.type === 'history',
      'delayed transitions': node.after.length > 0,
      'entry and exit actions': node.entry.length + node.exit.length > 0,
      'eventless transitions': node.always !== undefined,
      'invoked actors': node.invoke.length > 0,
      'wildcard events': [...node.transitions.keys()].some((event) => event.endsWith('*')),
      'root-level transitions': node === root && node.transitions.size > 0,
      'context values': node === root && machine.config.context !== undefined,
    };
    for (const [feature, used] of Object.entries(isUsed)) {
      if (used) throw unsupported(machine, feature);
    }
  }
}

function resolveGuard(machine: AnyStateMachine, name: unknown): Guard | undefined {
  if (name === undefined) return undefined;
  const guard = typeof name === 'string' ? machine.implementations.guards[name] : undefined;
  if (typeof guard !== 'function') throw unsupported(machine, 'inline or undeclared guards');
  return guard as unknown as Guard;
}

function unsupported(machine: AnyStateMachine, feature: string): Error {
  return new Error(`Cannot compile state machine "${machine.id}": ${feature} are not supported`);
}
