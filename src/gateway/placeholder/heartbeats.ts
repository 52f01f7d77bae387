import type { Clock, Log } from '../../../actors/ports.ts';
import { backOffMs } from '../../../machines/lib/back-off.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { COORDINATOR_ERRORS, type UpstreamClient } from '../../upstream/client.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { type Joined, sendPlaceholderHeartbeat } from './requests.ts';

type HeartbeatDependencies = {
  readonly upstream: Pick<UpstreamClient, 'withCoordinator'>;
  readonly clock: Clock;
  readonly log: Log;
};

const HEARTBEATS_PER_SESSION = 10;
const INTERVAL_MAX_MS = 30_000;
const RETRY_FIRST_MS = 500;

/**
 * Sends heartbeats for a placeholder, the gateway's own member in an upstream group, until the
 * broker rejects one. Connection failures and coordinator errors are retried.
 *
 * @returns A function that stops the heartbeats.
 */
export function startHeartbeats(
  { upstream, clock, log }: HeartbeatDependencies,
  groupId: string,
  { identity, sessionTimeoutMs }: Joined,
  onRejected: (code: number) => void,
): () => void {
  const intervalMs = Math.min(sessionTimeoutMs / HEARTBEATS_PER_SESSION, INTERVAL_MAX_MS);
  const retryBackOff = { firstMs: RETRY_FIRST_MS, maxMs: intervalMs };
  let isStopped = false;
  let cancelTimer = schedule(intervalMs, 0);

  function schedule(delayMs: number, failures: number): () => void {
    return clock.after(delayMs, () => void send(failures));
  }

  async function send(failures: number): Promise<void> {
    const code = await upstream
      .withCoordinator(groupId, (broker) => sendPlaceholderHeartbeat(broker, groupId, identity))
      .catch((error: unknown) => {
        log.debug({ groupId, reason: errorMessage(error) }, 'Placeholder heartbeat failed');
        return ERROR_CODES.COORDINATOR_NOT_AVAILABLE;
      });
    if (isStopped) return;
    if (code === ERROR_CODES.NONE) cancelTimer = schedule(intervalMs, 0);
    else if (COORDINATOR_ERRORS.includes(code)) {
      cancelTimer = schedule(backOffMs(retryBackOff, failures), failures + 1);
    } else onRejected(code);
  }

  return () => {
    isStopped = true;
    cancelTimer();
  };
}
