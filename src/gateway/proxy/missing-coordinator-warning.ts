import type { Clock, Log } from '../../../actors/ports.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { MISSING_COORDINATOR_ADVICE } from '../../wire/find-coordinators.ts';

/**
 * The warning is logged once lookups have failed for this long. A shorter failure is normal while a
 * new cluster creates the coordinator's topic.
 */
const WARN_AFTER_MS = 15_000;
/** Clients retry about once a second, so errors that are further apart than this are unrelated. */
const GAP_MAX_MS = 10_000;

type LookupObserver = (keyType: number, key: string, errorCode: number) => void;

/**
 * Returns an observer of FindCoordinator results that warns of a lasting COORDINATOR_NOT_AVAILABLE,
 * which clients retry silently. It follows one failing key of each type. Results for other keys
 * prove nothing about that key, because their coordinator may be another broker.
 */
export function missingCoordinatorWarning(log: Log, clock: Clock): LookupObserver {
  const warnings = rateLimitedWarnings(log, clock);
  const outages = new Map<number, { key: string; sinceMs: number; lastMs: number }>();
  return (keyType, key, errorCode) => {
    const text = MISSING_COORDINATOR_ADVICE[keyType];
    const nowMs = clock.monotonicMs();
    const last = outages.get(keyType);
    const outage = last && nowMs - last.lastMs <= GAP_MAX_MS ? last : { key, sinceMs: nowMs };
    if (text === undefined || outage.key !== key) return;
    if (errorCode === ERROR_CODES.NONE) outages.delete(keyType);
    if (errorCode !== ERROR_CODES.COORDINATOR_NOT_AVAILABLE) return;
    outages.set(keyType, { ...outage, lastMs: nowMs });
    if (nowMs - outage.sinceMs >= WARN_AFTER_MS) warnings.warn({ key }, text);
  };
}
