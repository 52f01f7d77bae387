import type { AnyStateMachine, AnyTransitionDefinition } from 'xstate';

/** A transition of a flat machine, as plain data. */
export type Transition<TState extends string = string, TAction extends string = string> = {
  readonly from: TState;
  readonly event: string;
  readonly guard: string | null;
  readonly to: TState;
  /** The names of the transition's actions, in order. */
  readonly actions: readonly TAction[];
  /** The transition's `description`, which labels its arrow in diagrams. */
  readonly cause: string | null;
  /** What makes a running actor take the transition by itself. Null if the event is sent to it. */
  readonly trigger: Trigger | null;
};

export type Trigger =
  | { readonly kind: 'done' | 'error'; readonly actor: string }
  | { readonly kind: 'after'; readonly delay: string };

/**
 * XState generates the event types of invoked and delayed transitions. Event names appear in the
 * admin API, so such a transition declares a stable one.
 */
export type TransitionMeta = { readonly event: string };

/** Lists a machine's transitions by state. Invoked and delayed transitions come first. */
export function transitionsOf(machine: AnyStateMachine): readonly Transition[] {
  return Object.values(machine.states).flatMap((state) =>
    [...state.transitions.values()]
      .flat()
      .map(readTransition)
      .sort((a, b) => Number(a.trigger === null) - Number(b.trigger === null)),
  );
}

export function readTransition(definition: AnyTransitionDefinition): Transition {
  const { source, eventType, guard, target, actions, description } = definition;
  const meta: TransitionMeta | undefined = definition.meta;
  return {
    from: source.key,
    event: meta?.event ?? eventType,
    guard: guard === undefined ? null : nameOf(guard),
    to: (target?.[0] ?? source).key,
    actions: actions.map(nameOf),
    cause: description ?? null,
    trigger: triggerOf(definition),
  };
}

function triggerOf(definition: AnyTransitionDefinition): Trigger | null {
  if ('delay' in definition) return { kind: 'after', delay: String(definition.delay) };
  for (const { id, src } of definition.source.invoke) {
    for (const kind of ['done', 'error'] as const) {
      if (definition.eventType === `xstate.${kind}.actor.${id}`)
        return { kind, actor: nameOf(src) };
    }
  }
  return null;
}

/** A reference to an implementation is its name, or an object with its name and parameters. */
function nameOf(reference: string | object): string {
  if (typeof reference === 'string') return reference;
  return 'type' in reference ? String(reference.type) : 'inline';
}
