import { apis, type ResponseOf } from './apis.ts';
import { Codecs } from './codecs.ts';
import { decodeResponseHeader } from './headers.ts';
import { Reader } from './reader.ts';

export type HeartbeatWithoutEndpoints = Omit<
  ResponseOf<'StreamsGroupHeartbeat'>,
  'partitionsByUserEndpoint'
>;

const { key, response } = apis.StreamsGroupHeartbeat;
const { partitionsByUserEndpoint: _, ...fields } = response.fields;
const codecs = new Codecs('The StreamsGroupHeartbeat response', {
  ...response,
  fields,
  isPrefix: true,
});

/**
 * Decodes a heartbeat response up to its last field, the endpoint map. In a large group, that map is
 * hundreds of times larger than the other fields.
 *
 * @param frame The frame without its length prefix.
 * @throws WireError if that part of the frame is malformed.
 */
export function decodeWithoutEndpoints(version: number, frame: Buffer): HeartbeatWithoutEndpoints {
  const { bodyOffset } = decodeResponseHeader(frame, key, version);
  return codecs.decoder(version)(new Reader(frame, bodyOffset)) as HeartbeatWithoutEndpoints;
}
