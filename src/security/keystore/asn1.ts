/** Accessors for ASN.1 values. Each one throws if the value has an unexpected shape. */

import { createRequire } from 'node:module';
import type Forge from 'node-forge';

export type Asn1 = Forge.asn1.Asn1;

/** The published types omit password-based encryption. */
type Library = typeof Forge & {
  readonly pbe: {
    getCipher(oid: string, parameters: Asn1, password: string): Forge.cipher.BlockCipher;
  };
};

const require = createRequire(import.meta.url);

/** Loads node-forge on first use, so that only users of binary stores wait for it. */
export function forge(): Library {
  return require('node-forge');
}

export function parseAsn1(bytes: Buffer): Asn1 {
  return forge().asn1.fromDer(bytes.toString('latin1'));
}

export function encodeAsn1(node: Asn1): Buffer {
  return Buffer.from(forge().asn1.toDer(node).getBytes(), 'latin1');
}

export function childrenOf({ value }: Asn1): readonly Asn1[] {
  if (typeof value === 'string') throw new Error('Expected a constructed ASN.1 value');
  return value;
}

/** Follows a path of child indexes. */
export function childAt(root: Asn1, ...path: readonly number[]): Asn1 {
  return path.reduce((node, index) => {
    const child = childrenOf(node)[index];
    if (child === undefined) throw new Error('An ASN.1 field is missing');
    return child;
  }, root);
}

/** Returns the content of a string value, which BER allows to be split into chunks. */
export function bytesOf({ value }: Asn1): Buffer {
  return typeof value === 'string'
    ? Buffer.from(value, 'latin1')
    : Buffer.concat(value.map(bytesOf));
}

/** Returns the object identifier with which a structure starts. */
export function oidOf(node: Asn1): string {
  return forge().asn1.derToOid(bytesOf(childAt(node, 0)).toString('latin1'));
}
