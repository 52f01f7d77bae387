import {
  createSecureContext,
  getCiphers,
  type SecureContext,
  type SecureContextOptions,
} from 'node:tls';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { describeFileError } from '../../lib/file-errors.ts';
import { readBounded } from '../../lib/read-bounded.ts';
import { type Identity, pemOptions, readKeyStore, readTrustStore } from '../keystore/read-store.ts';
import { KeyStoreError } from '../keystore/store-contents.ts';
import type { ClientProperties, ClientTls } from './client-security.ts';
import { PropertyError } from './errors.ts';

/** The properties that describe each store. */
const KEY_STORE = {
  location: 'ssl.keystore.location',
  password: 'ssl.keystore.password',
  inline: ['ssl.keystore.key', 'ssl.keystore.certificate.chain'],
} as const;
const TRUST_STORE = {
  location: 'ssl.truststore.location',
  password: 'ssl.truststore.password',
  inline: ['ssl.truststore.certificates'],
} as const;

const TLS_VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const;

/**
 * Loads the stores that the `ssl.*` properties name.
 *
 * @throws {PropertyError}
 */
export function createClientTls(properties: ClientProperties): ClientTls {
  const trusted = loadStore(properties, TRUST_STORE, readTrustStore);
  const identity = loadStore(properties, KEY_STORE, (bytes, password) =>
    readKeyStore(bytes, password, properties.get('ssl.key.password')),
  );
  const options = {
    ...protocolOptions(properties),
    ca: trusted?.map(String),
    // Java trusts every certificate in a trust store, and not only self-signed ones.
    allowPartialTrustChain: trusted !== undefined,
  };
  const createContext = (presented: Identity | undefined): SecureContext =>
    createSecureContext({ ...options, ...(presented && pemOptions(presented)) });
  const otherContexts = new WeakMap<Identity, SecureContext>();
  try {
    const context = createContext(identity);
    const certificate = identity?.chain[0];
    return {
      context: () => context,
      contextWith(other) {
        const otherContext = otherContexts.get(other) ?? createContext(other);
        otherContexts.set(other, otherContext);
        return otherContext;
      },
      clientCertificate: () => certificate,
      hasClientCertificate: certificate !== undefined,
      hasTrustStore: trusted !== undefined,
      verifiesHostName: properties.get('ssl.endpoint.identification.algorithm') !== '',
    };
  } catch (error) {
    throw new PropertyError(
      'security.protocol',
      `OpenSSL rejects the TLS settings: ${errorMessage(error)}`,
    );
  }
}

function loadStore<T>(
  { get, nameOf, readFile = readBounded }: ClientProperties,
  store: typeof KEY_STORE | typeof TRUST_STORE,
  read: (bytes: Buffer, password: string | undefined) => T,
): T | undefined {
  const file = get(store.location);
  const inline = store.inline.find((name) => get(name) !== undefined);
  if (file === undefined && inline === undefined) return undefined;
  if (file !== undefined && inline !== undefined) {
    throw new PropertyError(inline, `${nameOf(store.location)} is also set; remove one of them`);
  }
  try {
    const bytes =
      file === undefined ? Buffer.from(store.inline.map(get).join('\n')) : readFile(file);
    return read(bytes, get(store.password));
  } catch (error) {
    const propertyByFault = {
      contents: inline ?? store.location,
      storePassword: store.password,
      keyPassword: 'ssl.key.password',
    };
    throw new PropertyError(
      propertyByFault[error instanceof KeyStoreError ? error.fault : 'contents'],
      `cannot read ${file ?? 'the PEM text'}: ${describeFileError(error)}`,
    );
  }
}

function protocolOptions({ get }: ClientProperties): SecureContextOptions {
  const listOf = (name: string) => get(name)?.split(/\s*,\s*/);
  const enabled = TLS_VERSIONS.filter(
    (version) => listOf('ssl.enabled.protocols')?.includes(version) ?? true,
  );
  if (enabled.length === 0) {
    throw new PropertyError('ssl.enabled.protocols', 'expected a list with TLSv1.2 or TLSv1.3');
  }
  const ciphers = listOf('ssl.cipher.suites')
    ?.map(toOpenSslName)
    .filter((name) => getCiphers().includes(name.toLowerCase()));
  const versionOf = (cipher: string) => (cipher.startsWith('TLS_') ? 'TLSv1.3' : 'TLSv1.2');
  const usable = enabled.filter((version) => ciphers?.map(versionOf).includes(version) ?? true);
  if (usable.length === 0) {
    throw new PropertyError(
      'ssl.cipher.suites',
      'none of these suites is available in the enabled protocols',
    );
  }
  return { minVersion: usable[0], maxVersion: usable.at(-1), ciphers: ciphers?.join(':') };
}

/** Java uses the IANA names of cipher suites, whereas OpenSSL does so only for TLS 1.3. */
function toOpenSslName(suite: string): string {
  if (!suite.includes('_WITH_')) return suite;
  return suite
    .replace(/^TLS_(RSA_)?|WITH_|CBC_|(?<=POLY1305)_SHA256/g, '')
    .replace('AES_', 'AES')
    .replaceAll('_', '-');
}
