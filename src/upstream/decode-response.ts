import { errorMessage } from '../../machines/lib/error-message.ts';
import type { ApiName, ResponseOf } from '../wire/apis.ts';
import { apis, decodeResponse } from '../wire/apis.ts';
import { decodeResponseHeader } from '../wire/headers.ts';
import { Reader } from '../wire/reader.ts';
import { UpstreamError } from './upstream-error.ts';

/**
 * Decodes the header and body of a response.
 *
 * @param response The frame without its length prefix.
 * @throws UpstreamError (`rejected`) if the frame is malformed.
 */
export function decodeResponseFrame<N extends ApiName>(
  name: N,
  version: number,
  response: Buffer,
): { readonly correlationId: number; readonly body: ResponseOf<N> } {
  try {
    const { correlationId, bodyOffset } = decodeResponseHeader(response, apis[name].key, version);
    const body = decodeResponse(name, version, new Reader(response, bodyOffset));
    return { correlationId, body };
  } catch (error) {
    const text = `Cannot decode the ${name} v${version} response: ${errorMessage(error)}`;
    throw new UpstreamError('rejected', text, { cause: error });
  }
}
