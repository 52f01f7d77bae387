/** Writes and reads the tagged fields of direct mode, as the Java library does. */

import type { DirectFields } from '../../../machines/model/member.ts';
import type { DrainResult, LentIdentity } from '../../../src/wire/direct-mode.ts';
import { Reader } from '../../../src/wire/reader.ts';

/** Each starts with the count of tagged fields. The tags are 10,000 and 9,999. */
const LOAN_START = Buffer.of(1, 0x90, 0x4e);
const DRAIN_STARTS = [1, 2].map((count) => Buffer.of(count, 0x8f, 0x4e));
/** The tag 9,995. */
const ADDED_PARTITIONS_TAG = Buffer.of(0x8b, 0x4e);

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

/** Returns the text of a response's field of added partitions, and the response without that field. */
export function takeAddedPartitions(response: Buffer): { text?: string; rest: Buffer } {
  const start = response.lastIndexOf(ADDED_PARTITIONS_TAG);
  if (start < 1 || start + ADDED_PARTITIONS_TAG.length >= response.length)
    return { rest: response };
  const reader = new Reader(response, start + ADDED_PARTITIONS_TAG.length);
  const size = reader.uvarint();
  const end = reader.offset + size;
  const text = response.toString('utf8', reader.offset, end);
  // A number in another field can have the bytes of the tag.
  if (!/^[\w.,=-]+=\d+$/.test(text)) return { rest: response };
  const count = Buffer.of(response.readUInt8(start - 1) - 1);
  const rest = Buffer.concat([response.subarray(0, start - 1), count, response.subarray(end)]);
  return { text, rest };
}

/** Reads the fields of the response to a heartbeat that has asked for a drain. */
export function readDrainResponse(frame: Buffer): {
  readonly drain: DrainResult | undefined;
  readonly identity: LentIdentity | 'keep' | undefined;
} {
  const response = takeAddedPartitions(frame).rest;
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

export function readLentIdentity(frame: Buffer): LentIdentity | 'keep' | undefined {
  const response = takeAddedPartitions(frame).rest;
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
