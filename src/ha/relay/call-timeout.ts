import { apis } from '../../wire/apis.ts';

/** Whether a response may take as long as a classic rebalance, which the members' settings limit. */
export function waitsForRebalance(apiKey: number): boolean {
  return apiKey === apis.JoinGroup.key || apiKey === apis.SyncGroup.key;
}

/** Returns the deadline of a call that carries a request. Pings detect a dead peer much sooner. */
export function callTimeoutMs(apiKey: number): number {
  const longestRebalanceTimeoutMs = 2 ** 31;
  return waitsForRebalance(apiKey) ? longestRebalanceTimeoutMs : 60_000;
}
