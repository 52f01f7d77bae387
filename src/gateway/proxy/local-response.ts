import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import { decodeUpstreamResponse } from '../../upstream/decode-response.ts';
import type { ApiName, RequestInput, ResponseOf } from '../../wire/apis.ts';
import { decodeRequestHeader, encodeRequestFrame } from '../../wire/headers.ts';
import {
  decodeWithoutEndpoints,
  type HeartbeatWithoutEndpoints,
} from '../../wire/heartbeat-response.ts';

const LENGTH_BYTES = 4;

/**
 * Calls a local handler as if the client had sent `body`, and decodes the response.
 *
 * @throws Error if the handler returns no response.
 */
export async function respondLocally<N extends ApiName>(
  handler: Handler,
  name: N,
  request: IncomingRequest,
  body: RequestInput<N>,
): Promise<ResponseOf<N>> {
  return responseBody(name, request, await handler(withBody(name, request, body)));
}

/** Returns a copy of a request with another body. */
export function withBody<N extends ApiName>(
  name: N,
  request: IncomingRequest,
  body: RequestInput<N>,
): IncomingRequest {
  const { apiVersion, correlationId, clientId } = request;
  const framed = encodeRequestFrame(name, apiVersion, { correlationId, clientId }, body);
  const frame = framed.subarray(LENGTH_BYTES);
  const { bodyOffset } = decodeRequestHeader(frame);
  return { ...request, frame, bodyOffset };
}

/** Decodes a handler's result. @throws Error if the result is not a response. */
export function responseBody<N extends ApiName>(
  name: N,
  { apiVersion }: IncomingRequest,
  result: HandlerResult,
): ResponseOf<N> {
  return decodeUpstreamResponse(name, apiVersion, frameOf(name, result));
}

/** Like {@link responseBody}, but leaves out the endpoint map, which is costly to decode. */
export function heartbeatResponseBody(
  { apiVersion }: IncomingRequest,
  result: HandlerResult,
): HeartbeatWithoutEndpoints {
  return decodeWithoutEndpoints(apiVersion, frameOf('StreamsGroupHeartbeat', result));
}

function frameOf(name: ApiName, result: HandlerResult): Buffer {
  if (typeof result === 'string') throw new Error(`The local ${name} handler returned no response`);
  return (Buffer.isBuffer(result) ? result : Buffer.concat([...result])).subarray(LENGTH_BYTES);
}
