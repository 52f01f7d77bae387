import { errorMessage } from '../../machines/lib/error-message.ts';
import { type ApiName, apis, type RequestOf, type ResponseInput } from '../wire/apis.ts';
import { collectErrorCodes } from '../wire/collect-error-codes.ts';
import { encodeResponseFrame } from '../wire/headers.ts';
import { decodeWithinLimits } from './decode-within-limits.ts';
import { type Handler, type IncomingRequest, MalformedRequest } from './dispatch.ts';
import type { HandlerEntry } from './handler-table.ts';
import { RequestLimitError } from './request-limits.ts';

/**
 * Handles one API in terms of decoded messages.
 *
 * Fields that the request's version lacks have their defaults. The response must not set a field
 * that its version lacks, unless the field is ignorable.
 */
export type ApiHandler<N extends ApiName> = (
  request: RequestOf<N>,
  incoming: IncomingRequest,
) => ResponseInput<N> | Promise<ResponseInput<N>>;

export type ApiHandlers<Api extends ApiName> = { readonly [N in Api]: ApiHandler<N> };

/** Decodes the body of a request. Throws {@link MalformedRequest} or {@link RequestLimitError}. */
export function decodeBody<N extends ApiName>(name: N, incoming: IncomingRequest): RequestOf<N> {
  try {
    const { body, heapBytes } = decodeWithinLimits(name, incoming, incoming.limits);
    incoming.connection.reportHeapUse(heapBytes);
    return body;
  } catch (error) {
    if (error instanceof RequestLimitError) throw error;
    throw new MalformedRequest(errorMessage(error));
  }
}

/**
 * Encodes a response that Headgate produced and counts its error codes. Do not use it to re-encode
 * an upstream response, because the broker's errors would be counted as Headgate's.
 */
export function reply<N extends ApiName>(
  name: N,
  { apiVersion, correlationId, errorCounter }: IncomingRequest,
  body: ResponseInput<N>,
): Buffer {
  for (const code of collectErrorCodes(name, body)) errorCounter.recordError(name, code);
  return encodeResponseFrame(name, apiVersion, correlationId, body);
}

/** Wraps an {@link ApiHandler} in decoding and encoding, and returns its dispatch table entry. */
export function bindHandler<N extends ApiName>(name: N, handle: ApiHandler<N>): HandlerEntry {
  const handler: Handler = (incoming) => {
    const body = handle(decodeBody(name, incoming), incoming);
    if (!(body instanceof Promise)) return reply(name, incoming, body);
    return body.then((response) => reply(name, incoming, response));
  };
  return [apis[name].key, handler];
}

/** Applies {@link bindHandler} to handlers by name. */
export function bindHandlers<Api extends ApiName>(handlers: ApiHandlers<Api>): HandlerEntry[] {
  return (Object.keys(handlers) as Api[]).map((name) => bindHandler(name, handlers[name]));
}
