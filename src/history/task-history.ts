import type { JournalEntry } from '../../actors/ports.ts';
import type { JournalEvent, TaskIdsByRole } from '../../machines/explain/events.ts';
import type { MovedTasks } from '../../machines/model/assignment-analysis.ts';
import { ROLES } from '../../machines/model/tasks.ts';
import { containsWord } from './contains-word.ts';
import { moveText, returnText, targetText } from './entry-text.ts';
import { withNames } from './member-names.ts';

export type TaskStep = {
  readonly atMs: number;
  /** The assignment epoch. */
  readonly epoch: number;
  /** Present if `epoch` is the generation of a classic group. */
  readonly protocol?: 'classic';
  readonly kind: 'planned' | 'warmup' | 'assigned' | 'released' | 'moved' | 'note';
  readonly text: string;
};

type Line = Pick<TaskStep, 'kind' | 'text'>;

const ROLE_TEXT = { active: 'task', standby: 'a standby of', warmup: 'a warm-up of' } as const;
/**
 * Matches the explanation lines that duplicate a `tasksChanged` event. The event is preferred,
 * because its list of tasks is never truncated.
 */
const TASKS_CHANGED_LINE = /^Member \S+ (was assigned|revoked) /;

/** Lists what happened to a task, oldest first. */
export function taskHistory(entries: readonly JournalEntry[], task: string): TaskStep[] {
  return entries.flatMap((fullEntry) => {
    const entry = narrowToTask(fullEntry, task);
    if (entry === undefined) return [];
    const { atMs, assignmentEpoch: epoch, because, events, names, processNames } = entry;
    const lines = because
      .filter((line) => events === undefined || !TASKS_CHANGED_LINE.test(line))
      .map((line): Line => ({ kind: kindOf(line), text: withNames(line, names, processNames) }));
    const cause = events?.find((event) => event.type === 'targetPlanned')?.cause;
    if (cause) lines.unshift({ kind: 'note', text: targetText(cause) });
    return [...lines, ...eventLines(events ?? [], task)].map((line) => ({
      atMs,
      epoch,
      ...(entry.protocol && { protocol: entry.protocol }),
      ...line,
    }));
  });
}

function kindOf(line: string): TaskStep['kind'] {
  if (plannedRole(line) !== undefined) return 'planned';
  return line.startsWith('Warm-ups of epoch ') ? 'warmup' : 'note';
}

function eventLines(events: readonly JournalEvent[], task: string): Line[] {
  const moved = events.find((event) => event.type === 'tasksMoved');
  const removal = events.find((event) => event.type === 'memberRemoved');
  const lines: Line[] = [];
  for (const { member, added, removed } of events.filter(
    (event) => event.type === 'tasksChanged',
  )) {
    for (const role of ROLES.filter((role) => role in removed)) {
      const taskText = `${ROLE_TEXT[role]} ${task}`;
      const text = removal
        ? `${removal.text} while holding ${taskText}`
        : `${member.name} released ${taskText}`;
      lines.push({ kind: 'released', text });
    }
    for (const role of ROLES.filter((role) => role in added)) {
      if (role === 'active' && moved) lines.push({ kind: 'moved', text: moveText(moved) });
      else
        lines.push({
          kind: 'assigned',
          text: `${member.name} was assigned ${ROLE_TEXT[role]} ${task}`,
        });
    }
  }
  const returned = events.find((event) => event.type === 'tasksReturned');
  return returned ? [...lines, { kind: 'assigned', text: returnText(returned) }] : lines;
}

/**
 * Returns the parts of an entry that concern one task, or undefined if there are none. If the
 * task's move was truncated from the explanation, its line is rebuilt from the report.
 */
export function narrowToTask(entry: JournalEntry, task: string): JournalEntry | undefined {
  const { report, assignmentEpoch } = entry;
  const lines = entry.because.filter((line) => containsWord(line, task));
  const moves = report?.moves.filter(({ tasks }) => tasks.includes(task)) ?? [];
  const omitted = moves
    .filter(({ role }) => !lines.some((line) => plannedRole(line) === role))
    .map(({ role, said }) => `${role === 'standby' ? 'standby of ' : ''}${task} ${said}`);
  const because = [
    ...lines,
    ...omitted.map((line) => `Target of epoch ${assignmentEpoch}: ${line}`),
  ];
  const events = entry.events?.flatMap((event) => narrowEvent(event, task));
  if (
    because.length === 0 &&
    !events?.some(({ type }) => type === 'tasksChanged' || type === 'tasksReturned')
  )
    return undefined;
  return {
    ...entry,
    because,
    ...(report && { report: { ...report, moves } }),
    ...(events && { events }),
  };
}

function narrowEvent(event: JournalEvent, task: string): JournalEvent[] {
  if (event.type === 'memberRemoved' || event.type === 'targetPlanned') return [event];
  if ('tasks' in event && event.tasks.includes(task)) return [{ ...event, tasks: [task] }];
  if (event.type !== 'tasksChanged') return [];
  const narrow = (tasks: TaskIdsByRole) =>
    ROLES.filter((role) => tasks[role]?.includes(task)).map((role) => [role, [task]]);
  const [added, removed] = [narrow(event.added), narrow(event.removed)];
  if (added.length + removed.length === 0) return [];
  return [{ ...event, added: Object.fromEntries(added), removed: Object.fromEntries(removed) }];
}

/** Returns the role that a target assignment line describes, or undefined for any other line. */
function plannedRole(line: string): MovedTasks['role'] | undefined {
  const match = /^Target of epoch \d+: (standbys? of )?/.exec(line);
  if (match === null) return undefined;
  return match[1] === undefined ? 'active' : 'standby';
}
