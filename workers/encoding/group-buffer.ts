import type { BufferPool } from '../buffer/buffer-pool.ts';
import {
  createWorkspace,
  type ProblemSizes,
  type ProblemStats,
  type Workspace,
  workspaceBytes,
} from '../buffer/layout.ts';

/** Exclusive use of a shared buffer for one assignor run. */
export type BufferLease = {
  readonly workspace: Workspace;
  /**
   * Makes the buffer available for reuse. Call this at most once, and never if a thread that is
   * being terminated might still write to the buffer.
   */
  readonly release: () => void;
};

/**
 * Retains one shared buffer for a group's successive runs, so that they need not allocate. A run
 * that overlaps another gets its buffer from the pool.
 */
export class GroupBuffer {
  #idle: SharedArrayBuffer | undefined;
  #bytes = 0;

  /** The size of the latest buffer, whether it is idle or in use. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Leases a workspace. It contains stale data, so the caller must write every input array. */
  acquire(size: ProblemSizes, stats: ProblemStats, pool: BufferPool): BufferLease {
    const buffer = this.#takeBuffer(workspaceBytes(size), pool);
    this.#bytes = buffer.byteLength;
    return {
      workspace: createWorkspace(buffer, size, stats),
      release: () => {
        if (this.#idle === undefined) this.#idle = buffer;
        else pool.release(buffer);
      },
    };
  }

  #takeBuffer(bytes: number, pool: BufferPool): SharedArrayBuffer {
    const idle = this.#idle;
    this.#idle = undefined;
    if (idle?.byteLength === pool.sizeClass(bytes)) return idle;
    if (idle !== undefined) pool.release(idle);
    return pool.acquire(bytes);
  }
}
