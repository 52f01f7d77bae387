import { useMemo } from 'preact/hooks';
import { useResource } from '../../api/use-resource.ts';
import { Loaded } from '../../components/loaded.tsx';
import { NameList } from '../../components/name-list.tsx';
import { useSearch } from '../../components/search.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { TaskLink } from '../../components/task-link.tsx';
import { ROLE_LABELS } from '../../lib/roles.ts';
import { type Change, diffAssignments } from './diff-assignments.ts';

const COLUMNS: readonly Column<Change>[] = [
  {
    title: 'Task',
    class: 'narrow',
    sortKey: ({ task }) => task,
    cell: ({ task, role }) => <TaskLink task={task} class={role} />,
  },
  { title: 'Role', sortKey: ({ role }) => role, cell: ({ role }) => ROLE_LABELS[role] },
  {
    title: 'From',
    sortKey: ({ from }) => from.join(),
    cell: ({ from }) => <NameList names={from} />,
  },
  { title: 'To', sortKey: ({ to }) => to.join(), cell: ({ to }) => <NameList names={to} /> },
];

type Props = { readonly groupId: string; readonly from: string; readonly to: string };

export function EpochComparison({ groupId, from, to }: Props) {
  const matches = useSearch();
  const before = useResource('assignment', { group: groupId, epoch: from });
  const after = useResource('assignment', { group: groupId, epoch: to });
  const data = useMemo(
    () => before.data && after.data && diffAssignments(before.data, after.data),
    [before.data, after.data],
  );
  const isExact = before.data?.isExact && after.data?.isExact;
  return (
    <Loaded resource={{ ...(before.error === undefined ? after : before), data }} isLinked>
      {(changes) => (
        <>
          {!isExact && (
            <p class="notice warning">
              This comparison is approximate, because the journal lacks some changes.
            </p>
          )}
          <Table
            label="Changes"
            columns={COLUMNS}
            rows={changes.filter((change) => matches(change.task, ...change.from, ...change.to))}
            rowKey={({ task, role }) => `${role} ${task}`}
            empty={
              changes.length === 0
                ? 'The two assignments are equal'
                : 'No change matches the search'
            }
          />
        </>
      )}
    </Loaded>
  );
}
