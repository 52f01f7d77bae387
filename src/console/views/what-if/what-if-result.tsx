import type { WhatIfMove, WhatIfResponse } from '../../../admin/api/types.ts';
import { Card } from '../../components/card.tsx';
import { Stats } from '../../components/stats.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { TaskLink } from '../../components/task-link.tsx';
import { Id, Text } from '../../components/text.tsx';
import { formatNumber } from '../../lib/format.ts';
import { ROLE_LABELS } from '../../lib/roles.ts';

type Process = WhatIfResponse['processes'][number];

const PROCESS_COLUMNS: readonly Column<Process>[] = [
  {
    title: 'Process',
    sortKey: ({ name }) => name,
    cell: ({ name, change }) => (
      <div class="row">
        <Id>{name}</Id>
        {change && <span class={`badge ${change === 'added' ? 'ok' : 'error'}`}>{change}</span>}
      </div>
    ),
  },
  ...(['active', 'standby'] as const).map(
    (role): Column<Process> => ({
      title: ROLE_LABELS[role],
      class: 'numeric',
      sortKey: ({ after }) => after[role],
      cell: ({ before, after }) => (
        <>
          {before[role] !== after[role] && (
            <span class="muted">{formatNumber(before[role])} → </span>
          )}
          {formatNumber(after[role])}
        </>
      ),
    }),
  ),
];

const MOVE_COLUMNS: readonly Column<WhatIfMove>[] = [
  {
    title: 'Task',
    class: 'narrow',
    sortKey: ({ task }) => task,
    cell: ({ task, role }) => <TaskLink task={task} class={role} />,
  },
  { title: 'Role', sortKey: ({ role }) => role, cell: ({ role }) => ROLE_LABELS[role] },
  { title: 'From', sortKey: ({ from }) => from ?? '', cell: ({ from }) => <Id>{from ?? '–'}</Id> },
  { title: 'To', sortKey: ({ to }) => to ?? '', cell: ({ to }) => <Id>{to ?? '–'}</Id> },
  { title: 'Reason', class: 'prose', cell: ({ reason }) => <Text>{reason ?? '–'}</Text> },
];

type Props = { readonly result: WhatIfResponse; readonly isStale: boolean };

export function WhatIfResult({ result, isStale }: Props) {
  const { moves, processes, activeMoves, standbyMoves } = result;
  return (
    <>
      {isStale && (
        <p class="notice warning">
          The group has changed since this simulation. Select Simulate to run it again.
        </p>
      )}
      <Stats
        values={{
          'Active moves': activeMoves,
          'Standby moves': standbyMoves,
          'State restores': result.restores,
          'Unplaced standbys': result.standbysMissing,
        }}
      />
      <Card title="Tasks per process">
        <Table
          label="Tasks per process"
          prefix="process-"
          columns={PROCESS_COLUMNS}
          rows={processes}
          rowKey={({ processId }) => processId}
          empty="No process would remain"
        />
      </Card>
      <Card
        title={
          moves.length < activeMoves + standbyMoves
            ? `First ${formatNumber(moves.length)} moves`
            : 'Moves'
        }
      >
        <Table
          label="Moves"
          columns={MOVE_COLUMNS}
          rows={moves}
          rowKey={(move) => moves.indexOf(move)}
          empty="No task would move"
        />
      </Card>
    </>
  );
}
