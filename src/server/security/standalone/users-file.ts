/**
 * The users file has one line per user: the name, and a credential for each SCRAM mechanism in the
 * format of RFC 5803, `MECHANISM$ITERATIONS:SALT$STORED_KEY:SERVER_KEY`.
 */

import { randomBytes } from 'node:crypto';
import { hasInvalidBytes, NOT_UTF8 } from '../../../lib/decode-text.ts';
import {
  deriveScramKeys,
  SCRAM_HASHES,
  SCRAM_ITERATIONS_MIN,
  SCRAM_MECHANISMS,
  type ScramMechanism,
} from '../../../security/scram.ts';
import { forEachLine } from './for-each-line.ts';

export type Credential = {
  readonly mechanism: ScramMechanism;
  readonly iterations: number;
  readonly salt: Buffer;
  readonly storedKey: Buffer;
  readonly serverKey: Buffer;
};

export type User = {
  /** The line number in the file, starting at 1. */
  readonly line: number;
  readonly credentials: readonly Credential[];
};

export type Users = ReadonlyMap<string, User>;

export const ITERATIONS = 8_192;
export const SALT_BYTES = 24;
/** Kafka's maximum. It also bounds the work that one PLAIN attempt can cause. */
const ITERATIONS_MAX = 16_384;
const BASE64 = '([A-Za-z0-9+/]+={0,2})';
const CREDENTIAL = new RegExp(String.raw`^([\w-]+)\$(\d+):${BASE64}\$${BASE64}:${BASE64}$`);

/** `*` and `ANONYMOUS` are excluded because ACLs give them another meaning. */
export function isValidUserName(name: string): boolean {
  return /^(?!#)[^\s\p{C}]{1,255}$/u.test(name) && name !== '*' && name !== 'ANONYMOUS';
}

export function principalOf(name: string): string {
  return `User:${name}`;
}

/** Throws for invalid lines, without quoting them, because they may hold a password. */
export function parseUsers(text: string): Users {
  const users = new Map<string, User>();
  forEachLine(text, (content, line) => {
    const [name = '', ...fields] = content.split(/\s+/);
    if (name === '' || name.startsWith('#')) return;
    if (hasInvalidBytes(content)) throw new Error(`${NOT_UTF8}.`);
    const credentials = fields.flatMap((field) => parseCredential(field) ?? []);
    if (!isValidUserName(name) || fields.length === 0 || credentials.length < fields.length)
      throw new Error(
        'expected a user name and salted credentials. Remove the line and use "headgate users add".',
      );
    const earlier = users.get(name);
    if (earlier !== undefined)
      throw new Error(
        `the user is already defined on line ${earlier.line}. Remove one of the lines.`,
      );
    users.set(name, { line, credentials });
  });
  return users;
}

function parseCredential(field: string): Credential | undefined {
  const [, name, count, ...encoded] = CREDENTIAL.exec(field) ?? [];
  const mechanism = SCRAM_MECHANISMS.find((candidate) => candidate === name);
  const [salt, storedKey, serverKey] = encoded.map((text) => Buffer.from(text, 'base64'));
  if (mechanism === undefined || !salt || !storedKey || !serverKey) return undefined;
  const iterations = Number(count);
  if (iterations < SCRAM_ITERATIONS_MIN || iterations > ITERATIONS_MAX) return undefined;
  const { bytes } = SCRAM_HASHES[mechanism];
  if (storedKey.length !== bytes || serverKey.length !== bytes) return undefined;
  return { mechanism, iterations, salt, storedKey, serverKey };
}

/** Returns a user's line, with new salts. */
export async function createUserLine(name: string, password: string): Promise<string> {
  const base64 = (bytes: Buffer) => bytes.toString('base64');
  const credentials = SCRAM_MECHANISMS.map(async (mechanism) => {
    const salt = randomBytes(SALT_BYTES);
    const { storedKey, serverKey } = await deriveScramKeys(mechanism, password, salt, ITERATIONS);
    return `${mechanism}$${ITERATIONS}:${base64(salt)}$${base64(storedKey)}:${base64(serverKey)}`;
  });
  return [name, ...(await Promise.all(credentials))].join(' ');
}
