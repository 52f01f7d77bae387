import { constants, type X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Clock } from '../../../../actors/ports.ts';
import type { ClientAuth } from '../../../config/listener-security.ts';
import { clientHost } from '../../../lib/client-host.ts';
import { certificateNames, subjectOf } from '../../../security/certificate-names.ts';
import type { FindClientKey } from '../../../security/client-keys/client-keys.ts';
import type { FailureReason, SecurityRecorder } from '../../../security/security-recorder.ts';
import { ANONYMOUS_SESSION, type Session } from '../../../security/session.ts';
import type { TlsContext } from './tls-context.ts';
import { describeRejectedCertificate, describeTlsFailure } from './tls-failure.ts';

export type TlsAcceptorOptions = {
  readonly context: TlsContext;
  readonly clientAuth: ClientAuth;
  /** If this is set, only a client with a client key is accepted. */
  readonly findClientKey?: FindClientKey | undefined;
  readonly timeoutMs: number;
  readonly recorder: SecurityRecorder;
  readonly clock: Clock;
};

type OnSecure = (socket: TLSSocket, session: Session) => void;

/**
 * Runs TLS handshakes on sockets that a TCP listener has accepted. The listener can therefore apply
 * its connection limit before any cryptographic work is done.
 */
export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #server: Server;
  /** The callbacks of the handshakes in progress, by {@link connectionKey}. */
  readonly #handshakes = new Map<string, OnSecure>();

  constructor(options: TlsAcceptorOptions) {
    const { context, clientAuth } = options;
    this.#options = options;
    // A listener that asks for client certificates issues no session tickets, because a resumed session
    // skips the check of the certificate, which may have expired.
    const resumption = clientAuth === 'none' ? {} : { secureOptions: constants.SSL_OP_NO_TICKET };
    this.#server = createServer({
      ...context.current.options,
      ...resumption,
      requestCert: clientAuth !== 'none',
      rejectUnauthorized: clientAuth === 'required',
    });
    context.onChange((material) =>
      this.#server.setSecureContext({ ...material.options, ...resumption }),
    );
    this.#server.on('secureConnection', (socket) => this.#handleSecure(socket));
    this.#server.on('tlsClientError', (error, socket) =>
      this.#fail(socket, 'tls', describeTlsFailure(error, socket)),
    );
    // Node.js reports a rejected certificate only after closing the socket, and a closed socket has
    // a remote address only if that property was read earlier. `keylog` fires during the handshake,
    // so it serves to read the address in time. The key material is ignored.
    this.#server.on('keylog', (_key, socket) => void socket.remoteAddress);
  }

  /** Calls `onSecure` if the handshake succeeds in time, and otherwise closes the socket. */
  accept(socket: Socket, onSecure: OnSecure): void {
    const { clock, timeoutMs } = this.#options;
    const key = connectionKey(socket);
    if (key === undefined) {
      socket.destroy();
      return;
    }
    const cancelDeadline = clock.after(timeoutMs, () =>
      this.#fail(socket, 'timeout', `The TLS handshake was not complete after ${timeoutMs} ms.`),
    );
    const finish = () => {
      cancelDeadline();
      // A new connection can reuse the key before this socket's `close` event.
      if (this.#handshakes.get(key) === succeed) this.#handshakes.delete(key);
    };
    socket.once('close', finish);
    // A client that closes its side cannot finish the handshake, so its socket is released at once.
    socket.allowHalfOpen = false;
    const succeed: OnSecure = (secureSocket, session) => {
      finish();
      secureSocket.allowHalfOpen = true;
      onSecure(secureSocket, session);
    };
    this.#handshakes.set(key, succeed);
    this.#server.emit('connection', socket);
  }

  #handleSecure(socket: TLSSocket): void {
    const key = connectionKey(socket);
    const succeed = key === undefined ? undefined : this.#handshakes.get(key);
    const certificate = socket.getPeerX509Certificate();
    // Renegotiation is expensive, and could replace the certificate that gave the principal.
    socket.disableRenegotiation();
    socket.on('error', () => socket.destroy());
    if (succeed === undefined) socket.destroy();
    else if (certificate === undefined) succeed(socket, ANONYMOUS_SESSION);
    else if (!socket.authorized) this.#fail(socket, 'tls', describeRejectedCertificate(socket));
    else this.#admit(socket, certificate, succeed);
  }

  #admit(socket: TLSSocket, certificate: X509Certificate, succeed: OnSecure): void {
    const { findClientKey } = this.#options;
    const session: Session = {
      principal: `User:${subjectOf(certificate)}`,
      generation: 0,
      ...(findClientKey && { certificateNames: certificateNames(certificate) }),
    };
    if (findClientKey && !findClientKey(session, clientHost(socket.remoteAddress)))
      socket.destroy();
    else succeed(socket, session);
  }

  /** Closes the socket. A failure without a detail is not recorded. */
  #fail(socket: Socket, reason: FailureReason, detail: string | undefined): void {
    const client = clientHost(socket.remoteAddress);
    socket.destroy();
    if (detail !== undefined)
      this.#options.recorder.authenticationFailed({ port: 'client', reason, client, detail });
  }
}

/** Returns a key that a TLS socket shares with its TCP socket, or undefined if the client is gone. */
function connectionKey({
  remoteAddress,
  remotePort,
  localAddress,
  localPort,
}: Socket): string | undefined {
  if (remoteAddress === undefined) return undefined;
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}
