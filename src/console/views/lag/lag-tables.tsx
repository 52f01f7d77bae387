import type { Lag, LagResponse, TaskLagRow } from '../../../lag/types.ts';
import { Card } from '../../components/card.tsx';
import { countColumn } from '../../components/count-column.ts';
import { LagValue, Note } from '../../components/lag-value.tsx';
import { PROGRESS, ProgressBadge } from '../../components/progress-badge.tsx';
import { Search, useSearch } from '../../components/search.tsx';
import { Segments } from '../../components/segments.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { Id } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { formatNumber } from '../../lib/format.ts';
import { useRoute } from '../../lib/route.ts';
import { FIGURES } from './figures.ts';
import { type Selection, selectionHref, useSelection } from './selection.ts';

type Row = Lag & Selection & { readonly name: string; readonly uncommittedPartitions?: number };

const LAYOUTS = { task: 'By task', member: 'By member', subtopology: 'By subtopology' };
const EMPTY = 'Nothing to show';

export function LagTables({ lag }: { readonly lag: LagResponse }) {
  const { by: requested } = useRoute().parameters;
  const by = requested === 'member' || requested === 'subtopology' ? requested : 'task';
  const actions = (
    <>
      <Segments label="Layout" parameter="by" selected={by} options={LAYOUTS} />
      <Search label="Search by task, member or topic" />
    </>
  );
  return (
    <Card title="Where the lag is" actions={actions}>
      {by === 'task' ? <TaskLags lag={lag} /> : <Totals lag={lag} kind={by} />}
      <footer>
        Select a {by} to see it in the chart.
        {by === 'task' &&
          lag.tasks.length < lag.taskCount &&
          ` Only the ${formatNumber(lag.tasks.length)} tasks with the largest lag are listed.`}
      </footer>
    </Card>
  );
}

function TaskLags({ lag }: { readonly lag: LagResponse }) {
  const matches = useSearch();
  const rows = lag.tasks
    .filter(({ task, owner, partitions }) =>
      matches(task, owner?.name ?? null, ...partitions.map(({ topic }) => topic)),
    )
    .map((row): Row & TaskLagRow => ({
      ...row,
      kind: 'task',
      id: row.task,
      name: row.task,
      uncommittedPartitions: row.partitions.filter(
        ({ committedOffset }) => committedOffset === null,
      ).length,
    }));
  const columns = lagColumns<Row & TaskLagRow>('Task', [
    {
      title: 'Progress',
      sortKey: ({ progress, cause }) =>
        Object.keys(PROGRESS).indexOf(cause === 'restoring' ? 'stopped' : progress),
      cell: ({ progress, cause }) => <ProgressBadge progress={progress} cause={cause} />,
    },
    {
      title: 'Owner',
      sortKey: ({ owner }) => owner?.name ?? '',
      cell: ({ owner }) => (owner === null ? '–' : <Id>{owner.name}</Id>),
    },
  ]);
  return (
    <Table
      label="Lag by task"
      columns={columns}
      rows={rows}
      rowKey={({ id }) => id}
      empty={EMPTY}
    />
  );
}

function Totals({
  lag,
  kind,
}: {
  readonly lag: LagResponse;
  readonly kind: 'member' | 'subtopology';
}) {
  const matches = useSearch();
  const rows: (Row & { readonly tasks: number })[] =
    kind === 'member'
      ? lag.members.map((row) => ({ ...row, kind, id: row.memberId }))
      : lag.subtopologies.map((row) => ({
          ...row,
          kind,
          id: row.subtopologyId,
          name: `Sub-topology ${row.subtopologyId}`,
        }));
  return (
    <Table
      label={`Lag by ${kind}`}
      columns={lagColumns<(typeof rows)[number]>(kind === 'member' ? 'Member' : 'Subtopology', [
        countColumn('Tasks', ({ tasks }) => tasks),
      ])}
      rows={rows.filter(({ id, name }) => matches(id, name))}
      rowKey={({ id }) => id}
      empty={EMPTY}
    />
  );
}

function lagColumns<R extends Row>(title: string, details: readonly Column<R>[]): Column<R>[] {
  return [
    { title, sortKey: ({ name }) => name, cell: (row) => <SelectionLink {...row} /> },
    {
      title: 'Lag',
      class: 'numeric',
      sortKey: ({ records }) => records ?? '',
      cell: (row) => (
        <>
          <LagValue lag={row} />
          {row.unknownReason !== null && <Note>{row.unknownReason}</Note>}
        </>
      ),
    },
    ...details,
    ...FIGURES.map(
      ({ title: figure, field, text }): Column<R> => ({
        title: figure,
        class: 'numeric',
        // The table compares whole numbers.
        sortKey: (row) => (row[field] === null ? '' : Math.round(row[field] * 1_000)),
        cell: text,
      }),
    ),
    {
      title: 'Last commit',
      class: 'numeric',
      sortKey: ({ committedAtMs }) => Math.round(committedAtMs ?? 0),
      cell: ({ committedAtMs }) => (committedAtMs === null ? '–' : <Time atMs={committedAtMs} />),
    },
  ];
}

function SelectionLink({ kind, id, name }: Row) {
  const selection = useSelection();
  const isSelected = selection?.kind === kind && selection.id === id;
  return (
    <a
      class="selects"
      href={selectionHref(isSelected ? undefined : { kind, id })}
      aria-current={isSelected}
    >
      <Id>{name}</Id>
    </a>
  );
}
