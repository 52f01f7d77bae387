import type { Diagnosis, OverviewResponse } from '../../admin/api/types.ts';
import { escapeLine } from '../../lib/escape.ts';
import type { HostPort } from '../../lib/host-port.ts';
import { CommandError } from '../command-io.ts';
import { fetchAdmin } from '../fetch-admin.ts';

/**
 * Fetches the server's diagnosis of a group's health. Resolves to undefined if the request fails,
 * so that `groups describe` also works with older servers that lack this route.
 */
export async function fetchDiagnosis(
  admin: HostPort,
  groupId: string,
): Promise<Diagnosis | undefined> {
  try {
    const path = `/api/group?group=${encodeURIComponent(groupId)}`;
    return (await fetchAdmin<OverviewResponse>(admin, path)).diagnosis;
  } catch (error) {
    if (error instanceof CommandError) return undefined;
    throw error;
  }
}

/** Formats the headline, findings and advice. The headline already states the first finding. */
export function formatDiagnosis({ headline, findings }: Diagnosis): string {
  const details = findings.flatMap(({ text, advice }, index) => [
    ...(index === 0 ? [] : [`Also: ${text}.`]),
    ...(advice === null ? [] : [`  ${advice}`]),
  ]);
  return `\n${[headline, ...details].map(escapeLine).join('\n')}\n`;
}
