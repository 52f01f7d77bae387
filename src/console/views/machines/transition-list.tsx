import type { MachineTransition } from '../../../admin/api/types.ts';
import { type Column, Table } from '../../components/table.tsx';
import { Id, Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';

export function TransitionList({
  transitions,
}: {
  readonly transitions: readonly MachineTransition[];
}) {
  const memberColumn: Column<MachineTransition> = {
    title: 'Member',
    class: 'narrow',
    cell: ({ member }) => <Id>{member?.name ?? ''}</Id>,
  };
  const epochColumn: Column<MachineTransition> = {
    title: 'Group epoch',
    class: 'narrow',
    cell: ({ groupEpoch }) => groupEpoch ?? '',
  };
  const columns: Column<MachineTransition>[] = [
    { title: 'Time', class: 'narrow', cell: ({ atMs }) => <Time atMs={atMs} /> },
    ...(transitions.some(({ member }) => member !== null) ? [memberColumn] : []),
    ...(transitions.some(({ groupEpoch }) => groupEpoch !== undefined) ? [epochColumn] : []),
    {
      title: 'Transition',
      class: 'narrow',
      cell: ({ from, to }) => (
        <>
          {from ?? 'Created'} → <strong>{to}</strong>
        </>
      ),
    },
    {
      title: 'Cause',
      class: 'prose',
      cell: ({ cause, trigger }) => <Text>{trigger?.text ?? cause}</Text>,
    },
  ];
  return (
    <Table
      label="Transitions"
      columns={columns}
      rows={transitions.toReversed()}
      rowKey={(row) => transitions.indexOf(row)}
      empty="No transitions are recorded"
    />
  );
}
