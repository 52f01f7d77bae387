/** Fits the connection buffers into the memory limit of a container. */

import { getHeapStatistics } from 'node:v8';

/** The buffer pool takes up to 72 MiB. Node.js itself and an assignor thread take the rest. */
const OVERHEAD_BYTES = 192 * 2 ** 20;

/** Returns what a full heap leaves of the limit, which can be negative. Infinite without a limit. */
export function roomForBuffersBytes(
  limitBytes: number | undefined = process.constrainedMemory(),
  heapBytes = getHeapStatistics().heap_size_limit,
): number {
  return limitBytes ? limitBytes - heapBytes - OVERHEAD_BYTES : Number.POSITIVE_INFINITY;
}

/** Returns a message if the process could be killed before it has reached its own limits. */
export function findOversizedBuffers(
  bufferBytesMax: number,
  roomBytes = roomForBuffersBytes(),
): string | undefined {
  if (bufferBytesMax <= roomBytes) return undefined;
  return `A full heap and ${bufferBytesMax} bytes of connection buffers would exceed the container's memory limit by ${bufferBytesMax - roomBytes} bytes. Raise that limit, or lower --max-old-space-size, or connections.buffer.max.bytes and socket.request.max.bytes.`;
}
