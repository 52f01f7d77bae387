/** Length-prefixed framing for the pipes between the coordinator and a module's process. */

const LENGTH_BYTES = 4;

/** Encodes the big-endian length prefix for a payload of the given size. */
export function encodeFrameHeader(bytes: number): Buffer {
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(bytes);
  return length;
}

/** Concatenates the chunks into one length-prefixed frame. */
export function encodeFrame(...chunks: readonly Uint8Array[]): Buffer {
  const bytes = chunks.reduce((sum, chunk) => sum + chunk.byteLength, 0);
  return Buffer.concat([encodeFrameHeader(bytes), ...chunks]);
}

/**
 * Splits a byte stream into frames. An oversized frame is rejected as soon as its length is read,
 * which bounds memory usage.
 */
export class FrameReader {
  #bytesMax: number;
  #chunks: Buffer[] = [];
  #bufferedBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Sets the maximum size of subsequent frames. */
  setLimit(bytesMax: number): void {
    this.#bytesMax = bytesMax;
  }

  /**
   * Returns the payloads of the frames that this chunk completes.
   *
   * @throws `RangeError` if a frame exceeds the limit.
   */
  push(chunk: Buffer): readonly Buffer[] {
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.byteLength;
    const frames: Buffer[] = [];
    for (;;) {
      if (this.#bufferedBytes < LENGTH_BYTES) return frames;
      const head = this.#peek(LENGTH_BYTES);
      const length = head.readUInt32BE();
      if (length > this.#bytesMax) {
        throw new RangeError(`Frame is ${length} bytes long, expected at most ${this.#bytesMax}`);
      }
      if (this.#bufferedBytes < LENGTH_BYTES + length) return frames;
      const data = this.#peek(LENGTH_BYTES + length);
      frames.push(data.subarray(LENGTH_BYTES, LENGTH_BYTES + length));
      const rest = data.subarray(LENGTH_BYTES + length);
      this.#chunks = rest.byteLength === 0 ? [] : [rest];
      this.#bufferedBytes = rest.byteLength;
    }
  }

  /** Returns at least `bytes` contiguous buffered bytes, concatenating chunks only if necessary. */
  #peek(bytes: number): Buffer {
    const [first] = this.#chunks;
    if (first !== undefined && first.byteLength >= bytes) return first;
    const joined = Buffer.concat(this.#chunks);
    this.#chunks = [joined];
    return joined;
  }
}
