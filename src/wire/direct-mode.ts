/**
 * The tagged fields that direct mode adds to StreamsGroupHeartbeat, ApiVersions and the member
 * metadata record. Kafka's schemas lack them, and other readers skip them. They have the highest
 * tags, so they end their message. See docs/direct-mode.md#wire-format.
 */

import { javaHashCode } from '../../machines/model/ids.ts';
import type { DirectFields } from '../../machines/model/member.ts';
import { Writer } from './writer.ts';

const TAG = 10_000;
const HOLDS_IDENTITY_TAG = 9_998;
const THROUGH_GATEWAY_TAG = 9_997;
const LENGTH_BYTES = 4;
/** A request's field has a tag of two bytes, the size 1 and the value 1. */
const FLAG_BYTES = 4;
const FLAG_ENDING = 0x4e_01_01;
/** The lowest tag whose second byte is that of `FLAG_ENDING`. */
const FLAG_TAG_MIN = 9_984;
/** One tagged field, with the tag 10,000 and the value `true`. */
const BORROWER_MARK = Buffer.of(1, 0x90, 0x4e, 1, 1);

/** The placeholder's membership in the upstream group. */
export type LentIdentity = {
  readonly generationId: number;
  readonly memberId: string;
  readonly instanceId: string;
};

/** Returns undefined unless the request comes from the Java library. Others end with a zero. */
export function readDirectFields(frame: Buffer): DirectFields | undefined {
  if (frame.at(-1) !== 1) return undefined;
  const tags: number[] = [];
  let start = frame.length;
  while (start > FLAG_BYTES && frame.readUIntBE(start - 3, 3) === FLAG_ENDING) {
    start -= FLAG_BYTES;
    tags.push(FLAG_TAG_MIN + frame.readUInt8(start) - 0x80);
  }
  if (tags[0] !== TAG || frame[start - 1] !== tags.length) return undefined;
  return {
    holdsIdentity: tags.includes(HOLDS_IDENTITY_TAG),
    isThroughGateway: tags.includes(THROUGH_GATEWAY_TAG),
  };
}

/**
 * Adds a loan to a heartbeat response that has a length prefix and no tagged fields.
 *
 * @param identity `keep` lets the member keep the identity that it has.
 */
export function withLentIdentity(response: Buffer, identity: LentIdentity | 'keep'): Buffer {
  return withField(response, (writer) => {
    if (identity === 'keep') return;
    writer.i32(identity.generationId);
    writer.compactStr(identity.memberId);
    writer.compactStr(identity.instanceId);
  });
}

/**
 * Marks an ApiVersions response without tagged fields as Headgate's. Its client need not have logged
 * in, so it gets only a hash of the cluster id.
 */
export function withEcho(response: Buffer, clusterId: string | undefined): Buffer {
  return withField(response, (writer) => {
    if (clusterId !== undefined) writer.i32(javaHashCode(clusterId));
  });
}

/** Marks the value of a member metadata record, which has no other tagged fields. */
export function withBorrowerMark(value: Buffer): Buffer {
  return Buffer.concat([value.subarray(0, -1), BORROWER_MARK]);
}

export function hasBorrowerMark(value: Buffer): boolean {
  return BORROWER_MARK.equals(value.subarray(-BORROWER_MARK.length));
}

function withField(response: Buffer, writeValue: (writer: Writer) => void): Buffer {
  const writer = new Writer();
  writer.raw(response.subarray(0, -1));
  writer.uvarint(1);
  const sizeOffset = writer.openTag(TAG);
  writeValue(writer);
  writer.closeTag(sizeOffset);
  const frame = writer.finish();
  frame.writeInt32BE(frame.length - LENGTH_BYTES);
  return frame;
}
