/** A real broker with TLS and ACLs, which verifies IAM logins with `IamValidator.java`. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { MAVEN_ENVIRONMENT } from '../../support/direct/java-library.ts';
import { type Acl, createAcls } from '../../support/kafka/acls.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import {
  oracleHome,
  oracleScript,
  projectRoot,
  run,
  SHORT_LIVED_JVM,
  startKafka,
  withFreePorts,
} from '../../support/oracle.ts';
import { ADMIN_TOKEN_FLAGS } from '../../support/security/admin-token.ts';
import { createAuthority, writeIdentity } from '../../support/security/certificates.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { HOST_NAMES, type Profile, REGION } from './aws-sandbox.ts';

export const SESSION_MS = 15_000;
/** The broker refuses a login with AWS_MSK_IAM that is signed for the name of this address. */
export const REFUSED_HOST = '127.0.0.4';
const SOURCES = join(projectRoot, 'test/interop/aws-iam');
const OAUTH_MODULE = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule';
const AWS_PACKAGE = 'software.amazon.msk.auth.iam';

/** The client properties that AWS documents for each mechanism, apart from the credentials. */
const CLIENTS = {
  AWS_MSK_IAM: {
    module: `${AWS_PACKAGE}.IAMLoginModule`,
    handlers: { 'sasl.client.callback.handler.class': `${AWS_PACKAGE}.IAMClientCallbackHandler` },
  },
  OAUTHBEARER: {
    module: OAUTH_MODULE,
    handlers: {
      'sasl.login.callback.handler.class': `${AWS_PACKAGE}.IAMOAuthBearerLoginCallbackHandler`,
    },
  },
} as const;
export type Mechanism = keyof typeof CLIENTS;

export type IamBroker = {
  /** The address of the listener with IAM. */
  readonly address: string;
  /** The address of a listener without TLS and SASL, whose clients are super users. */
  readonly adminAddress: string;
  /** The accepted logins, in the form `MECHANISM KEY HOST`. */
  logins(): readonly string[];
  addAcls(user: string, acls: readonly Acl[]): Promise<void>;
  /** Returns the path of the properties of a Java client with AWS's library. */
  clientConfig(mechanism: Mechanism, profile: Profile): string;
  /** The flags of `headgate serve` for SASL_SSL on both sides, including `--upstream`. */
  gatewayFlags(tokenFile: string): readonly string[];
  stop(): Promise<void>;
};

async function succeed(command: string, ...args: readonly string[]): Promise<void> {
  const { code, output } = await run(command, args, { timeoutMs: 300_000, env: MAVEN_ENVIRONMENT });
  expect(code, output).to.equal(0);
}

/** Copies AWS's Java library and its dependencies, and returns their class path. */
export async function fetchAwsLibrary(folder: string): Promise<string> {
  const output = `-DoutputDirectory=${join(folder, 'aws')}`;
  await succeed('mvn', '-q', '-B', '-f', SOURCES, 'dependency:copy-dependencies', output);
  return join(folder, 'aws', '*');
}

async function compileValidator(folder: string): Promise<string> {
  await succeed('bash', oracleScript, 'fetch');
  const classes = join(folder, 'validator');
  const flags = ['-J-XX:TieredStopAtLevel=1', '-proc:none', '-d', classes];
  const kafka = join(oracleHome, KAFKA_VERSION, 'lib/*');
  await succeed('javac', ...flags, '-cp', kafka, join(SOURCES, 'IamValidator.java'));
  return classes;
}

function brokerSettings(port: number, keyStore: string): Record<string, string | number> {
  const listeners = ['PLAINTEXT', 'CONTROLLER', 'IAM']
    .map((name, index) => `${name}://127.0.0.1:${port + index}`)
    .join();
  return {
    listeners,
    'advertised.listeners': listeners,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,IAM:SASL_SSL',
    'listener.name.iam.ssl.keystore.type': 'PEM',
    'listener.name.iam.ssl.keystore.location': keyStore,
    'listener.name.iam.sasl.enabled.mechanisms': Object.keys(CLIENTS).join(),
    'listener.name.iam.aws_msk_iam.sasl.jaas.config': 'IamValidator$Module required;',
    'listener.name.iam.oauthbearer.sasl.jaas.config': `${OAUTH_MODULE} required;`,
    'listener.name.iam.oauthbearer.sasl.server.callback.handler.class': 'IamValidator$Tokens',
    'connections.max.reauth.ms': SESSION_MS,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  };
}

/** Starts a broker without any ACLs. */
export async function startIamBroker(folder: string): Promise<IamBroker> {
  let fileCount = 0;
  function write(text: string): string {
    const path = join(folder, `file-${++fileCount}`);
    writeFileSync(path, text);
    return path;
  }
  const authority = createAuthority();
  const identity = authority.issue('server', { hosts: Object.entries(HOST_NAMES).flat() });
  const tls = writeIdentity(folder, 'server', identity);
  const trustStore = write(authority.cert);
  function writeProperties(properties: Record<string, string>): string {
    const common = {
      'security.protocol': 'SASL_SSL',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': trustStore,
    };
    const entries = Object.entries({ ...common, ...properties });
    return write(entries.map(([name, value]) => `${name}=${value}\n`).join(''));
  }
  const tokenConfig = (tokenFile: string): string =>
    writeProperties({
      'sasl.mechanism': 'OAUTHBEARER',
      'sasl.oauthbearer.token.endpoint.url': pathToFileURL(tokenFile).href,
    });

  const logins = write('');
  const hosts = Object.values(HOST_NAMES).filter((name) => name !== HOST_NAMES[REFUSED_HOST]);
  const options = [`-Diam.region=${REGION}`, `-Diam.hosts=${hosts}`, `-Diam.logins=${logins}`];
  const environment = {
    ORACLE_CLASSPATH: await compileValidator(folder),
    ORACLE_JVM: [...SHORT_LIVED_JVM, ...options].join(' '),
  };
  const keyStore = write(identity.key + identity.cert);
  const broker = await withFreePorts(3, (first) =>
    startKafka(KAFKA_VERSION, brokerSettings(first, keyStore), environment, first),
  );
  const port = Number(broker.address.split(':')[1]);
  const address = `127.0.0.1:${port + 2}`;

  return {
    address,
    adminAddress: broker.address,
    logins: () => readFileSync(logins, 'utf8').split('\n').slice(0, -1),
    async addAcls(user, acls) {
      const admin = await WireClient.connect(port);
      await createAcls([admin], user, acls).finally(() => admin.destroy());
    },
    clientConfig: (mechanism, profile) =>
      writeProperties({
        'sasl.mechanism': mechanism,
        'sasl.jaas.config': `${CLIENTS[mechanism].module} required awsProfileName="${profile}";`,
        ...CLIENTS[mechanism].handlers,
      }),
    gatewayFlags: (tokenFile) => [
      ...['--upstream', address, '--upstream-config', tokenConfig(tokenFile)],
      ...['--set', 'security.protocol=SASL_SSL', ...ADMIN_TOKEN_FLAGS],
      ...['--set', `ssl.certificate.location=${tls.cert}`, '--set', `ssl.key.location=${tls.key}`],
    ],
    stop: () => broker.stop(),
  };
}
