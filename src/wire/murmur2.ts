const SEED = 0x9747_b28c;
const MULTIPLIER = 0x5bd1_e995;
const SHIFT = 24;

/** Returns the signed 32-bit MurmurHash2 that Kafka producers use for keys. */
export function murmur2(bytes: Uint8Array): number {
  const { length } = bytes;
  const byteAt = (index: number): number => bytes[index] as number;
  let hash = SEED ^ length;
  const tailStart = length - (length % 4);
  for (let index = 0; index < tailStart; index += 4) {
    let word =
      byteAt(index) |
      (byteAt(index + 1) << 8) |
      (byteAt(index + 2) << 16) |
      (byteAt(index + 3) << 24);
    word = Math.imul(word, MULTIPLIER);
    word = Math.imul(word ^ (word >>> SHIFT), MULTIPLIER);
    hash = Math.imul(hash, MULTIPLIER) ^ word;
  }
  const tailLength = length - tailStart;
  if (tailLength === 3) hash ^= byteAt(tailStart + 2) << 16;
  if (tailLength >= 2) hash ^= byteAt(tailStart + 1) << 8;
  if (tailLength >= 1) hash = Math.imul(hash ^ byteAt(tailStart), MULTIPLIER);
  hash = Math.imul(hash ^ (hash >>> 13), MULTIPLIER);
  return hash ^ (hash >>> 15);
}

/** Returns the partition that Kafka's default partitioner chooses for a key. */
export function partitionOfKey(key: Uint8Array, partitionCount: number): number {
  return (murmur2(key) & 0x7fff_ffff) % partitionCount;
}
