import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ProcessRow, ProcessSelectors } from '../../../admin/api/types.ts';
import { refresh } from '../../api/live-updates.ts';
import { groupUrl, request } from '../../api/request.ts';
import { DrainNotice, type DrainReport, type DrainRoute, drainReport } from './drain-report.tsx';

type Props = {
  readonly groupId: string;
  readonly route: DrainRoute;
  /** Undefined while no process is selected. */
  readonly process: Pick<ProcessRow, 'processId' | 'name'> | undefined;
  readonly title: string;
  readonly action: string;
  readonly onClose: () => void;
  /** Receives what the dialog cannot show, because it has closed. */
  readonly onReport: (report: DrainReport | undefined) => void;
  readonly children: ComponentChildren;
};

/** Asks for confirmation, sends the request, and stays open to show a refusal. */
export function DrainDialog({
  groupId,
  route,
  process,
  title,
  action,
  onClose,
  onReport,
  children,
}: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  // A ref, because the dialog's close event can arrive before the next render.
  const pending = useRef<DrainReport>(undefined);
  const [latest, setLatest] = useState<{ processId: string; report: DrainReport | undefined }>();
  useLayoutEffect(() => dialog.current?.showModal(), []);

  async function submit(event: Event): Promise<void> {
    event.preventDefault();
    if (process === undefined) return;
    const { processId, name } = process;
    pending.current = drainReport(route, name);
    setLatest({ processId, report: pending.current });
    const body: ProcessSelectors = { processIds: [processId] };
    const url = groupUrl(groupId, route);
    const result = await request(url, new AbortController().signal, JSON.stringify(body));
    pending.current = undefined;
    refresh();
    const report = drainReport(route, name, result);
    if (result.error === undefined) dialog.current?.close();
    if (dialog.current?.open) setLatest({ processId, report });
    else onReport(report);
  }

  function close(): void {
    if (pending.current !== undefined) onReport(pending.current);
    onClose();
  }

  const isPending = pending.current !== undefined;
  // A refusal applies only to the process that it was for.
  const report = isPending || latest?.processId === process?.processId ? latest?.report : undefined;
  return (
    <dialog
      ref={dialog}
      class="confirmation"
      aria-label={title}
      onClose={close}
      onKeyDown={(event) => event.stopPropagation()}
    >
      <form class="stack" onSubmit={submit}>
        <h2>{title}</h2>
        {children}
        {report && <DrainNotice report={report} />}
        <div class="row">
          <button type="button" onClick={() => dialog.current?.close()}>
            {isPending ? 'Close' : 'Cancel'}
          </button>
          <button type="submit" disabled={isPending || process === undefined}>
            {action}
          </button>
        </div>
      </form>
    </dialog>
  );
}
