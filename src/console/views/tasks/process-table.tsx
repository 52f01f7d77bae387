import { useMemo } from 'preact/hooks';
import type { MemberRow, TasksResponse } from '../../../admin/api/types.ts';
import { hostAddress } from '../../../lib/format.ts';
import { CappedList } from '../../components/capped-list.tsx';
import { MemberStateBadge } from '../../components/member-state-badge.tsx';
import { progressLabel } from '../../components/progress-badge.tsx';
import { useSearch } from '../../components/search.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { TaskLink } from '../../components/task-link.tsx';
import { Id, Line } from '../../components/text.tsx';
import { formatCount, formatNumber } from '../../lib/format.ts';
import { searchTerms } from '../../lib/member-search.ts';
import { ROLE_LABELS, ROLES, type Role } from '../../lib/roles.ts';
import { placementsOf, STATUS_LABELS } from './placements.ts';
import { troublesByTask } from './task-status.tsx';

type Row = ReturnType<typeof processRows>[number];

const COLUMNS: readonly Column<Row>[] = [
  {
    title: 'Process',
    class: 'narrow',
    sortKey: ({ name }) => name,
    cell: ({ name, host, members, tags, draining, silent, troubles }) => (
      <>
        <strong>
          <Id>{name}</Id>
        </strong>{' '}
        {draining && <span class="badge info">Draining</span>}
        {silent > 0 && (
          <span class="badge warning">
            No heartbeat{silent < members.length && ` from ${silent} of ${members.length}`}
          </span>
        )}
        {troubles.map(([label, count]) => (
          <span key={label} class="badge error">
            {formatNumber(count)} {label.toLowerCase()}
          </span>
        ))}
        {members.every(({ state }) => state === 'away') && <MemberStateBadge state="away" />}
        <p>{heldText(members)}</p>
        <p class="detail">
          <Line>
            {[
              hostAddress(host),
              formatCount(members.length, 'member'),
              ...Object.entries(tags).map((tag) => tag.join('=')),
            ].join(' · ')}
          </Line>
        </p>
      </>
    ),
  },
  ...ROLES.map(roleColumn),
];

export function ProcessTable({ assignment }: { readonly assignment: TasksResponse }) {
  const matches = useSearch();
  const all = useMemo(() => processRows(assignment), [assignment]);
  const rows = all.flatMap((row) => {
    if (matches(row.name, ...row.members.flatMap(searchTerms))) return [row];
    const placements = row.placements.filter(({ task }) => matches(task));
    return placements.length === 0 ? [] : [{ ...row, placements }];
  });
  return (
    <>
      <Table
        label="Processes"
        stacks
        columns={COLUMNS}
        rows={rows}
        rowKey={({ processId }) => processId}
        empty={all.length === 0 ? 'The group has no members' : 'No process matches the search'}
      />
      <footer>
        <div class="chips">
          {Object.entries(STATUS_LABELS).map(([status, label]) => (
            <span key={status} class={`chip active ${status}`}>
              {label}
            </span>
          ))}
        </div>
        <span class="detail">Select a task to see its history.</span>
      </footer>
    </>
  );
}

function processRows({ processes, members, tasks, silent = [], ...troubles }: TasksResponse) {
  const labels = new Map(
    Array.from(troublesByTask(troubles), ([task, row]) => [task, progressLabel(row)]),
  );
  const placements = Map.groupBy(
    tasks
      .flatMap((task) => placementsOf(task, members))
      .map((placement) => {
        const isOwner = placement.role === 'active' && placement.status !== 'incoming';
        return { ...placement, trouble: isOwner ? labels.get(placement.task) : undefined };
      })
      // A long list is cut short, which must not hide a task in trouble.
      .sort((a, b) => Number(b.trouble !== undefined) - Number(a.trouble !== undefined)),
    ({ member }) => member.processId,
  );
  const troublesOf = (processId: string) => {
    const all = placements.get(processId)?.flatMap(({ trouble }) => trouble ?? []) ?? [];
    return Array.from(Map.groupBy(all, String), ([label, { length }]) => [label, length] as const);
  };
  const membersByProcess = Map.groupBy(members, ({ processId }) => processId);
  const silentByProcess = Map.groupBy(silent, (index) => members[index]?.processId);
  return processes.map((process) => ({
    ...process,
    members: membersByProcess.get(process.processId) ?? [],
    silent: silentByProcess.get(process.processId)?.length ?? 0,
    placements: placements.get(process.processId) ?? [],
    troubles: troublesOf(process.processId),
  }));
}

/** Counts the tasks that a process holds, whatever the search, as in "48 active · 2 standby". */
function heldText(members: readonly MemberRow[]): string {
  return ROLES.flatMap((role) => {
    const count = members.reduce((sum, { held }) => sum + held[role], 0);
    const isShown = count > 0 || role === 'active';
    return isShown ? `${formatNumber(count)} ${ROLE_LABELS[role].toLowerCase()}` : [];
  }).join(' · ');
}

function roleColumn(role: Role): Column<Row> {
  const inRole = ({ placements }: Row) => placements.filter((placement) => placement.role === role);
  return {
    title: ROLE_LABELS[role],
    sortKey: (row) => inRole(row).length,
    cell: (row) => (
      <CappedList items={inRole(row)} limit={24}>
        {({ task, member, status, trouble }) => (
          <TaskLink
            key={`${task} ${member.memberId}`}
            task={task}
            class={`${role} ${status}${trouble ? ' troubled' : ''}`}
            note={trouble ?? STATUS_LABELS[status]}
          />
        )}
      </CappedList>
    ),
  };
}
