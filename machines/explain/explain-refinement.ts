/**
 * Explains warm-up decisions in the journal. A move is "granted" if the task goes to its target
 * owner now, and "staged" if it must wait. `machines/warmup/refine.ts` defines the other terms.
 */

import type { OpenTransaction } from '../model/changelog-sizes.ts';
import { isLagAcceptable } from '../model/lag.ts';
import type { GrantReason, InterimReason, TaskMove, WarmupStatus } from '../model/refinement.ts';
import { appendTask, type MutableTaskList } from '../model/task-list.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { type JournalLine, LINES_MAX, writeLines } from './explain-moves.ts';

/**
 * Journals which stateful tasks are handed to their target owner and which are still waiting, and
 * why. Tasks with the same explanation share a line, and unchanged tasks are skipped. Text is built
 * only for the lines that are written.
 *
 * @param before The moves of the previous intermediate assignment, sorted by task.
 * @param moves The new moves, sorted by task.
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
    const [singular, plural] = phrasesFor(move, builder.context).map(
      (phrase) => phrase + detourText(move),
    ) as [string, string];
    return { kind: 'warmup', tasks, phrase: (isSingular) => ['', isSingular ? singular : plural] };
  });
  writeLines(builder, `Warm-ups of epoch ${builder.group.assignmentEpoch}`, journalLines, omitted);
}

/** The tasks that share the explanation of `move`. */
type Line = { readonly move: TaskMove; readonly tasks: MutableTaskList };

/** Avoids `Array.find`, whose closures would allocate 400 KB for 10,000 moves. */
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

/** Whether both moves have the same task, target owner and outcome. Lag is ignored. */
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
  return (
    b.kind === 'staged' &&
    a.runner === b.runner &&
    a.warming === b.warming &&
    a.interim === b.interim &&
    a.transaction?.offset === b.transaction?.offset
  );
}

/** Whether both moves produce the same text after the task ids. */
function canShareLine(a: TaskMove, b: TaskMove): boolean {
  return (
    a.owner === b.owner &&
    a.holder === b.holder &&
    a.finalOwner === b.finalOwner &&
    a.transaction === b.transaction &&
    hasSameOutcome(a, b) &&
    (displayedLag(a) === displayedLag(b) || !showsLag(a))
  );
}

/**
 * Skips grants that add nothing to the target's own journal lines: moves within a process, and
 * tasks without a holder unless their state is on disk.
 */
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

/**
 * Returns the lag, but at least 0. Clients report the offset of the last record as the end offset,
 * so the raw lag of a fully restored replica is -1.
 */
function displayedLag({ lag }: TaskMove): bigint | undefined {
  return lag !== undefined && lag < 0n ? 0n : lag;
}

type Limits = Pick<DecisionBuilder['context'], 'settings' | 'coordinator'>;

/** Returns the text after the task ids, in singular and plural form. */
function phrasesFor(move: TaskMove, limits: Limits): readonly [string, string] {
  const { holder, owner } = move;
  if (move.kind === 'granted') {
    const reason = GRANT_TEXT[move.reason]?.(move, limits) ?? '';
    const action = holder === undefined ? 'be assigned' : `move from ${holder}`;
    const text = `can now ${action} to ${owner}: ${reason}`;
    return [text, text];
  }
  const until = move.transaction
    ? `until ${describeTransaction(move.transaction)} has ended`
    : WAIT_TEXT[move.warming](move, limits);
  if (move.runner === holder)
    return [`stays with ${holder} ${until}`, `stay with ${holder} ${until}`];
  const [one, several] = INTERIM_TEXT[move.interim ?? 'replica'](move);
  return [
    `runs on ${move.runner}, ${one}, ${until}`,
    `run on ${move.runner}, ${several}, ${until}`,
  ];
}

export function describeTransaction({
  topic,
  partition,
  offset,
  producerId,
}: OpenTransaction): string {
  const producer = producerId === undefined ? '' : ` of producer ${producerId}`;
  return `the open transaction${producer} at offset ${offset} in partition ${partition} of ${topic}`;
}

function detourText({ finalOwner }: TaskMove): string {
  return finalOwner === undefined
    ? ''
    : `. This is a detour to ${finalOwner}, because a direct move between threads could discard in-memory state`;
}

const INTERIM_TEXT: Readonly<Record<InterimReason, (move: TaskMove) => readonly [string, string]>> =
  {
    replica: () => ['which has a caught-up replica', 'which has caught-up replicas'],
    onDisk: () => [
      'whose process has its most advanced state on disk',
      'whose process has their most advanced state on disk',
    ],
    mostAdvanced: () => [
      'which has the most advanced replica',
      'which has the most advanced replicas',
    ],
    drain: ({ holder }) => [
      `which has a caught-up replica and relieves the draining ${holder}`,
      `which has caught-up replicas and relieves the draining ${holder}`,
    ],
  };

type Phrase = (move: TaskMove, limits: Limits) => string;

const GRANT_TEXT: Readonly<Record<GrantReason, Phrase | undefined>> = {
  sameProcess: undefined,
  noDetour: (_, { coordinator }) =>
    `no other process could run it in between within ${coordinator.warmupWaitMaxMs} ms, so any in-memory state is restored again`,
  caughtUp: (move, limits) =>
    `the replica on that process has caught up (${lagText(move, limits)})`,
  atRest: () =>
    'the replica on that process is treated as caught up, because it is idle and its end offset is unknown',
  small: (_, { settings }) =>
    `warm-up skipped, because the changelog size is within the acceptable lag of ${settings.acceptableRecoveryLag}`,
  neverReports: ({ owner }) =>
    `warm-up skipped, because ${owner} uses heartbeat version 0 and cannot report its progress`,
  waited: (move, limits) =>
    `the replica on that process made too little progress in ${limits.coordinator.warmupWaitMaxMs} ms ` +
    `(${lagText(move, limits)})`,
  onDisk: ({ owner }) => `the process of ${owner} has the state on disk`,
  cold: () => 'warm-up skipped, because no member has a caught-up replica',
};

const WAIT_TEXT: Readonly<Record<WarmupStatus, Phrase>> = {
  warmup: (move, limits) =>
    `until the warm-up on ${move.owner} catches up (${lagText(move, limits)})`,
  standby: (move, limits) =>
    isLagAcceptable(move.lag, limits.settings.acceptableRecoveryLag)
      ? `until ${move.owner} has opened the state on its process as a standby (${lagText(move, limits)})`
      : `until the standby on the process of ${move.owner} catches up (${lagText(move, limits)})`,
  noRoom: ({ owner }, { settings }) =>
    `until a warm-up slot is free for ${owner} (num.warmup.replicas is ${settings.numWarmupReplicas}` +
    (settings.drainWarmupsMax === undefined
      ? ')'
      : `, and drains may use ${settings.drainWarmupsMax} on several threads)`),
  deferred: ({ owner }) => `until ${owner} has had a warm-up, which is deferred`,
  measuring: ({ owner }) => `until the changelog size shows whether ${owner} needs a warm-up`,
  unheard: ({ owner }) => `until ${owner} sends its first heartbeat since the group was loaded`,
  ownerGone: () => 'until the next target is computed: the target owner has left the group',
  handover: ({ owner }) =>
    `until ${owner}, which needs no more warm-up, can continue without a pause`,
  replanning: ({ holder, owner }) => `instead of waiting for the restoration on ${holder ?? owner}`,
  sameThread: ({ owner }) =>
    `until the state is known to be on disk or can reach ${owner} through another process, because a direct move between threads could discard in-memory state`,
};

function lagText(move: TaskMove, { settings }: Limits): string {
  return `lag ${displayedLag(move) ?? 'unknown'}, acceptable lag ${settings.acceptableRecoveryLag}`;
}
