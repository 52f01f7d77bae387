import { errorMessage } from '../../../machines/lib/error-message.ts';
import { groupTraitsByApiKey } from '../../server/api-traits.ts';
import type { IncomingRequest, MemberFields } from '../../server/dispatch.ts';
import { MalformedRequest } from '../../server/dispatch.ts';
import { isFlexibleApi } from '../../wire/apis.ts';
import { Reader } from '../../wire/reader.ts';

/**
 * Reads the leading fields of a request body without decoding the rest.
 *
 * @throws MalformedRequest if the fields cannot be read.
 */
export function readPrefix<T>(incoming: IncomingRequest, read: (reader: Reader) => T): T {
  try {
    return read(new Reader(incoming.frame, incoming.bodyOffset));
  } catch (error) {
    throw new MalformedRequest(errorMessage(error));
  }
}

/** Reads the group id of a request for one group. */
export function readGroupId(request: IncomingRequest): string {
  const { apiKey, apiVersion } = request;
  const isFlexible = isFlexibleApi(apiKey, apiVersion);
  return readPrefix(request, (reader) => {
    const readString = () => (isFlexible ? reader.compactStr() : reader.str());
    if (groupTraitsByApiKey(apiKey)?.groupIds === 'second field') readString();
    return readString();
  });
}

/** Reads the leading fields of a StreamsGroupHeartbeat, and caches them for the next layer. */
export function readMemberFields(request: IncomingRequest): MemberFields {
  request.memberFields ??= readPrefix(request, (reader) => ({
    groupId: reader.compactStr(),
    memberId: reader.compactStr(),
    memberEpoch: reader.i32(),
  }));
  return request.memberFields;
}
