import type { Clock, Log } from '../../../actors/ports.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { COORDINATOR_KEY_TYPES } from '../../wire/find-coordinators.ts';

/**
 * The warning is logged once lookups have failed for this long. A shorter failure is normal while a
 * new cluster creates the coordinator's topic.
 */
const WARN_AFTER_MS = 15_000;
/** Clients retry about once a second, so errors that are further apart than this are unrelated. */
const GAP_MAX_MS = 10_000;
const WARNINGS: Readonly<Record<number, string>> = {
  [COORDINATOR_KEY_TYPES.group]:
    'The brokers name no group coordinator. Check that their offsets.topic.replication.factor does not exceed the number of brokers, and that every partition of __consumer_offsets has a leader',
  [COORDINATOR_KEY_TYPES.transaction]:
    'The brokers name no transaction coordinator. Check that their transaction.state.log.replication.factor does not exceed the number of brokers, and that every partition of __transaction_state has a leader',
};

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
    const text = WARNINGS[keyType];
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
