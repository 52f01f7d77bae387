import type { TopologyResponse } from '../../../admin/api/types.ts';
import { useLag } from '../../api/use-lag.ts';
import { CappedList } from '../../components/capped-list.tsx';
import { LagValue } from '../../components/lag-value.tsx';
import { Id, Text } from '../../components/text.tsx';
import { formatCount } from '../../lib/format.ts';
import { groupHref, hrefWith, useRoute } from '../../lib/route.ts';

type Props = {
  readonly groupId: string;
  readonly topology: TopologyResponse;
  readonly onEnlarge: () => void;
};

export function SubtopologyOwners({ groupId, topology, onEnlarge }: Props) {
  const { owner } = useRoute().parameters;
  const lag = useLag(groupId);
  function lagLink(subtopology: string) {
    const row = lag?.subtopologies.find(({ subtopologyId }) => subtopologyId === subtopology);
    return (
      row && (
        <a class="owner" href={groupHref(groupId, 'lag', { by: 'subtopology', subtopology })}>
          Lag <LagValue lag={row} />
        </a>
      )
    );
  }
  return (
    <>
      <CappedList items={topology.subtopologies} limit={20} layout="lines">
        {({ subtopologyId, tasks, stateful, owners }) => (
          <div key={subtopologyId} class="owners">
            <div class="owner">
              <h3>
                <a
                  href={hrefWith({ q: `Sub-topology ${subtopologyId}`, node: undefined })}
                  onClick={onEnlarge}
                >
                  <Text>{`Sub-topology ${subtopologyId}`}</Text>
                </a>
              </h3>
              {tasks !== null && (
                <a href={groupHref(groupId, 'tasks', { q: `${subtopologyId}_` })}>
                  {formatCount(tasks, stateful ? 'stateful task' : 'stateless task')}
                </a>
              )}
            </div>
            {lagLink(subtopologyId)}
            {owners.length === 0 ? (
              <p class="owner muted">Not running</p>
            ) : (
              <CappedList items={owners} limit={8} layout="lines">
                {({ processId, name, tasks: count }) => (
                  <a
                    key={processId}
                    class="owner info"
                    href={hrefWith({ owner: processId === owner ? undefined : processId })}
                    aria-current={processId === owner}
                  >
                    <Id>{name}</Id>
                    <span class="muted numeric">{formatCount(count, 'task')}</span>
                  </a>
                )}
              </CappedList>
            )}
          </div>
        )}
      </CappedList>
      <footer>Select a subtopology to enlarge it, or a process to mark what it runs.</footer>
    </>
  );
}
