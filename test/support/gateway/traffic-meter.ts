import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { Transform } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { apiByKey } from '../../../src/wire/apis.ts';
import { decodeRequestHeader } from '../../../src/wire/headers.ts';
import { FrameSplitter } from '../../../src/wire/socket/frame-splitter.ts';
import { localPortsOf } from '../local-ports.ts';
import { waitFor } from '../wait-for.ts';

const HOST = '127.0.0.1';
const FRAME_BYTES_MAX = 2 ** 30;
/** The first byte of a TLS connection, whose client id and requests stay unknown. */
const TLS_HANDSHAKE = 0x16;
/** The length, the header and the throttle time precede the error code of a streams heartbeat. */
const HEARTBEAT_ERROR_POSITION = 13;
/**
 * New connections share one look-up of a cut-off process's ports for this long. A look-up blocks
 * every proxy of the test, so one for each reconnection would also cut off the other processes.
 */
const PORT_LOOKUP_DELAY_MS = 200;

type Connection = {
  readonly socket: Socket;
  readonly apis: Set<string>;
  clientId: string;
  isClosedByServer: boolean;
  /** When the last streams heartbeat was sent, and when the last answered one was. */
  heartbeatAtMs: number;
  answeredHeartbeatAtMs: number;
  /** Discards everything in both directions from now on. */
  abandon(): void;
};
/** Two byte sequences of the same length. */
type Replacement = readonly [from: Buffer, to: Buffer];
/** `bytes` counts requests and responses. */
export type Traffic = {
  readonly clientId: string;
  readonly apis: string[];
  readonly bytes: number;
  /** Whether the server closed the connection before its client did. */
  readonly isClosedByServer: boolean;
};

/** A TCP proxy in front of a gateway or a broker that records what each client sends and receives. */
export class TrafficMeter {
  /** While this is set, a connection that the server closes stays open and silent for its client. */
  dropsCloses = false;
  readonly #servers: Server[] = [];
  readonly #connections: Connection[] = [];
  #cutOffPrefix: string | undefined;
  #cutOffPid: number | undefined;
  #portLookup: Promise<ReadonlySet<number>> | undefined;
  #refusesConnections = false;
  readonly #brokerAddresses: Replacement[] = [];
  readonly #replacements: Replacement[] = [];
  #isHeld: (api: string, clientId: string) => boolean = () => false;
  #heartbeatError: number | undefined;
  readonly #held: Socket[] = [];
  /** During a partition, the steps that wait for its end. */
  #afterPartition: (() => void)[] | undefined;
  /** For each open connection, a function that stops it until the end of the partition. */
  readonly #suspensions = new Set<() => void>();

  /** Maps `count` consecutive loopback ports. */
  async listen(from: number, to: number, count: number): Promise<void> {
    for (let offset = 0; offset < count; offset++) {
      const server = createServer({ noDelay: true }, (client) => this.#accept(client, to + offset));
      this.#servers.push(server);
      await once(server.listen(from + offset, HOST), 'listening');
    }
  }

  /** Maps a port to a broker, and replaces the broker's address in every response. */
  async listenForBroker(from: number, to: number): Promise<void> {
    this.#brokerAddresses.push(portReplacement(to, from));
    await this.listen(from, to, 1);
  }

  /** Makes a proxy for a broker replace a text in every response with one of the same length. */
  replaceText(from: string, to: string): void {
    this.#replacements.push([Buffer.from(from), Buffer.from(to)]);
  }

  /** Makes a proxy for a broker replace a topic id in every response with zeros. */
  hideTopicId(topicId: string): void {
    const bytes = Buffer.from(topicId, 'base64url');
    this.#replacements.push([bytes, Buffer.alloc(bytes.length)]);
  }

  /** Returns an entry for each past or present connection of the matching clients. */
  traffic(clientIdPrefix: string): readonly Traffic[] {
    return this.#connections
      .filter(({ clientId }) => clientId.startsWith(clientIdPrefix))
      .map(({ clientId, apis, socket, isClosedByServer }) => ({
        clientId,
        apis: [...apis],
        bytes: socket.bytesRead + socket.bytesWritten,
        isClosedByServer,
      }));
  }

  /** Resets every connection of the matching clients, until {@link restore}. */
  cutOff(clientIdPrefix: string): void {
    this.#cutOffPrefix = clientIdPrefix;
    for (const connection of this.#connections) this.#resetIfCutOff(connection);
  }

  /** Resets every connection of a process, until {@link restore}. This needs Linux. */
  cutOffProcess(pid: number): void {
    this.#cutOffPid = pid;
    const ports = localPortsOf(pid);
    for (const { socket } of this.#connections)
      if (ports.has(socket.remotePort ?? 0)) socket.destroy();
  }

  /** Resets every new connection and keeps the established ones, until {@link restore}. */
  refuseConnections(): void {
    this.#refusesConnections = true;
  }

  /** Delays the matching clients' requests of this API, and those behind them, until {@link release}. */
  holdAt(api: string, ...clientIdPrefixes: readonly string[]): void {
    const prefixes = clientIdPrefixes.length > 0 ? clientIdPrefixes : [''];
    this.#isHeld = (name, clientId) => name === api && prefixes.some((p) => clientId.startsWith(p));
  }

  /** Leaves every request of the matching clients unanswered, as a firewall does, until {@link release}. */
  silence(clientIdPrefix: string): void {
    this.#isHeld = (_, clientId) => clientId.startsWith(clientIdPrefix);
  }

  /** Silences the established connections of the matching clients for good. New ones still work. */
  abandon(clientIdPrefix: string): void {
    for (const connection of this.#connections)
      if (connection.clientId.startsWith(clientIdPrefix)) connection.abandon();
  }

  /**
   * Passes no bytes or closes in either direction, also on new connections, until {@link restore}.
   * What was sent meanwhile then arrives late, as it can when TCP retransmits it.
   */
  partition(): void {
    if (this.#afterPartition !== undefined) return;
    this.#afterPartition = [];
    for (const suspend of this.#suspensions) suspend();
  }

  #whenConnected(step: () => void): void {
    if (this.#afterPartition === undefined) step();
    else this.#afterPartition.push(step);
  }

  /** Whether {@link holdAt} has delayed a request. */
  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  /** Replaces the error code in the next response to a streams heartbeat. */
  failNextHeartbeat(errorCode: number): void {
    this.#heartbeatError = errorCode;
  }

  release(): void {
    this.#isHeld = () => false;
    for (const server of this.#held.splice(0)) server.uncork();
  }

  restore(): void {
    this.#cutOffPrefix = undefined;
    this.#cutOffPid = undefined;
    this.#refusesConnections = false;
    const steps = this.#afterPartition ?? [];
    this.#afterPartition = undefined;
    for (const step of steps) step();
  }

  /** Waits until a matching client has sent another streams heartbeat, and got a response. */
  async nextHeartbeat(clientIdPrefix: string): Promise<void> {
    const sinceMs = Date.now();
    const isAnswered = ({ clientId, answeredHeartbeatAtMs }: Connection) =>
      clientId.startsWith(clientIdPrefix) && answeredHeartbeatAtMs > sinceMs;
    await waitFor(`a heartbeat of ${clientIdPrefix}`, () => this.#connections.some(isAnswered), {
      timeoutMs: 120_000,
      pause: () => sleep(50),
    });
  }

  close(): void {
    this.restore();
    this.refuseConnections();
    for (const server of this.#servers) server.close();
    for (const { socket } of this.#connections) socket.destroy();
  }

  #resetIfCutOff({ clientId, socket }: Connection): void {
    if (this.#cutOffPrefix !== undefined && clientId.startsWith(this.#cutOffPrefix))
      socket.destroy();
  }

  async #accept(socket: Socket, port: number): Promise<void> {
    socket.on('error', () => {});
    const isCutOff =
      this.#cutOffPid !== undefined && (await this.#cutOffPorts()).has(socket.remotePort ?? 0);
    if (this.#refusesConnections || isCutOff) socket.destroy();
    this.#whenConnected(() => {
      if (!socket.destroyed) this.#relay(socket, port);
    });
  }

  #cutOffPorts(): Promise<ReadonlySet<number>> {
    this.#portLookup ??= sleep(PORT_LOOKUP_DELAY_MS).then(() => {
      this.#portLookup = undefined;
      return this.#cutOffPid === undefined ? new Set() : localPortsOf(this.#cutOffPid);
    });
    return this.#portLookup;
  }

  #relay(socket: Socket, port: number): void {
    const connection: Connection = {
      socket,
      apis: new Set(),
      clientId: '',
      isClosedByServer: false,
      heartbeatAtMs: 0,
      answeredHeartbeatAtMs: 0,
      abandon: () => {
        isSilent = true;
        socket.unpipe(server).resume();
        responses.unpipe(socket).resume();
      },
    };
    this.#connections.push(connection);
    const splitter = new FrameSplitter(FRAME_BYTES_MAX);
    let isTls: boolean | undefined;
    socket.on('data', (chunk: Buffer) => {
      isTls ??= chunk[0] === TLS_HANDSHAKE;
      for (const frame of isTls ? [] : splitter.push(chunk)) {
        const { apiKey, clientId } = decodeRequestHeader(frame);
        connection.clientId = clientId ?? '';
        const api = apiByKey(apiKey)?.name ?? String(apiKey);
        connection.apis.add(api);
        if (this.#isHeld(api, connection.clientId)) {
          server.cork();
          this.#held.push(server);
        }
        if (api === 'StreamsGroupHeartbeat') connection.heartbeatAtMs = Date.now();
      }
      this.#resetIfCutOff(connection);
    });
    const server = connect({ host: HOST, port, noDelay: true });
    socket.on('close', () => {
      this.#suspensions.delete(suspend);
      this.#whenConnected(() => server.destroy());
    });
    let isSilent = false;
    const passClose = (close: () => void): void => {
      connection.isClosedByServer ||= socket.readable;
      if (this.dropsCloses) connection.abandon();
      if (!isSilent) close();
    };
    server.on('error', () => this.#whenConnected(() => passClose(() => socket.destroy())));
    server.on('data', (chunk: Buffer) => {
      const isHeartbeat = connection.answeredHeartbeatAtMs < connection.heartbeatAtMs;
      if (isHeartbeat && this.#heartbeatError !== undefined) {
        chunk.writeInt16BE(this.#heartbeatError, HEARTBEAT_ERROR_POSITION);
        this.#heartbeatError = undefined;
      }
      connection.answeredHeartbeatAtMs = connection.heartbeatAtMs;
    });
    socket.pipe(server);
    const responses =
      this.#brokerAddresses.length > 0
        ? server.pipe(replacing([...this.#brokerAddresses, ...this.#replacements]))
        : server;
    responses.on('end', () => this.#whenConnected(() => passClose(() => socket.end())));
    responses.pipe(socket, { end: false });
    const suspend = (): void => {
      socket.unpipe(server).pause();
      responses.unpipe(socket).pause();
      this.#whenConnected(() => {
        if (socket.destroyed || isSilent) return;
        socket.pipe(server);
        responses.pipe(socket, { end: false });
      });
    };
    this.#suspensions.add(suspend);
  }
}

/** Every response that names a broker has the port, an INT32, directly after the host. */
function portReplacement(from: number, to: number): Replacement {
  const address = (port: number) => {
    const bytes = Buffer.alloc(4);
    bytes.writeInt32BE(port);
    return Buffer.concat([Buffer.from(HOST), bytes]);
  };
  return [address(from), address(to)];
}

function replacing(replacements: readonly Replacement[]): Transform {
  const splitter = new FrameSplitter(FRAME_BYTES_MAX);
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      for (const frame of splitter.push(chunk)) {
        for (const [from, to] of replacements)
          for (let at = frame.indexOf(from); at >= 0; at = frame.indexOf(from, at + 1))
            to.copy(frame, at);
        const length = Buffer.alloc(4);
        length.writeInt32BE(frame.length);
        this.push(Buffer.concat([length, frame]));
      }
      done();
    },
  });
}
