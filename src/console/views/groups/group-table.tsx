import type { Application } from '../../../admin/api/applications.ts';
import type { GroupListResponse } from '../../../admin/api/types.ts';
import { countColumn } from '../../components/count-column.ts';
import { GroupLag } from '../../components/group-lag.tsx';
import { StateAge } from '../../components/state-age.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { Id, Text } from '../../components/text.tsx';
import { VerdictBadge } from '../../components/verdict.tsx';
import { groupHref } from '../../lib/route.ts';

type Props = { readonly list: GroupListResponse; readonly groups: readonly Application[] };

export function GroupTable({ list: { mode, nowMs }, groups }: Props) {
  const hasLag = mode === 'gateway' || groups.some(({ lag }) => lag !== null);
  const columns: Column<Application>[] = [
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
            <VerdictBadge application={group} />
          </div>
          <div class="narrow-only">
            Protocol state: {group.state} · {group.protocol}
          </div>
          <p class="detail">
            <Text>{group.summary}</Text>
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
      title: 'Verdict',
      class: 'wide-only',
      sortKey: ({ verdict }) => verdict,
      cell: (group) => <VerdictBadge application={group} />,
    },
    {
      title: 'Protocol state',
      class: 'wide-only',
      sortKey: ({ state }) => state,
      cell: ({ state }) => state,
    },
    {
      title: 'Protocol',
      class: 'wide-only',
      sortKey: ({ protocol }) => protocol,
      cell: ({ protocol }) => protocol,
    },
    {
      title: 'Time in state',
      class: 'numeric',
      sortKey: ({ stateSinceMs }) =>
        stateSinceMs === undefined ? '' : Math.round(nowMs - (stateSinceMs ?? 0)),
      cell: ({ stateSinceMs }) =>
        stateSinceMs === undefined ? '–' : <StateAge sinceMs={stateSinceMs} nowMs={nowMs} />,
    },
    countColumn('Processes', ({ processes }) => processes),
    countColumn('Members', ({ members }) => members),
    countColumn('Tasks', ({ tasks }) => tasks),
  ];
  if (hasLag) {
    columns.splice(4, 0, {
      title: 'Lag',
      class: 'numeric wide-only',
      sortKey: ({ lag }) => lag?.records ?? '',
      cell: (group) => <GroupLag group={group} />,
    });
  }
  return (
    <>
      <Table
        label="Groups"
        columns={columns}
        rows={groups}
        rowKey={({ groupId }) => groupId}
        empty="No group matches the search"
      />
      {hasLag && groups.length > 0 && (
        <footer class="detail">
          The lag counts from an application's last commit, so a healthy one can be behind by its
          commit interval, which is 30 s by default.
        </footer>
      )}
    </>
  );
}
