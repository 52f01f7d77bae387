import type { Log } from '../../actors/ports.ts';

/** Remembered clients; past this many nobody new is told of. */
const CLIENTS_MAX = 1_000;

/** Says something in the log once per client id, however often that client does the same. */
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
