import { useLayoutEffect, useState } from 'preact/hooks';
import type { LiveMachine, StateChange } from '../../../admin/api/types.ts';
import { Diagram, parseSvg, type Selectable } from '../../components/diagram.tsx';
import { Id } from '../../components/text.tsx';
import { stateName, type Timeline } from './timeline.ts';

const PHONE = matchMedia('(width < 700px)');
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
  const isPhone = useMatches(PHONE);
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
      key={`${isPhone} ${isDesktop}`}
      label={machine.title}
      svg={machine.svg}
      classify={classify}
      legend={legend}
      focus={isDesktop ? [] : partsToShow(machine, timeline, selectable)}
      scaleMin={isPhone || isDesktop ? undefined : READABLE_SCALE}
      selectable={selectable}
    />
  );
}

/** A window without room for the whole machine shows the selection, or else the current state. */
function partsToShow(
  { name: machine, svg }: LiveMachine,
  { states, arrows: [change], shown }: Timeline,
  selectable: Selectable | undefined,
): readonly string[] {
  const parts = Array.from(parseSvg(svg).querySelectorAll('.node, .edge'), (element) => ({
    name: element.querySelector('title')?.textContent ?? '',
    element,
  }));
  const part =
    parts.find(({ name, element }) => selectable?.(name, element)?.isSelected) ??
    parts.find(({ name, element }) => shown && change && isArrowOf(change, name, element));
  // Without tasks, the handover machine has no current state, so its initial state is shown.
  if (part === undefined && machine === 'handover' && states.length === 0) return ['running'];
  if (part === undefined) return states.slice(0, 1).flatMap(({ state }) => state ?? []);
  const statesIn = (prefix: string) =>
    Array.from(part.element.classList)
      .filter((name) => name.startsWith(prefix))
      .map((name) => name.slice(prefix.length));
  // An arrow with several sources starts at the box around them, which is too wide to fit.
  const isFromBox = statesIn('from_').length > 1;
  return [...new Set([part.name, ...(isFromBox ? statesIn('to_') : part.name.split('->'))])];
}

/** Follows the window's width, which changes when a phone is turned. */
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
