import type { LineFacts } from '../model/line-facts.ts';
import { countTasks, formatTaskKeys, TASKS_NAMED, taskKeys } from '../model/task-list.ts';
import type { TaskList } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/**
 * Journals a line that names up to `limit` tasks, and stores their ids with it.
 *
 * @param sentence Returns the line, given the formatted list of tasks.
 */
export function explainTasks(
  builder: Pick<DecisionBuilder, 'explain'>,
  kind: LineFacts['kind'],
  tasks: TaskList,
  sentence: (list: string) => string,
  limit = TASKS_NAMED,
): void {
  const keys = taskKeys(tasks, limit);
  builder.explain(sentence(formatTaskKeys(keys, countTasks(tasks))), { kind, tasks: keys });
}
