/** Writes and reads the tagged fields of direct mode, as the Java library does. */

import type { DirectFields } from '../../../machines/model/member.ts';
import type { DrainResult, LentIdentity } from '../../../src/wire/direct-mode.ts';
import { Reader } from '../../../src/wire/reader.ts';

/** Each starts with the count of tagged fields. The tags are 10,000 and 9,999. */
const LOAN_START = Buffer.of(1, 0x90, 0x4e);
const DRAIN_STARTS = [1, 2].map((count) => Buffer.of(count, 0x8f, 0x4e));

/**
 * Marks a request frame that has a length prefix.
 *
 * @param earlierFields The encoded tagged fields that Kafka's client has written itself.
 */
export function withDirectTag(
  frame: Buffer,
  fields: Partial<DirectFields> = {},
  earlierFields: readonly Buffer[] = [],
): Buffer {
  const tags = [
    fields.isThroughGateway && 0x8d,
    fields.holdsIdentity && 0x8e,
    fields.asksForDrain && 0x8f,
    0x90,
  ];
  const flags = tags.flatMap((tag) => (tag ? Buffer.of(tag, 0x4e, 1, 1) : []));
  return withTaggedFields(frame, [...earlierFields, ...flags]);
}

/** Adds encoded fields to a request frame that has a length prefix and no tagged fields. */
export function withTaggedFields(frame: Buffer, fields: readonly Buffer[]): Buffer {
  const tagged = Buffer.concat([frame.subarray(0, -1), Buffer.of(fields.length), ...fields]);
  tagged.writeInt32BE(tagged.length - 4);
  return tagged;
}

/** Reads the fields of the response to a heartbeat that has asked for a drain. */
export function readDrainResponse(response: Buffer): {
  readonly drain: DrainResult | undefined;
  readonly identity: LentIdentity | 'keep' | undefined;
} {
  const start = Math.max(...DRAIN_STARTS.map((bytes) => response.lastIndexOf(bytes)));
  if (start < 0) return { drain: undefined, identity: readLentIdentity(response) };
  const reader = new Reader(response, start + LOAN_START.length);
  const size = reader.uvarint();
  const value = response.subarray(reader.offset, reader.offset + size);
  const state = (['draining', 'safe'] as const)[value.readInt8()];
  const loan = response.subarray(reader.offset + size);
  return {
    drain: state
      ? { state, ...(value[1] === 1 && { isProtected: true }) }
      : { state: 'refused', message: value.toString('utf8', 1) },
    identity:
      response[start] === 2 ? readLentIdentity(Buffer.concat([Buffer.of(1), loan])) : undefined,
  };
}

export function readLentIdentity(response: Buffer): LentIdentity | 'keep' | undefined {
  if (response.at(-1) === 0)
    return LOAN_START.equals(response.subarray(-4, -1)) ? 'keep' : undefined;
  const reader = new Reader(response, response.lastIndexOf(LOAN_START) + LOAN_START.length);
  reader.uvarint();
  return {
    generationId: reader.i32(),
    memberId: reader.compactStr(),
    instanceId: reader.compactStr(),
  };
}
