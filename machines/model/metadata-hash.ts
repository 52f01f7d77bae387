/** Hashes topic metadata as Kafka does, so that a group can detect changes to its topics. */

import { xxh3 } from '../lib/xxh3.ts';
import { byCodeUnits } from './ids.ts';
import type { TopicMetadata } from './topics.ts';

/** The first hashed byte. It keeps the hashes of different layouts distinct. */
const LAYOUT_VERSION = 0;
const NO_TOPICS_HASH = 0n;
const UUID_BYTES = 16;
const BASE64_URL = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** Hashes a topic's id, name, partition count and racks to a signed int64. */
export function topicHash(topic: TopicMetadata): bigint {
  const bytes = new LittleEndianWriter();
  bytes.i8(LAYOUT_VERSION);
  bytes.uuid(topic.topicId);
  bytes.text(topic.name);
  bytes.i32(topic.partitionCount);
  for (let partition = 0; partition < topic.partitionCount; partition++) {
    bytes.i32(partition);
    for (const rack of [...(topic.racks[partition] ?? [])].sort(byCodeUnits)) {
      bytes.i32(rack.length);
      bytes.text(rack);
    }
  }
  return xxh3(bytes.finish());
}

/**
 * Returns the hash stored in the group metadata record (type 17). It does not depend on the order
 * of the topics, and is 0 if there are none.
 */
export function metadataHash(topics: readonly TopicMetadata[]): bigint {
  return groupHash(new Map(topics.map((topic) => [topic.name, topicHash(topic)])));
}

/** Computes {@link metadataHash} from per-topic hashes, keyed by topic name. */
export function groupHash(topicHashes: ReadonlyMap<string, bigint>): bigint {
  if (topicHashes.size === 0) return NO_TOPICS_HASH;
  const bytes = new LittleEndianWriter();
  const sorted = [...topicHashes].sort(([a], [b]) => byCodeUnits(a, b));
  for (const [, hash] of sorted) bytes.i64(hash);
  return xxh3(bytes.finish());
}

/** Serializes the hash input. */
class LittleEndianWriter {
  private readonly bytes: number[] = [];

  i8(value: number): void {
    this.bytes.push(value & 0xff);
  }

  i16(value: number): void {
    this.bytes.push(value & 0xff, (value >> 8) & 0xff);
  }

  i32(value: number): void {
    this.i16(value);
    this.i16(value >> 16);
  }

  i64(value: bigint): void {
    this.i32(Number(BigInt.asIntN(32, value)));
    this.i32(Number(BigInt.asIntN(32, value >> 32n)));
  }

  /** Writes the UTF-16 code units, followed by their count. */
  text(value: string): void {
    for (let i = 0; i < value.length; i++) this.i16(value.charCodeAt(i));
    this.i32(value.length);
  }

  /** Writes two int64 values, the most significant half first. */
  uuid(value: string): void {
    const bytes = decodeUuid(value);
    this.bytes.push(...bytes.slice(0, 8).reverse(), ...bytes.slice(8).reverse());
  }

  finish(): Uint8Array {
    return Uint8Array.from(this.bytes);
  }
}

/** Decodes a 22-character base64url UUID into 16 bytes. */
function decodeUuid(text: string): number[] {
  let bits = 0n;
  for (const character of text) bits = (bits << 6n) | BigInt(BASE64_URL.indexOf(character));
  // 22 characters hold 132 bits; the last four are padding.
  bits >>= 4n;
  const bytes: number[] = [];
  for (let i = UUID_BYTES - 1; i >= 0; i--) {
    bytes.push(Number((bits >> BigInt(8 * i)) & 0xffn));
  }
  return bytes;
}
