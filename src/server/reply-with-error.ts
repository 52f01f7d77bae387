import { apis } from '../wire/apis.ts';
import { errorResponse } from '../wire/error-response.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { OFFSET_FETCH_GROUP_ERROR_SINCE } from '../wire/messages/offset-fetch.ts';
import { decodeBody, reply } from './api-handler.ts';
import { type GroupApi, groupTraitsOf } from './api-traits.ts';
import type { HandlerResult, IncomingRequest } from './dispatch.ts';

/** Fails a whole request. A version that is too old to encode closes the connection instead. */
export function replyWithError<N extends GroupApi>(
  api: N,
  request: IncomingRequest,
  errorCode: number,
  errorMessage: string | null = null,
): HandlerResult {
  const { apiVersion } = request;
  if (apiVersion < apis[api].minVersion) return 'close';
  const body = () => decodeBody(api, request);
  return reply(api, request, errorResponse(api, { apiVersion, body }, { errorCode, errorMessage }));
}

/** Makes the client retry a request without giving up its tasks. */
export function retryLater(
  api: GroupApi,
  request: IncomingRequest,
  errorMessage: string | null = null,
): HandlerResult {
  const { retriableError } = groupTraitsOf(api);
  if (retriableError === 'close') return 'close';
  // Old clients can mistake a partition's error for a missing offset.
  if (api === 'OffsetFetch' && request.apiVersion < OFFSET_FETCH_GROUP_ERROR_SINCE) return 'close';
  return replyWithError(api, request, ERROR_CODES[retriableError], errorMessage);
}
