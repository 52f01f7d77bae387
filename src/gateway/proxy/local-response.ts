import type { Handler, IncomingRequest } from '../../server/dispatch.ts';
import { decodeResponseFrame } from '../../upstream/decode-response.ts';
import type { ApiName, RequestInput, ResponseOf } from '../../wire/apis.ts';
import { decodeRequestHeader, encodeRequestFrame } from '../../wire/headers.ts';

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
  const { apiVersion, correlationId, clientId } = request;
  const framed = encodeRequestFrame(name, apiVersion, { correlationId, clientId }, body);
  const frame = framed.subarray(LENGTH_BYTES);
  const { bodyOffset } = decodeRequestHeader(frame);
  const result = await handler({ ...request, frame, bodyOffset });
  if (typeof result === 'string') throw new Error(`The local ${name} handler returned no response`);
  const bytes = Buffer.isBuffer(result) ? result : Buffer.concat([...result]);
  const response = bytes.subarray(LENGTH_BYTES);
  return decodeResponseFrame(name, apiVersion, response).body;
}
