import { useMemo } from 'preact/hooks';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Search } from '../../components/search.tsx';
import { Segments } from '../../components/segments.tsx';
import { formatNumber } from '../../lib/format.ts';
import { useRoute } from '../../lib/route.ts';
import type { ViewProps } from '../view-props.ts';
import { isOnTarget } from './placements.ts';
import { ProcessTable } from './process-table.tsx';
import { TaskPanel } from './task-panel.tsx';
import { troublesByTask } from './task-status.tsx';
import { TaskTable } from './task-table.tsx';

export function TasksView({ group: { groupId } }: ViewProps) {
  const { by = 'process', task } = useRoute().parameters;
  const resource = useResource('tasks', { group: groupId });
  const { data } = resource;
  const offTarget = useMemo(
    () => data?.tasks.filter((row) => !isOnTarget(row, data.members)) ?? [],
    [data],
  );
  const troubled = troublesByTask(data ?? {});
  const actions = (
    <>
      <Segments
        label="Layout"
        parameter="by"
        selected={by}
        options={{ process: 'By process', task: 'By task', pending: 'Pending' }}
      />
      <Search label="Search by task, member or host" />
    </>
  );
  return (
    <Loaded resource={resource}>
      {(assignment) => (
        <div class="split">
          <div class="stack">
            <Card title="Assignment" actions={actions}>
              {by !== 'process' ? (
                <TaskTable
                  label="Tasks"
                  none={assignment.tasks.length > 0 ? 'Every task is on target' : 'No tasks'}
                  tasks={by === 'pending' ? offTarget : assignment.tasks}
                  members={assignment.members}
                  troubled={troubled}
                />
              ) : (
                <ProcessTable assignment={assignment} />
              )}
            </Card>
            {by === 'process' && offTarget.length > 0 && (
              <Card title={`Not yet on target (${formatNumber(offTarget.length)})`}>
                <TaskTable
                  label="Not yet on target"
                  prefix="pending-"
                  tasks={offTarget}
                  members={assignment.members}
                  troubled={troubled}
                />
              </Card>
            )}
          </div>
          {task !== undefined && (
            <TaskPanel groupId={groupId} task={task} assignment={assignment} />
          )}
        </div>
      )}
    </Loaded>
  );
}
