import type { Log } from '../../actors/ports.ts';

/** Bounds memory use. Once this many client ids are remembered, new ones are not logged. */
const CLIENTS_MAX = 1_000;

/** Returns a function that logs `text` at most once per client id. */
export function logOncePerClient(
  log: Log,
  text: string,
): (clientId: string, groupId: string) => void {
  const loggedClientIds = new Set<string>();
  return (clientId, groupId) => {
    if (loggedClientIds.has(clientId) || loggedClientIds.size >= CLIENTS_MAX) return;
    loggedClientIds.add(clientId);
    log.info({ clientId, groupId }, text);
  };
}
