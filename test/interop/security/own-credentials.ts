import { createPrivateKey, pbkdf2Sync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ClientConnection } from '../../../src/client/connection.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { connectAdmin } from '../../../src/library/client.ts';
import { UpstreamConnection } from '../../../src/upstream/connection.ts';
import { FakeIo } from '../../support/fake-io.ts';
import type { SecureCluster } from '../../support/kafka/secure-cluster.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { createAuthority } from '../../support/security/certificates.ts';
import { clientSecurityOf } from '../../support/security/client-security.ts';
import { KEY_PASSWORD, STORE_PASSWORD, writeStores } from '../../support/security/key-stores.ts';
import { startTokenServer, unsignedToken } from '../../support/security/token-server.ts';
import { rotationCases } from './rotation.ts';

type Properties = Record<string, string>;
type Listener = keyof typeof PORT_OFFSETS;

/** The brokers' INTERNAL listener accepts only the PLAIN mechanism. */
const PORT_OFFSETS = { PLAINTEXT: 0, SASL_SSL: 2, SASL_PLAINTEXT: 3, SSL: 4, INTERNAL: 5 };
const ALTER_USER_SCRAM_CREDENTIALS = 51;
const SESSION_MS = 3_000;
const LISTENER = 'listener.name.sasl_plaintext';

/** The broker settings that these cases need: SCRAM-SHA-256 with short sessions on one listener. */
export const OWN_CREDENTIALS_SETTINGS = {
  [`${LISTENER}.sasl.enabled.mechanisms`]: 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
  [`${LISTENER}.scram-sha-256.sasl.jaas.config`]:
    'org.apache.kafka.common.security.scram.ScramLoginModule required;',
  [`${LISTENER}.scram-sha-256.connections.max.reauth.ms`]: SESSION_MS,
};

/** Registers the tests of every mechanism and store type. They change no ACLs. */
export function ownCredentialsCases(cluster: () => SecureCluster): void {
  const file = (name: string) => join(cluster().directory, 'tls', name);
  const addressOf = (listener: Listener) => ({
    host: '127.0.0.1',
    port: Number(cluster().addresses[0]?.split(':')[1]) + PORT_OFFSETS[listener],
  });
  const securityOf = (listener: Listener, properties: Properties) =>
    clientSecurityOf({
      'security.protocol': listener,
      'ssl.truststore.location': file('ca.crt'),
      'sasl.mechanism': 'PLAIN',
      'sasl.username': 'admin',
      'sasl.password': 'admin-secret',
      ...properties,
    });
  const open = (listener: Listener, properties: Properties) =>
    ClientConnection.open(addressOf(listener), {
      clientId: 'test',
      connectTimeoutMs: 30_000,
      security: securityOf(listener, properties),
    });

  async function logIn(listener: Listener, properties: Properties): Promise<void> {
    const connection = await open(listener, properties);
    await expectAuthorized(connection).finally(() => connection.close());
  }

  async function setScramSha256Password(password: string): Promise<void> {
    const connection = await UpstreamConnection.open(addressOf('SASL_PLAINTEXT'), {
      clock: systemClock,
      clientId: 'test',
      software: { name: 'test', version: '1' },
      connectTimeoutMs: 30_000,
      requestTimeoutMs: 30_000,
      inFlightMax: 1,
      security: securityOf('SASL_PLAINTEXT', {}),
    });
    await connection
      .forward(scramSha256Upsertion('admin', password), 30_000)
      .finally(() => connection.close());
  }

  describe("Headgate's own credentials", () => {
    before(() =>
      Promise.all([setScramSha256Password('admin-secret'), writeStores(file('.'), 'admin')]),
    );

    for (const kind of [undefined, 'plain', 'oauth'] as const) {
      it(`the CLI and the library log in with a Java client file for ${kind ?? 'SCRAM-SHA-512'}`, async () => {
        const [bootstrap, configFile] = [
          cluster().secureBootstrap,
          cluster().clientConfig('admin', kind),
        ];
        const io = new FakeIo();
        const code = await io.run(
          'topics',
          'list',
          '--json',
          '--bootstrap',
          bootstrap,
          '--command-config',
          configFile,
        );
        expect([code, io.errors]).to.deep.equal([0, '']);
        const admin = await connectAdmin({ bootstrap, configFile });
        await admin.listTopics().finally(() => admin.close());
      });
    }

    for (const [keyStore, trustStore, keyPassword] of [
      ['admin.pem', 'ca.crt', ''],
      ['openssl.p12', 'trust.p12', ''],
      ['key.p12', 'trust.p12', ''],
      ['key.jks', 'trust.jks', KEY_PASSWORD],
    ] as const) {
      it(`presents the certificate in ${keyStore} and trusts ${trustStore}`, () =>
        logIn('SSL', {
          'ssl.keystore.location': file(keyStore),
          'ssl.keystore.password': STORE_PASSWORD,
          'ssl.key.password': keyPassword,
          'ssl.truststore.location': file(trustStore),
          'ssl.truststore.password': STORE_PASSWORD,
        }));
    }

    it('uses inline PEM with an encrypted key, and a TLS 1.2 cipher suite', () => {
      const key = createPrivateKey(readFileSync(file('admin.key'))).export({
        type: 'pkcs8',
        format: 'pem',
        cipher: 'aes-256-cbc',
        passphrase: KEY_PASSWORD,
      });
      const oneLine = (pem: string | Buffer) => String(pem).replaceAll('\n', ' ');
      return logIn('SSL', {
        'ssl.keystore.key': oneLine(key),
        'ssl.key.password': KEY_PASSWORD,
        'ssl.keystore.certificate.chain': oneLine(readFileSync(file('admin.crt'))),
        'ssl.truststore.location': '',
        'ssl.truststore.certificates': oneLine(readFileSync(file('ca.crt'))),
        'ssl.cipher.suites': 'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384',
      });
    });

    it('logs in with a token from a file', () => {
      writeFileSync(file('token'), `${unsignedToken('admin', 600)}\n`);
      return logIn('SASL_SSL', {
        'sasl.mechanism': 'OAUTHBEARER',
        'sasl.oauthbearer.token.endpoint.url': `file:${file('token')}`,
      });
    });

    it('keeps connections beyond a SCRAM-SHA-256 session and a token from an endpoint', async () => {
      const endpoint = await startTokenServer(() => [
        200,
        { access_token: unsignedToken('admin', SESSION_MS / 1_000) },
      ]);
      async function outliveSession(properties: Properties): Promise<void> {
        const connection = await open('SASL_PLAINTEXT', properties);
        await sleep(SESSION_MS + 100);
        await Promise.all([connection, connection].map(expectAuthorized)).finally(() =>
          connection.close(),
        );
      }
      await Promise.all([
        outliveSession({ 'sasl.mechanism': 'SCRAM-SHA-256' }),
        outliveSession({
          'sasl.mechanism': 'OAUTHBEARER',
          'sasl.oauthbearer.token.endpoint.url': endpoint.url,
          'sasl.jaas.config': 'M required clientId=a clientSecret=b;',
        }),
      ]).finally(endpoint.close);
      expect(endpoint.requests).to.have.length(2);
    });

    it('explains each mistake in one line without secrets', async () => {
      const stranger = createAuthority('Other').issue('admin');
      const mistakes: [Listener, Properties, RegExp][] = [
        ['SASL_SSL', { 'sasl.password': 'hunter2' }, /rejected the credentials.*sasl.password$/],
        [
          'SASL_SSL',
          { 'sasl.password': 'hunter2', 'sasl.mechanism': 'SCRAM-SHA-512' },
          /rejected the credentials/,
        ],
        [
          'SASL_SSL',
          {
            'sasl.mechanism': 'OAUTHBEARER',
            'sasl.jaas.config':
              'M required unsecuredLoginStringClaim_sub=a unsecuredLoginLifetimeSeconds="-9";',
          },
          /invalid_token.*expiry/,
        ],
        [
          'INTERNAL',
          { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': 'SCRAM-SHA-256' },
          /sasl.mechanism to one of: .*PLAIN/,
        ],
        ['SASL_SSL', { 'ssl.truststore.location': '' }, /not trusted.*ssl.truststore.location$/],
        ['SASL_SSL', { 'security.protocol': 'SASL_PLAINTEXT' }, /require TLS.* to SASL_SSL\. If/],
        ['SASL_SSL', { 'security.protocol': 'SSL' }, /require a login.* to SASL_SSL/],
        [
          'SASL_PLAINTEXT',
          { 'security.protocol': 'SASL_SSL' },
          /not use TLS.* to SASL_PLAINTEXT($|\. If)/,
        ],
        ['PLAINTEXT', { 'security.protocol': 'SASL_PLAINTEXT' }, /not use SASL.* to PLAINTEXT$/],
        ['SSL', {}, /require a client certificate/],
        ['SSL', { 'ssl.enabled.protocols': 'TLSv1.2' }, /requires? a client certificate/],
        [
          'SSL',
          { 'ssl.keystore.key': stranger.key, 'ssl.keystore.certificate.chain': stranger.cert },
          /not trust the client certificate/,
        ],
      ];
      const unexplained = await Promise.all(
        mistakes.map(async ([listener, properties, expected]) => {
          const message = String(await rejectionOf(logIn(listener, properties)));
          return expected.test(message) && !/\n|hunter2|-secret|eyJ/.test(message)
            ? []
            : [`${expected}: ${message}`];
        }),
      );
      expect(unexplained.flat()).to.deep.equal([]);
    });

    rotationCases({
      directory: () => cluster().directory,
      addressOf,
      setPassword: setScramSha256Password,
      sessionMs: SESSION_MS,
    });
  });
}

/** An anonymous or unknown user has no rights on the cluster. */
async function expectAuthorized(connection: ClientConnection): Promise<void> {
  const response = await connection.request('DescribeCluster', {
    includeClusterAuthorizedOperations: true,
  });
  expect(response.clusterAuthorizedOperations).to.be.above(0);
}

/** Encodes a request that the codec lacks, which saves starting a JVM for kafka-configs. */
function scramSha256Upsertion(user: string, password: string): Buffer {
  const compact = (bytes: Buffer) => [bytes.length + 1, ...bytes];
  const salt = Buffer.from('salt');
  const header = [0, ALTER_USER_SCRAM_CREDENTIALS, ...Buffer.alloc(9)];
  const [noDeletions, oneUpsertion, sha256, noTags] = [1, 2, 1, 0];
  const iterations = Buffer.from([0, 0, 16, 0]);
  const saltedPassword = pbkdf2Sync(password, salt, iterations.readInt32BE(), 32, 'sha256');
  const upsertion = [
    ...compact(Buffer.from(user)),
    sha256,
    ...iterations,
    ...compact(salt),
    ...compact(saltedPassword),
    noTags,
  ];
  return Buffer.from([...header, noDeletions, oneUpsertion, ...upsertion, noTags]);
}
