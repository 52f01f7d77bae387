import type { ErrorName } from '../../../machines/model/errors.ts';
import type { HeartbeatResponse, StatusName } from '../../../machines/state/commands.ts';

type Fields = Readonly<Record<string, unknown>>;
type Body = Record<string, unknown>;

/** The error codes that occur in recorded traces. */
export const ERROR_CODES: Partial<Record<ErrorName, number>> = {
  UNKNOWN_SERVER_ERROR: -1,
  NONE: 0,
  COORDINATOR_NOT_AVAILABLE: 15,
  UNKNOWN_MEMBER_ID: 25,
  INVALID_REQUEST: 42,
  GROUP_ID_NOT_FOUND: 69,
  GROUP_MAX_SIZE_REACHED: 81,
  FENCED_INSTANCE_ID: 82,
  FENCED_MEMBER_EPOCH: 110,
  UNRELEASED_INSTANCE_ID: 111,
  STREAMS_INVALID_TOPOLOGY: 130,
};
/** Deliberately duplicates the production table, so that a wrong code there fails a test. */
export const STATUS_CODES: Readonly<Record<StatusName, number>> = {
  STALE_TOPOLOGY: 0,
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
  MISSING_CLIENT_TAGS: 6,
};

/** Converts the offsets in a recorded list to bigints. Returns null if the list is absent. */
export function parseOffsets(list: unknown): unknown {
  if (!Array.isArray(list)) return list ?? null;
  return list.map((entry: Fields) => ({
    ...entry,
    offset: BigInt(String(entry['offset']).replace('long:', '')),
  }));
}

/** Converts a response to the wire field names of the given API version. */
export function toWireResponse(response: HeartbeatResponse, version: number): Body {
  const { error, statuses, acceptableRecoveryLag, topologyDescriptionRequired, ...rest } = response;
  const errorCode = ERROR_CODES[error];
  if (errorCode === undefined) throw new Error(`No code known for ${error}`);
  const byVersion =
    version >= 1
      ? { acceptableRecoveryLag, topologyDescriptionRequired }
      : { acceptableRecoveryLagLegacy: 0 };
  const status = statuses.map(({ status: name, detail }) => ({
    statusCode: STATUS_CODES[name],
    statusDetail: detail,
  }));
  return toJsonValue({ ...rest, ...byVersion, errorCode, status }) as Body;
}

/** Converts a value to JSON data. A bigint outside the safe integer range becomes `long:<n>`. */
export function toJsonValue(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value, (_, field) => {
      if (typeof field !== 'bigint') return field;
      const small = Number(field);
      return Number.isSafeInteger(small) ? small : `long:${field}`;
    }),
  );
}
