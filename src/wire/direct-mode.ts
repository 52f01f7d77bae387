/**
 * The tagged fields that direct mode adds to StreamsGroupHeartbeat, ApiVersions and the member
 * metadata record. Kafka's schemas lack them, and other readers skip them. They have the highest
 * tags, so they end their message. See docs/internals/formats.md#direct-mode.
 */

import { javaHashCode } from '../../machines/model/ids.ts';
import type { DirectFields } from '../../machines/model/member.ts';
import { Writer } from './writer.ts';

const TAG = 10_000;
const DRAIN_TAG = 9_999;
const HOLDS_IDENTITY_TAG = 9_998;
const THROUGH_GATEWAY_TAG = 9_997;
const MOVABLE_STORES_TAG = 9_996;
const ADDED_PARTITIONS_TAG = 9_995;
const LENGTH_BYTES = 4;
/** A request's field has a tag of two bytes, the size 1 and the value 1. */
const FLAG_BYTES = 4;
const FLAG_ENDING = 0x4e_01_01;
/** The lowest tag whose second byte is that of `FLAG_ENDING`. */
const FLAG_TAG_MIN = 9_984;
/** One tagged field, with the tag 10,000 and the value `true`. */
const BORROWER_MARK = Buffer.of(1, 0x90, 0x4e, 1, 1);

const DRAIN_STATES = { draining: 0, safe: 1, refused: 2 } as const;

/** The placeholder's membership in the upstream group. */
export type LentIdentity = {
  readonly generationId: number;
  readonly memberId: string;
  readonly instanceId: string;
};

/** The answer to a heartbeat that asks for a drain. */
export type DrainResult =
  /** `isProtected` is set if each remaining task is stateless, small or has a caught-up replica. */
  | { readonly state: 'draining'; readonly isProtected?: true }
  | { readonly state: 'safe' }
  | { readonly state: 'refused'; readonly message: string };

type Field = readonly [tag: number, writeValue: (writer: Writer) => void];

/**
 * Returns undefined unless the request comes from the Java library, which its last field shows. A later
 * Kafka client may put tagged fields of its own before the library's.
 */
export function readDirectFields(frame: Buffer): DirectFields | undefined {
  if (frame.at(-1) !== 1) return undefined;
  const tags: number[] = [];
  let start = frame.length;
  while (start > FLAG_BYTES && frame.readUIntBE(start - 3, 3) === FLAG_ENDING) {
    start -= FLAG_BYTES;
    tags.push(FLAG_TAG_MIN + frame.readUInt8(start) - 0x80);
  }
  if (tags[0] !== TAG) return undefined;
  return {
    holdsIdentity: tags.includes(HOLDS_IDENTITY_TAG),
    isThroughGateway: tags.includes(THROUGH_GATEWAY_TAG),
    asksForDrain: tags.includes(DRAIN_TAG),
  };
}

/** The fields for the library in a heartbeat response. */
export type HeartbeatFields = {
  /** `keep` lets the member keep the identity that it has. */
  readonly identity?: LentIdentity | 'keep' | undefined;
  readonly drain?: DrainResult | undefined;
  readonly movableStores?: readonly string[] | undefined;
  /** Entries such as `orders-in=4`. */
  readonly addedPartitions?: readonly string[] | undefined;
};

/** Adds the library's fields to a heartbeat response that has a length prefix and no tagged fields. */
export function withHeartbeatFields(
  response: Buffer,
  { identity, drain, movableStores, addedPartitions }: HeartbeatFields,
): Buffer {
  const fields: Field[] = [];
  if (addedPartitions)
    fields.push([
      ADDED_PARTITIONS_TAG,
      (writer) => writer.raw(Buffer.from(addedPartitions.join(','))),
    ]);
  if (movableStores)
    fields.push([MOVABLE_STORES_TAG, (writer) => writer.raw(Buffer.from(movableStores.join(',')))]);
  if (drain) fields.push([DRAIN_TAG, (writer) => writeDrainResult(writer, drain)]);
  if (identity) fields.push([TAG, (writer) => writeIdentity(writer, identity)]);
  return withFields(response, fields);
}

/**
 * Marks an ApiVersions response without tagged fields as Headgate's. Its client need not have logged
 * in, so it gets only a hash of the cluster id.
 */
export function withEcho(response: Buffer, clusterId: string | undefined): Buffer {
  const writeHash = (writer: Writer): void => {
    if (clusterId !== undefined) writer.i32(javaHashCode(clusterId));
  };
  return withFields(response, [[TAG, writeHash]]);
}

/** Marks the value of a member metadata record, which has no other tagged fields. */
export function withBorrowerMark(value: Buffer): Buffer {
  return Buffer.concat([value.subarray(0, -1), BORROWER_MARK]);
}

export function hasBorrowerMark(value: Buffer): boolean {
  return BORROWER_MARK.equals(value.subarray(-BORROWER_MARK.length));
}

function writeIdentity(writer: Writer, identity: LentIdentity | 'keep'): void {
  if (identity === 'keep') return;
  writer.i32(identity.generationId);
  writer.compactStr(identity.memberId);
  writer.compactStr(identity.instanceId);
}

function writeDrainResult(writer: Writer, result: DrainResult): void {
  writer.i8(DRAIN_STATES[result.state]);
  if (result.state === 'draining' && result.isProtected) writer.i8(1);
  if (result.state === 'refused') writer.raw(Buffer.from(result.message));
}

function withFields(response: Buffer, fields: readonly Field[]): Buffer {
  const writer = new Writer();
  writer.raw(response.subarray(0, -1));
  writer.uvarint(fields.length);
  for (const [tag, writeValue] of fields) {
    const sizeOffset = writer.openTag(tag);
    writeValue(writer);
    writer.closeTag(sizeOffset);
  }
  const frame = writer.finish();
  frame.writeInt32BE(frame.length - LENGTH_BYTES);
  return frame;
}
