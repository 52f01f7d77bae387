import { decodeWithinLimits } from '../../server/decode-within-limits.ts';
import type { Handler } from '../../server/dispatch.ts';
import { type Authorizer, isChecked } from '../../server/security/authorizer.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { encodeResponseFrame } from '../../wire/headers.ts';
import { responseBody } from '../proxy/local-response.ts';
import type { MigrationAdmin } from './status.ts';

const BLOCKED =
  'The migration from the classic protocol is blocked. "headgate groups migration" shows why.';

/**
 * Wraps the StreamsGroupDescribe handler. The GROUP_ID_NOT_FOUND of a classic group, which only an
 * authorized client gets, says what blocks its takeover or which commands show the group.
 */
export function describeWaiting(
  describe: Handler,
  migrations: Pick<MigrationAdmin, 'waitingMessage' | 'notFoundMessage'>,
  authorizer: Authorizer,
): Handler {
  return async (request) => {
    const result = await describe(request);
    if (typeof result === 'string') return result;
    const { groupIds } = decodeWithinLimits('StreamsGroupDescribe', request, request.limits).body;
    // A blocker can name topics that the client may not describe.
    const hidesBlockers = isChecked(authorizer, request.connection);
    const messageFor = (groupId: string): string | undefined =>
      hidesBlockers && migrations.waitingMessage(groupId) !== undefined
        ? BLOCKED
        : migrations.notFoundMessage(groupId);
    const messages = new Map(Array.from(new Set(groupIds), (id) => [id, messageFor(id)]));
    if ([...messages.values()].every((message) => message === undefined)) return result;
    const response = responseBody('StreamsGroupDescribe', request, result);
    const groups = response.groups.map((group) => {
      if (group.errorCode !== ERROR_CODES.GROUP_ID_NOT_FOUND) return group;
      return {
        ...group,
        errorMessage: messages.get(group.groupId) ?? group.errorMessage,
      };
    });
    const { apiVersion, correlationId } = request;
    return encodeResponseFrame('StreamsGroupDescribe', apiVersion, correlationId, {
      ...response,
      groups,
    });
  };
}
