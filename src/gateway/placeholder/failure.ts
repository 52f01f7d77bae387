/** Classifies the errors of a placeholder, the gateway's own member in an upstream group. */

import { errorMessage } from '../../../machines/lib/error-message.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import { ERROR_CODES } from '../../wire/errors.ts';

/**
 * Why a placeholder could not join or leave.
 *
 * - `conflict`: a group of another type uses the id.
 * - `forbidden`: the cluster's ACLs deny the gateway access to the group.
 * - `incompatible`: the cluster's version or settings do not allow a placeholder.
 * - `unavailable`: the upstream coordinator is unreachable or returned another error.
 */
export type Failure = {
  readonly kind: 'conflict' | 'forbidden' | 'incompatible' | 'unavailable';
  readonly reason: string;
};

export const FENCED_TEXT = 'Another gateway has taken over this group';

/** Classifies an exception from one of the placeholder's requests. */
export function toFailure(groupId: string, error: unknown): Failure {
  const fault = error instanceof UpstreamError ? error.fault : undefined;
  const reason = errorMessage(error);
  if (fault === 'forbidden') {
    return { kind: fault, reason: `${reason}. Grant the gateway READ on group "${groupId}".` };
  }
  return { kind: fault === 'unsupported' ? 'incompatible' : 'unavailable', reason };
}

/** Returns the error code for a client whose group request failed upstream. Rethrows other errors. */
export function groupErrorCode(error: unknown): number {
  if (!(error instanceof UpstreamError)) throw error;
  return error.fault === 'forbidden'
    ? ERROR_CODES.GROUP_AUTHORIZATION_FAILED
    : ERROR_CODES.COORDINATOR_NOT_AVAILABLE;
}
