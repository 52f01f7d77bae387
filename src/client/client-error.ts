import { errorName, type WireErrorName } from '../wire/errors.ts';
import type * as api from './client-api.js';

export type ClientFailure = api.ClientError['failure'];

/** A failed request, with a one-line message for the user. */
export class ClientError extends Error implements api.ClientError {
  override readonly name = 'ClientError';
  readonly failure: ClientFailure;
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

const RETRIABLE_ERRORS: ReadonlySet<WireErrorName> = new Set([
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'NOT_COORDINATOR',
  'REQUEST_TIMED_OUT',
  // A commit can race with the heartbeat that advances the member epoch.
  'STALE_MEMBER_EPOCH',
]);

export function isRetriableCode(errorCode: number): boolean {
  return RETRIABLE_ERRORS.has(errorName(errorCode));
}

export function isRetriable({ failure, error, cause }: ClientError): boolean {
  if (error !== undefined) return RETRIABLE_ERRORS.has(error);
  // A broker that is shutting down can drop the connection during the handshake.
  if (failure === 'protocol') return cause instanceof ClientError && isRetriable(cause);
  return failure === 'unreachable' || failure === 'timeout' || failure === 'lost';
}

/** The ACL operations that a request needs. A broker's denial names only the type of the resource. */
export type Rights = { readonly group?: string; readonly topic?: string };

export const TO_DESCRIBE: Rights = { group: 'DESCRIBE', topic: 'DESCRIBE' };

/** Brokers usually send these errors without a message. */
const DEFAULT_REASONS: Partial<Record<string, string>> = {
  GROUP_AUTHORIZATION_FAILED: "access was denied. Check the user's ACLs on the group",
  TOPIC_AUTHORIZATION_FAILED: "access was denied. Check the user's ACLs on the topics",
  CLUSTER_AUTHORIZATION_FAILED: "access was denied. Check the user's ACLs on the cluster",
  COORDINATOR_LOAD_IN_PROGRESS:
    "the group's shard is not loaded. If this lasts, look for a load error in the server's log",
};

/**
 * Throws a {@link ClientError} if a response, or an entry in one, has an error.
 *
 * @param action Completes the message "Cannot ...".
 * @param rights Lets the message of a denial name the missing right.
 */
export function throwIfError(
  result: { readonly errorCode: number; readonly errorMessage?: string | null },
  action: string,
  rights: Rights = {},
): void {
  const error = errorName(result.errorCode);
  if (error === 'NONE') return;
  const missing = missingRight(error, rights);
  const given = result.errorMessage?.replace(/\.$/, '');
  const reason =
    missing === undefined
      ? result.errorMessage || DEFAULT_REASONS[error] || 'the broker sent no error message'
      : `${given || 'access was denied'}. The user needs ${missing}`;
  throw new ClientError('rejected', `Cannot ${action}: ${error}: ${reason}`, { error });
}

function missingRight(error: WireErrorName, { group, topic }: Rights): string | undefined {
  if (error === 'GROUP_AUTHORIZATION_FAILED') return group && `${group} on the group`;
  return error === 'TOPIC_AUTHORIZATION_FAILED' ? topic && `${topic} on each topic` : undefined;
}

export function firstEntry<T>(entries: readonly T[], api: string): T {
  const [first] = entries;
  if (first === undefined) {
    throw new ClientError('protocol', `Invalid ${api} response: it contains no results`);
  }
  return first;
}
