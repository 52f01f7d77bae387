import { createServer, type Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import type { Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { HostPort } from '../../lib/host-port.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import type { SecurityRecorder } from '../../security/security-recorder.ts';
import { listen } from '../../server/listener.ts';
import {
  acceptHandshake,
  HANDSHAKE_TIMEOUT_MS,
  type HandshakeOptions,
  isPlaintextGreeting,
  read,
  TLS_MISMATCH,
  WRONG_SECRET,
} from './handshake.ts';
import { type ChannelOptions, PeerChannel } from './peer-channel.ts';
import { PeerError } from './peer-error.ts';

export type PeerServerOptions = ChannelOptions &
  HandshakeOptions & {
    /** Returns the current certificate. Undefined if the port is plaintext. */
    readonly secureContext: (() => SecureContext) | undefined;
    readonly recorder: Pick<SecurityRecorder, 'authenticationFailed'>;
    readonly log: Log;
  };

/** Beyond this limit the oldest handshake is dropped, so idle connections cannot lock peers out. */
export const HANDSHAKES_MAX = 128;
const CONNECTIONS_MAX = 1_024;
/** A fatal `unexpected_message` alert, from which a plaintext peer can tell that TLS is required. */
const TLS_ALERT = Buffer.from('1503030002020a', 'hex');

/** Accepts and authenticates the connections of other instances. */
export class PeerServer {
  readonly #options: PeerServerOptions;
  readonly #server = createServer({ noDelay: true }, (socket) => void this.#accept(socket));
  readonly #unauthenticated = new Set<Socket>();
  readonly #channels = new Set<PeerChannel>();
  readonly #warnings: Pick<Log, 'warn'>;
  #isClosed = false;

  constructor(options: PeerServerOptions) {
    this.#options = options;
    this.#warnings = rateLimitedWarnings(options.log, options.clock);
    this.#server.maxConnections = CONNECTIONS_MAX;
  }

  /** Returns the bound port. Rejects with `ListenError`. */
  async listen(address: HostPort): Promise<number> {
    const { port } = await listen(this.#server, {
      ...address,
      setBy: 'ha.peer.host and ha.peer.port',
    });
    this.#server.on('error', (err) => this.#warnings.warn({ err, port }, 'Accept failed'));
    // `close` may have been called while the port was being bound.
    if (this.#isClosed) this.#server.close();
    return port;
  }

  /** Stops listening, and gives the calls in flight `graceMs` to complete. */
  async close(graceMs: number): Promise<void> {
    this.#isClosed = true;
    this.#server.close();
    for (const socket of this.#unauthenticated) socket.destroy();
    await Promise.all([...this.#channels].map((channel) => channel.drain(graceMs)));
  }

  async #accept(raw: Socket): Promise<void> {
    const { remoteAddress: client = '' } = raw;
    const liftLimits = this.#limitHandshake(raw);
    let socket = raw;
    try {
      socket = await this.#secure(raw);
      await acceptHandshake(socket, this.#options);
    } catch (error) {
      this.#reject(socket, client, error);
      return;
    }
    liftLimits();
    const channel = new PeerChannel(socket, this.#options);
    this.#channels.add(channel);
    await channel.closed;
    this.#channels.delete(channel);
  }

  /** Connections that are not from an instance, such as health checks, are not worth a warning. */
  #reject(socket: Socket, client: string, error: unknown): void {
    const { recorder, log } = this.#options;
    const detail = errorMessage(error);
    if (error instanceof PeerError && error.fault === 'incompatible') {
      const reason = detail === WRONG_SECRET ? 'credentials' : 'protocol';
      recorder.authenticationFailed({ port: 'peer', reason, client, detail });
      socket.destroySoon();
    } else {
      log.debug({ client, detail }, 'Rejected a connection to the peer port');
      socket.destroy();
    }
  }

  /** Applies the limits on unauthenticated connections until the returned function is called. */
  #limitHandshake(socket: Socket): () => void {
    const [oldest] = this.#unauthenticated;
    if (oldest !== undefined && this.#unauthenticated.size >= HANDSHAKES_MAX) {
      this.#unauthenticated.delete(oldest.destroy());
    }
    this.#unauthenticated.add(socket);
    const cancel = this.#options.clock.after(HANDSHAKE_TIMEOUT_MS, () => socket.destroy());
    const end = () => {
      cancel();
      this.#unauthenticated.delete(socket);
    };
    socket.on('error', end).on('close', end);
    return end;
  }

  async #secure(raw: Socket): Promise<Socket> {
    const { secureContext } = this.#options;
    if (secureContext === undefined) return raw;
    const first = await read(raw, 1);
    if (isPlaintextGreeting(first)) {
      raw.write(TLS_ALERT);
      throw new PeerError('incompatible', TLS_MISMATCH);
    }
    raw.unshift(first);
    const socket = new TLSSocket(raw, { isServer: true, secureContext: secureContext() });
    return socket.on('error', (error) => socket.destroy(error));
  }
}
