import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Clock } from '../../../actors/ports.ts';
import type { ClientAuth } from '../../config/listener-security.ts';
import { clientHost } from '../../server/client-host.ts';
import type { FailureReason, SecurityRecorder } from '../security-recorder.ts';
import { ANONYMOUS_SESSION, type Session } from '../session.ts';
import type { TlsContext } from './tls-context.ts';
import { describeRejectedCertificate, describeTlsFailure } from './tls-failure.ts';

export type TlsAcceptorOptions = {
  readonly context: TlsContext;
  readonly clientAuth: ClientAuth;
  readonly timeoutMs: number;
  readonly recorder: SecurityRecorder;
  readonly clock: Clock;
};

type OnSecure = (socket: TLSSocket, session: Session) => void;

type Handshake = {
  readonly succeed: OnSecure;
  /** Closes the socket. A failure without a detail is not recorded. */
  readonly fail: (reason: FailureReason, detail: string | undefined) => void;
};

/**
 * Runs TLS handshakes on sockets that a TCP listener has accepted. The listener can therefore apply
 * its connection limit before any cryptographic work is done.
 */
export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #server: Server;
  readonly #handshakes = new WeakMap<Socket, Handshake>();

  constructor(options: TlsAcceptorOptions) {
    const { context, clientAuth } = options;
    this.#options = options;
    this.#server = createServer({
      ...context.current.options,
      requestCert: clientAuth !== 'none',
      rejectUnauthorized: clientAuth === 'required',
    });
    context.onChange((material) => this.#server.setSecureContext(material.options));
    this.#server.on('secureConnection', (socket) => this.#handleSecure(socket));
    this.#server.on('tlsClientError', (error, socket) =>
      this.#handshakeOf(socket)?.fail('tls', describeTlsFailure(error, socket)),
    );
  }

  /** Calls `onSecure` if the handshake succeeds in time, and otherwise closes the socket. */
  accept(socket: Socket, onSecure: OnSecure): void {
    const { recorder, clock, timeoutMs } = this.#options;
    const client = clientHost(socket.remoteAddress);
    const fail: Handshake['fail'] = (reason, detail) => {
      socket.destroy();
      if (detail !== undefined)
        recorder.authenticationFailed({ port: 'client', reason, client, detail });
    };
    const cancelDeadline = clock.after(timeoutMs, () =>
      fail('timeout', `The TLS handshake was not complete after ${timeoutMs} ms.`),
    );
    socket.once('close', cancelDeadline);
    // A client that closes its side cannot finish the handshake, so its socket is released at once.
    socket.allowHalfOpen = false;
    const succeed: OnSecure = (secureSocket, session) => {
      cancelDeadline();
      secureSocket.allowHalfOpen = true;
      onSecure(secureSocket, session);
    };
    this.#handshakes.set(socket, { succeed, fail });
    this.#server.emit('connection', socket);
  }

  #handleSecure(socket: TLSSocket): void {
    const handshake = this.#handshakeOf(socket);
    const certificate = socket.getPeerX509Certificate();
    // Renegotiation is expensive, and could replace the certificate that gave the principal.
    socket.disableRenegotiation();
    socket.on('error', () => socket.destroy());
    if (certificate === undefined) handshake?.succeed(socket, ANONYMOUS_SESSION);
    else if (!socket.authorized) handshake?.fail('tls', describeRejectedCertificate(socket));
    else handshake?.succeed(socket, { principal: principalOf(certificate), generation: 0 });
  }

  /** Node.js has no public way to find the TCP socket of a TLS socket that has already closed. */
  #handshakeOf(socket: TLSSocket): Handshake | undefined {
    return this.#handshakes.get((socket as TLSSocket & { _parent: Socket })._parent);
  }
}

/** Formats the subject as Kafka does (RFC 2253). Node.js escapes the values, but lists them in reverse. */
function principalOf({ subject = '' }: X509Certificate): string {
  return `User:${subject.split('\n').reverse().join(',').replaceAll(' + ', '+')}`;
}
