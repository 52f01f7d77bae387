import { errorMessage } from '../../machines/lib/error-message.ts';
import type { ApiName, ResponseOf } from '../wire/apis.ts';
import { decodeResponseFrame } from '../wire/headers.ts';
import { UpstreamError } from './upstream-error.ts';

/**
 * Decodes the body of a broker's response.
 *
 * @param response The frame without its length prefix.
 * @throws UpstreamError (`rejected`) if the frame is malformed.
 */
export function decodeUpstreamResponse<N extends ApiName>(
  name: N,
  version: number,
  response: Buffer,
): ResponseOf<N> {
  try {
    return decodeResponseFrame(name, version, response);
  } catch (error) {
    const text = `Cannot decode the ${name} v${version} response: ${errorMessage(error)}`;
    throw new UpstreamError('rejected', text, { cause: error });
  }
}
