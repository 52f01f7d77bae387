/** Explains in the journal why a member keeps a standby that the target drops, and for how long. */

import type { KeptStandby } from '../model/refinement.ts';
import { appendTask, hasTask, type MutableTaskList, taskKey } from '../model/task-list.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { type JournalLine, LINES_MAX, writeLines } from './explain-moves.ts';

/**
 * Journals the standbys that are newly kept, and those that are no longer kept.
 *
 * @param before The kept standbys of the previous intermediate assignment, sorted by task.
 * @param after The new ones, sorted by task.
 */
export function explainKeptStandbys(
  builder: Pick<DecisionBuilder, 'context' | 'group' | 'explain'>,
  before: readonly KeptStandby[],
  after: readonly KeptStandby[],
): void {
  const tasksByText = new Map<string, MutableTaskList>();
  let omitted = 0;
  const add = ({ subtopologyId, partition }: KeptStandby, text: string): void => {
    const tasks = tasksByText.get(text) ?? (tasksByText.size < LINES_MAX ? [] : undefined);
    if (tasks === undefined) omitted++;
    else {
      appendTask(tasks, subtopologyId, partition);
      tasksByText.set(text, tasks);
    }
  };
  const previous = new Map(before.map((standby) => [keyOf(standby), standby]));
  for (const standby of after) {
    const { memberId, replacement, hasTimedOut } = standby;
    const old = previous.get(keyOf(standby));
    previous.delete(keyOf(standby));
    if (old?.hasTimedOut === hasTimedOut) continue;
    const awaited = replacement === undefined ? 'another replica' : `the replica on ${replacement}`;
    add(
      standby,
      hasTimedOut
        ? `no longer kept on ${memberId}: ${awaited} made too little progress in ${builder.context.coordinator.warmupWaitMaxMs} ms`
        : `kept on ${memberId} until ${awaited} has caught up`,
    );
  }
  for (const standby of previous.values()) {
    if (!standby.hasTimedOut && isStillDropped(builder, standby))
      add(standby, `no longer needed on ${standby.memberId}`);
  }
  const lines = Array.from(
    tasksByText,
    ([text, tasks]): JournalLine => ({
      kind: 'warmup',
      tasks,
      phrase: (isSingular) =>
        isSingular ? ['standby ', `is ${text}`] : ['standbys ', `are ${text}`],
    }),
  );
  writeLines(builder, `Warm-ups of epoch ${builder.group.assignmentEpoch}`, lines, omitted);
}

function keyOf({ subtopologyId, partition, memberId }: KeptStandby): string {
  return `${taskKey(subtopologyId, partition)} ${memberId}`;
}

/** A member that has left or has the task in its new target releases nothing. */
function isStillDropped(
  { group }: Pick<DecisionBuilder, 'group'>,
  { memberId, subtopologyId, partition }: KeptStandby,
): boolean {
  const target = group.targets.get(memberId);
  return (
    target !== undefined &&
    !hasTask(target.active, subtopologyId, partition) &&
    !hasTask(target.standby, subtopologyId, partition)
  );
}
