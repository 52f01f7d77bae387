import type { MemberRow } from '../../../admin/api/types.ts';
import type { LagResponse } from '../../../lag/types.ts';
import { hostAddress } from '../../../lib/format.ts';
import { memberModeLabel, memberStateLabel } from '../../../lib/member-state-labels.ts';
import { countColumn } from '../../components/count-column.ts';
import { LagValue } from '../../components/lag-value.tsx';
import { MemberStateBadge } from '../../components/member-state-badge.tsx';
import { useSearch } from '../../components/search.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { Id } from '../../components/text.tsx';
import { searchTerms } from '../../lib/member-search.ts';
import { ROLE_LABELS, ROLES } from '../../lib/roles.ts';
import { groupHref } from '../../lib/route.ts';

const PROTOCOL_COLUMN: Column<MemberRow> = {
  title: 'Protocol',
  sortKey: ({ protocol }) => protocol,
  cell: ({ protocol }) => protocol,
};

const MODE_COLUMN: Column<MemberRow> = {
  title: 'Mode',
  sortKey: ({ isDirect }) => memberModeLabel(isDirect),
  cell: ({ isDirect }) => memberModeLabel(isDirect),
};

type Props = {
  readonly groupId: string;
  readonly members: readonly MemberRow[];
  readonly lag: LagResponse | undefined;
};

export function MemberTable({ groupId, members, lag }: Props) {
  const matches = useSearch();
  const lags = new Map(lag?.members.map((row) => [row.memberId, row]));
  const columns: Column<MemberRow>[] = [
    {
      title: 'Member',
      sortKey: ({ name }) => name,
      cell: ({ name, memberId }) => (
        <>
          <a href={groupHref(groupId, 'tasks', { q: memberId })}>
            <Id>{name}</Id>
          </a>
          {name !== memberId && (
            <p class="detail">
              <Id>{memberId}</Id>
            </p>
          )}
        </>
      ),
    },
    ...(members.some(({ protocol }) => protocol === 'classic') ? [PROTOCOL_COLUMN] : []),
    ...(members.some(({ isDirect }) => isDirect) ? [MODE_COLUMN] : []),
    {
      title: 'State',
      sortKey: ({ state, absence }) => memberStateLabel(absence ?? state),
      cell: ({ state, absence, draining }) => (
        <div class="chips">
          <MemberStateBadge state={absence ?? state} />
          {draining && <span class="badge info">Draining</span>}
        </div>
      ),
    },
    {
      title: 'Host',
      sortKey: ({ clientHost }) => clientHost,
      cell: ({ clientHost, rackId }) => (
        <>
          <Id>{hostAddress(clientHost)}</Id>
          {rackId !== null && (
            <p class="detail">
              Rack <Id>{rackId}</Id>
            </p>
          )}
        </>
      ),
    },
    countColumn('Epoch', ({ memberEpoch }) => memberEpoch),
    ...ROLES.map((role) => countColumn<MemberRow>(ROLE_LABELS[role], ({ held }) => held[role])),
    countColumn('Revoking', ({ revoking }) => revoking),
  ];
  if (lag !== undefined) {
    columns.push({
      title: 'Lag',
      class: 'numeric',
      sortKey: ({ memberId }) => lags.get(memberId)?.records ?? '',
      cell({ memberId }) {
        const row = lags.get(memberId);
        if (row === undefined) return '–';
        return (
          <a href={groupHref(groupId, 'lag', { by: 'member', member: memberId })}>
            <LagValue lag={row} />
          </a>
        );
      },
    });
  }
  return (
    <Table
      label="Members"
      columns={columns}
      rows={members.filter((member) => matches(...searchTerms(member)))}
      rowKey={({ memberId }) => memberId}
      empty={members.length === 0 ? 'The group has no members' : 'No member matches the search'}
    />
  );
}
