/**
 * Reads PKCS #12 stores (RFC 7292). Node.js's `parsePKCS12` refuses Java 8's ciphers, always needs
 * the store's password, and takes no separate key password. The reader of node-forge supports
 * neither a separate key password nor a non-ASCII one. This module therefore walks the structure
 * and uses both libraries only for cryptography.
 */

import { createHmac, createPrivateKey, X509Certificate } from 'node:crypto';
import {
  type Asn1,
  bytesOf,
  childAt,
  childrenOf,
  encodeAsn1,
  forge,
  oidOf,
  parseAsn1,
} from './asn1.ts';
import {
  decryptKey,
  KeyStoreError,
  type StoreContents,
  wrongStorePassword,
} from './store-contents.ts';

const MAC_HASHES = ['sha1', 'sha256', 'sha384', 'sha512'] as const;
const MAC_KEY_PURPOSE = 3;
const MAC_ITERATIONS_MAX = 2_000_000;

/** As in Java, the store's integrity is checked only if a password is given. */
export function readPkcs12(bytes: Buffer, password: string | undefined): StoreContents {
  const store = parseAsn1(bytes);
  const content = bytesOf(childAt(store, 1, 1));
  const [, , macData] = childrenOf(store);
  if (macData !== undefined && password !== undefined) verifyMac(macData, content, password);
  const bags = childrenOf(parseAsn1(content)).flatMap((safe) => readBags(safe, password ?? ''));
  const valuesOf = (type: string) =>
    bags.filter((bag) => typeOf(bag) === type).map((bag) => childAt(bag, 1, 0));
  const pkcs8 = (key: Asn1) => ({ key: encodeAsn1(key), format: 'der', type: 'pkcs8' }) as const;
  return {
    certificates: valuesOf('certBag').map((bag) => new X509Certificate(bytesOf(childAt(bag, 1)))),
    keys: [
      ...valuesOf('keyBag').map((key) => () => createPrivateKey(pkcs8(key))),
      ...valuesOf('pkcs8ShroudedKeyBag').map(
        (key) => (passphrase: string) => decryptKey({ ...pkcs8(key), passphrase }),
      ),
    ],
  };
}

function typeOf(node: Asn1): string | undefined {
  return forge().pki.oids[oidOf(node)];
}

function verifyMac(macData: Asn1, content: Buffer, password: string): void {
  const { md, pkcs12, util } = forge();
  const algorithm = childAt(macData, 0, 0);
  const hashName = MAC_HASHES.find((name) => name === typeOf(algorithm));
  const [, , count] = childrenOf(macData);
  const iterations = count === undefined ? 1 : Number.parseInt(bytesOf(count).toString('hex'), 16);
  if (hashName === undefined || iterations > MAC_ITERATIONS_MAX) throw unsupported(algorithm);
  const hash = md[hashName].create();
  const salt = util.createBuffer(bytesOf(childAt(macData, 1)).toString('latin1'));
  const key = pkcs12.generateKey(
    password,
    salt,
    MAC_KEY_PURPOSE,
    iterations,
    hash.digestLength,
    hash,
  );
  const mac = createHmac(hashName, Buffer.from(key.getBytes(), 'latin1')).update(content).digest();
  if (!mac.equals(bytesOf(childAt(macData, 0, 1)))) throw wrongStorePassword();
}

function readBags(safe: Asn1, password: string): readonly Asn1[] {
  const content = childAt(safe, 1, 0);
  if (typeOf(safe) === 'data') return childrenOf(parseAsn1(bytesOf(content)));
  const cipher = createDecipher(childAt(content, 1, 1), password);
  cipher.update(forge().util.createBuffer(bytesOf(childAt(content, 1, 2)).toString('latin1')));
  try {
    cipher.finish();
    return childrenOf(forge().asn1.fromDer(cipher.output));
  } catch {
    throw wrongStorePassword();
  }
}

function createDecipher(algorithm: Asn1, password: string) {
  // PBES2 derives its key from UTF-8 bytes, and the older schemes from UTF-16 code units.
  const encoded = typeOf(algorithm) === 'pkcs5PBES2' ? forge().util.encodeUtf8(password) : password;
  try {
    return forge().pbe.getCipher(oidOf(algorithm), childAt(algorithm, 1), encoded);
  } catch {
    throw unsupported(algorithm);
  }
}

function unsupported(algorithm: Asn1): KeyStoreError {
  const reason = `the algorithm ${oidOf(algorithm)} or its parameters are not supported; convert the store to PEM`;
  return new KeyStoreError('contents', reason);
}
