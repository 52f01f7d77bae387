/**
 * Limits how often a task is taken from a member that is restoring it. Wrong offsets could otherwise
 * move it back and forth without end. `refine.ts` defines the terms.
 */

import type { Interruption, TaskMove } from '../model/refinement.ts';
import { forEachTask, hasTask, taskKey } from '../model/task-list.ts';
import type { TaskList } from '../model/tasks.ts';
import { isWithin } from '../model/timing.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/** In a rolling restart, a task may go to a partial copy first and then to a current one. */
const INTERRUPTIONS_MAX = 3;

/**
 * Adds the interruptions of a new intermediate assignment to the earlier ones. Those are forgotten
 * once no member is restoring, but not before the new holder has had time to report.
 */
export function countInterruptions(
  { transient, context: { nowMs, settings } }: DecisionBuilder,
  moves: readonly TaskMove[],
): ReadonlyMap<string, Interruption> {
  const keepMs = settings.taskOffsetIntervalMs + settings.sessionTimeoutMs;
  const interruptions = new Map<string, Interruption>();
  for (const [task, entry] of transient.intermediate?.interruptions ?? []) {
    if (transient.restoringMembers.size > 0 || isWithin(keepMs, entry.atMs, nowMs))
      interruptions.set(task, entry);
  }
  // Each refinement repeats an interruption until the holder revokes the task, so it counts only once.
  const previous = transient.intermediate?.refinement.moves ?? [];
  const pending = new Set(previous.filter((move) => weightOf(move) > 0).map(taskAndHolder));
  for (const move of moves) {
    const added = weightOf(move);
    if (added === 0 || (move.kind === 'staged' && pending.has(taskAndHolder(move)))) continue;
    const task = taskKey(move.subtopologyId, move.partition);
    interruptions.set(task, { count: (interruptions.get(task)?.count ?? 0) + added, atMs: nowMs });
  }
  return interruptions;
}

/**
 * Forgets the interruptions of the tasks of a process that has died. Each return of that process with its
 * disk interrupts a restoration, so its fourth crash would otherwise cost the whole restoration.
 */
export function forgetInterruptions(builder: DecisionBuilder, tasks: TaskList): void {
  const { intermediate } = builder.transient;
  if (intermediate === undefined || intermediate.interruptions.size === 0) return;
  const interruptions = new Map(intermediate.interruptions);
  forEachTask(tasks, (id, partition) => interruptions.delete(taskKey(id, partition)));
  builder.updateTransient({ intermediate: { ...intermediate, interruptions } });
}

function taskAndHolder({ subtopologyId, partition, holder }: TaskMove): string {
  return `${taskKey(subtopologyId, partition)} ${holder}`;
}

/**
 * A warm-up that timed out can catch up only while the task stands still, so that restoration is
 * never interrupted.
 */
function weightOf(move: TaskMove): number {
  if (move.kind === 'granted') return move.reason === 'waited' ? INTERRUPTIONS_MAX : 0;
  return Number(move.holder !== undefined && (move.interim ?? 'drain') !== 'drain');
}

/** Returns the keys of the tasks that only their target owner may take from a restoring holder. */
export function pinnedTasks({ group, transient }: DecisionBuilder): ReadonlySet<string> {
  const tasks = new Set<string>();
  for (const [task, { count }] of transient.intermediate?.interruptions ?? [])
    if (count >= INTERRUPTIONS_MAX) tasks.add(task);
  if (tasks.size === 0) return tasks;
  // The last permitted interruption is counted when it is planned, and must not cancel itself.
  for (const move of transient.intermediate?.refinement.moves ?? []) {
    if (move.kind !== 'staged' || weightOf(move) === 0) continue;
    const { subtopologyId, partition, holder } = move;
    const active = group.members.get(holder ?? '')?.assigned.active ?? [];
    if (hasTask(active, subtopologyId, partition)) tasks.delete(taskKey(subtopologyId, partition));
  }
  return tasks;
}
