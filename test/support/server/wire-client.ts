import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { ApiName, RequestInput, ResponseOf } from '../../../src/wire/apis.ts';
import { decodeResponseFrame, encodeRequestFrame } from '../../../src/wire/headers.ts';
import { FrameSplitter } from '../../../src/wire/socket/frame-splitter.ts';

/** A TCP client that can send arbitrary bytes and collects the response frames. */
export class WireClient {
  readonly socket: Socket;
  readonly frames: Buffer[] = [];
  /** Settles when the server has ended or reset the connection. */
  readonly closed: Promise<void>;
  isClosed = false;
  clientId = 'c';
  private readonly splitter = new FrameSplitter(2 ** 31 - 1);
  private waiters: (() => void)[] = [];
  private correlationId = 0;

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (chunk: Buffer) => {
      this.frames.push(...this.splitter.push(chunk));
      this.notify();
    });
    // Some tests reset the connection deliberately.
    socket.on('error', () => {});
    this.closed = new Promise((resolve) => {
      const done = () => {
        this.isClosed = true;
        this.notify();
        resolve();
      };
      socket.once('end', done);
      socket.once('close', done);
    });
  }

  static async connect(
    port: number,
    options: { allowHalfOpen?: boolean } = {},
  ): Promise<WireClient> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true, ...options });
    await once(socket, 'connect');
    return new WireClient(socket);
  }

  write(bytes: Uint8Array): void {
    this.socket.write(bytes);
  }

  /** Encodes a request without sending it. Correlation ids count up from 0. */
  request<N extends ApiName>(name: N, version: number, body: RequestInput<N>): Buffer {
    const correlationId = this.correlationId;
    this.correlationId += 1;
    return encodeRequestFrame(name, version, { correlationId, clientId: this.clientId }, body);
  }

  /** Waits for `count` more frames, or fewer if the connection ends. */
  async take(count: number): Promise<Buffer[]> {
    while (this.frames.length < count && !this.isClosed) {
      await new Promise<void>((resolve) => this.waiters.push(resolve));
    }
    return this.frames.splice(0, count);
  }

  async call<N extends ApiName>(
    name: N,
    version: number,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N>> {
    this.write(this.request(name, version, body));
    const [frame] = await this.take(1);
    if (frame === undefined) throw new Error('The connection closed without a response');
    return decodeResponseFrame(name, version, frame);
  }

  /** Resolves once all writes have been flushed to the kernel. */
  async flushed(): Promise<void> {
    await new Promise<void>((resolve) => this.socket.write(Buffer.alloc(0), () => resolve()));
  }

  destroy(): void {
    this.socket.destroy();
  }

  private notify(): void {
    const waiting = this.waiters;
    this.waiters = [];
    for (const resolve of waiting) resolve();
  }
}
