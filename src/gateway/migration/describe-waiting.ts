import type { Handler } from '../../server/dispatch.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { encodeResponseFrame } from '../../wire/headers.ts';
import { responseBody } from '../proxy/local-response.ts';
import type { MigrationAdmin } from './status.ts';

/**
 * Wraps the StreamsGroupDescribe handler. A group whose takeover is blocked is not a streams group
 * yet, so the reason is added to its GROUP_ID_NOT_FOUND, which only an authorized client gets.
 */
export function describeWaiting(describe: Handler, migrations: MigrationAdmin): Handler {
  return async (request) => {
    const result = await describe(request);
    if (typeof result === 'string' || migrations.waitingGroupIds().length === 0) return result;
    const response = responseBody('StreamsGroupDescribe', request, result);
    const groups = response.groups.map((group) => {
      if (group.errorCode !== ERROR_CODES.GROUP_ID_NOT_FOUND) return group;
      return {
        ...group,
        errorMessage: migrations.waitingMessage(group.groupId) ?? group.errorMessage,
      };
    });
    const { apiVersion, correlationId } = request;
    return encodeResponseFrame('StreamsGroupDescribe', apiVersion, correlationId, {
      ...response,
      groups,
    });
  };
}
