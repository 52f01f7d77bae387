import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { JournalResponse } from '../../../src/admin/views.ts';
import type { LagResponse } from '../../../src/lag/types.ts';
import { fetchWithToken } from '../security/admin-token.ts';
import { waitFor } from '../wait-for.ts';

const POLL_INTERVAL_MS = 1_000;
const TIMEOUT_MS = 240_000;

/** Polls a route of the admin API until the response passes a check. Errors count as pending. */
export function waitForResponse<T>(
  description: string,
  url: string,
  accepts: (response: T) => boolean,
): Promise<T> {
  let body = '';
  const poll = async () => {
    // A starved server can close an idle connection just as the next poll reuses it.
    const response = await fetchWithToken(url, { headers: { connection: 'close' } });
    body = await response.text();
    if (!response.ok) return undefined;
    const parsed: T = JSON.parse(body);
    return accepts(parsed) && parsed;
  };
  return waitFor(`${description} at ${url}`, poll, {
    timeoutMs: TIMEOUT_MS,
    pause: () => sleep(POLL_INTERVAL_MS),
    details: () => body,
  });
}

/** Repeats the request, because a server that is too busy to read the journal in time answers 503. */
export async function readJournal(admin: string, groupId: string) {
  const url = `http://${admin}/groups/${groupId}/journal?limit=1000`;
  return (await waitForResponse<JournalResponse>('the journal', url, () => true)).entries;
}

/** Also checks that no response on the way has a negative figure. */
export function waitForLag(
  admin: string,
  groupId: string,
  description: string,
  accepts: (lag: LagResponse) => boolean,
): Promise<LagResponse> {
  const url = `http://${admin}/api/lag?group=${groupId}`;
  return waitForResponse<LagResponse>(description, url, (lag) => {
    expect(JSON.stringify(lag)).not.to.match(/":-\d/);
    return accepts(lag);
  });
}

/** Checks that neither the group nor any of its tasks has a lag, and that each has the reason. */
export function expectUnknownLag({ total, tasks }: LagResponse, reason: RegExp): void {
  for (const lag of [total, ...tasks]) {
    expect(lag).to.include({ records: null, behindMs: null, catchUpMs: null });
    expect(lag.unknownReason).to.match(reason);
  }
}
