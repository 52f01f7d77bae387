import type { Clock } from '../../actors/ports.ts';
import type { Outage } from '../admin/dependencies.ts';
import type { Gateway } from '../gateway/gateway.ts';

const CHECK_INTERVAL_MS = 1_000;

/** Remembers when and why the latest outage began, so that older faults are not blamed on it. */
export function watchOutages(
  gateway: Pick<Gateway, 'msSinceAllBrokersDown' | 'isLockedOut'>,
  clock: Pick<Clock, 'monotonicMs' | 'after'>,
): { readonly latest: () => Outage; close(): void } {
  let beganAtMs = Number.NEGATIVE_INFINITY;
  let wasDown = false;
  let isLockedOut = false;
  const latest = (): Outage => {
    const endedMsAgo = gateway.msSinceAllBrokersDown();
    const isDown = endedMsAgo === 0;
    if (isDown && !wasDown) beganAtMs = clock.monotonicMs();
    if (isDown) isLockedOut = gateway.isLockedOut();
    wasDown = isDown;
    return { beganMsAgo: clock.monotonicMs() - beganAtMs, endedMsAgo, isLockedOut };
  };
  const check = (): void => {
    latest();
    cancel = clock.after(CHECK_INTERVAL_MS, check);
  };
  let cancel = clock.after(CHECK_INTERVAL_MS, check);
  return { latest, close: () => cancel() };
}
