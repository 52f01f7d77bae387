import type { ChartModel, ChartState, ChartTransition } from './chart-model.ts';

/**
 * Returns a config for XState's `createMachine`. Guards, actions, actors and delays appear by name,
 * so a caller that runs the machine provides them.
 */
export function chartXState(model: ChartModel): object {
  const { name: id, title: description, initial, states } = model;
  return {
    id,
    description,
    initial,
    states: Object.fromEntries(states.map((state) => [state.name, stateConfig(state, model)])),
  };
}

function stateConfig({ name, final, note, invokes }: ChartState, model: ChartModel): object {
  const on: Record<string, object[]> = {};
  const after: Record<string, object[]> = {};
  const outcomes = new Map(invokes.map((actor) => [actor, {} as Record<string, object[]>]));
  for (const transition of model.transitions.filter(({ from }) => from === name)) {
    const { event, trigger } = transition;
    const addTo = (lists: Record<string, object[]>, key: string) => {
      lists[key] = [...(lists[key] ?? []), transitionConfig(transition)];
    };
    if (trigger === null) addTo(on, event);
    else if (trigger.kind === 'after') addTo(after, trigger.delay);
    else addTo(outcomes.get(trigger.actor) ?? {}, trigger.kind === 'done' ? 'onDone' : 'onError');
  }
  const mark = model.marks[name];
  return {
    ...(final && { type: 'final' }),
    ...(note !== null && { description: note }),
    ...(mark !== undefined && { meta: { mark } }),
    ...(outcomes.size > 0 && { invoke: Array.from(outcomes, ([src, on]) => ({ src, ...on })) }),
    ...(Object.keys(after).length > 0 && { after }),
    ...(Object.keys(on).length > 0 && { on }),
  };
}

function transitionConfig({ event, guard, to, actions, cause, trigger }: ChartTransition): object {
  return {
    ...(guard !== null && { guard }),
    target: to,
    ...(actions.length > 0 && { actions }),
    ...(cause !== null && { description: cause }),
    ...(trigger !== null && { meta: { event } }),
  };
}
