import type { RequestInput, ResponseOf } from './apis.ts';
import { ERROR_CODES } from './errors.ts';

export const COORDINATOR_KEY_TYPES = { group: 0, transaction: 1, share: 2 } as const;
/** The first FindCoordinator version that accepts several keys (KIP-699). */
export const COORDINATOR_KEYS_SINCE = 4;

/** What to do if lookups keep failing with COORDINATOR_NOT_AVAILABLE, by key type. */
export const MISSING_COORDINATOR_ADVICE: Readonly<Record<number, string>> = {
  [COORDINATOR_KEY_TYPES.group]:
    'The brokers name no group coordinator. Check that their offsets.topic.replication.factor does not exceed the number of brokers, and that every partition of __consumer_offsets has a leader',
  [COORDINATOR_KEY_TYPES.transaction]:
    'The brokers name no transaction coordinator. Check that their transaction.state.log.replication.factor does not exceed the number of brokers, and that every partition of __transaction_state has a leader',
};

export type CoordinatorKind = keyof typeof COORDINATOR_KEY_TYPES;
export type CoordinatorResult = ResponseOf<'FindCoordinator'>['coordinators'][number];

/**
 * Looks up coordinators, with one request for all keys if the version allows it. The results are
 * returned with their error codes.
 *
 * @param send Sends a FindCoordinator request in `version`.
 */
export async function findCoordinators(
  kind: CoordinatorKind,
  keys: readonly string[],
  version: number,
  send: (body: RequestInput<'FindCoordinator'>) => Promise<ResponseOf<'FindCoordinator'>>,
): Promise<readonly CoordinatorResult[]> {
  const keyType = COORDINATOR_KEY_TYPES[kind];
  if (version >= COORDINATOR_KEYS_SINCE) {
    return (await send({ keyType, coordinatorKeys: keys })).coordinators;
  }
  return Promise.all(keys.map(async (key) => ({ ...(await send({ keyType, key })), key })));
}

/**
 * Returns the advice for the error code of a lookup, if there is any. It does not apply to other
 * requests: those have reached a coordinator, which returns the same code when it cannot write.
 */
export function lookupAdvice(kind: CoordinatorKind, errorCode: number): string | undefined {
  return errorCode === ERROR_CODES.COORDINATOR_NOT_AVAILABLE
    ? MISSING_COORDINATOR_ADVICE[COORDINATOR_KEY_TYPES[kind]]
    : undefined;
}
