import type { Clock } from '../../../../actors/ports.ts';
import type { ReloadingFiles } from '../../../security/reloading-files.ts';
import type { AuthenticationGate } from '../listener/authentication-gate.ts';
import { principalOf, type Users } from './users-file.ts';

/**
 * How long the users file must stay unchanged before a missing user counts as removed. A file that
 * a script is still writing is valid whenever it ends with a line, and also while it is empty.
 */
const REMOVAL_DELAY_MS = 5_000;

/**
 * Closes the connections of the users that a reloaded file lacks. Nobody is disconnected while the
 * file is missing or invalid, because the version in use may be the first part of that file.
 *
 * @returns A function that cancels a pending disconnection.
 */
export function disconnectRemovedUsers(
  users: ReloadingFiles<Users>,
  gate: AuthenticationGate,
  clock: Clock,
): () => void {
  let cancel = () => {};
  function schedule(): void {
    cancel();
    cancel = clock.after(REMOVAL_DELAY_MS, () => {
      if (users.isStale) return;
      // A file that keeps changing is not loaded, so the version in use may be its empty start.
      if (users.hasPendingChange()) return schedule();
      const principals = new Set(Array.from(users.current.keys(), principalOf));
      const detail = 'The user was removed from the users file, so its connection is closed.';
      gate.endSessions((principal) => !principals.has(principal), detail);
    });
  }
  // A file that becomes valid again is a change too, because each load returns a new map.
  users.onChange(schedule);
  return () => cancel();
}
