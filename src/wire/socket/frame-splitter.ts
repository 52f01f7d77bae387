import { REQUEST_BYTES_MAX } from '../frame.ts';
import { FrameReader } from './frame-reader.ts';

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
   * Consumes a chunk and returns the frames that it completes, without their length prefixes.
   *
   * @throws WireError if a length is negative or exceeds the limit. The connection must be closed.
   */
  push(chunk: Buffer): Buffer[] {
    this.#reader.consume(chunk, chunk.length);
    return this.#frames.splice(0);
  }
}
