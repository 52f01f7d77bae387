/** The Castagnoli polynomial in reflected form. */
const POLYNOMIAL = 0x82f6_3b78;

const table = new Int32Array(256);
for (let byte = 0; byte < 256; byte++) {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
  table[byte] = crc;
}

/** Returns the unsigned CRC-32C of a byte range. Node's `crc32` uses a different polynomial. */
export function crc32c(bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  let crc = -1;
  for (let position = start; position < end; position++) {
    crc = (crc >>> 8) ^ (table[(crc ^ (bytes[position] as number)) & 0xff] as number);
  }
  return ~crc >>> 0;
}
