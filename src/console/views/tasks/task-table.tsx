import type { MemberRow, TaskRow, TroubledTask } from '../../../admin/api/types.ts';
import { NameList } from '../../components/name-list.tsx';
import { useSearch } from '../../components/search.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { TaskLink } from '../../components/task-link.tsx';
import { searchTerms } from '../../lib/member-search.ts';
import { ownerNames } from './placements.ts';
import { TaskStatus } from './task-status.tsx';

type Props = {
  readonly label: string;
  readonly prefix?: string;
  /** What to say if `tasks` is empty. */
  readonly none?: string;
  readonly tasks: readonly TaskRow[];
  readonly members: readonly MemberRow[];
  readonly troubled: ReadonlyMap<string, TroubledTask>;
};

export function TaskTable({ tasks, members, troubled, none = 'No tasks', ...tableProps }: Props) {
  const matches = useSearch();
  const memberMatches = members.map((member) => matches(...searchTerms(member)));
  const rows = tasks.filter(
    ({ task, current, target }) =>
      matches(task) ||
      [...Object.values(current), ...Object.values(target)]
        .flat()
        .some((index) => memberMatches[index]),
  );
  const owners = (
    title: string,
    select: (row: TaskRow) => readonly number[] | undefined,
  ): Column<TaskRow> => ({
    title,
    // Members are sorted by name, so their indexes give the same order.
    sortKey: (row) => select(row)?.[0] ?? '',
    cell: (row) => <NameList names={ownerNames(members, select(row))} />,
  });
  const columns: Column<TaskRow>[] = [
    {
      title: 'Task',
      class: 'narrow',
      sortKey: ({ task }) => task,
      cell: ({ task }) => <TaskLink task={task} />,
    },
    owners('Current owner', ({ current }) => current.active),
    { ...owners('Target owner', ({ target }) => target.active), class: 'wide-only' },
    { ...owners('Standbys', ({ current }) => current.standby), class: 'wide-only' },
    {
      title: 'Status',
      cell: (row) => <TaskStatus row={row} members={members} trouble={troubled.get(row.task)} />,
    },
  ];
  return (
    <Table
      {...tableProps}
      columns={columns}
      rows={rows}
      rowKey={({ task }) => task}
      empty={tasks.length === 0 ? none : 'No task matches the search'}
    />
  );
}
