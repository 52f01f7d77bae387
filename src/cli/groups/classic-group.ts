/** What `groups describe` and `groups members` show of a classic group that the gateway observes. */

import { toApplication } from '../../admin/api/applications.ts';
import type { ClassicGroupResponse } from '../../admin/api/types.ts';
import type { Lag } from '../../lag/types.ts';
import { escapeLine } from '../../lib/escape.ts';
import { formatCount, hostAddress } from '../../lib/format.ts';
import { type AdminEndpoint, requestAdmin } from '../fetch-admin.ts';
import { formatTime } from '../output/journal.ts';
import { formatTotal } from '../output/lag.ts';
import { formatTable } from '../output/table.ts';
import { formatDiagnosis } from './diagnosis.ts';

const UNOWNED_SHOWN_MAX = 20;

/** Resolves to undefined unless the server observes a classic group with this id. */
export async function fetchClassicGroup(
  admin: AdminEndpoint,
  groupId: string,
): Promise<ClassicGroupResponse | undefined> {
  const path = `/api/classic-group?group=${encodeURIComponent(groupId)}`;
  const { status, body } = await requestAdmin(admin, path);
  return status === 200 ? (body as ClassicGroupResponse | undefined) : undefined;
}

export function formatClassicGroup(group: ClassicGroupResponse, lag: Lag | undefined): string {
  const { groupId, state, generation, processes, members, diagnosis } = group;
  const { migrationNotice, unownedTasks, probingAtMs } = group;
  const counts = [generation, processes, members, toApplication(group).tasks];
  const unowned = unownedTasks.slice(0, UNOWNED_SHOWN_MAX).join(' ');
  const notes = [
    migrationNotice,
    unownedTasks.length > 0 &&
      `${formatCount(unownedTasks.length, 'task')} without an owner: ${unowned}${unownedTasks.length > UNOWNED_SHOWN_MAX ? ' ...' : ''}`,
    probingAtMs !== null && `The next probing rebalance is due at ${formatTime(probingAtMs)}.`,
    lag && formatTotal(lag),
  ].filter((note) => typeof note === 'string');
  return [
    formatTable(
      ['GROUP', 'TYPE', 'STATE', 'GENERATION', 'PROCESSES', 'MEMBERS', 'TASKS'],
      [[groupId, 'classic', state, ...counts.map(String)]],
    ),
    formatDiagnosis(group, diagnosis),
    notes.length === 0 ? '' : `\n${notes.map(escapeLine).join('\n')}\n`,
    members === 0 ? '' : `\n${formatClassicMembers(group)}`,
  ].join('');
}

export function formatClassicMembers({ assignment }: ClassicGroupResponse): string {
  const rows = assignment
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en-US', { numeric: true }))
    .map(({ memberId, name, clientHost, clientId, processId, seenAtMs, active, standby }) => [
      memberId,
      name,
      hostAddress(clientHost) || '-',
      clientId,
      processId,
      seenAtMs === null ? 'not seen by the gateway' : formatTime(seenAtMs),
      active.join(' ') || '-',
      standby.join(' ') || '-',
    ]);
  return formatTable(
    ['MEMBER', 'NAME', 'HOST', 'CLIENT', 'PROCESS', 'LAST-REQUEST', 'ACTIVE', 'STANDBY-OR-WARM-UP'],
    rows,
  );
}
