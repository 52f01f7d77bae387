import { setTimeout as sleep } from 'node:timers/promises';
import type { DirectApplication } from '../../../test/support/direct/direct-application.ts';
import { formatNumber } from '../../lib/output.ts';

/** This covers the return of Headgate, and the replacement of the identity that follows it. */
const RECOVERY_MS = 20_000;

/** Prints the longest pause in the output of these partitions, by default all, during a fault. */
export async function measurePause(
  name: string,
  app: DirectApplication,
  fault: () => Promise<unknown>,
  {
    partitions,
    targetMs,
  }: { readonly partitions?: readonly number[]; readonly targetMs?: number } = {},
): Promise<void> {
  const since = Date.now();
  await fault();
  await sleep(RECOVERY_MS);
  await app.progresses();
  const pauseMs = Math.max(...(await app.gaps(since - 1_000, partitions)).map(({ ms }) => ms));
  const target = targetMs === undefined ? '' : ` (target ${targetMs / 1000} s)`;
  console.log(`Longest pause, ${name}: ${formatNumber(pauseMs / 1000, 1)} s${target}`);
}

/** Returns a fault that lasts for this long once it has begun. */
export function outage(begin: () => unknown, end: () => unknown, durationMs: number) {
  return async (): Promise<void> => {
    await begin();
    await sleep(durationMs);
    await end();
  };
}
