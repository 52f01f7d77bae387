import type { ClassicGroupResponse, TroubledTask } from '../../../admin/api/types.ts';
import { hostAddress } from '../../../lib/format.ts';
import { useResource } from '../../api/use-resource.ts';
import { CappedList } from '../../components/capped-list.tsx';
import { Card } from '../../components/card.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { ProgressBadge } from '../../components/progress-badge.tsx';
import { Search, useSearch } from '../../components/search.tsx';
import { Stats } from '../../components/stats.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { TaskLink } from '../../components/task-link.tsx';
import { Id, Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { compareNaturally } from '../../lib/format.ts';
import { useRoute } from '../../lib/route.ts';
import { Findings } from '../overview/findings.tsx';
import { RebalanceTable } from '../rebalances/rebalance-table.tsx';
import { TaskHistory } from '../tasks/task-history.tsx';
import { TaskLag } from '../tasks/task-lag.tsx';
import { ClassicRebalances } from './classic-rebalances.tsx';

type Props = { readonly group: ClassicGroupResponse };
type Member = ClassicGroupResponse['assignment'][number];
type Task = {
  readonly task: string;
  readonly active: string[];
  readonly standby: string[];
  readonly memberIds: string[];
  readonly trouble: TroubledTask | undefined;
};

const MEMBER_COLUMNS: readonly Column<Member>[] = [
  {
    title: 'Member',
    sortKey: ({ name }) => name,
    cell: ({ name }) => (
      <strong>
        <Id>{name}</Id>
      </strong>
    ),
  },
  {
    title: 'Host',
    sortKey: ({ clientHost }) => clientHost,
    cell: ({ clientHost }) => <Id>{hostAddress(clientHost)}</Id>,
  },
  {
    title: 'Last request',
    sortKey: ({ seenAtMs }) => seenAtMs ?? '',
    cell: ({ seenAtMs }) =>
      seenAtMs === null ? (
        <span class="badge warning">Not seen by the gateway</span>
      ) : (
        <Time atMs={seenAtMs} />
      ),
  },
  tasksColumn('Active', 'active'),
  tasksColumn('Standby or warm-up', 'standby'),
];

const TASK_COLUMNS: readonly Column<Task>[] = [
  {
    title: 'Task',
    sortKey: ({ task }) => task,
    cell: ({ task, trouble }) => (
      <>
        <TaskLink task={task} /> {trouble && <ProgressBadge {...trouble} />}
      </>
    ),
  },
  {
    title: 'Owner',
    sortKey: ({ active }) => active.join(),
    cell: ({ active }) =>
      active.length === 0 ? (
        <span class="badge warning">No owner</span>
      ) : (
        <Text>{active.join(', ')}</Text>
      ),
  },
  { title: 'Standby or warm-up', cell: ({ standby }) => <Text>{standby.join(', ') || '–'}</Text> },
];

function tasksColumn(title: string, role: 'active' | 'standby'): Column<Member> {
  return {
    title,
    sortKey: (member) => member[role].length,
    cell: (member) => (
      <CappedList items={member[role]} limit={12}>
        {(task) => <TaskLink task={task} class={role} />}
      </CappedList>
    ),
  };
}

export function ClassicOverview({ group }: Props) {
  const matches = useSearch();
  const rows = group.assignment
    .filter(({ name, memberId, clientId, clientHost, processId }) =>
      matches(name, memberId, clientId, clientHost, processId),
    )
    .sort((a, b) => compareNaturally(a.name, b.name));
  return (
    <>
      <Stats
        values={{
          Generation: group.generation,
          Processes: group.processes,
          Members: group.members,
          'Active tasks': group.tasks,
          'Without owner': group.unownedTasks.length,
          'Next probing rebalance':
            group.probingAtMs === null ? null : <Time atMs={group.probingAtMs} />,
        }}
      />
      <Findings group={group} />
      <Card title="Members" actions={<Search label="Search members" />}>
        <Table
          label="Members"
          columns={MEMBER_COLUMNS}
          rows={rows}
          rowKey={({ memberId }) => memberId}
          empty={group.members === 0 ? 'The group has no members' : 'No member matches the search'}
        />
      </Card>
    </>
  );
}

export function ClassicTasks({ group }: Props) {
  const matches = useSearch();
  const selected = useRoute().parameters['task'];
  const rows = tasksOf(group).filter(({ task, active, standby, memberIds }) =>
    matches(task, ...active, ...standby, ...memberIds),
  );
  return (
    <>
      {selected && (
        <Card title={<Text>{`Task ${selected}`}</Text>}>
          <TaskLag groupId={group.groupId} task={selected} />
          <TaskHistory groupId={group.groupId} task={selected} />
        </Card>
      )}
      <Card title="Tasks" actions={<Search label="Search tasks" />}>
        <Table
          label="Tasks"
          columns={TASK_COLUMNS}
          rows={rows}
          rowKey={({ task }) => task}
          empty="No tasks were found"
        />
      </Card>
    </>
  );
}

export function ClassicTimeline({ group: { groupId } }: Props) {
  const resource = useResource('classic-rebalances', { group: groupId });
  const hosted = useResource('rebalances', { group: groupId }).data;
  return (
    <>
      <Loaded resource={resource}>
        {(history) => (
          <ClassicRebalances history={history} actions={<Search label="Search rebalances" />} />
        )}
      </Loaded>
      {hosted && hosted.rebalances.length > 0 && (
        <Card title="Rebalances under the streams protocol">
          <RebalanceTable groupId={groupId} history={{ ...hosted, epochs: [] }} />
        </Card>
      )}
    </>
  );
}

function tasksOf({ assignment, unownedTasks, troubled = [] }: ClassicGroupResponse): Task[] {
  const troubles = new Map(troubled.map((row) => [row.task, row]));
  const ids = [
    ...troubles.keys(),
    ...unownedTasks,
    ...assignment.flatMap(({ active, standby }) => [...active, ...standby]),
  ];
  const tasks = new Map<string, Task>(
    ids.map((task) => [
      task,
      { task, active: [], standby: [], memberIds: [], trouble: troubles.get(task) },
    ]),
  );
  for (const member of assignment) {
    for (const role of ['active', 'standby'] as const)
      for (const task of member[role]) {
        tasks.get(task)?.[role].push(member.name);
        tasks.get(task)?.memberIds.push(member.memberId);
      }
  }
  return [...tasks.values()].sort((a, b) => compareNaturally(a.task, b.task));
}
