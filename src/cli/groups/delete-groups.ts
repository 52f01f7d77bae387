/** The `groups delete` command. */

import type { AdminClient, CommittedOffset, DeletedGroup } from '../../client/admin.ts';
import { ClientError } from '../../client/client-error.ts';
import { comparePartitions } from '../../client/partitions.ts';
import { escapeLine } from '../../lib/escape.ts';
import { formatCount } from '../../lib/format.ts';
import { CommandError, type CommandIo } from '../command-io.ts';
import { formatJson, formatTable } from '../output/table.ts';
import type { OutputOptions } from './groups.ts';
import { formatOffsetRows } from './offsets-file.ts';
import { printOffsets } from './print-offsets.ts';

/**
 * Prints the offsets of all groups, and then deletes each group independently. A group stays if its
 * offsets could not be read because of a fault. Fails afterwards if any group stays.
 */
export async function deleteGroups(
  client: AdminClient,
  groupIds: readonly string[],
  { json, io }: OutputOptions,
): Promise<void> {
  const copies = await Promise.all(
    groupIds.map((groupId) =>
      readableOffsets(client, groupId, io).then(
        (offsets) => ({ groupId, offsets }),
        (error: unknown) => failure(groupId, error),
      ),
    ),
  );
  const text = copies.map((copy) => ('offsets' in copy ? formatCopy(copy) : '')).join('');
  await printOffsets(io, text, { isExport: json, stream: json ? 'err' : 'out' });
  const results = await Promise.all(
    copies.map((copy) =>
      'offsets' in copy
        ? client.deleteGroup(copy.groupId).catch((error: unknown) => failure(copy.groupId, error))
        : copy,
    ),
  );
  if (json) io.out(formatJson(results));
  else {
    const rows = results.map(({ groupId, error, message }) => [
      groupId,
      error === 'NONE' ? 'deleted' : `${error}: ${message || describeDeleteError(error)}`,
    ]);
    io.out(formatTable(['GROUP', 'RESULT'], rows));
  }
  const failed = results.filter(({ error }) => error !== 'NONE').length;
  if (failed > 0)
    throw new CommandError(`Failed to delete ${failed} of ${formatCount(results.length, 'group')}`);
}

/** A deletion needs no right to read offsets. Brokers omit the topics that the user may not describe. */
async function readableOffsets(
  client: AdminClient,
  groupId: string,
  io: CommandIo,
): Promise<readonly CommittedOffset[]> {
  try {
    return await client.committedOffsets(groupId);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.error?.endsWith('_AUTHORIZATION_FAILED'))
      io.err(`Warning: ${escapeLine(error.message)}\n`);
    else if (error.error !== 'GROUP_ID_NOT_FOUND') throw error;
    return [];
  }
}

function formatCopy(copy: { groupId: string; offsets: readonly CommittedOffset[] }): string {
  if (copy.offsets.length === 0) return '';
  const name = escapeLine(JSON.stringify(copy.groupId));
  const rows = formatOffsetRows(copy.offsets.toSorted(comparePartitions));
  return `# Offsets of group ${name} for reset-offsets --from-file\n${rows}\n`;
}

function failure(groupId: string, error: unknown): DeletedGroup {
  if (!(error instanceof ClientError)) throw error;
  return { groupId, error: error.error ?? 'UNKNOWN_SERVER_ERROR', message: error.message };
}

function describeDeleteError(error: string): string {
  if (error === 'NON_EMPTY_GROUP') return 'the group still has members';
  if (error === 'GROUP_AUTHORIZATION_FAILED') return 'the user needs DELETE on the group';
  return error === 'GROUP_ID_NOT_FOUND'
    ? 'the group does not exist'
    : 'no error message from the broker';
}
