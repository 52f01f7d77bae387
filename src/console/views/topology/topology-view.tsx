import { useRef } from 'preact/hooks';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { NameList } from '../../components/name-list.tsx';
import type { ViewProps } from '../view-props.ts';
import { SubtopologyOwners } from './subtopology-owners.tsx';
import { TopologyDiagram } from './topology-diagram.tsx';
import { TopologyVersions } from './topology-versions.tsx';

export function TopologyView({ group: { groupId } }: ViewProps) {
  const resource = useResource('topology', { group: groupId });
  const diagram = useRef<HTMLDivElement>(null);
  // On a narrow screen, the list of subtopologies is far below the diagram.
  const showDiagram = () =>
    diagram.current?.firstElementChild?.scrollIntoView({ block: 'nearest' });
  return (
    <Loaded resource={resource}>
      {(topology) => (
        <div class="split">
          <div ref={diagram} class="stack">
            <Card title={`Topology at epoch ${topology.topologyEpoch}`}>
              <TopologyDiagram topology={topology} />
              {!topology.isDescribed && (
                <footer>
                  Processors are not shown, because the group has no current topology description.
                </footer>
              )}
            </Card>
            <TopologyVersions groupId={groupId} />
          </div>
          <div class="panel stack">
            {topology.missingTopics.length > 0 && (
              <section class="notice error" aria-label="Missing topics">
                <h2>Missing topics</h2>
                <NameList names={topology.missingTopics} />
              </section>
            )}
            <Card title="Owners">
              <SubtopologyOwners groupId={groupId} topology={topology} onEnlarge={showDiagram} />
            </Card>
          </div>
        </div>
      )}
    </Loaded>
  );
}
