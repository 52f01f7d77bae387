/**
 * Authenticates two instances to each other without sending `ha.peer.secret`.
 *
 * Each side sends a greeting with a random nonce, and then an HMAC of both greetings. The connecting
 * side proves itself first, so a stranger who connects gets nothing to test guesses against.
 *
 * A listener's certificate usually names the load balancer, so it cannot identify a peer. Instead,
 * the HMAC covers a value that is unique to the TLS session (RFC 9266). Anyone who intercepts the
 * connection has two different sessions, and cannot pass the proofs on.
 */

import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { PeerError } from './peer-error.ts';
import { PEER_PROTOCOL_VERSION } from './protocol.ts';

export type HandshakeOptions = {
  /** Returns the current and the previous secret. Two instances must have one in common. */
  readonly secrets: () => readonly [string, string];
  /** The id of the accepting instance. If the connecting side omits it, any instance will do. */
  readonly instanceId: string | undefined;
};

export const HANDSHAKE_TIMEOUT_MS = 10_000;
export const TLS_MISMATCH =
  'Only one of the two instances uses TLS. Give all instances the same listener security settings.';
export const WRONG_SECRET =
  'The two instances have different values of ha.peer.secret. Set the same value on all instances.';

/** A greeting holds this text, the oldest and newest version, the instance id's hash and a nonce. */
const MAGIC = Buffer.from('HGPEER');
const HASH_BYTES = 32;
const VERSIONS_OFFSET = MAGIC.length;
const INSTANCE_OFFSET = VERSIONS_OFFSET + 2;
const NONCE_OFFSET = INSTANCE_OFFSET + HASH_BYTES;
const GREETING_BYTES = NONCE_OFFSET + HASH_BYTES;
const REFUSAL = Buffer.alloc(HASH_BYTES);
/** The first byte of a TLS alert or handshake record. */
const TLS_RECORD_TYPES: readonly unknown[] = [0x15, 0x16];

/** Runs the handshake as the connecting side. The caller must close the socket at its deadline. */
export async function initiateHandshake(socket: Duplex, options: HandshakeOptions): Promise<void> {
  const { sent, received } = await exchangeGreetings(socket, options);
  const proofs = computeProofs(socket, options, [sent, received]);
  socket.write(Buffer.concat(proofs.map(({ initiator }) => initiator)));
  const offered = await read(socket, HASH_BYTES);
  if (!proofs.some(({ acceptor }) => timingSafeEqual(offered, acceptor))) {
    throw new PeerError('incompatible', WRONG_SECRET);
  }
}

/** Runs the handshake as the accepting side. The caller must close the socket at its deadline. */
export async function acceptHandshake(socket: Duplex, options: HandshakeOptions): Promise<void> {
  const { sent, received } = await exchangeGreetings(socket, options);
  const proofs = computeProofs(socket, options, [received, sent]);
  const offered = [await read(socket, HASH_BYTES), await read(socket, HASH_BYTES)];
  const match = proofs.find(({ initiator }) =>
    offered.some((proof) => timingSafeEqual(proof, initiator)),
  );
  socket.write(match?.acceptor ?? REFUSAL);
  if (match === undefined) throw new PeerError('incompatible', WRONG_SECRET);
}

/** Whether the first bytes of a connection are a greeting rather than a TLS handshake. */
export function isPlaintextGreeting(bytes: Buffer): boolean {
  return bytes[0] === MAGIC[0];
}

async function exchangeGreetings(socket: Duplex, { instanceId }: HandshakeOptions) {
  const versions = Buffer.of(PEER_PROTOCOL_VERSION, PEER_PROTOCOL_VERSION);
  const sent = Buffer.concat([MAGIC, versions, Buffer.alloc(HASH_BYTES), randomBytes(HASH_BYTES)]);
  const instance = sent.subarray(INSTANCE_OFFSET, NONCE_OFFSET);
  if (instanceId !== undefined) instance.set(createHash('sha256').update(instanceId).digest());
  socket.write(instanceId === undefined ? sent.subarray(0, INSTANCE_OFFSET) : sent);
  const magic = await read(socket, MAGIC.length);
  if (TLS_RECORD_TYPES.includes(magic[0])) throw new PeerError('incompatible', TLS_MISMATCH);
  if (!magic.equals(MAGIC))
    throw new PeerError('unsent', 'The other side does not use the peer protocol');
  const received = Buffer.concat([magic, await read(socket, GREETING_BYTES - MAGIC.length)]);
  const oldest = received.readUInt8(VERSIONS_OFFSET);
  const newest = received.readUInt8(VERSIONS_OFFSET + 1);
  if (PEER_PROTOCOL_VERSION < oldest || PEER_PROTOCOL_VERSION > newest) {
    throw new PeerError(
      'incompatible',
      `The other instance uses peer protocol versions ${oldest} to ${newest}, but this one uses version ${PEER_PROTOCOL_VERSION}. Upgrade the older instance.`,
    );
  }
  const named = received.subarray(INSTANCE_OFFSET, NONCE_OFFSET);
  if (instanceId === undefined) {
    instance.set(named);
    socket.write(sent.subarray(INSTANCE_OFFSET));
  } else if (!named.equals(instance)) {
    throw new PeerError(
      'unsent',
      'The address leads to a different instance. Unless an instance has just restarted, check ha.peer.advertised.host.',
    );
  }
  return { sent, received };
}

function computeProofs(
  socket: Duplex,
  { secrets }: HandshakeOptions,
  greetings: readonly Buffer[],
) {
  const binding =
    socket instanceof TLSSocket
      ? [socket.exportKeyingMaterial(HASH_BYTES, 'EXPORTER-Channel-Binding', Buffer.alloc(0))]
      : [];
  const transcript = Buffer.concat([...greetings, ...binding]);
  return secrets().map((secret) => {
    const sign = (role: string) =>
      createHmac('sha256', secret).update(role).update(transcript).digest();
    return { initiator: sign('initiator'), acceptor: sign('acceptor') };
  });
}

/** Reads exactly `length` bytes and leaves the rest in the stream. */
export function read(socket: Duplex, length: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const attempt = () => {
      const bytes: Buffer | null = socket.read(length);
      if (bytes === null && socket.readable) return;
      socket.off('readable', attempt).off('end', attempt).off('close', attempt);
      if (bytes?.length === length) resolve(bytes);
      else
        reject(
          socket.errored ?? new PeerError('unsent', 'The connection closed during the handshake'),
        );
    };
    socket.on('readable', attempt).on('end', attempt).on('close', attempt);
    attempt();
  });
}
