import { REQUEST_BYTES_MAX, validateFrameLength } from '../frame.ts';
import { FrameReader } from './frame-reader.ts';

const LENGTH_BYTES = 4;

/** A {@link FrameReader} for callers that already have the bytes, such as those of `data` events. */
export class FrameSplitter {
  readonly #frames: Buffer[] = [];
  readonly #reader: FrameReader;

  /** @param frameBytesMax The maximum frame size, excluding the length prefix. */
  constructor(frameBytesMax: number = REQUEST_BYTES_MAX) {
    this.#reader = new FrameReader(frameBytesMax, {
      begin: () => 'whole',
      receive: (frame) => this.#frames.push(frame),
    });
  }

  /**
   * Consumes a chunk and returns the frames that it completes, without their length prefixes. The
   * frames may be views of the chunk, so the caller must not reuse it.
   *
   * @throws WireError if a length is negative or exceeds the limit. The connection must be closed.
   */
  push(chunk: Buffer): Buffer[] {
    const start = this.#reader.hasPartialFrame ? 0 : this.#takeWholeFrames(chunk);
    if (start < chunk.length) this.#reader.consume(chunk.subarray(start), chunk.length - start);
    return this.#frames.splice(0);
  }

  /** Takes the chunk's complete frames, which the reader would copy. Returns the position after them. */
  #takeWholeFrames(chunk: Buffer): number {
    let start = 0;
    while (start + LENGTH_BYTES <= chunk.length) {
      const length = chunk.readInt32BE(start);
      validateFrameLength(length, this.#reader.frameBytesMax);
      const end = start + LENGTH_BYTES + length;
      if (end > chunk.length) break;
      this.#frames.push(chunk.subarray(start + LENGTH_BYTES, end));
      start = end;
    }
    return start;
  }
}
