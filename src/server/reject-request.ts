import { apiByKey, apis } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { encodeResponseFrame } from '../wire/headers.ts';
import { type Fields, hasField } from '../wire/schema.ts';
import type { HandlerResult, IncomingRequest } from './dispatch.ts';

/**
 * Rejects a whole request with INVALID_REQUEST, without reading its body. The error goes at the top
 * level of the response, or else in a single unnamed result. If the response has no place for a
 * message, the connection is closed, because a client could mistake an empty result for success.
 */
export function rejectRequest(request: IncomingRequest, errorMessage: string): HandlerResult {
  const { apiKey, apiVersion, correlationId, errorCounter } = request;
  const name = apiByKey(apiKey)?.name;
  if (name === undefined) return 'close';
  const error = { errorCode: ERROR_CODES.INVALID_REQUEST, errorMessage };
  const body = placeError(apis[name].response?.fields ?? {}, apiVersion, error);
  if (body === undefined) return 'close';
  errorCounter.recordError(name, error.errorCode);
  return encodeResponseFrame(name, apiVersion, correlationId, body);
}

function placeError(fields: Fields, version: number, error: object): object | undefined {
  const present = Object.entries(fields).filter(([, field]) => hasField(field, version));
  if (present.some(([key]) => key === 'errorMessage')) return error;
  for (const [key, { type }] of present) {
    if (type.kind !== 'array' || type.item.type.kind !== 'struct') continue;
    const result = placeError(type.item.type.fields, version, error);
    if (result !== undefined) return { [key]: [result] };
  }
  return undefined;
}
