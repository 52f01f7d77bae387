import { DEFERRAL_CAUSE } from '../model/refinement.ts';
import type { TaskList } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { writeLines } from './explain-moves.ts';

/** Journals the tasks whose new replicas wait for a process to return, and for how long. */
export function explainDeferral(
  builder: DecisionBuilder,
  tasks: TaskList,
  remainingMs: number,
): void {
  if (tasks.length === 0) return;
  const text = `no new replica for ${Math.ceil(remainingMs / 1_000)} s or until a member joins, because ${DEFERRAL_CAUSE}`;
  writeLines(builder, `Warm-ups of epoch ${builder.group.assignmentEpoch}`, [
    {
      kind: 'warmup',
      tasks,
      phrase: (isSingular) => ['', `${isSingular ? 'gets' : 'get'} ${text}`],
    },
  ]);
}
