import type { Clock } from '../../actors/ports.ts';
import { apis } from '../wire/apis.ts';
import type { Capacity } from './capacity.ts';

/**
 * The approximate size of a Buffer object. It is counted because it can exceed a small frame's
 * size.
 */
const FRAME_OVERHEAD_BYTES = 100;
/** A connection yields to the event loop after dispatching for this long. */
const TURN_MS = 2;
/** Frames up to this size, such as regular heartbeats, do not wait for other clients' requests. */
const SMALL_FRAME_BYTES = 4_096;
const NO_FRAMES: readonly Buffer[] = [];

/**
 * The request frames of one connection that await dispatch. They are released no faster than the
 * connection's share of the {@link Capacity} allows. The queue needs no limit of its own, because
 * the connection does not read from its socket while the queue is full.
 */
export class RequestQueue {
  readonly #capacity: Capacity;
  readonly #clock: Clock;
  readonly #resume: () => void;
  #frames = NO_FRAMES;
  #nextIndex = 0;
  #bytes = 0;
  #takenInTurn = 0;
  #turnStartedMs = 0;
  #isYielding = false;
  #awaitsPacer = false;
  readonly #retryHeartbeat = (): void => {
    this.#awaitsPacer = false;
    this.#resume();
  };

  /** @param resume Called when a frame that had to wait for other connections may be available. */
  constructor(capacity: Capacity, clock: Clock, resume: () => void) {
    this.#capacity = capacity;
    this.#clock = clock;
    this.#resume = resume;
  }

  get isEmpty(): boolean {
    return this.#frames === NO_FRAMES;
  }

  /** A single paced heartbeat does not fill the queue, because pausing a socket has a cost. */
  get isFull(): boolean {
    return this.#frames.length - this.#nextIndex > (this.#awaitsPacer ? 1 : 0);
  }

  get bufferedBytes(): number {
    return this.#bytes;
  }

  push(frames: readonly Buffer[], nowMs: number): void {
    if (frames.length === 0) return;
    if (this.isEmpty) this.#capacity.backloggedConnections += 1;
    this.#frames = this.isEmpty ? frames : [...this.#frames.slice(this.#nextIndex), ...frames];
    this.#nextIndex = 0;
    this.#turnStartedMs = nowMs;
    for (const frame of frames) this.#bytes += frame.length + FRAME_OVERHEAD_BYTES;
  }

  /** Returns the next frame, or undefined if there is none or it has to wait. */
  take(requestsInFlight: number): Buffer | undefined {
    const frame = this.#frames[this.#nextIndex];
    const { requestShare, isHeapFull } = this.#capacity;
    if (frame === undefined || this.#isYielding || this.#awaitsPacer) return undefined;
    if (requestsInFlight >= requestShare) return undefined;
    if (isHeapFull && needsHeap(frame, requestsInFlight)) {
      this.#capacity.waitForHeap(this.#resume);
      return undefined;
    }
    if (requestsInFlight === 0 && apiKeyOf(frame) === apis.StreamsGroupHeartbeat.key) {
      this.#awaitsPacer = !this.#capacity.heartbeats.admit(this.#retryHeartbeat);
      if (this.#awaitsPacer) return undefined;
    }
    this.#nextIndex += 1;
    this.#takenInTurn += 1;
    this.#bytes -= frame.length + FRAME_OVERHEAD_BYTES;
    if (this.#nextIndex === this.#frames.length) this.clear();
    if (this.#takenInTurn >= requestShare || this.#isOutOfTime()) this.#yieldTurn();
    return frame;
  }

  clear(): void {
    if (!this.isEmpty) this.#capacity.backloggedConnections -= 1;
    this.#frames = NO_FRAMES;
    this.#nextIndex = 0;
    this.#bytes = 0;
  }

  #isOutOfTime(): boolean {
    return !this.isEmpty && this.#clock.monotonicMs() - this.#turnStartedMs > TURN_MS;
  }

  #yieldTurn(): void {
    this.#isYielding = true;
    setImmediate(() => {
      this.#isYielding = false;
      this.#takenInTurn = 0;
      this.#turnStartedMs = this.#clock.monotonicMs();
      this.#resume();
    });
  }
}

/** Produce and Fetch requests are forwarded without decoding, so they never wait for heap. */
function needsHeap(frame: Buffer, requestsInFlight: number): boolean {
  const apiKey = apiKeyOf(frame);
  if (apiKey === apis.Produce.key || apiKey === apis.Fetch.key) return false;
  return requestsInFlight > 0 || frame.length > SMALL_FRAME_BYTES;
}

function apiKeyOf(frame: Buffer): number | undefined {
  return frame.length < 2 ? undefined : frame.readInt16BE(0);
}
