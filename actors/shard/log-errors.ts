import type { ErrorName } from '../../machines/model/errors.ts';
import { unreachable } from '../../machines/model/errors.ts';
import { LogError } from '../ports.ts';

/**
 * Maps a failed write to a retriable error for the client.
 *
 * The result is never UNKNOWN_SERVER_ERROR, even under the `kafka` compatibility profile. That
 * error is fatal to a Kafka Streams client, and a failed write is not the client's fault.
 */
export function toClientError(cause: unknown): ErrorName {
  if (!(cause instanceof LogError)) return 'COORDINATOR_NOT_AVAILABLE';
  switch (cause.error) {
    case 'NOT_ENOUGH_REPLICAS':
    case 'REQUEST_TIMED_OUT':
    case 'MESSAGE_TOO_LARGE':
    case 'UNKNOWN_SERVER_ERROR':
      return 'COORDINATOR_NOT_AVAILABLE';
    case 'NOT_LEADER_OR_FOLLOWER':
    case 'KAFKA_STORAGE_ERROR':
      return 'NOT_COORDINATOR';
    case 'NETWORK_EXCEPTION':
      return 'COORDINATOR_LOAD_IN_PROGRESS';
    default:
      return unreachable(cause.error);
  }
}
