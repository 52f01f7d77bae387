const MIN_BUFFER_BYTES = 1 << 14;

/**
 * A pool of shared buffers in power-of-two size classes, so that repeated runs reuse memory. It
 * retains at most `maxPerClass` buffers per class and `maxBytes` in total.
 *
 * The caller owns a buffer until it releases it. A buffer that an unresponsive thread may still
 * write to must not be released; it is garbage collected after that thread exits.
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

  /** Returns a buffer of at least the given size, with arbitrary contents. */
  acquire(bytes: number): SharedArrayBuffer {
    const classBytes = this.sizeClass(bytes);
    const pooled = this.#free.get(classBytes)?.pop();
    if (pooled === undefined) return new SharedArrayBuffer(classBytes);
    this.#bytes -= classBytes;
    return pooled;
  }

  /** Returns the size of the buffer that a request for `bytes` receives. */
  sizeClass(bytes: number): number {
    return Math.max(MIN_BUFFER_BYTES, 2 ** Math.ceil(Math.log2(bytes)));
  }

  release(buffer: SharedArrayBuffer): void {
    const freeList = this.#free.get(buffer.byteLength) ?? [];
    if (freeList.length >= this.#maxPerClass || this.#bytes + buffer.byteLength > this.#maxBytes) {
      return;
    }
    freeList.push(buffer);
    this.#bytes += buffer.byteLength;
    this.#free.set(buffer.byteLength, freeList);
  }
}
