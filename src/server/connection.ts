import type { Socket } from 'node:net';
import type { Clock, Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { ANONYMOUS_SESSION, type Session } from '../security/session.ts';
import { FrameSplitter } from '../wire/frame.ts';
import type { BufferHolder } from './buffer-budget.ts';
import type { Capacity } from './capacity.ts';
import { clientHost } from './client-host.ts';
import type { ClientConnection, Dispatch, HandlerResult, ListenerInfo } from './dispatch.ts';
import type { ServerMetrics } from './ports.ts';
import { RequestQueue } from './request-queue.ts';
import type { Slot } from './response-queue.ts';
import { ResponseQueue, responseBytes } from './response-queue.ts';

export type ConnectionLimits = {
  /** Reading pauses when this many dispatched requests are waiting for their responses. */
  readonly requestsInFlightMax: number;
  /** The maximum frame size, excluding the length prefix. */
  readonly requestBytesMax: number;
  /** Reading pauses while more than this many response bytes are waiting to be sent. */
  readonly unsentBytesMax: number;
  /** The idle timeout. It does not apply while a request is in flight, unless reading is paused. */
  readonly idleMs: number;
  /** The time allowed between the first and last byte of a frame. */
  readonly frameCompletionMs: number;
};

export type ConnectionDependencies = {
  readonly socket: Socket;
  /** The identity from the TLS handshake, if there was one. */
  readonly session?: Session | undefined;
  /** If true, only small frames are accepted until the first SASL exchange is complete. */
  readonly requiresSasl?: boolean;
  readonly listener: ListenerInfo;
  readonly dispatch: Dispatch;
  readonly limits: ConnectionLimits;
  readonly capacity: Capacity;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics?: ServerMetrics | undefined;
};

/** How long a closing connection may take to send its remaining responses. */
const LINGER_MS = 5_000;
/**
 * How long shutdown waits for a client to close its side after the last response. The wait is short
 * because some clients only notice the close when they send their next request.
 */
const LINGER_AT_STOP_MS = 500;
/** How long requests may take to complete after the client has closed its side. */
const HALF_CLOSED_MS = 20_000;
/** The frame limit before authentication. It leaves room for a large OAuth token. */
const UNAUTHENTICATED_FRAME_BYTES_MAX = 65_536;
const API_KEY_BYTES = 2;
const NO_API = -1;

let lastConnectionId = 0;

/**
 * A client connection: splits incoming bytes into frames, dispatches them, and writes the responses
 * in request order, regardless of the order in which the handlers finish.
 *
 * Reading pauses while too many requests are in flight, while the client is not reading its
 * responses, or while a handler has called `holdUntil`. Fully received requests are processed even
 * if the client has disconnected. A failure closes only this connection.
 */
export class Connection implements ClientConnection, BufferHolder {
  readonly id: number;
  readonly clientHost: string;
  readonly listener: ListenerInfo;
  session: Session;
  software = { name: '', version: '' };
  isClosed = false;

  private readonly socket: Socket;
  private readonly dispatch: Dispatch;
  private readonly limits: ConnectionLimits;
  private readonly clock: Clock;
  private readonly log: Log;
  private readonly metrics: ServerMetrics | undefined;
  private readonly splitter: FrameSplitter;
  private readonly capacity: Capacity;
  private readonly requiresSasl: boolean;

  private readonly requests: RequestQueue;
  private inFlightBytes = 0;
  private reportedHeapBytes = 0;
  private holdCount = 0;

  private readonly responses = new ResponseQueue();
  private readonly outgoing: Buffer[] = [];
  private outgoingBytes = 0;
  private isFlushScheduled = false;
  private readonly flush = () => {
    this.isFlushScheduled = false;
    this.writeOutgoing();
    // No `drain` event follows a write that the kernel accepted immediately.
    this.proceed();
  };

  private isReading = true;
  private clientEndedMs: number | undefined;
  /** A graceful shutdown has begun: received requests are completed, but no more are read. */
  private isFinishing = false;
  /** This side has sent its FIN. */
  private isEnded = false;
  /** A `close` result is waiting in the response queue, so later requests are not dispatched. */
  private isCloseQueued = false;
  /** The connection is closing without waiting for pending requests. */
  private isAborted = false;
  private closingSinceMs: number | undefined;
  private lastActivityMs: number;
  private frameStartedMs: number | undefined;

  private closeListeners: (() => void)[] = [];
  private writableListeners: (() => void)[] = [];

  constructor(dependencies: ConnectionDependencies) {
    const { socket, limits, clock } = dependencies;
    lastConnectionId += 1;
    this.id = lastConnectionId;
    this.clientHost = clientHost(socket.remoteAddress);
    this.listener = dependencies.listener;
    this.session = dependencies.session ?? ANONYMOUS_SESSION;
    this.requiresSasl = dependencies.requiresSasl ?? false;
    this.socket = socket;
    this.dispatch = dependencies.dispatch;
    this.limits = limits;
    this.clock = clock;
    this.log = dependencies.log;
    this.metrics = dependencies.metrics;
    this.capacity = dependencies.capacity;
    this.capacity.buffers.add(this);
    this.requests = new RequestQueue(this.capacity, clock, () => this.proceed());
    this.splitter = new FrameSplitter(limits.requestBytesMax);
    this.lastActivityMs = clock.monotonicMs();
    socket.on('data', (chunk: Buffer) => this.handleData(chunk));
    socket.on('end', () => this.handleEnd());
    socket.on('drain', () => this.handleDrain());
    socket.on('close', () => this.handleClose());
    // A peer reset is routine. The `close` event follows and does the cleanup.
    socket.on('error', (error) =>
      this.log.debug({ err: error, connection: this.id }, 'Socket error'),
    );
  }

  get principal(): string {
    return this.session.principal;
  }

  get isCongested(): boolean {
    return this.unsentBytes > this.limits.unsentBytesMax;
  }

  get requestsInFlight(): number {
    return this.responses.size;
  }

  whenWritable(callback: () => void): void {
    if (this.isClosed || !this.isCongested) callback();
    else this.writableListeners.push(callback);
  }

  onClose(callback: () => void): void {
    if (this.isClosed) callback();
    else this.closeListeners.push(callback);
  }

  holdUntil(settled: Promise<unknown>): void {
    this.holdCount += 1;
    const release = () => {
      this.holdCount -= 1;
      this.proceed();
    };
    settled.then(release, release);
  }

  reportHeapUse(bytes: number): void {
    this.reportedHeapBytes = Math.max(this.reportedHeapBytes, bytes);
  }

  evict(): void {
    this.isAborted = true;
    this.requests.clear();
    this.socket.destroy();
  }

  closeSoon(reason: string): void {
    if (this.isClosed || this.isAborted) return;
    this.log.debug({ connection: this.id, client: this.clientHost, reason }, 'Connection closing');
    this.abort();
  }

  /** Stops reading, and closes the connection once every received request has its response. */
  finish(): void {
    this.isFinishing = true;
    if (this.hasNoPendingRequests && this.unsentBytes === 0) this.socket.destroy();
    else this.proceed();
  }

  /** Closes the connection immediately, discarding unsent responses. */
  destroy(): void {
    this.socket.destroy();
  }

  /** Enforces the connection's timeouts. The listener calls it periodically. */
  checkTimeouts(nowMs: number): void {
    const { idleMs, frameCompletionMs } = this.limits;
    // The socket reports no event when a small write completes.
    this.updateBufferBudget();
    if (this.clientEndedMs !== undefined && nowMs - this.clientEndedMs >= HALF_CLOSED_MS) {
      this.socket.destroy();
      return;
    }
    if (this.closingSinceMs !== undefined) {
      if (nowMs - this.closingSinceMs > LINGER_MS) this.socket.destroy();
      return;
    }
    const isFrameLate =
      this.isReading &&
      this.frameStartedMs !== undefined &&
      nowMs - this.frameStartedMs > frameCompletionMs;
    if (isFrameLate)
      this.abortOnBadFrame(`The frame was still incomplete after ${frameCompletionMs} ms`);
    const idleTimeoutApplies = this.responses.size === 0 || !this.isReading;
    if (idleTimeoutApplies && nowMs - this.lastActivityMs > idleMs) {
      const fields = { connection: this.id, client: this.clientHost, idleMs };
      this.log.debug(fields, 'Connection closed: idle');
      this.socket.destroy();
    }
  }

  private get unsentBytes(): number {
    return this.socket.writableLength + this.outgoingBytes + this.responses.bufferedBytes;
  }

  /** True if every received request has completed. Responses may still be in the write buffer. */
  private get hasNoPendingRequests(): boolean {
    return this.requests.isEmpty && this.responses.size === 0 && this.holdCount === 0;
  }

  private handleData(chunk: Buffer): void {
    if (this.isAborted || this.isFinishing) return;
    const nowMs = this.clock.monotonicMs();
    this.lastActivityMs = nowMs;
    let frames: Buffer[];
    try {
      frames = this.splitter.push(chunk);
    } catch (error) {
      this.abortOnBadFrame(errorMessage(error));
      return;
    }
    if (this.splitter.isBetweenFrames) this.frameStartedMs = undefined;
    else if (frames.length > 0 || this.frameStartedMs === undefined) this.frameStartedMs = nowMs;
    this.requests.push(frames, nowMs);
    this.proceed();
  }

  private handleEnd(): void {
    this.clientEndedMs = this.clock.monotonicMs();
    this.proceed();
  }

  private handleDrain(): void {
    this.lastActivityMs = this.clock.monotonicMs();
    this.proceed();
  }

  private handleClose(): void {
    this.isClosed = true;
    this.splitter.reset();
    this.outgoing.length = 0;
    this.outgoingBytes = 0;
    const listeners = this.closeListeners;
    this.closeListeners = [];
    for (const listener of listeners) listener();
    this.proceed();
  }

  /** Closes the connection, because the stream cannot be resynchronized after a framing error. */
  private abortOnBadFrame(reason: string): void {
    const fields = { connection: this.id, client: this.clientHost, reason };
    this.log.info(fields, 'Connection closed: bad frame');
    this.abort();
  }

  /** Dispatches frames as far as the limits allow, then ends, pauses or resumes the socket. */
  private proceed(): void {
    while (!this.requests.isEmpty && this.canDispatch()) {
      const frame = this.requests.take(this.responses.size);
      if (frame === undefined) break;
      this.dispatchFrame(frame);
    }
    this.updateBufferBudget();
    if (this.isClosed || !this.isCongested) this.notifyWritable();
    this.maybeEnd();
    this.updateReading();
    if (this.requiresSasl && this.session.generation === 0) this.checkUnauthenticatedFrame();
  }

  /** Reading pauses during a SASL request, so a frame pipelined behind it is judged by its outcome. */
  private checkUnauthenticatedFrame(): void {
    const { declaredBytes } = this.splitter;
    if (!this.isReading || this.isAborted || declaredBytes <= UNAUTHENTICATED_FRAME_BYTES_MAX)
      return;
    this.abortOnBadFrame(
      `A frame declares ${declaredBytes} bytes, at most ${UNAUTHENTICATED_FRAME_BYTES_MAX} are allowed before authentication`,
    );
  }

  private updateBufferBudget(): void {
    const { buffers } = this.capacity;
    const received = this.splitter.bufferedBytes + this.requests.bufferedBytes + this.inFlightBytes;
    if (this.isClosed && received === 0) buffers.remove(this);
    else buffers.update(this, received + this.unsentBytes);
  }

  private canDispatch(): boolean {
    return !this.isAborted && !this.isCloseQueued && !this.isBackpressured();
  }

  private dispatchFrame(frame: Buffer): void {
    this.reportedHeapBytes = 0;
    const result = this.dispatch.handle(frame, this);
    const apiKey = frame.length < API_KEY_BYTES ? NO_API : frame.readInt16BE(0);
    const receivedMs = this.lastActivityMs;
    if (result instanceof Promise) {
      const slot = this.responses.append();
      const heapBytes = this.reportedHeapBytes;
      const frameBytes = frame.length;
      this.capacity.reserveHeap(heapBytes);
      this.inFlightBytes += frameBytes;
      const settle = (settled: HandlerResult) => {
        this.inFlightBytes -= frameBytes;
        this.capacity.releaseHeap(heapBytes);
        this.recordLatency(apiKey, receivedMs);
        this.complete(slot, settled);
      };
      result.then(settle, () => settle('close'));
      return;
    }
    this.recordLatency(apiKey, receivedMs);
    if (this.responses.size === 0) {
      this.bufferResponse(result);
      this.scheduleFlush();
    } else {
      this.responses.append(result);
      if (result === 'close') this.isCloseQueued = true;
    }
  }

  private recordLatency(apiKey: number, receivedMs: number): void {
    if (this.metrics === undefined) return;
    this.metrics.requestCompleted(apiKey, this.clock.monotonicMs() - receivedMs);
  }

  private complete(slot: Slot, result: HandlerResult): void {
    this.responses.settle(slot, this.isClosed || this.isAborted ? 'none' : result);
    for (let next = this.responses.take(); next !== undefined; next = this.responses.take()) {
      this.bufferResponse(next);
    }
    // With no request in flight, no other response can join this write, so do not defer it.
    if (this.responses.size === 0) this.writeOutgoing();
    else this.scheduleFlush();
    this.proceed();
  }

  private scheduleFlush(): void {
    if (this.isFlushScheduled || this.outgoing.length === 0) return;
    this.isFlushScheduled = true;
    process.nextTick(this.flush);
  }

  private bufferResponse(result: HandlerResult): void {
    if (result === 'none' || this.isClosed || this.isAborted) return;
    if (result === 'close') {
      this.abort();
      return;
    }
    if (Buffer.isBuffer(result)) this.outgoing.push(result);
    else this.outgoing.push(...result);
    this.outgoingBytes += responseBytes(result);
  }

  /** Writes all buffered responses as one batch. */
  private writeOutgoing(): void {
    const { outgoing, socket } = this;
    const [first] = outgoing;
    if (first === undefined) return;
    this.outgoingBytes = 0;
    this.lastActivityMs = this.clock.monotonicMs();
    if (outgoing.length === 1) {
      socket.write(first);
    } else {
      socket.cork();
      for (const bytes of outgoing) socket.write(bytes);
      socket.uncork();
    }
    // Clear the array instead of replacing it. A discarded array in the old generation would keep
    // its buffers alive until the next full garbage collection.
    outgoing.length = 0;
  }

  private abort(): void {
    if (this.isAborted) return;
    this.isAborted = true;
    this.closingSinceMs = this.clock.monotonicMs();
    this.requests.clear();
    this.writeOutgoing();
    this.socket.destroySoon();
  }

  /** After a client FIN or during shutdown, sends FIN once all requests have completed. */
  private maybeEnd(): void {
    const shouldEnd = this.clientEndedMs !== undefined || this.isFinishing;
    if (!shouldEnd || this.isEnded || this.isAborted || this.isClosed) return;
    if (!this.hasNoPendingRequests) return;
    this.isEnded = true;
    this.closingSinceMs = this.clock.monotonicMs();
    this.writeOutgoing();
    this.socket.end(() => {
      if (this.isFinishing)
        this.onClose(this.clock.after(LINGER_AT_STOP_MS, () => this.socket.destroy()));
    });
  }

  private updateReading(): void {
    if (this.isClosed || this.isAborted) return;
    // After sending FIN, keep reading and discarding data so that the client's FIN is seen.
    const shouldRead =
      this.isEnded || (!this.isFinishing && this.requests.isEmpty && !this.isBackpressured());
    if (shouldRead === this.isReading) return;
    this.isReading = shouldRead;
    if (!shouldRead) {
      this.socket.pause();
      return;
    }
    // Time spent paused must not count against the client's frame completion timeout.
    if (this.frameStartedMs !== undefined) this.frameStartedMs = this.clock.monotonicMs();
    this.socket.resume();
  }

  /** Whether dispatch must pause. The event that clears each condition also calls `proceed`. */
  private isBackpressured(): boolean {
    const inFlight = this.responses.size;
    if (this.holdCount > 0 || inFlight >= this.limits.requestsInFlightMax) return true;
    if (this.isClosed) return false;
    const isBusy = inFlight > 0 || this.socket.writableNeedDrain;
    return this.isCongested || (isBusy && this.capacity.buffers.isUnderPressure);
  }

  private notifyWritable(): void {
    if (this.writableListeners.length === 0) return;
    const listeners = this.writableListeners;
    this.writableListeners = [];
    for (const listener of listeners) listener();
  }
}
