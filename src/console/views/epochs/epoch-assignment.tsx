import type { AssignmentResponse } from '../../../admin/api/types.ts';
import { useResource } from '../../api/use-resource.ts';
import { CappedList } from '../../components/capped-list.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { useSearch } from '../../components/search.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { TaskLink } from '../../components/task-link.tsx';
import { Id } from '../../components/text.tsx';
import { searchTerms } from '../../lib/member-search.ts';
import { ROLE_LABELS, ROLES } from '../../lib/roles.ts';

type Row = AssignmentResponse['members'][number];

const COLUMNS: readonly Column<Row>[] = [
  {
    title: 'Member',
    class: 'narrow',
    sortKey: ({ name }) => name,
    cell: ({ name }) => <Id>{name}</Id>,
  },
  ...ROLES.map(
    (role): Column<Row> => ({
      title: ROLE_LABELS[role],
      sortKey: (row) => row[role].length,
      cell: (row) => (
        <CappedList items={row[role]} limit={24}>
          {(task) => <TaskLink key={task} task={task} class={role} />}
        </CappedList>
      ),
    }),
  ),
];

type Props = { readonly groupId: string; readonly epoch: string };

export function EpochAssignment({ groupId, epoch }: Props) {
  const matches = useSearch();
  const resource = useResource('assignment', { group: groupId, epoch });
  const isShown = (row: Row) =>
    matches(...searchTerms(row)) || ROLES.some((role) => row[role].some((task) => matches(task)));
  return (
    <Loaded resource={resource} isLinked>
      {({ members, isExact }) => (
        <>
          {!isExact && (
            <p class="notice warning">
              This assignment is approximate, because the journal lacks some later changes.
            </p>
          )}
          <Table
            label="Assignment"
            columns={COLUMNS}
            rows={members.filter(isShown)}
            rowKey={({ memberId }) => memberId}
            empty={
              members.length === 0 ? 'The group had no members' : 'No member matches the search'
            }
          />
        </>
      )}
    </Loaded>
  );
}
