/** Faults in which Headgate half works, for the tests and the benchmark of direct mode. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { DirectApplication } from './direct-application.ts';
import type { MeteredGateway } from './metered-gateway.ts';

/** The flags of `headgate serve` for one standby of each task. */
export const ONE_STANDBY = ['--set', 'group.streams.num.standby.replicas=1'];
/** Members miss the shortest of these lives, and usually reach Headgate in the longest. */
const UPTIMES_MS = [300, 3_000, 0, 1_000];

/** Waits until these instances hold an identity, and their heartbeats have told Headgate so. */
export async function becomeBorrowers(
  app: DirectApplication,
  { meter }: MeteredGateway,
  ...names: readonly string[]
): Promise<void> {
  await app.borrows(...names);
  await Promise.all(names.map((name) => meter.nextHeartbeat(`${app.id}-${name}-`)));
}

export function hasStandbys(app: DirectApplication): Promise<unknown> {
  return app.group(
    'a task and a standby on each member',
    ({ state, members }) =>
      state === 'Stable' &&
      members.every(
        ({ assigned }) => assigned.active.length === 1 && assigned.standby.length === 1,
      ),
  );
}

/** Starts a Headgate that is down, and kills it soon after it is ready. */
export async function startAndCrash(gateway: MeteredGateway, round: number): Promise<void> {
  await gateway.start();
  await sleep(UPTIMES_MS[round % UPTIMES_MS.length]);
  await gateway.kill();
}

/** Restarts Headgate, which no client can reach until the meter is restored. */
export async function startWithoutService(gateway: MeteredGateway): Promise<void> {
  gateway.meter.cutOff('');
  await gateway.kill();
  await gateway.start();
}
