/** Reads Java's proprietary key store format, version 2. */

import { createHash, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { bytesOf, childAt, parseAsn1 } from './asn1.ts';
import { type StoreContents, wrongKeyPassword, wrongStorePassword } from './store-contents.ts';

/** The magic number and the version, in hexadecimal. */
export const JKS_HEADER = 'feedfeed00000002';
const PRIVATE_KEY_ENTRY = 1;
const TIMESTAMP_BYTES = 8;
const SHA1_BYTES = 20;
/** The format includes this phrase in its checksum. */
const CHECKSUM_PHRASE = Buffer.from('Mighty Aphrodite');

/** As in Java, the store's integrity is checked only if a password is given. */
export function readJks(bytes: Buffer, password: string | undefined): StoreContents {
  const body = bytes.subarray(0, -SHA1_BYTES);
  const checksum = bytes.subarray(-SHA1_BYTES);
  if (password !== undefined && !digest(password, CHECKSUM_PHRASE, body).equals(checksum)) {
    throw wrongStorePassword();
  }
  let offset = JKS_HEADER.length / 2;
  const take = (length: number): Buffer => {
    offset += length;
    if (offset > body.length) throw new Error('The store is truncated');
    return body.subarray(offset - length, offset);
  };
  const uint32 = () => take(4).readUInt32BE();
  const skipName = () => take(take(2).readUInt16BE());

  const certificates: X509Certificate[] = [];
  const keys: Buffer[] = [];
  for (let entries = uint32(); entries > 0; entries--) {
    const isKey = uint32() === PRIVATE_KEY_ENTRY;
    skipName();
    take(TIMESTAMP_BYTES);
    if (isKey) keys.push(take(uint32()));
    for (let chainLength = isKey ? uint32() : 1; chainLength > 0; chainLength--) {
      skipName();
      certificates.push(new X509Certificate(take(uint32())));
    }
  }
  return { certificates, keys: keys.map((key) => (keyPassword) => recoverKey(key, keyPassword)) };
}

/** A protected key consists of a salt, the key masked with a chain of digests, and a checksum. */
function recoverKey(encryptedKeyInfo: Buffer, password: string): KeyObject {
  const data = bytesOf(childAt(parseAsn1(encryptedKeyInfo), 1));
  const key = data.subarray(SHA1_BYTES, -SHA1_BYTES);
  let mask = data.subarray(0, SHA1_BYTES);
  for (const [index, byte] of key.entries()) {
    if (index % SHA1_BYTES === 0) mask = digest(password, mask);
    key[index] = byte ^ mask.readUInt8(index % SHA1_BYTES);
  }
  if (!digest(password, key).equals(data.subarray(-SHA1_BYTES))) throw wrongKeyPassword();
  return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
}

function digest(password: string, ...parts: readonly Buffer[]): Buffer {
  const utf16 = Buffer.from(password, 'utf16le').swap16();
  return createHash('sha1').update(utf16).update(Buffer.concat(parts)).digest();
}
