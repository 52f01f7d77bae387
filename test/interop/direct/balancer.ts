import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { apis } from '../../../src/wire/apis.ts';
import { decodeRequestHeader } from '../../../src/wire/headers.ts';
import { FrameSplitter } from '../../../src/wire/socket/frame-splitter.ts';
import { freePorts } from '../../support/oracle.ts';

const HOST = '127.0.0.1';
/** The bootstrap port, and one for each of three brokers. */
const PORT_COUNT = 4;
const FRAME_BYTES_MAX = 2 ** 30;
/** The first byte of a TLS connection, which is passed on without a delay. */
const TLS_HANDSHAKE = 0x16;

/** A load balancer that, like a Kubernetes Service, never closes a connection by itself. */
export class Balancer {
  readonly bootstrap: string;
  /** The flags that make an instance advertise this balancer. */
  readonly flags: readonly string[];
  /** The instance that gets all new connections. */
  target: { readonly bootstrap: string } | undefined;
  /** How long the response to a client's streams heartbeat is delayed, with those behind it. */
  heartbeatDelayMs = (_clientId: string) => 0;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();

  private constructor(port: number) {
    this.bootstrap = `${HOST}:${port}`;
    this.flags = ['--set', `advertised.port=${port}`];
  }

  static async open(firstPort?: number, portCount = PORT_COUNT): Promise<Balancer> {
    const port = firstPort ?? (await freePorts(portCount));
    const balancer = new Balancer(port);
    for (let offset = 0; offset < portCount; offset++) {
      const server = createServer({ noDelay: true }, (client) => balancer.#relay(client, offset));
      balancer.#servers.push(server);
      await once(server.listen(port + offset, HOST), 'listening');
    }
    return balancer;
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #relay(client: Socket, offset: number): void {
    if (this.target === undefined) return void client.destroy();
    const [host = HOST, port] = this.target.bootstrap.split(':');
    const server = connect({ host, port: Number(port) + offset, noDelay: true });
    this.#sockets.add(client);
    client.on('error', () => {}).on('close', () => server.destroy());
    server.on('error', () => {}).on('close', () => client.end());

    const requests = new FrameSplitter(FRAME_BYTES_MAX);
    const responses = new FrameSplitter(FRAME_BYTES_MAX);
    // Every request to Headgate has a response, and they arrive in order.
    const delaysMs: number[] = [];
    let written = Promise.resolve();
    let isTls: boolean | undefined;
    client.on('data', (chunk: Buffer) => {
      server.write(chunk);
      isTls ??= chunk[0] === TLS_HANDSHAKE;
      if (isTls) return;
      for (const frame of requests.push(chunk)) {
        const { apiKey, clientId } = decodeRequestHeader(frame);
        const isHeartbeat = apiKey === apis.StreamsGroupHeartbeat.key;
        delaysMs.push(isHeartbeat ? this.heartbeatDelayMs(clientId ?? '') : 0);
      }
    });
    server.on('data', (chunk: Buffer) => {
      if (isTls) return void client.write(chunk);
      for (const frame of responses.push(chunk)) {
        const response = Buffer.concat([Buffer.alloc(4), frame]);
        response.writeInt32BE(frame.length);
        const due = sleep(delaysMs.shift());
        written = Promise.all([written, due]).then(() => void client.write(response));
      }
    });
  }
}
