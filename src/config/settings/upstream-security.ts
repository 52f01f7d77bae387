import { SASL_MECHANISMS, SECURITY_PROTOCOLS } from '../../security/client/client-security.ts';
import { choice, flag, optional, orList, type Setting, secret } from '../setting.ts';

function text(allowed: string, about: string): Setting<string | undefined> {
  return optional({ allowed, parse: (value) => (/[\0\n]/.test(value) ? undefined : value) }, about);
}

const storeType = optional(
  {
    allowed: 'JKS, PKCS12 or PEM',
    parse: (value) => (/^(JKS|PKCS12|PEM)$/i.test(value) ? value : undefined),
    inert: true,
  },
  "The store's format. Headgate detects it from the contents.",
);

export const UPSTREAM_PREFIX = 'upstream.';

/**
 * The security of connections to brokers. Without their prefix, these are also the properties that
 * Headgate reads from a client properties file.
 */
export const clientSettings = {
  'upstream.security.protocol': choice(
    SECURITY_PROTOCOLS,
    'PLAINTEXT',
    {},
    'The security protocol of the upstream listener.',
  ),
  'upstream.sasl.mechanism': text(
    orList(SASL_MECHANISMS),
    'The mechanism with which Headgate logs in on its own connections.',
  ),
  'upstream.sasl.jaas.config': secret("Headgate's credentials in the syntax of the Java client."),
  'upstream.sasl.username': text(
    'a name',
    'The user for PLAIN and SCRAM. It overrides the JAAS option.',
  ),
  'upstream.sasl.password': secret(
    'The password for PLAIN and SCRAM. It overrides the JAAS option.',
  ),
  'upstream.sasl.oauthbearer.token.endpoint.url': text(
    'an https:, http: or file: URL',
    'The OAuth token endpoint, or a file that contains a token.',
  ),
  'upstream.sasl.oauthbearer.client.credentials.client.id': text(
    'an id',
    'The OAuth client id. It overrides the JAAS option clientId.',
  ),
  'upstream.sasl.oauthbearer.client.credentials.client.secret': secret(
    'The OAuth client secret. It overrides the JAAS option clientSecret.',
  ),
  'upstream.sasl.oauthbearer.scope': text(
    'a scope',
    'The OAuth scope to request. It overrides the JAAS option.',
  ),
  'upstream.sasl.oauthbearer.header.urlencode': flag(
    false,
    {},
    'Whether the OAuth client id and secret are URL-encoded in the Authorization header.',
  ),
  'upstream.ssl.truststore.location': text(
    'a file path',
    'The store of trusted certificates. By default, Headgate trusts the public authorities that Node.js trusts.',
  ),
  'upstream.ssl.truststore.password': secret('The password of the trust store.'),
  'upstream.ssl.truststore.type': storeType,
  'upstream.ssl.truststore.certificates': secret('The trusted certificates as PEM text.'),
  'upstream.ssl.keystore.location': text(
    'a file path',
    "The store with Headgate's client certificate and its private key.",
  ),
  'upstream.ssl.keystore.password': secret('The password of the key store.'),
  'upstream.ssl.keystore.type': storeType,
  'upstream.ssl.keystore.key': secret('The private key as PEM text.'),
  'upstream.ssl.keystore.certificate.chain': secret(
    'The client certificate and its issuers as PEM text.',
  ),
  'upstream.ssl.key.password': secret(
    'The password of the private key. Defaults to that of the key store.',
  ),
  'upstream.ssl.endpoint.identification.algorithm': {
    ...choice(
      ['https', ''],
      'https',
      {},
      "An empty value turns off the check that a broker's certificate names its host.",
    ),
    allowed: 'https, or empty',
  },
  'upstream.ssl.enabled.protocols': text(
    'a comma-separated list',
    'The TLS versions to use. Defaults to TLSv1.2 and TLSv1.3; older versions are never used.',
  ),
  'upstream.ssl.cipher.suites': text(
    'a comma-separated list',
    'The cipher suites to offer, by their Java names. Defaults to those of Node.js.',
  ),
} as const satisfies Record<string, Setting<unknown>>;

export type ClientSettingName = keyof typeof clientSettings;

export function isClientSetting(name: string): name is ClientSettingName {
  return Object.hasOwn(clientSettings, name);
}

export const upstreamSecuritySettings = {
  'upstream.config': text(
    'a file path',
    'A Java client properties file that supplies defaults for upstream.bootstrap.servers and for the security settings of the upstream connections (see docs/security.md#connecting-with-tls-and-sasl).',
  ),
  ...clientSettings,
} as const;
