import { useState } from 'preact/hooks';
import type { ProcessRow } from '../../../admin/api/types.ts';
import { useIsReadOnly } from '../../api/token.ts';
import { ProcessSelect } from '../../components/process-select.tsx';
import { DrainDialog } from './drain-dialog.tsx';
import type { DrainReport } from './drain-report.tsx';

type Props = {
  readonly groupId: string;
  readonly processes: readonly ProcessRow[];
  readonly onReport: (report: DrainReport | undefined) => void;
};

export function StartDrain({ groupId, processes, onReport }: Props) {
  // Undefined while the dialog is closed.
  const [processId, setProcessId] = useState<string>();
  const isReadOnly = useIsReadOnly();
  const candidates = processes.filter(({ draining }) => !draining);
  return (
    <>
      {!isReadOnly && (
        <button type="button" disabled={candidates.length === 0} onClick={() => setProcessId('')}>
          Drain a process…
        </button>
      )}
      {processId !== undefined && (
        <DrainDialog
          groupId={groupId}
          route="drain"
          process={candidates.find((process) => process.processId === processId)}
          title="Drain a process"
          action="Drain"
          onClose={() => setProcessId(undefined)}
          onReport={onReport}
        >
          <p>
            Its tasks keep running until other processes have restored their state, and then move.
            The process gets no tasks until it restarts, or the drain is undone or expires.
          </p>
          <ProcessSelect
            label="Process"
            none="Select a process"
            processes={processes}
            omitsDraining
            value={processId}
            onChange={setProcessId}
          />
        </DrainDialog>
      )}
    </>
  );
}
