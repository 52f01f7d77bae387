import type { RequestInput, ResponseOf } from './apis.ts';

export const COORDINATOR_KEY_TYPES = { group: 0, transaction: 1, share: 2 } as const;
/** The first FindCoordinator version that accepts several keys (KIP-699). */
export const COORDINATOR_KEYS_SINCE = 4;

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
