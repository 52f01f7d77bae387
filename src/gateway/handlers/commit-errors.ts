/**
 * Translates offset errors into codes that a Kafka Streams client can recover from. The gateway
 * commits as its own upstream group member, the placeholder, so a broker's membership errors do not
 * concern the client. See docs/internals/gateway.md#placeholders.
 */

import type { ErrorName } from '../../../machines/model/errors.ts';
import type { WireErrorName } from '../../wire/errors.ts';
import { errorCode } from '../../wire/errors.ts';

/** `lost`: the placeholder must rejoin. `fenced`: another gateway has replaced it. */
export type PlaceholderFault = 'lost' | 'fenced' | undefined;

/** Upstream errors that concern the placeholder's membership rather than the client's. */
const PLACEHOLDER_ERRORS: ReadonlySet<number> = new Set([
  errorCode('ILLEGAL_GENERATION'),
  errorCode('UNKNOWN_MEMBER_ID'),
  errorCode('REBALANCE_IN_PROGRESS'),
  errorCode('GROUP_ID_NOT_FOUND'),
  errorCode('FENCED_INSTANCE_ID'),
  errorCode('NON_EMPTY_GROUP'),
  errorCode('STALE_MEMBER_EPOCH'),
  errorCode('UNKNOWN_SERVER_ERROR'),
]);
const MEMBERSHIP_LOST_ERRORS: ReadonlySet<number> = new Set([
  errorCode('ILLEGAL_GENERATION'),
  errorCode('UNKNOWN_MEMBER_ID'),
]);

/** Returns what an upstream commit error implies for the placeholder, if anything. */
export function placeholderFault(code: number): PlaceholderFault {
  if (code === errorCode('FENCED_INSTANCE_ID')) return 'fenced';
  return MEMBERSHIP_LOST_ERRORS.has(code) ? 'lost' : undefined;
}

/**
 * Translates an upstream offset error of a streams group into the error for the client.
 *
 * - A takeover by another gateway becomes NOT_COORDINATOR.
 * - Other placeholder errors become COORDINATOR_LOAD_IN_PROGRESS, which every client retries.
 * - TRANSACTION_ABORTABLE is fatal to a stream thread. It becomes ILLEGAL_GENERATION, which makes
 *   the thread abort its transaction and continue.
 * - Other errors, such as those about the topic, offset or producer, are unchanged.
 *
 * @param isCurrentIdentity Whether the placeholder still uses the identity that was sent. If not,
 *   FENCED_INSTANCE_ID may result from its own rejoin and does not indicate a takeover.
 */
export function translateUpstreamError(code: number, isCurrentIdentity: boolean): number {
  if (code === errorCode('FENCED_INSTANCE_ID') && isCurrentIdentity) {
    return errorCode('NOT_COORDINATOR');
  }
  if (PLACEHOLDER_ERRORS.has(code)) return errorCode('COORDINATOR_LOAD_IN_PROGRESS');
  if (code === errorCode('TRANSACTION_ABORTABLE')) return errorCode('ILLEGAL_GENERATION');
  return code;
}

/** The first TxnOffsetCommit version that allows STALE_MEMBER_EPOCH and GROUP_ID_NOT_FOUND. */
const TXN_NEW_ERRORS_SINCE = 6;

/**
 * Translates a local validation error into one that the client expects for this API and version. An
 * unexpected error is fatal to a stream thread.
 */
export function translateValidationError(
  error: ErrorName,
  request: { readonly transactional: boolean; readonly apiVersion: number },
): WireErrorName {
  // For OffsetCommit, the coordinator has already chosen the error by the member's protocol.
  if (!request.transactional) return error;
  const isNew = error === 'STALE_MEMBER_EPOCH' || error === 'GROUP_ID_NOT_FOUND';
  return isNew && request.apiVersion < TXN_NEW_ERRORS_SINCE ? 'ILLEGAL_GENERATION' : error;
}
