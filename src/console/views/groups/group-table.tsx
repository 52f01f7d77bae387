import type { GroupListResponse, GroupRow } from '../../../admin/api/types.ts';
import { countColumn } from '../../components/count-column.ts';
import { GroupLag } from '../../components/group-lag.tsx';
import { StateAge } from '../../components/state-age.tsx';
import { StateBadge } from '../../components/state-badge.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { Id, Text } from '../../components/text.tsx';
import { groupHref } from '../../lib/route.ts';

export function GroupTable({
  list: { groups, mode, nowMs },
}: {
  readonly list: GroupListResponse;
}) {
  const hasLag = mode === 'gateway' || groups.some(({ lag }) => lag !== null);
  const columns: Column<GroupRow>[] = [
    {
      title: 'Group',
      class: 'prose',
      sortKey: ({ groupId }) => groupId,
      cell: (group) => (
        <>
          <div class="group-name">
            <a href={groupHref(group.groupId)}>
              <strong>
                <Id>{group.groupId}</Id>
              </strong>
            </a>
            <StateBadge group={group} />
          </div>
          <p class="detail">
            <Text>{group.headline}</Text>
          </p>
          {hasLag && (
            <div class="narrow-only">
              Lag <GroupLag group={group} />
            </div>
          )}
        </>
      ),
    },
    {
      title: 'State',
      class: 'wide-only',
      sortKey: ({ state }) => state,
      cell: (group) => <StateBadge group={group} />,
    },
    {
      title: 'Time in state',
      class: 'numeric',
      sortKey: ({ stateSinceMs }) => Math.round(nowMs - (stateSinceMs ?? 0)),
      cell: ({ stateSinceMs }) => <StateAge sinceMs={stateSinceMs} nowMs={nowMs} />,
    },
    countColumn('Processes', ({ processes }) => processes),
    countColumn('Members', ({ members }) => members),
    countColumn('Tasks', ({ tasks }) => tasks),
  ];
  if (hasLag) {
    columns.splice(2, 0, {
      title: 'Lag',
      class: 'numeric wide-only',
      sortKey: ({ lag }) => lag?.records ?? '',
      cell: (group) => <GroupLag group={group} />,
    });
  }
  return (
    <Table
      label="Groups"
      columns={columns}
      rows={groups}
      rowKey={({ groupId }) => groupId}
      empty="No group matches the search"
    />
  );
}
