import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { formatHostPort } from '../../lib/host-port.ts';
import type { Instance } from '../ownership/shard-directory.ts';
import {
  HANDSHAKE_TIMEOUT_MS,
  type HandshakeOptions,
  initiateHandshake,
  TLS_MISMATCH,
} from './handshake.ts';
import { type ChannelOptions, PeerChannel } from './peer-channel.ts';
import { PeerError } from './peer-error.ts';

export type ConnectOptions = ChannelOptions &
  Pick<HandshakeOptions, 'secrets'> & { readonly usesTls: boolean };

/**
 * Opens an authenticated channel to an instance, or without an id to whichever one has the address.
 * Rejects with {@link PeerError}.
 */
export async function connectToPeer(
  { id, peer }: Pick<Instance, 'peer'> & { readonly id?: string },
  options: ConnectOptions,
  signal?: AbortSignal,
): Promise<PeerChannel> {
  const { secrets, usesTls, clock } = options;
  // The handshake authenticates the TLS session, so the certificate does not have to name the peer.
  const socket = usesTls ? connectTls({ ...peer, rejectUnauthorized: false }) : connect(peer);
  socket.setNoDelay().on('error', (error) => socket.destroy(error));
  const abort = () => socket.destroy(new Error(`No response within ${HANDSHAKE_TIMEOUT_MS} ms`));
  const cancel = clock.after(HANDSHAKE_TIMEOUT_MS, abort);
  signal?.addEventListener('abort', abort);
  try {
    await initiateHandshake(socket, { secrets, instanceId: id });
    return new PeerChannel(socket, options);
  } catch (cause) {
    socket.destroy();
    const { fault, message } = toPeerError(cause);
    throw new PeerError(
      fault,
      `Cannot connect to the instance at ${formatHostPort(peer)}: ${message}`,
    );
  } finally {
    cancel();
    signal?.removeEventListener('abort', abort);
  }
}

function toPeerError(cause: unknown): PeerError {
  if (cause instanceof PeerError) return cause;
  const message = errorMessage(cause);
  const isPlaintextPeer = /wrong version number|packet length too long/.test(message);
  return isPlaintextPeer
    ? new PeerError('incompatible', TLS_MISMATCH)
    : new PeerError('unsent', message);
}
