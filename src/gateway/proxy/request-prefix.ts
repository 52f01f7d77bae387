import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { IncomingRequest } from '../../server/dispatch.ts';
import { MalformedRequest } from '../../server/dispatch.ts';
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
