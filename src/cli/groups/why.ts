/** The `groups why` command, which prints a group's journal. */

import { type Command, InvalidArgumentError } from 'commander';
import type { JournalEntry } from '../../../actors/ports.ts';
import type { JournalResponse } from '../../admin/views.ts';
import { entryLines } from '../../history/entry-text.ts';
import { type JournalFilter, searchJournal } from '../../history/search.ts';
import { taskHistory } from '../../history/task-history.ts';
import { escapeLine } from '../../lib/escape.ts';
import type { HostPort } from '../../lib/host-port.ts';
import { commandConfigOption } from '../command-config.ts';
import type { CommandIo } from '../command-io.ts';
import { fetchAdmin } from '../fetch-admin.ts';
import { adminOption, bootstrapOption, parsePositiveInteger } from '../flags.ts';
import { formatQuality } from '../output/quality.ts';
import { formatJson } from '../output/table.ts';
import { type ClientFlags, withAdminClient } from './client-command.ts';

const DEFAULT_JOURNAL_LIMIT = 100;

export type WhyOptions = JournalFilter & { readonly admin: HostPort; readonly limit: number };

export function addWhyCommand(groups: Command, io: CommandIo): void {
  groups
    .command('why <group>')
    .description('show the journal of decisions and their reasons')
    .addOption(adminOption())
    .addOption(
      bootstrapOption('Kafka address of a coordinator whose admin API is on the default port'),
    )
    .addOption(commandConfigOption())
    .option('--task <task>', 'show only entries about this task, such as 0_2', parseTaskId)
    .option(
      '--member <member>',
      'show only entries about this member: a name, member id, instance id, client id, process id or host',
    )
    .option(
      '--limit <number>',
      'number of most recent matching entries to show',
      parsePositiveInteger,
      DEFAULT_JOURNAL_LIMIT,
    )
    .option('--json', 'print JSON instead of text')
    .action(
      async (group: string, { json, ...options }: WhyOptions & ClientFlags, command: Command) => {
        const admin = await findAdmin(options, command);
        const response = await fetchJournal(group, { ...options, admin });
        if (json === true) io.out(formatJson(response));
        else if (response.entries.length > 0) io.out(formatJournal(response.entries, options.task));
        else io.err(`${noEntriesMessage(group, options)}\n`);
        if (json !== true && response.pruned !== undefined) io.err(formatPruned(response.pruned));
      },
    );
}

/** A subtopology id can be any string, so only the partition suffix is checked. */
function parseTaskId(text: string): string {
  if (!/^.+_\d+$/s.test(text))
    throw new InvalidArgumentError('Expected SUBTOPOLOGY_PARTITION, such as 0_2.');
  return text;
}

function noEntriesMessage(group: string, { task, member }: JournalFilter): string {
  const filters = [
    ...(task === undefined ? [] : [`task ${task}`]),
    ...(member === undefined ? [] : [`member "${member}"`]),
  ].join(' and ');
  return filters === ''
    ? `The journal of group "${group}" has no entries`
    : `The journal of group "${group}" has no entries about ${filters}`;
}

/**
 * Returns the admin address. Kafka metadata does not include it, so if only `--bootstrap` is given,
 * this tries the default admin port on that host and checks that both belong to the same server.
 */
async function findAdmin(
  { admin, bootstrap = [], security }: WhyOptions & ClientFlags,
  command: Command,
): Promise<HostPort> {
  const [first] = bootstrap;
  if (first === undefined) return admin;
  const address =
    command.getOptionValueSource('admin') === 'default' ? { ...admin, host: first.host } : admin;
  return withAdminClient({ bootstrap, admin: address, security }, async () => address);
}

/** Fetches a group's latest matching journal entries, oldest first. */
export async function fetchJournal(
  groupId: string,
  { admin, task, member, limit }: WhyOptions,
): Promise<JournalResponse> {
  const query = new URLSearchParams({ limit: String(limit) });
  if (task !== undefined) query.set('task', task);
  if (member !== undefined) query.set('member', member);
  const path = `/groups/${encodeURIComponent(groupId)}/journal?${query}`;
  const response = await fetchAdmin<JournalResponse>(admin, path);
  const word = task ?? member;
  if (word === undefined || response.filter !== undefined) return response;
  // An older server ignores `task` and `member`, so use its word search and filter the result here.
  const wordMatches = await fetchAdmin<JournalResponse>(
    admin,
    `${path}&${new URLSearchParams({ word })}`,
  );
  return {
    ...wordMatches,
    entries: searchJournal(wordMatches.entries, { task, member }, undefined),
  };
}

/** Formats each entry as a heading followed by its indented explanation. */
export function formatJournal(entries: readonly JournalEntry[], task?: string): string {
  return entries.map((entry) => formatEntry(entry, task)).join('');
}

/** Describes the event that caused an entry. */
function formatCause(cause: string, member: string | null): string {
  if (member === null) return cause === 'target ready' ? 'target assignment ready' : cause;
  if (cause === 'target ready') return `target assignment ready (triggered by ${member})`;
  if (cause === 'migration') return `removal of ${member} during a migration`;
  if (cause === 'session expired') return `session timeout of ${member}`;
  if (cause === 'process restarted') return `restart of ${member}`;
  if (cause === 'rebalance timed out') return `rebalance timeout of ${member}`;
  if (cause === 'join' || cause === 'leave') return `${cause} request from ${member}`;
  return `${cause} from ${member}`;
}

function formatEntry(entry: JournalEntry, task: string | undefined): string {
  const { atMs, cause, memberId, state, groupEpoch, assignmentEpoch, names, report } = entry;
  const member = names?.find((named) => named.memberId === memberId)?.name ?? memberId;
  const time = formatTime(atMs);
  const target = assignmentEpoch === groupEpoch ? '' : `, assignment epoch ${assignmentEpoch}`;
  const epochs =
    entry.protocol === 'classic'
      ? `classic generation ${groupEpoch}`
      : `group epoch ${groupEpoch}${target}`;
  const heading = `${time}  ${escapeLine(formatCause(cause, member))}: state ${state}, ${epochs}\n`;
  const quality =
    task === undefined && report !== undefined ? [`Quality: ${formatQuality(report.figures)}`] : [];
  const lines =
    task === undefined ? entryLines(entry) : taskHistory([entry], task).map(({ text }) => text);
  return heading + [...lines, ...quality].map((line) => `    ${escapeLine(line)}\n`).join('');
}

function formatPruned({ count, latestAtMs }: NonNullable<JournalResponse['pruned']>): string {
  const entries = count === 1 ? '1 entry was' : `${count} entries were`;
  return `The history up to ${formatTime(latestAtMs)} is incomplete: ${entries} pruned (journal.retention.ms, journal.max.bytes) or dropped under load.\n`;
}

function formatTime(atMs: number): string {
  return new Date(atMs).toISOString().replace('T', ' ').replace('Z', ' UTC');
}
