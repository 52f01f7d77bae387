import type { LiveMachine } from '../../../admin/api/types.ts';
import { Diagram } from '../../components/diagram.tsx';
import { Id } from '../../components/text.tsx';

const HIGHLIGHTED_TRANSITIONS = 3;

export function MachineDiagram({
  machine: { title, svg, current, transitions },
}: {
  readonly machine: LiveMachine;
}) {
  const recent = transitions.slice(-HIGHLIGHTED_TRANSITIONS);

  function classify(name: string, { classList }: Element): string | undefined {
    if (current.some(({ state }) => state === name)) return 'current';
    const isRecent = recent.some(
      ({ from, to }) => classList.contains(`from_${from}`) && classList.contains(`to_${to}`),
    );
    return isRecent ? 'recent' : undefined;
  }

  const legend = (
    <>
      {current.map(({ state, label }) => (
        <span key={state} class="badge info">
          <Id>{`${state}: ${label}`}</Id>
        </span>
      ))}
      {recent.length > 0 && <span class="key warning">Latest transitions</span>}
    </>
  );
  return <Diagram label={title} svg={svg} classify={classify} legend={legend} />;
}
