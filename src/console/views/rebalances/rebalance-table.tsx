import type { Rebalance } from '../../../../machines/explain/events.ts';
import type { RebalancesResponse } from '../../../admin/api/types.ts';
import { formatRebalanceDuration } from '../../../lib/format.ts';
import { countColumn } from '../../components/count-column.ts';
import { useSearch } from '../../components/search.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { formatCount, formatTime } from '../../lib/format.ts';
import { groupHref } from '../../lib/route.ts';
import { PauseCell } from './pause-cell.tsx';
import { PhaseBars } from './phase-bars.tsx';

const OUTCOMES = {
  inProgress: { label: 'In progress', tone: 'info' },
  completed: { label: 'Completed', tone: 'ok' },
  abandoned: { label: 'Abandoned', tone: 'neutral' },
  interrupted: { label: 'Interrupted', tone: 'warning' },
};

const STARTED_COLUMN: Column<Rebalance> = {
  title: 'Started',
  class: 'narrow',
  sortKey: ({ startedAtMs }) => startedAtMs,
  cell: ({ startedAtMs }) => <Time atMs={startedAtMs} />,
};

export const REBALANCE_COLUMNS: readonly Column<Rebalance>[] = [
  STARTED_COLUMN,
  {
    title: 'Trigger',
    class: 'prose',
    cell: ({ triggers, triggerCount, unfinishedDrains = [] }) => (
      <>
        {triggers.map(({ text }, index) => (
          <p key={index} class={index > 0 ? 'detail' : undefined}>
            <Text>{text}</Text>
          </p>
        ))}
        {triggerCount > triggers.length && (
          <p class="detail">and {formatCount(triggerCount - triggers.length, 'more change')}</p>
        )}
        {unfinishedDrains.map((text, index) => (
          <p key={index}>
            <strong>
              <Text>{text}</Text>
            </strong>
          </p>
        ))}
      </>
    ),
  },
  {
    title: 'Outcome',
    cell: ({ outcome, unfinishedDrains }) => (
      <div class="chips">
        <span class={`badge ${OUTCOMES[outcome].tone}`}>{OUTCOMES[outcome].label}</span>
        {unfinishedDrains && <span class="badge warning">Unfinished drain</span>}
      </div>
    ),
  },
  { title: 'Phases', class: 'narrow', cell: (rebalance) => <PhaseBars rebalance={rebalance} /> },
  {
    title: 'Duration',
    class: 'numeric',
    sortKey: ({ durationMs }) => durationMs,
    cell: ({ durationMs }) => <strong>{formatRebalanceDuration(durationMs)}</strong>,
  },
  countColumn('Tasks moved', ({ movedTasks }) => movedTasks),
];

const PAUSE_COLUMN: Column<RebalancesResponse['rebalances'][number]> = {
  title: 'Pause it caused',
  sortKey: ({ pause }) => pause?.taskMs ?? '',
  cell: ({ pauseLabel }) => <PauseCell label={pauseLabel} />,
};

type Props = { readonly groupId: string; readonly history: RebalancesResponse };

export function RebalanceTable({ groupId, history: { rebalances, epochs } }: Props) {
  const matches = useSearch();
  const rows = rebalances.filter(({ triggers }) =>
    matches(...triggers.flatMap(({ text, memberId }) => [text, memberId])),
  );

  function epochLink({ firstEpoch, lastEpoch }: Rebalance) {
    const label =
      firstEpoch === lastEpoch ? `Epoch ${lastEpoch}` : `Epochs ${firstEpoch}–${lastEpoch}`;
    const from = epochs.findLast(({ epoch }) => epoch < firstEpoch)?.epoch;
    const last = epochs.findLast(({ epoch }) => epoch >= firstEpoch && epoch <= lastEpoch);
    return last ? (
      <a href={groupHref(groupId, 'epochs', { epoch: last.epoch, from })}>{label}</a>
    ) : (
      label
    );
  }

  const changeLinks = (rebalance: Rebalance) => (
    <div>
      <p>{epochLink(rebalance)}</p>
      <a href={groupHref(groupId, 'timeline', { rebalance: rebalance.startedAtMs })}>Timeline</a>
    </div>
  );
  const replayHref = ({ startedAtMs }: Rebalance) =>
    groupHref(groupId, 'machines', { rebalance: startedAtMs, event: 'first' });
  const replayLink = (rebalance: Rebalance) => (
    <a
      href={replayHref(rebalance)}
      aria-label={`Inspect the rebalance of ${formatTime(rebalance.startedAtMs)}`}
    >
      <Time atMs={rebalance.startedAtMs} />
    </a>
  );

  return (
    <Table
      label="Rebalances"
      stacks
      columns={[
        { ...STARTED_COLUMN, cell: replayLink },
        ...REBALANCE_COLUMNS.filter((column) => column !== STARTED_COLUMN),
        PAUSE_COLUMN,
        { title: 'Changes', class: 'narrow', cell: changeLinks },
      ]}
      rows={rows.toReversed()}
      rowHref={replayHref}
      rowKey={({ startedAtMs, firstEpoch }) => `${startedAtMs} ${firstEpoch}`}
      empty={
        rebalances.length === 0
          ? 'The journal has no rebalances of this group'
          : 'No rebalance matches the search'
      }
    />
  );
}
