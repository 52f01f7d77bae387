import type { TopologyResponse } from '../../../admin/api/types.ts';
import { CappedList } from '../../components/capped-list.tsx';
import { Id, Text } from '../../components/text.tsx';
import { formatCount } from '../../lib/format.ts';
import { groupHref, hrefWith, useRoute } from '../../lib/route.ts';

type Props = { readonly groupId: string; readonly topology: TopologyResponse };

export function SubtopologyOwners({ groupId, topology }: Props) {
  const { owner } = useRoute().parameters;
  return (
    <>
      <CappedList items={topology.subtopologies} limit={20} layout="lines">
        {({ subtopologyId, tasks, stateful, owners }) => (
          <div key={subtopologyId} class="owners">
            <div class="owner">
              <h3>
                <Text>{`Sub-topology ${subtopologyId}`}</Text>
              </h3>
              {tasks !== null && (
                <a href={groupHref(groupId, 'tasks', { q: `${subtopologyId}_` })}>
                  {formatCount(tasks, stateful ? 'stateful task' : 'stateless task')}
                </a>
              )}
            </div>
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
      <footer>Select a process to mark what it runs.</footer>
    </>
  );
}
