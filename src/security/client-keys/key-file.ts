import { createPublicKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { decodeText } from '../../lib/decode-text.ts';
import { readPem } from '../keystore/pem.ts';
import { KeyStoreError } from '../keystore/store-contents.ts';

/** The PEM contents of a file. Certificates and private keys are paired by their public keys. */
export type KeyFile = {
  /** Undefined if the file has no certificate, or begins with that of an authority. */
  readonly certificate?: { readonly publicKey: string; readonly chain: Chain };
  readonly privateKeys: ReadonlyMap<string, KeyObject>;
  /** Why the file is unusable. It quotes nothing from the file. */
  readonly problem?: string;
};

export type Chain = readonly [X509Certificate, ...X509Certificate[]];

/** A file without PEM blocks, such as a PKCS12 store or a password, is empty and has no problem. */
export function parseKeyFile(bytes: Buffer): KeyFile {
  let text: string;
  try {
    text = decodeText(bytes);
  } catch {
    const hasPem = Buffer.from(bytes.filter((byte) => byte !== 0)).includes('-----BEGIN ');
    const problem =
      'It is damaged or is UTF-16 without a byte order mark. Replace it or save it as UTF-8.';
    return { privateKeys: new Map(), ...(hasPem && { problem }) };
  }
  try {
    const { certificates, keys } = readPem(text);
    const [leaf, ...issuers] = certificates;
    const privateKeys = new Map(
      keys.map((decrypt) => decrypt('')).map((key) => [encode(createPublicKey(key)), key]),
    );
    if (leaf === undefined || leaf.ca) return { privateKeys };
    const chain: Chain = [leaf, ...issuers];
    return { privateKeys, certificate: { publicKey: encode(leaf.publicKey), chain } };
  } catch (error) {
    const problem =
      error instanceof KeyStoreError
        ? 'Its private key is encrypted. Decrypt it with "openssl pkey".'
        : 'It is damaged or incomplete. Replace it.';
    return { privateKeys: new Map(), problem };
  }
}

function encode(publicKey: KeyObject): string {
  return publicKey.export({ type: 'spki', format: 'der' }).toString('base64');
}
