/** The `groups why` command, which prints a group's recent rebalances, or its journal. */

import { type Command, InvalidArgumentError } from 'commander';
import { truncateList } from '../../../machines/lib/truncate-list.ts';
import type { GroupStateResponse, JournalResponse, JournalStep } from '../../admin/views.ts';
import { type TaskMoves, taskMoves } from '../../history/task-moves.ts';
import { escapeLine } from '../../lib/escape.ts';
import { unlessAborted } from '../../lib/unless-aborted.ts';
import type { CommandIo } from '../command-io.ts';
import { type AdminEndpoint, fetchAdmin } from '../fetch-admin.ts';
import { parsePositiveInteger, parseTaskId } from '../flags.ts';
import { formatJournal, formatMoves, formatPruned, formatTime } from '../output/journal.ts';
import { formatJson } from '../output/table.ts';
import { DURATION_FORMS, parsePastTime } from '../parse-time.ts';
import { exitWhenOutputCloses, stopSignal } from '../stop-signal.ts';
import { type AdminCommandFlags, addAdminCommand, findAdmin } from './client-command.ts';
import {
  fetchJournal,
  followJournal,
  JOURNAL_LIMIT_MAX,
  type JournalSource,
} from './fetch-journal.ts';
import { fetchHistory, formatOtherPauses, formatRebalances, readCondition } from './why-summary.ts';

const DEFAULT_JOURNAL_LIMIT = 100;
/** How many entries the summary shows in place of rebalances, if the journal has none. */
const SUMMARY_ENTRIES_MAX = 3;
const SUBTOPOLOGIES_SHOWN_MAX = 10;
const HOLDS_SHOWN_MAX = 10;

type WhyOptions = JournalSource & {
  readonly limit?: number;
  /** In milliseconds since the epoch. */
  readonly since?: number;
  readonly steps?: true;
  readonly follow?: true;
  readonly json?: true;
};

export function addWhyCommand(groups: Command, io: CommandIo): void {
  addAdminCommand(
    groups,
    'why <group>',
    'show recent rebalances, or the journal of decisions and their reasons',
  )
    .option('--task <task>', 'show the moves of this task, such as 0_2, latest first', parseTaskId)
    .option(
      '--steps',
      'show the journal instead of a summary; with --task, also every entry about the task',
    )
    .option(
      '--member <member>',
      'show only entries about this member: a name, member id, instance id, client id, process id or host',
    )
    .option(
      '--since <time>',
      'show only what happened in this duration, such as 1h30m, or since this time (UTC unless it has a zone)',
      parseSince,
    )
    .option(
      '--limit <number>',
      `number of most recent matching entries or moves to show (default: ${DEFAULT_JOURNAL_LIMIT}, with --since ${JOURNAL_LIMIT_MAX})`,
      parsePositiveInteger,
    )
    .option('--follow', 'keep printing new entries until interrupted')
    .option('--json', 'print JSON instead of text; with --follow, one entry per line')
    .action(async (group: string, flags: WhyOptions & AdminCommandFlags, command: Command) => {
      const admin = await findAdmin(flags, command, io);
      const options = { ...flags, admin, includesWaits: !flags.json };
      if (flags.follow) await follow(group, options, io);
      else if (asksForEntries(flags)) await printLatest(group, options, io);
      else await printSummary(group, admin, io);
    });
}

function asksForEntries({ steps, json, task, member, since, limit }: WhyOptions): boolean {
  return [steps, json, task, member, since, limit].some((flag) => flag !== undefined);
}

async function printSummary(group: string, admin: AdminEndpoint, io: CommandIo): Promise<void> {
  // Holds are brief, so both are read at the same moment.
  const [condition, state] = await Promise.all([
    readCondition(admin, group),
    fetchState(group, admin),
  ]);
  // An outage of the brokers comes first, because it can also keep the journal from being read.
  if (condition?.isOutage) io.out(`${condition.text}\n\n`);
  const { entries, pruned } = await fetchJournal(group, { admin, limit: SUMMARY_ENTRIES_MAX });
  const history = await fetchHistory(admin, group);
  if (history === undefined) {
    await printLatest(group, { admin }, io);
    return;
  }
  const { rebalances, otherPauses } = history;
  if (rebalances.length > 0) io.out(formatRebalances(rebalances));
  else {
    const latest = entries.length === 0 ? '' : ` It ends with:\n\n${formatJournal(entries)}`;
    io.out(`The journal of group "${escapeLine(group)}" has no rebalance.${latest || '\n'}`);
  }
  if (otherPauses.length > 0) io.out(formatOtherPauses(otherPauses));
  if (condition?.isOutage === false) io.out(`\n${condition.text}\n`);
  printHolds(state, undefined, io);
  if (entries.length > 0)
    io.out("\nAdd --steps for every decision, or --task for a task's moves.\n");
  if (pruned !== undefined) io.err(formatPruned(pruned));
}

/** A deleted or classic group has no state. */
function fetchState(group: string, admin: AdminEndpoint): Promise<GroupStateResponse | undefined> {
  const path = `/groups/${encodeURIComponent(group)}/state`;
  return fetchAdmin<GroupStateResponse>(admin, path).catch(() => undefined);
}

async function follow(group: string, options: WhyOptions, io: CommandIo): Promise<void> {
  exitWhenOutputCloses(io);
  const signal = stopSignal(io);
  try {
    const first = await unlessAborted(printLatest(group, options, io), signal);
    for await (const entries of followJournal(first, options, signal, io))
      printEntries(entries.filter(isSince(options)), options, io);
  } catch (error) {
    if (error !== signal.reason) throw error;
  }
}

/** Prints what the journal already has, and returns the server's response. */
async function printLatest(
  group: string,
  options: WhyOptions,
  io: CommandIo,
): Promise<JournalResponse> {
  const { task, since, steps, json } = options;
  const { limit = since === undefined ? DEFAULT_JOURNAL_LIMIT : JOURNAL_LIMIT_MAX } = options;
  const showsMoves = task !== undefined && !json;
  const fetched = showsMoves ? Math.max(limit, JOURNAL_LIMIT_MAX) : limit;
  const response = await fetchJournal(group, { ...options, limit: fetched });
  const { cursor, ...body } = response;
  const matching = response.entries.filter(isSince(options));
  const entries = matching.slice(-limit);
  if (json && !options.follow) io.out(formatJson({ ...body, entries }));
  else if (entries.length === 0) {
    if (!json) io.err(`${escapeLine(noEntriesMessage(group, options))}\n`);
  } else if (showsMoves) {
    const { moves, laterStep } = await findMoves(response, task, options);
    const summary = formatMoves({ moves: moves.slice(-limit), laterStep });
    if (summary === '') io.err('These entries record no completed move of the task.\n');
    else io.out(steps ? `${summary}\nSteps:\n` : `${summary}\nAdd --steps to see every step.\n`);
    if (steps || summary === '') printEntries(entries, options, io);
  } else printEntries(entries, options, io);
  const state = await fetchState(group, options.admin);
  if (!json && !options.follow) printHolds(state, task, io);
  if (task !== undefined && response.entries.length === 0) warnOfUnknownTask(state, task, io);
  if (matching.length === JOURNAL_LIMIT_MAX && (showsMoves || options.limit === undefined))
    io.err(`Only the latest ${JOURNAL_LIMIT_MAX} matching entries were read.\n`);
  if (
    !json &&
    response.pruned !== undefined &&
    isSince(options)({ atMs: response.pruned.latestAtMs })
  )
    io.err(formatPruned(response.pruned));
  return response;
}

/** The journal records decisions, and a hold is the absence of one. */
function printHolds(
  state: GroupStateResponse | undefined,
  task: string | undefined,
  io: CommandIo,
): void {
  const holds = (state?.pending.holds ?? []).filter(
    ({ tasks }) => task === undefined || tasks.includes(task),
  );
  if (holds.length > 0) io.out('\nWaiting now:\n');
  for (const { tasks, text } of holds.slice(0, HOLDS_SHOWN_MAX))
    io.out(`  ${escapeLine(`${task ?? truncateList(tasks, HOLDS_SHOWN_MAX)}, because ${text}`)}\n`);
  if (holds.length > HOLDS_SHOWN_MAX) io.out(`  and ${holds.length - HOLDS_SHOWN_MAX} more\n`);
}

function warnOfUnknownTask(
  state: GroupStateResponse | undefined,
  task: string,
  io: CommandIo,
): void {
  if (!state?.topology?.ready) return;
  const ranges: string[] = [];
  const partition = Number(task.slice(task.lastIndexOf('_') + 1));
  for (const { subtopologyId: id, tasks } of state.topology.subtopologies) {
    if (tasks === null || (task === `${id}_${partition}` && partition < tasks)) return;
    ranges.push(tasks === 1 ? `${id}_0` : `${id}_0 to ${id}_${tasks - 1}`);
  }
  const text = `Group "${state.groupId}" has no task ${task}. Its tasks are ${truncateList(ranges, SUBTOPOLOGIES_SHOWN_MAX)}.`;
  io.err(`${escapeLine(text)}\n`);
}

/** Returns the moves that pass the filters. Their durations can depend on entries that do not. */
async function findMoves(
  { groupId, entries }: JournalResponse,
  task: string,
  options: WhyOptions,
): Promise<TaskMoves> {
  const { admin, member } = options;
  const unfiltered =
    member === undefined
      ? { entries }
      : await fetchJournal(groupId, { admin, task, limit: JOURNAL_LIMIT_MAX });
  const all = taskMoves(unfiltered.entries, task);
  const moves = taskMoves(entries, task)
    .moves.filter(isSince(options))
    .map(
      (move) =>
        all.moves.find(({ atMs, text }) => atMs === move.atMs && text === move.text) ?? move,
    );
  // A member's last move need not be the task's last move.
  const lastMove = all.moves.at(-1);
  return { moves, laterStep: moves.at(-1) === lastMove ? all.laterStep : null };
}

function printEntries(
  entries: readonly JournalStep[],
  { json, task }: WhyOptions,
  io: CommandIo,
): void {
  if (entries.length === 0) return;
  if (json) io.out(entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''));
  else io.out(formatJournal(entries, task));
}

function isSince({ since = 0 }: WhyOptions): (item: { readonly atMs: number }) => boolean {
  return ({ atMs }) => atMs >= since;
}

function parseSince(text: string): number {
  const timeMs = parsePastTime(text, Date.now());
  if (timeMs !== undefined) return timeMs;
  throw new InvalidArgumentError(
    `Expected ${DURATION_FORMS}, or a time such as 2026-01-31T08:00:00Z.`,
  );
}

function noEntriesMessage(group: string, { task, member, since }: WhyOptions): string {
  const filters = [
    ...(task === undefined ? [] : [`task ${task}`]),
    ...(member === undefined ? [] : [`member "${member}"`]),
  ].join(' and ');
  const about = filters === '' ? '' : ` about ${filters}`;
  const period = since === undefined ? '' : ` since ${formatTime(since)}`;
  return `The journal of group "${group}" has no entries${about}${period}`;
}
