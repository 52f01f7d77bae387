import { toApplication } from '../../admin/api/applications.ts';
import type {
  ClassicGroupRow,
  Diagnosis,
  GroupRow,
  OverviewResponse,
} from '../../admin/api/types.ts';
import type { Lag } from '../../lag/types.ts';
import { escapeLine } from '../../lib/escape.ts';
import { formatAge } from '../../lib/format.ts';
import { CommandError } from '../command-io.ts';
import { type AdminEndpoint, fetchAdmin } from '../fetch-admin.ts';
import { formatTotal } from '../output/lag.ts';
import { fetchLag } from './lag.ts';

type Overview = { readonly overview: OverviewResponse | undefined; readonly lag: Lag | undefined };

/**
 * Fetches a group's diagnosis and lag. Each is undefined if its request fails, so that
 * `groups describe` still prints the group's state. A missed deadline rejects.
 */
export async function readOverview(admin: AdminEndpoint, groupId: string): Promise<Overview> {
  const path = `/api/group?group=${encodeURIComponent(groupId)}`;
  const [overview, lag] = await Promise.all([
    fetchAdmin<OverviewResponse>(admin, path).catch(ignoreFailure(admin)),
    readTotalLag(admin, groupId),
  ]);
  return { overview, lag };
}

/** Resolves to undefined if the request fails. A missed deadline rejects. */
export async function readTotalLag(
  admin: AdminEndpoint,
  groupId: string,
): Promise<Lag | undefined> {
  return (await fetchLag(admin, groupId, { limit: 1 }).catch(ignoreFailure(admin)))?.total;
}

function ignoreFailure({ deadline }: AdminEndpoint): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof CommandError) || deadline?.aborted) throw error;
  };
}

export function formatOverview({ overview, lag }: Overview): string {
  if (overview === undefined) return '';
  const { diagnosis, state, stateSinceMs, nowMs } = overview;
  const facts = [
    ...(stateSinceMs === null ? [] : [`${state} for ${formatAge(nowMs - stateSinceMs)}.`]),
    ...(lag === undefined ? [] : [formatTotal(lag)]),
  ];
  return (
    formatDiagnosis(overview, diagnosis) +
    (facts.length === 0 ? '' : `\n${escapeLine(facts.join(' '))}\n`)
  );
}

/** Formats the verdict, headline, findings and advice. The headline already states the first finding. */
export function formatDiagnosis(row: GroupRow | ClassicGroupRow, diagnosis: Diagnosis): string {
  const details = diagnosis.findings.flatMap(({ text, advice }, index) => [
    ...(index === 0 ? [] : [`Also: ${text}.`]),
    ...(advice === null ? [] : [`  ${advice}`]),
  ]);
  return `\n${[formatHeadline(row, diagnosis), ...details].map(escapeLine).join('\n')}\n`;
}

/** Begins the headline with the verdict instead of the state, which is Stable even in a stalled group. */
export function formatHeadline(row: GroupRow | ClassicGroupRow, { headline }: Diagnosis): string {
  const { verdict, summary } = toApplication({ ...row, headline });
  return `${verdict}: ${summary}`;
}
