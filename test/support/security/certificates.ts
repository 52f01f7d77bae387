/** Generates X.509 certificates with Node.js alone. */

import {
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { join } from 'node:path';

/** A certificate and its private key in PEM, named as in the options of `node:tls`. */
export type TestIdentity = { readonly cert: string; readonly key: string };

export type CertificateOptions = {
  /** Host names, IPv4 addresses and URIs. Defaults to localhost and 127.0.0.1. */
  readonly hosts?: readonly string[];
  /** The validity period in days from now. Defaults to [-1, 30]. */
  readonly validDays?: readonly [number, number];
  /** A `weak` key is an RSA key that is too short for OpenSSL. */
  readonly keyType?: 'ec' | 'rsa' | 'weak';
};

export type TestAuthority = TestIdentity & {
  /** Issues a certificate for servers and clients, with the subject `CN=name`. */
  issue(name: string, options?: CertificateOptions): TestIdentity;
  intermediate(name: string): TestAuthority;
};

type Issuer = { readonly name: string; readonly key: string | KeyObject };

const TAG = {
  boolean: 1,
  integer: 2,
  bits: 3,
  octets: 4,
  oid: 6,
  utf8: 12,
  utcTime: 23,
  sequence: 0x30,
  set: 0x31,
  dnsName: 0x82,
  uri: 0x86,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3,
};
const OID = {
  commonName: '550403',
  altNames: '551d11',
  basicConstraints: '551d13',
  ecdsaWithSha256: '2a8648ce3d040302',
};

export function createAuthority(name = 'Test CA', parent?: Issuer): TestAuthority {
  const isAuthority = extension(OID.basicConstraints, der(TAG.boolean, [0xff]));
  const identity = createIdentity(name, parent, isAuthority, {});
  const issuer = { name, key: identity.key };
  return {
    ...identity,
    issue: (subject, options = {}) =>
      createIdentity(subject, issuer, altNames(options.hosts), options),
    intermediate: (subject) => createAuthority(subject, issuer),
  };
}

/** Writes NAME.crt and NAME.key, and returns their paths. */
export function writeIdentity(folder: string, name: string, { cert, key }: TestIdentity) {
  const paths = { cert: join(folder, `${name}.crt`), key: join(folder, `${name}.key`) };
  writeFileSync(paths.cert, cert);
  writeFileSync(paths.key, key, { mode: 0o600 });
  return paths;
}

function createIdentity(
  name: string,
  issuer: Issuer | undefined,
  onlyExtension: Buffer,
  { validDays = [-1, 30], keyType }: CertificateOptions,
): TestIdentity {
  const { publicKey, privateKey } =
    keyType === 'rsa' || keyType === 'weak'
      ? generateKeyPairSync('rsa', { modulusLength: keyType === 'weak' ? 512 : 2_048 })
      : generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const algorithm = sequence(oid(OID.ecdsaWithSha256));
  const body = sequence(
    der(TAG.version, der(TAG.integer, [2])),
    der(TAG.integer, [1, ...randomBytes(8)]),
    algorithm,
    distinguishedName(issuer?.name ?? name),
    sequence(...validDays.map(daysFromNow)),
    distinguishedName(name),
    publicKey.export({ type: 'spki', format: 'der' }),
    der(TAG.extensions, sequence(onlyExtension)),
  );
  const signature = der(TAG.bits, [0, ...sign('sha256', body, issuer?.key ?? privateKey)]);
  return {
    cert: new X509Certificate(sequence(body, algorithm, signature)).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

function altNames(hosts: readonly string[] = ['localhost', '127.0.0.1']): Buffer {
  const names = hosts.map((host) =>
    isIPv4(host)
      ? der(TAG.ipAddress, host.split('.').map(Number))
      : der(host.includes('://') ? TAG.uri : TAG.dnsName, Buffer.from(host)),
  );
  return extension(OID.altNames, ...names);
}

function extension(id: string, ...fields: Buffer[]): Buffer {
  return sequence(oid(id), der(TAG.octets, sequence(...fields)));
}

function distinguishedName(name: string): Buffer {
  return sequence(der(TAG.set, sequence(oid(OID.commonName), der(TAG.utf8, Buffer.from(name)))));
}

function daysFromNow(days: number): Buffer {
  const digits = new Date(Date.now() + days * 86_400_000).toISOString().replace(/\D/g, '');
  return der(TAG.utcTime, Buffer.from(`${digits.slice(2, 14)}Z`));
}

function oid(hex: string): Buffer {
  return der(TAG.oid, Buffer.from(hex, 'hex'));
}

function sequence(...fields: Buffer[]): Buffer {
  return der(TAG.sequence, Buffer.concat(fields));
}

function der(tag: number, content: Buffer | readonly number[]): Buffer {
  const { length } = content;
  const longForm = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.from([tag, ...(length < 0x80 ? [length] : longForm), ...content]);
}
