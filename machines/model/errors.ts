/** The protocol errors that the coordinator returns. Their codes are in `src/wire/errors.ts`. */
export type ErrorName =
  | 'NONE'
  | 'UNKNOWN_SERVER_ERROR'
  | 'UNKNOWN_TOPIC_OR_PARTITION'
  | 'REQUEST_TIMED_OUT'
  | 'MESSAGE_TOO_LARGE'
  | 'OFFSET_METADATA_TOO_LARGE'
  | 'COORDINATOR_LOAD_IN_PROGRESS'
  | 'COORDINATOR_NOT_AVAILABLE'
  | 'NOT_COORDINATOR'
  | 'ILLEGAL_GENERATION'
  | 'INCONSISTENT_GROUP_PROTOCOL'
  | 'INVALID_GROUP_ID'
  | 'UNKNOWN_MEMBER_ID'
  | 'INVALID_SESSION_TIMEOUT'
  | 'REBALANCE_IN_PROGRESS'
  | 'TOPIC_AUTHORIZATION_FAILED'
  | 'GROUP_AUTHORIZATION_FAILED'
  | 'CLUSTER_AUTHORIZATION_FAILED'
  | 'UNSUPPORTED_VERSION'
  | 'INVALID_CONFIG'
  | 'INVALID_REQUEST'
  | 'NON_EMPTY_GROUP'
  | 'GROUP_ID_NOT_FOUND'
  | 'GROUP_MAX_SIZE_REACHED'
  | 'FENCED_INSTANCE_ID'
  | 'GROUP_SUBSCRIBED_TO_TOPIC'
  | 'UNSTABLE_OFFSET_COMMIT'
  | 'UNKNOWN_TOPIC_ID'
  | 'FENCED_MEMBER_EPOCH'
  | 'UNRELEASED_INSTANCE_ID'
  | 'STALE_MEMBER_EPOCH'
  | 'INVALID_REGULAR_EXPRESSION'
  | 'STREAMS_INVALID_TOPOLOGY'
  | 'STREAMS_INVALID_TOPOLOGY_EPOCH'
  | 'STREAMS_TOPOLOGY_FENCED'
  | 'GROUP_DELETION_FAILED'
  | 'STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED';

/**
 * An expected rejection of a request. Decisions throw it, and the shard actor turns it into an
 * error response. The group is left unchanged.
 */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly error: ErrorName;
  /** The error message for the response, or null if the response has none. */
  readonly text: string | null;

  constructor(error: ErrorName, text: string | null) {
    super(text ?? error);
    this.error = error;
    this.text = text;
  }
}

/** Asserts an internal invariant. A violation rolls back the batch with a retriable error. */
export function invariant(condition: boolean, rule: string): asserts condition {
  if (!condition) throw new Error(`Invariant violated: ${rule}`);
}

/** Exhaustiveness check: a call fails to compile if a member of the union is unhandled. */
export function unreachable(value: never): never {
  throw new Error(`Unhandled case: ${JSON.stringify(value)}`);
}
