/** Finds the certificates and private keys in the directory `gateway.client.keys.dir`. */

import { createPublicKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { decodeText } from '../../lib/decode-text.ts';
import { readPem } from '../keystore/pem.ts';
import { KeyStoreError } from '../keystore/store-contents.ts';

/** The PEM contents of a file. Certificates and private keys are paired by their public keys. */
export type KeyFile = {
  readonly bytes: Buffer;
  /** Undefined if the file has no certificate, or begins with that of an authority. */
  readonly certificate?: { readonly publicKey: string; readonly chain: Chain };
  readonly privateKeys: ReadonlyMap<string, KeyObject>;
  /** Why the file is unusable. It quotes nothing from the file. */
  readonly problem?: string;
};

export type Chain = readonly [X509Certificate, ...X509Certificate[]];

/** Every file is read once a second, so a larger one is skipped. No certificate chain is as large. */
const FILE_BYTES_MAX = 256 * 1024;

/**
 * Lists the files in a directory and in its direct subdirectories, following symbolic links. Names
 * that begin with a dot are skipped, because Kubernetes keeps a Secret's versions under such names.
 * An entry that cannot be examined is listed, so that the attempt to read it reports the cause.
 */
export async function listKeyFiles(directory: string, depth = 1): Promise<readonly string[]> {
  const names = (await readdir(directory)).filter((name) => !name.startsWith('.')).sort();
  const list = async (path: string): Promise<readonly string[]> => {
    const stats = await stat(path);
    if (stats.isDirectory()) return depth > 0 ? listKeyFiles(path, depth - 1) : [];
    return stats.isFile() && stats.size <= FILE_BYTES_MAX ? [path] : [];
  };
  const paths = names.map((name) => join(directory, name));
  return (await Promise.all(paths.map((path) => list(path).catch(() => [path])))).flat();
}

/** A file without PEM blocks, such as a PKCS12 store or a password, is empty and has no problem. */
export function parseKeyFile(bytes: Buffer): KeyFile {
  try {
    const { certificates, keys } = readPem(textOf(bytes));
    const [leaf, ...issuers] = certificates;
    const privateKeys = new Map(
      keys.map((decrypt) => decrypt('')).map((key) => [encode(createPublicKey(key)), key]),
    );
    if (leaf === undefined || leaf.ca) return { bytes, privateKeys };
    const chain: Chain = [leaf, ...issuers];
    return { bytes, privateKeys, certificate: { publicKey: encode(leaf.publicKey), chain } };
  } catch (error) {
    const problem =
      error instanceof KeyStoreError
        ? 'Its private key is encrypted. Decrypt it with "openssl pkey".'
        : 'It is damaged or incomplete. Replace it.';
    return { bytes, privateKeys: new Map(), problem };
  }
}

function textOf(bytes: Buffer): string {
  try {
    return decodeText(bytes);
  } catch {
    // The file is binary, but damage may have made it so.
    return bytes.toString('latin1');
  }
}

function encode(publicKey: KeyObject): string {
  return publicKey.export({ type: 'spki', format: 'der' }).toString('base64');
}
