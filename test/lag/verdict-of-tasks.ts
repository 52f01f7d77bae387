import type { LagResponse, TaskLag, Verdict } from '../../src/lag/types.ts';
import { judgeTask, verdictOf } from '../../src/lag/verdict.ts';

/** Returns the server's verdict on tasks of a running group that restores nothing. */
export function verdictOfTasks(
  subject: string,
  tasks: readonly (TaskLag & { readonly owner?: unknown })[],
  { total, nowMs }: Pick<LagResponse, 'total' | 'nowMs'>,
): Verdict {
  const judged = tasks.map((task) => ({
    ...task,
    ...judgeTask(
      task,
      {
        hasMembers: true,
        owner: task.owner === null ? 'none' : 'settled',
        isRestartLoop: false,
        restoration: 'none',
        hasOwnerCommitted: false,
        silenced: [],
      },
      nowMs,
    ),
  }));
  return verdictOf(subject, judged, total);
}
