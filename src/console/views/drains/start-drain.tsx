import { useState } from 'preact/hooks';
import type { ProcessRow } from '../../../admin/api/types.ts';
import { escapeLine } from '../../../lib/escape.ts';
import { useIsReadOnly } from '../../api/token.ts';
import { DrainDialog } from './drain-dialog.tsx';

type Props = { readonly groupId: string; readonly processes: readonly ProcessRow[] };

export function StartDrain({ groupId, processes }: Props) {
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
          processId={processId}
          title="Drain a process"
          action="Drain"
          onClose={() => setProcessId(undefined)}
        >
          <p>
            Its tasks keep running until other processes have restored their state, and then move.
            The process gets no tasks until it restarts, or the drain is undone or expires.
          </p>
          <label>
            Process
            <select
              value={processId}
              onInput={({ currentTarget }) => setProcessId(currentTarget.value)}
            >
              <option value="">Select a process</option>
              {candidates.map((process) => (
                <option key={process.processId} value={process.processId}>
                  {escapeLine(process.name)}
                </option>
              ))}
            </select>
          </label>
        </DrainDialog>
      )}
    </>
  );
}
