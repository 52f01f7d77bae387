/** The smallest buffer handed out, bytes. */
const MIN_BUFFER_BYTES = 1 << 14;

/**
 * Shared buffers by size class (powers of two), so that steady runs allocate nothing. Keeps at most `maxPerClass`
 * buffers per class and `maxBytes` bytes in all; what is given back beyond that is left to the collector.
 *
 * A buffer belongs to whoever took it until it is given back. One that a lost thread may still write to is simply
 * not given back: it goes when the thread is gone.
 *
 * Source: assignors 9.2, 9.3.
 */
export class BufferPool {
  readonly #free = new Map<number, SharedArrayBuffer[]>();
  readonly #maxPerClass: number;
  readonly #maxBytes: number;
  #bytes = 0;

  constructor({ maxPerClass = 4, maxBytes = 64 << 20 } = {}) {
    this.#maxPerClass = maxPerClass;
    this.#maxBytes = maxBytes;
  }

  /** A buffer of at least this many bytes, with anything in it. */
  acquire(bytes: number): SharedArrayBuffer {
    const classBytes = this.sizeClass(bytes);
    const pooled = this.#free.get(classBytes)?.pop();
    if (pooled === undefined) return new SharedArrayBuffer(classBytes);
    this.#bytes -= classBytes;
    return pooled;
  }

  /** The size of the buffers that are handed out for so many bytes. */
  sizeClass(bytes: number): number {
    return Math.max(MIN_BUFFER_BYTES, 2 ** Math.ceil(Math.log2(bytes)));
  }

  release(buffer: SharedArrayBuffer): void {
    const freeList = this.#free.get(buffer.byteLength) ?? [];
    if (freeList.length >= this.#maxPerClass || this.#bytes + buffer.byteLength > this.#maxBytes)
      return;
    freeList.push(buffer);
    this.#bytes += buffer.byteLength;
    this.#free.set(buffer.byteLength, freeList);
  }
}
