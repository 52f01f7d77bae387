import type { TopologyResponse } from '../../../admin/api/types.ts';
import { COLORS } from '../../../topology-view/render/labels.ts';
import { Diagram } from '../../components/diagram.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { Text } from '../../components/text.tsx';
import { useRoute } from '../../lib/route.ts';

/** The SVG identifies the kind of a node by its fill color. */
const KINDS = [
  { label: 'Topic', tone: 'ok', fill: COLORS.topic.fill },
  { label: 'Processor', tone: 'info', fill: COLORS.processor.fill },
  { label: 'Store', tone: 'store', fill: COLORS.store.fill },
  { label: 'Missing topic', tone: 'error', fill: COLORS.missing.fill },
];

export function TopologyDiagram({
  topology: { svg, svgError, subtopologies },
}: {
  readonly topology: TopologyResponse;
}) {
  const { owner } = useRoute().parameters;
  if (svg === null)
    return (
      <EmptyState title="Cannot draw the topology">
        <Text>{svgError ?? ''}</Text>
      </EmptyState>
    );
  const owned = new Set(
    subtopologies
      .filter(({ owners }) => owners.some(({ processId }) => processId === owner))
      .flatMap(({ nodeIds }) => nodeIds),
  );

  function classify(name: string, element: Element): string | undefined {
    if (owned.has(name)) return 'current';
    const fill = element.querySelector('[fill]')?.getAttribute('fill');
    return KINDS.find((kind) => kind.fill === fill)?.tone;
  }

  const legend = KINDS.map(({ label, tone }) => (
    <span key={label} class={`key ${tone}`}>
      {label}
    </span>
  ));
  return <Diagram label="Topology graph" svg={svg} classify={classify} legend={legend} />;
}
