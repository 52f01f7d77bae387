import { useLayoutEffect, useState } from 'preact/hooks';
import type { LiveMachine, StateChange } from '../../../admin/api/types.ts';
import { Diagram, type Selectable } from '../../components/diagram.tsx';
import { Id } from '../../components/text.tsx';
import { stateName, type Timeline } from './timeline.ts';

/** A narrower window leaves a whole chart too little room for its text. */
const DESKTOP = matchMedia('(width >= 1280px)');
/** Draws the labels of arrows, which have a font size of 14, at 12 px. */
const READABLE_SCALE = 12 / 14;

type Props = {
  readonly machine: LiveMachine;
  readonly timeline: Timeline;
  readonly selectable?: Selectable;
};

export function MachineDiagram({ machine, timeline, selectable }: Props) {
  const { states, arrows, shown } = timeline;
  const isDesktop = useMatches(DESKTOP);

  function classify(name: string, element: Element): string | undefined {
    if (states.some(({ state }) => state === name)) return 'current';
    return arrows.some((change) => isArrowOf(change, name, element)) ? 'recent' : undefined;
  }

  const legend = (
    <>
      {states.map(({ state, label }) => (
        <span key={state} class="badge info">
          <Id>{`${stateName(machine.name, state)}: ${label}`}</Id>
        </span>
      ))}
      {arrows.length > 0 && (
        <span class="key warning">{shown ? 'Selected event' : 'Latest transitions'}</span>
      )}
    </>
  );
  return (
    <Diagram
      label={machine.title}
      svg={machine.svg}
      classify={classify}
      legend={legend}
      focus={['[aria-pressed=true]', ...(shown ? ['.recent'] : []), '.current', '.node']}
      scaleMin={isDesktop ? 0 : READABLE_SCALE}
      selectable={selectable}
    />
  );
}

/** Follows a media query while the window is resized. */
function useMatches(query: MediaQueryList): boolean {
  const [matches, setMatches] = useState(query.matches);
  useLayoutEffect(() => {
    const update = () => setMatches(query.matches);
    query.addEventListener('change', update);
    return () => query.removeEventListener('change', update);
  }, [query]);
  return matches;
}

function isArrowOf(
  { machine, from, to, removal }: StateChange,
  name: string,
  { classList }: Element,
): boolean {
  if (removal !== undefined) {
    // A rebalance timeout has its own arrow. Every other removal can also leave the state `stable`.
    const isCommon = classList.contains('from_stable');
    return classList.contains(`to_${to}`) && isCommon === (removal !== 'rebalanceTimeout');
  }
  // A new group passes through its initial state within the decision that creates it.
  const source = from ?? (machine === 'group' ? 'Empty' : null);
  if (source === null) return name === `start->${to}`;
  return classList.contains(`from_${source}`) && classList.contains(`to_${to}`);
}
