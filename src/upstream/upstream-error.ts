import { ERROR_CODES, errorCode, errorName } from '../wire/errors.ts';

/**
 * Why an upstream operation failed.
 *
 * - `unreachable`: the connection attempt or handshake failed.
 * - `lost`: the connection closed.
 * - `timeout`: the broker did not respond in time, and the connection was closed.
 * - `unsupported`: there is no common API version.
 * - `full`: too many requests are in flight.
 * - `forbidden`: the cluster's ACLs deny Headgate the operation.
 * - `rejected`: the broker returned an error, or its response could not be used.
 */
export type UpstreamFault =
  'unreachable' | 'lost' | 'timeout' | 'unsupported' | 'full' | 'forbidden' | 'rejected';

/** A failed upstream operation. After `lost` or `timeout`, the request may have been executed. */
export class UpstreamError extends Error {
  override readonly name = 'UpstreamError';
  readonly fault: UpstreamFault;
  constructor(fault: UpstreamFault, message: string, options?: { cause: unknown }) {
    super(message, options);
    this.fault = fault;
  }
}

/**
 * A `catch` callback that swallows only `unreachable`. In that case the request was never sent, so
 * the caller can safely return a retriable error.
 */
export function undefinedIfUnreachable(error: unknown): undefined {
  if (error instanceof UpstreamError && error.fault === 'unreachable') return undefined;
  throw error;
}

/** Converts an error code in a broker's response to an exception. */
export function rejection(api: string, code: number): UpstreamError {
  return new UpstreamError(
    code === ERROR_CODES.GROUP_AUTHORIZATION_FAILED ? 'forbidden' : 'rejected',
    `The upstream broker rejected ${api} with ${formatErrorCode(code)}`,
  );
}

/** Formats an error code by name, or by number if Headgate does not know it. */
export function formatErrorCode(code: number): string {
  const name = errorName(code);
  return errorCode(name) === code ? name : `error code ${code}`;
}
