import { join } from 'node:path';
import { ADMIN_TOKEN_FLAGS } from '../security/admin-token.ts';
import { plainLogin } from '../security/plain-login.ts';
import { WireClient } from '../server/wire-client.ts';
import { type Acl, createAcls } from './acls.ts';
import { type KafkaCluster, startKafkaCluster } from './cluster.ts';

/** The distance of each listener's port from the broker's PLAINTEXT port. */
const PORT_OFFSETS = { SASL_SSL: 2, SASL_PLAINTEXT: 3 };

/** The minimal ACLs of user `headgate`, from docs/security.md. */
export const GATEWAY_ACLS: readonly Acl[] = [
  ['READ', 'GROUP', '*'],
  ['DESCRIBE', 'TOPIC', '*'],
  ['DESCRIBE_CONFIGS', 'TOPIC', '*'],
  ['DESCRIBE_CONFIGS', 'CLUSTER', 'kafka-cluster'],
];

/** The ACLs for the Kafka store, from docs/security.md#headgates-acls. */
export const STORE_ACLS: readonly Acl[] = [
  ...['headgate-state', 'headgate-journal'].flatMap((topic) =>
    (['CREATE', 'READ', 'WRITE', 'DESCRIBE_CONFIGS'] as const).map(
      (operation): Acl => [operation, 'TOPIC', topic],
    ),
  ),
  ['WRITE', 'TRANSACTIONAL_ID', 'headgate-*'],
];

/** Returns the ACLs for an exactly-once application and for the test that feeds its `topics`. */
export function applicationAcls(applicationId: string, topics: readonly string[]): readonly Acl[] {
  return [
    ['READ', 'GROUP', applicationId],
    ['WRITE', 'TRANSACTIONAL_ID', `${applicationId}-*`],
    ...[`${applicationId}-*`, ...topics].map((name): Acl => ['ALL', 'TOPIC', name]),
  ];
}

/** A cluster with TLS, SASL and ACLs. Its users are admin (a super user), headgate, alice and bob. */
export type SecureCluster = KafkaCluster & {
  /** The SASL_SSL addresses, in the format of `bootstrap.servers`. */
  readonly secureBootstrap: string;
  /** The SASL_PLAINTEXT addresses. */
  readonly cleartextBootstrap: string;
  /** The flags of `headgate serve` for SASL_SSL on both sides, including `--upstream`. */
  readonly gatewayFlags: readonly string[];
  readonly caFile: string;
  /** Returns the path of a client properties file. The default is SCRAM-SHA-512, and `cleartext` is PLAIN without TLS. */
  clientConfig(user: string, mechanism?: 'plain' | 'oauth' | 'cleartext'): string;
  /** Opens an authenticated connection to a broker. The caller closes it. */
  connect(user: string, brokerId?: number): Promise<WireClient>;
  /** Resolves when every broker applies the ACLs, so all brokers must be running. */
  addAcls(user: string, acls: readonly Acl[]): Promise<void>;
};

/** Starts a cluster without any ACLs. */
export async function startSecureCluster(
  version: string,
  settings: Record<string, string | number> = {},
  brokerCount = 1,
): Promise<SecureCluster> {
  const cluster = await startKafkaCluster(version, settings, { brokerCount, secure: true });
  const { addresses, directory } = cluster;
  const brokerIds = addresses.map((_, index) => index + 1);
  const port = (brokerId: number, listener: keyof typeof PORT_OFFSETS) =>
    Number(addresses[brokerId - 1]?.split(':')[1]) + PORT_OFFSETS[listener];
  const bootstrapOf = (listener: keyof typeof PORT_OFFSETS) =>
    brokerIds.map((id) => `127.0.0.1:${port(id, listener)}`).join(',');
  const secureBootstrap = bootstrapOf('SASL_SSL');
  const clientConfig: SecureCluster['clientConfig'] = (user, mechanism) =>
    join(directory, 'clients', `${user}${mechanism ? `-${mechanism}` : ''}.properties`);
  const connect: SecureCluster['connect'] = async (user, brokerId = 1) =>
    plainLogin(await WireClient.connect(port(brokerId, 'SASL_PLAINTEXT')), user);
  return {
    ...cluster,
    secureBootstrap,
    cleartextBootstrap: bootstrapOf('SASL_PLAINTEXT'),
    gatewayFlags: [
      ...['--upstream', secureBootstrap, '--upstream-config', clientConfig('headgate')],
      ...['--set', 'security.protocol=SASL_SSL', ...ADMIN_TOKEN_FLAGS],
      ...['--set', `ssl.certificate.location=${join(directory, 'tls/gateway.crt')}`],
      ...['--set', `ssl.key.location=${join(directory, 'tls/gateway.key')}`],
    ],
    caFile: join(directory, 'tls/ca.crt'),
    clientConfig,
    connect,
    async addAcls(user, acls) {
      const brokers = await Promise.all(brokerIds.map((id) => connect('admin', id)));
      try {
        await createAcls(brokers, user, acls);
      } finally {
        for (const broker of brokers) broker.destroy();
      }
    },
  };
}
