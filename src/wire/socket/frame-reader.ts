import { validateFrameLength } from '../frame.ts';
import { type BufferPool, bufferPool } from './buffer-pool.ts';

/** How a frame is passed to its consumer. The length prefix is never included. */
export type Delivery =
  /** One buffer, which the consumer may keep. */
  | 'whole'
  /** One buffer from the pool, which is reused once it has been written to a socket. */
  | 'pooled'
  /** Pooled buffers of {@link SEGMENT_BYTES}, each passed on when it is full, and then the rest. */
  | 'segments';

export interface FrameConsumer {
  /**
   * Chooses the delivery of a frame. A frame of less than four bytes is always delivered whole.
   *
   * @param firstInt32 A request's API key and version, or a response's correlation id.
   */
  begin(firstInt32: number, frameBytes: number): Delivery;
  receive(bytes: Buffer, endsFrame: boolean): void;
}

export const SEGMENT_BYTES = 256 * 1024;
const INT32_BYTES = 4;
const INITIAL_BUFFER_BYTES = 64 * 1024;
const NO_BYTES = Buffer.alloc(0);

/**
 * Every socket that is between frames reads into this buffer, so idle connections hold none. Its
 * contents are copied out before the read callback returns, and no consumer gets a view of it.
 */
const SHARED_READ_BUFFER = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * Turns the reads of one socket into frames. Once a frame has begun, the socket reads the rest of it
 * directly into the buffer that the consumer will receive.
 *
 * A buffer that is not from the pool doubles as data arrives, so a peer cannot force a large
 * allocation merely by declaring a large length.
 */
export class FrameReader {
  /** The maximum frame size, excluding the length prefix. */
  frameBytesMax: number;
  readonly #consumer: FrameConsumer;
  readonly #pool: BufferPool;
  #state: 'length' | 'firstInt32' | 'body' | 'stopped' = 'length';
  #int32 = 0;
  #int32Bytes = 0;
  #delivery: Delivery = 'whole';
  /** The bytes of the current frame that the consumer has not received yet. */
  #undeliveredBytes = 0;
  #buffer: Buffer = NO_BYTES;
  #filledBytes = 0;
  /** The unfilled part of the buffer, while the socket is set to read into it. */
  #readTarget: Buffer | undefined;

  constructor(frameBytesMax: number, consumer: FrameConsumer, pool = bufferPool) {
    this.frameBytesMax = frameBytesMax;
    this.#consumer = consumer;
    this.#pool = pool;
  }

  get hasPartialFrame(): boolean {
    return this.#int32Bytes > 0 || this.#undeliveredBytes > 0;
  }

  /** The bytes that have been read but not delivered. */
  get bufferedBytes(): number {
    return this.#filledBytes;
  }

  /** The length of the current frame less its delivered segments, or 0 if it is not known yet. */
  get undeliveredBytes(): number {
    return this.#undeliveredBytes;
  }

  /** Returns the buffer that the socket should read into next. */
  nextBuffer(): Buffer {
    if (this.#state !== 'body') return SHARED_READ_BUFFER;
    this.#readTarget = this.#buffer.subarray(this.#filledBytes);
    return this.#readTarget;
  }

  /**
   * Consumes the start of `source`, which is the result of {@link nextBuffer} or any other buffer.
   *
   * @throws WireError if a length is negative or exceeds the limit. The connection must be closed.
   */
  consume(source: Buffer, byteCount: number): void {
    const isInPlace = source === this.#readTarget;
    this.#readTarget = undefined;
    if (isInPlace) {
      this.#advance(byteCount);
      return;
    }
    for (let position = 0; position < byteCount && this.#state !== 'stopped';) {
      if (this.#state === 'body') {
        const copied = source.copy(this.#buffer, this.#filledBytes, position, byteCount);
        position += copied;
        this.#advance(copied);
      } else {
        this.#consumeHeaderByte(source[position] ?? 0);
        position += 1;
      }
    }
  }

  /** Discards the partial frame and everything that is read later. */
  stop(): void {
    this.#state = 'stopped';
    this.#int32Bytes = 0;
    this.#undeliveredBytes = 0;
    this.#readTarget = undefined;
    this.#detachBuffer();
  }

  /** The size of the frame or segment that the consumer receives next. */
  get #nextDeliveryBytes(): number {
    const bytes = this.#undeliveredBytes;
    return this.#delivery === 'segments' ? Math.min(bytes, SEGMENT_BYTES) : bytes;
  }

  #consumeHeaderByte(byte: number): void {
    const value = (this.#int32 << 8) | byte;
    this.#int32 = value;
    this.#int32Bytes = (this.#int32Bytes + 1) % INT32_BYTES;
    if (this.#int32Bytes > 0) return;
    if (this.#state === 'firstInt32') {
      this.#beginBody(this.#consumer.begin(value, this.#undeliveredBytes));
      this.#advance(this.#buffer.writeInt32BE(value, 0));
      return;
    }
    validateFrameLength(value, this.frameBytesMax);
    this.#undeliveredBytes = value;
    if (value >= INT32_BYTES) this.#state = 'firstInt32';
    else if (value > 0) this.#beginBody('whole');
    else this.#consumer.receive(NO_BYTES, true);
  }

  #beginBody(delivery: Delivery): void {
    this.#state = 'body';
    this.#delivery = delivery;
    this.#allocate();
  }

  #allocate(): void {
    const bytes = this.#nextDeliveryBytes;
    const pooled = this.#delivery === 'whole' ? undefined : this.#pool.reserve(bytes);
    this.#buffer = pooled ?? Buffer.allocUnsafe(Math.min(bytes, INITIAL_BUFFER_BYTES));
  }

  /** Accounts for bytes that were added to the buffer, and grows or delivers it if it is full. */
  #advance(byteCount: number): void {
    const buffer = this.#buffer;
    this.#filledBytes += byteCount;
    if (this.#filledBytes < buffer.length) return;
    if (buffer.length < this.#nextDeliveryBytes) {
      this.#buffer = Buffer.allocUnsafeSlow(Math.min(this.#nextDeliveryBytes, 2 * buffer.length));
      buffer.copy(this.#buffer);
      return;
    }
    this.#detachBuffer();
    this.#undeliveredBytes -= buffer.length;
    const endsFrame = this.#undeliveredBytes === 0;
    if (endsFrame) this.#state = 'length';
    else this.#allocate();
    this.#consumer.receive(buffer, endsFrame);
  }

  #detachBuffer(): void {
    this.#pool.endReservation(this.#buffer);
    this.#buffer = NO_BYTES;
    this.#filledBytes = 0;
  }
}
