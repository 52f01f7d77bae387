import { WireError } from './wire-error.ts';

/** The default request size limit, equal to Kafka's default `socket.request.max.bytes`. */
export const REQUEST_BYTES_MAX = 104_857_600;

const LENGTH_BYTES = 4;
const INITIAL_BUFFER_BYTES = 1 << 16;
const TLS_ALERT = 0x15;
const TLS_HANDSHAKE = 0x16;
const TLS_MAJOR = 0x03;
const HTTP = Buffer.from('HTTP');
const NO_BYTES = Buffer.alloc(0);

/**
 * Splits a byte stream into frames and strips their four-byte length prefixes.
 *
 * A frame within a single chunk is returned as a view of that chunk. Other frames are assembled in
 * a buffer that doubles as data arrives, so a peer cannot force a large allocation merely by
 * declaring a large length.
 *
 * The stream cannot be resynchronized after an error, so the caller must close the connection.
 */
export class FrameSplitter {
  private readonly frameBytesMax: number;
  /** The length prefix, which may itself be split across chunks. */
  private readonly lengthBytes = Buffer.alloc(LENGTH_BYTES);
  private lengthRead = 0;
  /** The length of the current frame, or undefined until its prefix is complete. */
  private frameBytes: number | undefined;
  private buffer: Buffer = NO_BYTES;
  private filled = 0;

  /** @param frameBytesMax The maximum frame size, excluding the length prefix. */
  constructor(frameBytesMax: number = REQUEST_BYTES_MAX) {
    this.frameBytesMax = frameBytesMax;
  }

  /** True if no frame has been partially received. */
  get isBetweenFrames(): boolean {
    return this.lengthRead === 0;
  }

  /** The number of bytes received of the current, incomplete frame. */
  get bufferedBytes(): number {
    return this.filled;
  }

  /** The declared length of the current, incomplete frame, or 0 if it is not known yet. */
  get declaredBytes(): number {
    return this.frameBytes ?? 0;
  }

  /**
   * Consumes a chunk and returns the frames that it completes, in order.
   *
   * @throws WireError if a length is negative or exceeds the limit.
   */
  push(chunk: Buffer): Buffer[] {
    const frames: Buffer[] = [];
    let position = 0;
    while (position < chunk.length || this.frameBytes === 0) {
      if (this.frameBytes === undefined) {
        position = this.readLength(chunk, position);
        if (this.frameBytes === undefined) break;
      }
      const missing = this.frameBytes - this.filled;
      if (this.filled === 0 && chunk.length - position >= missing) {
        frames.push(chunk.subarray(position, position + missing));
      } else {
        const part = chunk.subarray(position, position + missing);
        this.append(part, this.frameBytes);
        if (part.length < missing) break;
        frames.push(this.buffer.subarray(0, this.frameBytes));
      }
      position += missing;
      this.reset();
    }
    return frames;
  }

  /** Discards the partially received frame, if any. */
  reset(): void {
    this.lengthRead = 0;
    this.frameBytes = undefined;
    this.buffer = NO_BYTES;
    this.filled = 0;
  }

  /** Reads the missing bytes of the length prefix and returns the position after them. */
  private readLength(chunk: Buffer, start: number): number {
    const count = Math.min(LENGTH_BYTES - this.lengthRead, chunk.length - start);
    chunk.copy(this.lengthBytes, this.lengthRead, start, start + count);
    this.lengthRead += count;
    if (this.lengthRead === LENGTH_BYTES) {
      const length = this.lengthBytes.readInt32BE(0);
      validateFrameLength(length, this.frameBytesMax);
      this.frameBytes = length;
    }
    return start + count;
  }

  private append(part: Buffer, frameBytes: number): void {
    const required = this.filled + part.length;
    if (required > this.buffer.length) {
      const bytes = Math.min(
        frameBytes,
        Math.max(required, 2 * this.buffer.length, INITIAL_BUFFER_BYTES),
      );
      const grown = Buffer.allocUnsafeSlow(bytes);
      this.buffer.copy(grown, 0, 0, this.filled);
      this.buffer = grown;
    }
    part.copy(this.buffer, this.filled);
    this.filled = required;
  }
}

export function lengthPrefix(frameBytes: number): Buffer {
  const prefix = Buffer.allocUnsafe(LENGTH_BYTES);
  prefix.writeInt32BE(frameBytes, 0);
  return prefix;
}

/** @throws WireError if the length is negative or exceeds the limit. */
export function validateFrameLength(length: number, frameBytesMax: number): void {
  if (length < 0) throw new WireError(`A frame declares a negative length (${length})`, 0);
  if (length <= frameBytesMax) return;
  throw new WireError(
    `A frame declares ${length} bytes, at most ${frameBytesMax} are allowed${protocolHint(lengthPrefix(length))}`,
    0,
  );
}

/** Whether the bytes begin with the header of a TLS handshake or alert record. */
export function looksLikeTls([first, second]: Buffer): boolean {
  return (first === TLS_HANDSHAKE || first === TLS_ALERT) && second === TLS_MAJOR;
}

/** Returns a hint for the error message if the length prefix looks like TLS or HTTP. */
function protocolHint(prefix: Buffer): string {
  if (looksLikeTls(prefix))
    return ': the peer appears to use TLS, but this connection is plaintext. Use the same security.protocol on both sides.';
  if (prefix.equals(HTTP)) return ': this is HTTP, perhaps the admin port';
  return '';
}
