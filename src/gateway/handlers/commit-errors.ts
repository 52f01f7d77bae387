import type { ErrorName } from '../../../machines/model/errors.ts';
import type { WireErrorName } from '../../wire/errors.ts';
import { errorCode } from '../../wire/errors.ts';

/** What an upstream's answer to a commit means for the placeholder. */
export type PlaceholderFault = 'lost' | 'fenced' | undefined;

/** Errors of upstream's that speak of the shadow group, which the member knows nothing of. */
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

/** Says what the placeholder has to do about an error that upstream answered to a commit in its name. */
export function placeholderFault(code: number): PlaceholderFault {
  if (code === errorCode('FENCED_INSTANCE_ID')) return 'fenced';
  return MEMBERSHIP_LOST_ERRORS.has(code) ? 'lost' : undefined;
}

/**
 * Turns upstream's error for a partition of a streams group into the one its client is told.
 *
 * What speaks of the shadow group becomes 14, which every client tries again; that another gateway owns the shard
 * becomes 16. TransactionAbortable (120) kills a stream thread, 22 makes it abort and go on. Everything else is
 * upstream's word about the topic, the offset or the producer and passes.
 *
 * @param isCurrentIdentity the identity that was sent has not been replaced meanwhile: only then does 82 mean a take-over.
 *
 * Source: wire.md 4.10 (error translation), 6.3.
 */
export function translateUpstreamError(code: number, isCurrentIdentity: boolean): number {
  if (code === errorCode('FENCED_INSTANCE_ID') && isCurrentIdentity) return errorCode('NOT_COORDINATOR');
  if (PLACEHOLDER_ERRORS.has(code)) return errorCode('COORDINATOR_LOAD_IN_PROGRESS');
  if (code === errorCode('TRANSACTION_ABORTABLE')) return errorCode('ILLEGAL_GENERATION');
  return code;
}

/** TxnOffsetCommit: versions from here on may answer 113 and 69. */
const TXN_NEW_ERRORS_SINCE = 6;

/**
 * Turns our own verdict on a commit into the one its client is told: never 22 to an OffsetCommit, and to an older
 * TxnOffsetCommit 22 in the place of 113 and 69; stream threads die of those.
 *
 * Source: wire.md 4.10, 6.3.
 */
export function translateValidationError(
  error: ErrorName,
  request: { readonly transactional: boolean; readonly apiVersion: number },
): WireErrorName {
  if (!request.transactional) {
    return error === 'ILLEGAL_GENERATION' ? 'STALE_MEMBER_EPOCH' : error;
  }
  const isNew = error === 'STALE_MEMBER_EPOCH' || error === 'GROUP_ID_NOT_FOUND';
  return isNew && request.apiVersion < TXN_NEW_ERRORS_SINCE ? 'ILLEGAL_GENERATION' : error;
}
