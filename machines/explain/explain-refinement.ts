import type { TaskMove, WarmupStatus, GrantReason } from '../model/refinement.ts';
import { appendTask, type MutableTaskList } from '../model/task-list.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { LINES_MAX, type JournalLine, writeLines } from './explain-moves.ts';

/**
 * Says which stateful tasks go to their new owner and why, and which wait for what: one line for all tasks of which the
 * same is to be said, and nothing of a task of which the same was said before. Words are found for the lines that are
 * kept, however many tasks move.
 *
 * @param before the moves of the intermediate assignment before this one; both in the order of tasks.
 */
export function explainRefinement(
  builder: Pick<DecisionBuilder, 'context' | 'group' | 'explain'>,
  before: readonly TaskMove[],
  moves: readonly TaskMove[],
): void {
  const lines: Line[] = [];
  let omitted = 0;
  let cursor = 0;
  for (const move of moves) {
    while (precedes(before[cursor], move)) cursor++;
    if (isUnchanged(before[cursor], move) || !needsExplanation(move)) continue;
    const line = findLine(lines, move);
    if (line !== undefined) appendTask(line.tasks, move.subtopologyId, move.partition);
    else if (lines.length === LINES_MAX) omitted++;
    else {
      const { subtopologyId, partition } = move;
      lines.push({ move, tasks: [{ subtopologyId, partitions: [partition] }] });
    }
  }
  const journalLines = lines.map(({ move, tasks }): JournalLine => {
    const [singular, plural] = phrasesFor(move, builder.context);
    return { tasks, phrase: (isSingular) => ['', isSingular ? singular : plural] };
  });
  writeLines(builder, `Warm-ups of epoch ${builder.group.assignmentEpoch}`, journalLines, omitted);
}

/** Tasks of which the same is said as of one move. */
type Line = { readonly move: TaskMove; readonly tasks: MutableTaskList };

/** A loop: asked with a function that is made anew for each of ten thousand moves, it leaves 400 KB to the collector. */
function findLine(lines: readonly Line[], move: TaskMove): Line | undefined {
  for (const line of lines) if (canShareLine(line.move, move)) return line;
  return undefined;
}

function precedes(a: TaskMove | undefined, b: TaskMove): boolean {
  if (a === undefined) return false;
  return a.subtopologyId === b.subtopologyId
    ? a.partition < b.partition
    : a.subtopologyId < b.subtopologyId;
}

/** The same was said of the same task, but for numbers. */
function isUnchanged(before: TaskMove | undefined, move: TaskMove): boolean {
  return (
    before !== undefined &&
    before.subtopologyId === move.subtopologyId &&
    before.partition === move.partition &&
    before.owner === move.owner &&
    hasSameOutcome(before, move)
  );
}

function hasSameOutcome(a: TaskMove, b: TaskMove): boolean {
  if (a.kind === 'granted') return b.kind === 'granted' && a.reason === b.reason;
  return b.kind === 'staged' && a.runner === b.runner && a.warming === b.warming;
}

/** One line can say both: what follows the names of the tasks is the same. */
function canShareLine(a: TaskMove, b: TaskMove): boolean {
  return (
    a.owner === b.owner &&
    a.holder === b.holder &&
    hasSameOutcome(a, b) &&
    (displayedLag(a) === displayedLag(b) || !showsLag(a))
  );
}

/** Where nobody had a task, what the target says is all there is to say, unless something of it is on disk. */
function needsExplanation(move: TaskMove): boolean {
  if (move.kind === 'staged') return true;
  if (GRANT_TEXT[move.reason] === undefined) return false;
  return move.holder !== undefined || move.reason === 'onDisk';
}

const OUTCOMES_WITH_LAG: ReadonlySet<GrantReason | WarmupStatus> = new Set([
  'caughtUp',
  'waited',
  'warmup',
  'standby',
] as const);

function showsLag(move: TaskMove): boolean {
  return OUTCOMES_WITH_LAG.has(move.kind === 'granted' ? move.reason : move.warming);
}

/** Clients count to the last record: a copy with nothing left to restore is one ahead of the end. */
function displayedLag({ lag }: TaskMove): bigint | undefined {
  return lag !== undefined && lag < 0n ? 0n : lag;
}

type Limits = Pick<DecisionBuilder['context'], 'settings' | 'coordinator'>;

/** What follows the names of the tasks, for one task and for many. */
function phrasesFor(move: TaskMove, limits: Limits): readonly [string, string] {
  const { holder, owner } = move;
  if (move.kind === 'granted') {
    const reason = GRANT_TEXT[move.reason]?.(move, limits) ?? '';
    const route = holder === undefined ? `to ${owner}` : `from ${holder} to ${owner}`;
    return holder === undefined
      ? [`goes ${route}: ${reason}`, `go ${route}: ${reason}`]
      : [`moves ${route}: ${reason}`, `move ${route}: ${reason}`];
  }
  const until = WAIT_TEXT[move.warming](move, limits);
  return move.runner === holder
    ? [`stays with ${holder} ${until}`, `stay with ${holder} ${until}`]
    : [
        `runs on ${move.runner}, whose copy is caught up, ${until}`,
        `run on ${move.runner}, whose copies are caught up, ${until}`,
      ];
}

type Phrase = (move: TaskMove, limits: Limits) => string;

const GRANT_TEXT: Readonly<Record<GrantReason, Phrase | undefined>> = {
  sameProcess: undefined,
  caughtUp: (move, limits) => `a copy there is ${lagText(move, limits)}`,
  atRest: ({ owner }) => `a copy there stands still, and ${owner} sees nothing more to restore`,
  neverReports: ({ owner }) => `${owner} speaks a version in which copies are not reported`,
  waited: (move, { coordinator, settings }) =>
    `a copy there got no closer for ${coordinator.warmupWaitMaxMs} ms, to within ` +
    `${settings.acceptableRecoveryLag} (${isNow(move)})`,
  onDisk: ({ owner }) => `the process of ${owner} has state of it on disk`,
  cold: () => 'nobody has a copy that is caught up',
};

const WAIT_TEXT: Readonly<Record<WarmupStatus, Phrase>> = {
  warmup: (move, limits) => `until a warm-up on ${move.owner} is ${lagText(move, limits)}`,
  standby: (move, limits) => `until a standby beside ${move.owner} is ${lagText(move, limits)}`,
  noRoom: ({ owner }, { settings }) =>
    `until a warm-up is free for ${owner} (of ${settings.numWarmupReplicas})`,
  unheard: ({ owner }) => `until ${owner} is heard`,
  ownerGone: () => 'until there is a new target: the member it was to go to is gone',
};

function lagText(move: TaskMove, { settings }: Limits): string {
  return `within ${settings.acceptableRecoveryLag} (${isNow(move)})`;
}

function isNow(move: TaskMove): string {
  const lag = displayedLag(move);
  return lag === undefined ? 'not heard of yet' : `is ${lag}`;
}
