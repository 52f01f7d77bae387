import { useMemo } from 'preact/hooks';
import type { TopologyResponse } from '../../../admin/api/types.ts';
import { COLORS } from '../../../topology-view/render/labels.ts';
import { Diagram, parseSvg } from '../../components/diagram.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { Search, useSearch } from '../../components/search.tsx';
import { Text } from '../../components/text.tsx';
import { compareNaturally } from '../../lib/format.ts';
import { setParameters, useRoute } from '../../lib/route.ts';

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
  const { owner, node, q = '' } = useRoute().parameters;
  const labels = useMemo(() => (svg === null ? [] : labelsOf(parseSvg(svg))), [svg]);
  const isMatch = useSearch();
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

  // The shortest label is the closest match, so "Sub-topology 1" precedes "Sub-topology 10".
  const matches = labels
    .filter(({ text }) => q.trim() !== '' && isMatch(text))
    .sort((a, b) => a.text.length - b.text.length || compareNaturally(a.text, b.text))
    .map(({ name }) => name);
  const index = Math.max(0, matches.indexOf(node ?? ''));
  const step = (by: number) => setParameters({ node: matches.at((index + by) % matches.length) });

  function classify(name: string, element: Element): string | undefined {
    const fill = element.querySelector('[fill]')?.getAttribute('fill');
    const tone = owned.has(name) ? 'current' : KINDS.find((kind) => kind.fill === fill)?.tone;
    if (!matches.includes(name)) return tone;
    return `${tone ?? ''} match ${name === matches[index] ? 'focused' : ''}`;
  }

  const legend = KINDS.map(({ label, tone }) => (
    <span key={label} class={`key ${tone}`}>
      {label}
    </span>
  ));
  return (
    <div class="topology">
      <div class="toolbar">
        <Search label="Search topics, processors, stores" />
        <div class="row">
          <span role="status" class="muted">
            {q.trim() !== '' &&
              (matches.length === 0 ? 'No match' : `Match ${index + 1} of ${matches.length}`)}
          </span>
          {matches.length > 1 && (
            <>
              <button type="button" onClick={() => step(-1)}>
                Previous
              </button>
              <button type="button" onClick={() => step(1)}>
                Next
              </button>
            </>
          )}
        </div>
      </div>
      <Diagram
        // A new match resets the zoom, so that the match is readable.
        key={matches[index]}
        label="Topology graph"
        svg={svg}
        classify={classify}
        legend={legend}
        focus={['.focused', '.current', '.error', '.node']}
        scaleMin={1}
      />
    </div>
  );
}

/** Lists the nodes and the subtopology frames by their Graphviz names. */
function labelsOf(root: Element): readonly { readonly name: string; readonly text: string }[] {
  return [...root.querySelectorAll('.node, .cluster')].map((element) => ({
    name: element.querySelector('title')?.textContent ?? '',
    text: [...element.querySelectorAll('text')].map(({ textContent }) => textContent).join(' '),
  }));
}
