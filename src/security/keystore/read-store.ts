/**
 * Reads PEM, PKCS12 and JKS stores. The contents decide the format, because keytool has written
 * PKCS12 by default since Java 9, even to files that are named and configured as JKS.
 */

import type { KeyObject, X509Certificate } from 'node:crypto';
import { decodeText } from '../../lib/decode-text.ts';
import { JKS_HEADER, readJks } from './jks.ts';
import { readPem } from './pem.ts';
import { readPkcs12 } from './pkcs12.ts';
import { KeyStoreError, type StoreContents } from './store-contents.ts';

export type Identity = {
  readonly key: KeyObject;
  /** The key's certificate, followed by those of its issuers. */
  readonly chain: readonly X509Certificate[];
};

/** Returns an identity in the form that the options of `node:tls` take. */
export function pemOptions({ key, chain }: Identity): { key: string | Buffer; cert: string } {
  return { key: key.export({ type: 'pkcs8', format: 'pem' }), cert: chain.join('') };
}

/** An ASN.1 sequence with a long or indefinite length, in hexadecimal. */
const PKCS12_HEADER = '308';
const DAMAGED = 'it is damaged, or is not a PEM, PKCS12 or JKS store';

/** @throws {KeyStoreError} */
export function readTrustStore(bytes: Buffer, password?: string): readonly X509Certificate[] {
  const { certificates } = reportingDamage(() => readStore(bytes, password));
  return certificates.length > 0
    ? certificates
    : fail('it contains no certificate; expected a PEM, PKCS12 or JKS store');
}

/** @throws {KeyStoreError} */
export function readKeyStore(bytes: Buffer, password?: string, keyPassword = password): Identity {
  return reportingDamage(() => {
    const { certificates, keys } = readStore(bytes, password);
    const [decrypt] = keys;
    if (decrypt === undefined || keys.length > 1) {
      fail(`it contains ${keys.length} private keys; expected a store with exactly one`);
    }
    const key = decrypt(keyPassword ?? '');
    return { key, chain: buildChain(key, certificates) };
  });
}

function readStore(bytes: Buffer, password: string | undefined): StoreContents {
  const header = bytes.toString('hex', 0, 8);
  if (header === JKS_HEADER) return readJks(bytes, password);
  return header.startsWith(PKCS12_HEADER) ? readPkcs12(bytes, password) : readPem(pemText(bytes));
}

function pemText(bytes: Buffer): string {
  try {
    return decodeText(bytes);
  } catch {
    return fail(
      `${DAMAGED}. If it is PEM in UTF-16 without a byte order mark, save the file as UTF-8`,
    );
  }
}

function buildChain(key: KeyObject, certificates: readonly X509Certificate[]): X509Certificate[] {
  const chain: X509Certificate[] = [];
  const isNew = ({ raw }: X509Certificate) => !chain.some((link) => link.raw.equals(raw));
  const issuerOf = (subject: X509Certificate) =>
    certificates.find(
      (issuer) => isNew(issuer) && subject.checkIssued(issuer) && subject.verify(issuer.publicKey),
    );
  let next = certificates.find((certificate) => certificate.checkPrivateKey(key));
  for (; next !== undefined; next = issuerOf(next)) chain.push(next);
  return chain.length > 0
    ? chain
    : fail('no certificate matches the private key; add its certificate');
}

/** Replaces the parsers' own errors, which do not help a user and may quote the store. */
function reportingDamage<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof KeyStoreError) throw error;
    return fail(DAMAGED);
  }
}

function fail(reason: string): never {
  throw new KeyStoreError('contents', reason);
}
