import type { WireErrorName } from '../wire/errors.ts';

/** Why a client request failed. */
export type ClientFailure =
  /** The connection could not be established. */
  | 'unreachable'
  /** The response did not arrive in time. */
  | 'timeout'
  /** The connection closed before the response arrived. */
  | 'lost'
  /** The peer sent an invalid response or supports no common API version. */
  | 'protocol'
  /** The broker returned an error, or too many requests are in flight. */
  | 'rejected';

/** A failed request, with a one-line message for the user. */
export class ClientError extends Error {
  override readonly name = 'ClientError';
  readonly failure: ClientFailure;
  /** The broker's error, if it returned one. */
  readonly error: WireErrorName | undefined;

  constructor(
    failure: ClientFailure,
    message: string,
    options: { readonly cause?: unknown; readonly error?: WireErrorName } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.failure = failure;
    this.error = options.error;
  }
}
