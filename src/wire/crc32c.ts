// A named import would fail to link on a Node.js without `crc32c`, before the version check can run.
import zlib from 'node:zlib';

// `@types/node` does not declare this function yet.
declare module 'node:zlib' {
  function crc32c(data: Uint8Array): number;
}

/** Returns the unsigned CRC-32C of a byte range, which must lie within `bytes`. */
export function crc32c(bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  return zlib.crc32c(bytes.subarray(start, end));
}
