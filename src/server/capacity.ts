import type { Clock, Log } from '../../actors/ports.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { BufferBudget } from './buffer-budget.ts';
import { HeartbeatPacer } from './heartbeat-pacer.ts';

const DEFAULT_BUFFER_BYTES_MAX = 512 * 1024 * 1024;

/** The number of in-flight requests that is divided equally among connections with a backlog. */
const SHARED_REQUESTS = 1_024;
/**
 * The smallest share of a connection. A Kafka producer pipelines up to five requests by default.
 */
const SHARE_MIN = 5;
/** Large requests wait while the estimated heap use of requests in flight is over this limit. */
const HEAP_BYTES_MAX = 96 * 1024 * 1024;

/** Tracks what all listeners share: the connection count, buffer space, request slots and heap. */
export class Capacity {
  readonly buffers: BufferBudget;
  readonly heartbeats = new HeartbeatPacer();
  openConnections = 0;
  /** The number of connections that have received requests that they cannot dispatch yet. */
  backloggedConnections = 0;
  #heapBytes = 0;
  readonly #heapWaiters = new Set<() => void>();

  constructor(clock: Clock, log: Log, bufferBytesMax = DEFAULT_BUFFER_BYTES_MAX) {
    this.buffers = new BufferBudget(bufferBytesMax, clock, rateLimitedWarnings(log, clock));
  }

  /**
   * How many requests a connection may have in flight, or dispatch in one turn of the event loop.
   */
  get requestShare(): number {
    return Math.max(SHARE_MIN, SHARED_REQUESTS / Math.max(1, this.backloggedConnections));
  }

  get isHeapFull(): boolean {
    return this.#heapBytes > HEAP_BYTES_MAX;
  }

  reserveHeap(bytes: number): void {
    this.#heapBytes += bytes;
  }

  /** Releases a reservation and resumes waiting connections in order of arrival. */
  releaseHeap(bytes: number): void {
    this.#heapBytes -= bytes;
    for (const resume of this.#heapWaiters) {
      if (this.isHeapFull) return;
      this.#heapWaiters.delete(resume);
      resume();
    }
  }

  /** Calls back once heap is available. A callback that is already queued keeps its position. */
  waitForHeap(resume: () => void): void {
    this.#heapWaiters.add(resume);
  }
}
