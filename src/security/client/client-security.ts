import type { X509Certificate } from 'node:crypto';
import type { SecureContext } from 'node:tls';
import type { Identity } from '../keystore/read-store.ts';
import type { ReadFile, ReloadingFiles } from '../reloading-files.ts';
import { SCRAM_MECHANISMS } from '../scram.ts';

export const SECURITY_PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const;
export type SecurityProtocol = (typeof SECURITY_PROTOCOLS)[number];

export const SASL_MECHANISMS = ['PLAIN', ...SCRAM_MECHANISMS, 'OAUTHBEARER'] as const;
export type SaslMechanism = (typeof SASL_MECHANISMS)[number];

/** Validated Java client properties. */
export type ClientProperties = {
  readonly get: (property: string) => string | undefined;
  readonly nameOf: ClientSecurity['nameOf'];
  /** Opens the stores. The default reads them from the disk. */
  readonly readFile?: ReadFile | undefined;
};

/** How connections to brokers are secured. Secrets stay in closures, so it is safe to log. */
export type ClientSecurity = {
  readonly protocol: SecurityProtocol;
  readonly tls: ClientTls | undefined;
  /** Undefined if the connection does not log in by itself. */
  readonly sasl: SaslLogin | undefined;
  /** Tells the user where to set a Java client property, for the remedy in an error message. */
  readonly nameOf: (property: string) => string;
  /** The files of the credentials. Unless they are polled, each new connection reads them. */
  readonly files?: ReloadingFiles<ClientSecurity>;
};

export type ClientTls = {
  /** Returns the current keys and trusted certificates. `warn` reports a failed reload. */
  readonly context: (warn?: (message: string) => void) => SecureContext;
  /** Like `context`, but with another key and certificate. */
  readonly contextWith: (identity: Identity) => SecureContext;
  readonly clientCertificate: () => X509Certificate | undefined;
  readonly hasClientCertificate: boolean;
  readonly hasTrustStore: boolean;
  readonly verifiesHostName: boolean;
};

/** Sends one SASL message and returns the broker's. Rejects if the broker returns an error. */
export type SaslRoundTrip = (message: string) => Promise<string>;

export type SaslExchange = (roundTrip: SaslRoundTrip) => Promise<void>;

export type SaslLogin = {
  readonly mechanism: SaslMechanism;
  /** Says where the credentials come from. Completes the phrase "Check ...". */
  readonly source: string;
  /** Obtains the credentials, which may take time, and returns a function that logs in once. */
  readonly prepare: () => Promise<SaslExchange>;
  /** Returns the last credentials that a broker accepted, other than the latest ones. */
  readonly fallback?: () => SaslLogin | undefined;
};

export const PLAINTEXT: ClientSecurity = {
  protocol: 'PLAINTEXT',
  tls: undefined,
  sasl: undefined,
  nameOf: (property) => property,
};
