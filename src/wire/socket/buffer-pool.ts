import type { Writable } from 'node:stream';

/** Node.js cuts smaller buffers from a slab, which is cheaper than pooling them. */
const POOLED_BYTES_MIN = 4 * 1024;
/** A Produce request of Kafka's default maximum size is slightly larger than 1 MiB. */
const POOLED_BYTES_MAX = 2 * 1024 * 1024;
/** These two limits apply to each block size, and keep the idle blocks below 40 MiB in total. */
const IDLE_BLOCKS_MAX = 32;
const IDLE_BYTES_MAX = 8 * 1024 * 1024;
/** Bounds the memory that peers can tie up by declaring frames and not sending them. */
const RESERVED_BYTES_MAX = 32 * 1024 * 1024;

/**
 * Reuses the memory of forwarded records, in blocks whose sizes are powers of two.
 *
 * A block is reused only after {@link BufferPool.write} has passed all of its buffer to the
 * operating system. In every other case it is left to the garbage collector, so error paths need no
 * cleanup and cannot free memory that a socket still refers to.
 */
export class BufferPool {
  readonly #idleBlocks = new Map<number, Buffer[]>();
  readonly #lentBlocks = new WeakMap<Buffer, Buffer>();
  #reservedBytes = 0;

  /**
   * Returns a buffer for bytes that are about to arrive, or undefined if the pool cannot supply one.
   * The buffer contains another connection's data, so the caller must fill it before passing it on.
   */
  reserve(bytes: number): Buffer | undefined {
    if (!isPooledSize(bytes) || this.#reservedBytes + bytes > RESERVED_BYTES_MAX) return undefined;
    const blockBytes = 1 << (32 - Math.clz32(bytes - 1));
    const block = this.#idleBlocks.get(blockBytes)?.pop() ?? Buffer.allocUnsafeSlow(blockBytes);
    const buffer = block.subarray(0, bytes);
    this.#lentBlocks.set(buffer, block);
    this.#reservedBytes += bytes;
    return buffer;
  }

  /** Must be called once when a buffer has been filled or abandoned. Ignores unpooled buffers. */
  endReservation(buffer: Buffer): void {
    if (this.#blockOf(buffer) !== undefined) this.#reservedBytes -= buffer.length;
  }

  /** Writes any buffer. If it is from this pool, the caller must not use it afterwards. */
  write(socket: Writable, buffer: Buffer): void {
    const block = this.#blockOf(buffer);
    if (block === undefined) {
      // An empty write makes a TLS socket read, even from inside its own read callback.
      if (buffer.length > 0) socket.write(buffer);
      return;
    }
    this.#lentBlocks.delete(buffer);
    socket.write(buffer, (error) => {
      if (!error && !socket.destroyed) this.#recycle(block);
    });
  }

  #blockOf(buffer: Buffer): Buffer | undefined {
    return isPooledSize(buffer.length) ? this.#lentBlocks.get(buffer) : undefined;
  }

  #recycle(block: Buffer): void {
    const idle = this.#idleBlocks.get(block.length);
    if (idle === undefined) this.#idleBlocks.set(block.length, [block]);
    else if (idle.length < Math.min(IDLE_BLOCKS_MAX, IDLE_BYTES_MAX / block.length))
      idle.push(block);
  }
}

function isPooledSize(bytes: number): boolean {
  return bytes >= POOLED_BYTES_MIN && bytes <= POOLED_BYTES_MAX;
}

/** The pool that client connections and upstream connections share. */
export const bufferPool = new BufferPool();
