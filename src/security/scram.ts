/**
 * The computations of SCRAM (RFC 5802) for clients and servers. Like Kafka, they use the UTF-8
 * bytes of a password without SASLprep.
 */

import { createHash, createHmac, pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';

export const SCRAM_MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const;
export type ScramMechanism = (typeof SCRAM_MECHANISMS)[number];

export const SCRAM_ITERATIONS_MIN = 4_096;

export const SCRAM_HASHES = {
  'SCRAM-SHA-256': { name: 'sha256', bytes: 32 },
  'SCRAM-SHA-512': { name: 'sha512', bytes: 64 },
} as const;

/** A server stores `storedKey` and `serverKey`. It must not store `clientKey`, which can log in. */
export type ScramKeys = {
  readonly clientKey: Buffer;
  readonly storedKey: Buffer;
  readonly serverKey: Buffer;
};

/** Derives the keys on the thread pool. */
export async function deriveScramKeys(
  mechanism: ScramMechanism,
  password: string,
  salt: Buffer,
  iterations: number,
): Promise<ScramKeys> {
  const { name, bytes } = SCRAM_HASHES[mechanism];
  const saltedPassword = await promisify(pbkdf2)(password, salt, iterations, bytes, name);
  const clientKey = hmac(mechanism, saltedPassword, 'Client Key');
  const serverKey = hmac(mechanism, saltedPassword, 'Server Key');
  return { clientKey, storedKey: hash(mechanism, clientKey), serverKey };
}

/**
 * @param authMessage The bare client-first message, the server-first message and the client-final
 *   message without its proof, joined by commas.
 */
export function clientProof(
  mechanism: ScramMechanism,
  keys: ScramKeys,
  authMessage: string,
): Buffer {
  return xor(keys.clientKey, hmac(mechanism, keys.storedKey, authMessage));
}

export function isClientProofValid(
  mechanism: ScramMechanism,
  storedKey: Buffer,
  authMessage: string,
  proof: Buffer,
): boolean {
  const clientKey = xor(proof, hmac(mechanism, storedKey, authMessage));
  return equalInConstantTime(hash(mechanism, clientKey), storedKey);
}

export function serverSignature(
  mechanism: ScramMechanism,
  serverKey: Buffer,
  authMessage: string,
): Buffer {
  return hmac(mechanism, serverKey, authMessage);
}

export function createScramNonce(): string {
  return randomBytes(18).toString('hex');
}

export function escapeScramName(name: string): string {
  return name.replaceAll('=', '=3D').replaceAll(',', '=2C');
}

/** Returns undefined if the name has an invalid escape. */
export function unescapeScramName(escaped: string): string | undefined {
  if (/=(?!2C|3D)/.test(escaped)) return undefined;
  return escaped.replaceAll('=2C', ',').replaceAll('=3D', '=');
}

export function equalInConstantTime(left: Buffer, right: Buffer): boolean {
  return left.length === right.length && timingSafeEqual(left, right);
}

function hash(mechanism: ScramMechanism, data: Buffer): Buffer {
  return createHash(SCRAM_HASHES[mechanism].name).update(data).digest();
}

function hmac(mechanism: ScramMechanism, key: Buffer, text: string): Buffer {
  return createHmac(SCRAM_HASHES[mechanism].name, key).update(text).digest();
}

function xor(left: Buffer, right: Buffer): Buffer {
  return Buffer.from(left.map((byte, index) => byte ^ (right[index] ?? 0)));
}
