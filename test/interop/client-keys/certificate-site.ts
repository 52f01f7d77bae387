/** A cluster that identifies its clients by certificate, and the files of its gateways and applications. */

import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientConnection } from '../../../src/client/connection.ts';
import { formatHostPort, type HostPort } from '../../../src/lib/host-port.ts';
import {
  type Coordinator,
  DirectApplication,
  EXACTLY_ONCE,
  type Options,
  SLOW_FEED,
  startDirectClient,
} from '../../support/direct/direct-application.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  type SecureCluster,
  STORE_ACLS,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { freePorts } from '../../support/oracle.ts';
import { ADMIN_TOKEN } from '../../support/security/admin-token.ts';
import {
  createAuthority,
  type TestIdentity,
  writeIdentity,
} from '../../support/security/certificates.ts';
import { readClientSecurity } from '../../support/security/client-security.ts';
import { waitFor } from '../../support/wait-for.ts';

/** The distance of a broker's SSL listener from its PLAINTEXT listener. */
const SSL_PORT_OFFSET = 4;

export type Gateway = Coordinator & {
  /** The bootstrap port of each instance. */
  readonly addresses: readonly HostPort[];
  readonly log: () => readonly string[];
};

/** The brokers, their clients and Headgate's listeners have separate authorities. */
export class CertificateSite {
  readonly folder = mkdtempSync(join(tmpdir(), 'headgate-keys-'));
  readonly keysDir = join(this.folder, 'keys');
  readonly clients = createAuthority('Clients');
  /** Headgate trusts this authority by mistake, and the brokers do not. */
  readonly untrusted = createAuthority('Untrusted');
  cluster!: SecureCluster;
  jvm!: LoadClient;
  readonly #gatewayAuthority = createAuthority('Gateways');
  readonly #cleanUps: (() => unknown)[] = [];
  #fileCount = 0;

  /** Headgate gets only the ACLs of docs/security.md. The brokers map `CN=name` to `User:name`. */
  async start(brokerCount = 1, settings: Record<string, number> = {}): Promise<void> {
    mkdirSync(this.keysDir);
    this.cluster = await startSecureCluster(
      KAFKA_VERSION,
      {
        'listener.name.ssl.ssl.truststore.type': 'PEM',
        'listener.name.ssl.ssl.truststore.location': this.#write(this.clients.cert),
        ...settings,
      },
      brokerCount,
    );
    const { cluster } = this;
    this.#cleanUps.push(() => cluster.stop());
    const clientConfig = cluster.clientConfig('admin');
    this.jvm = startDirectClient(cluster.secureBootstrap, { clientConfig });
    this.#cleanUps.push(() => this.jvm.kill());
    await cluster.addAcls('headgate', [...GATEWAY_ACLS, ...STORE_ACLS]);
  }

  async stop(): Promise<void> {
    for (const cleanUp of this.#cleanUps.reverse()) await cleanUp();
    rmSync(this.folder, { recursive: true, force: true });
  }

  get brokers(): readonly HostPort[] {
    return this.cluster.addresses.map((address) => ({
      host: '127.0.0.1',
      port: Number(address.split(':')[1]) + SSL_PORT_OFFSET,
    }));
  }

  /** The flags of `headgate serve`, apart from the setting that says who clients are to the cluster. */
  get tlsFlags(): readonly string[] {
    const hosts = ['127.0.0.1', ...INSTANCE_HOSTS];
    const { cert, key } = writeIdentity(
      mkdtempSync(join(this.folder, 'tls-')),
      'tls',
      this.#gatewayAuthority.issue('gateway', { hosts }),
    );
    const settings = [
      'security.protocol=SSL',
      'ssl.client.auth=required',
      `ssl.ca.location=${this.#write(this.clients.cert + this.untrusted.cert)}`,
      `ssl.certificate.location=${cert}`,
      `ssl.key.location=${key}`,
      'gateway.upstream.is.apache.kafka=true',
      `admin.token=${ADMIN_TOKEN}`,
    ];
    return [
      ...['--upstream', this.brokers.map(formatHostPort).join()],
      ...['--upstream-config', this.properties(this.clients.issue('headgate'))],
      ...settings.flatMap((setting) => ['--set', setting]),
    ];
  }

  get keysFlags(): readonly string[] {
    return ['--set', `gateway.client.keys.dir=${this.keysDir}`];
  }

  /** Starts a single instance with LevelDB. */
  async startGateway(): Promise<Gateway> {
    const adminPort = await freePorts(1);
    const flags = ['--admin-port', String(adminPort), ...this.tlsFlags, ...this.keysFlags];
    const child = HeadgateProcess.serveWithDefaults(
      mkdtempSync(join(this.folder, 'data-')),
      ...flags,
    );
    this.#cleanUps.push(() => child.kill('SIGKILL'));
    const address = await child.ready();
    const [bootstrap, admin] = [formatHostPort(address), `127.0.0.1:${adminPort}`];
    return { bootstrap, admin, addresses: [address], log: () => child.err };
  }

  /** Returns a set of instances with a Kafka store, none of which runs yet. */
  async createInstances(flags: readonly string[]): Promise<Gateway & { set: InstanceSet }> {
    const secret = ['--set', 'ha.peer.secret=the-secret-of-this-deployment'];
    const options = { flags: [...this.tlsFlags, ...secret, ...flags], hasBalancer: false };
    const set = await InstanceSet.create(options);
    this.#cleanUps.push(() => set.destroy());
    return {
      set,
      get bootstrap() {
        return set.bootstrap;
      },
      get admin() {
        return set.adminAddress(set.hosts[0] ?? '');
      },
      get addresses() {
        return set.bootstrapAddresses;
      },
      log: () => set.log,
    };
  }

  /** Adds a key in the layout of cert-manager's Secret, and returns a function that removes it. */
  addKey(identity: TestIdentity): () => void {
    const staged = mkdtempSync(join(this.folder, 'key-'));
    const target = join(this.keysDir, `key${this.#fileCount++}`);
    writeIdentity(staged, 'tls', identity);
    writeFileSync(join(staged, 'ca.crt'), this.clients.cert);
    renameSync(staged, target);
    return () => rmSync(target, { recursive: true });
  }

  /** Returns a certificate for `name`, and gives Headgate a second one. */
  enrol(name: string): TestIdentity {
    this.addKey(this.clients.issue(name));
    return this.clients.issue(name);
  }

  /** Returns the path of a client properties file that trusts the brokers and Headgate. */
  properties({ key, cert }: TestIdentity): string {
    const authorities = readFileSync(this.cluster.caFile, 'utf8') + this.#gatewayAuthority.cert;
    const lines = [
      'security.protocol=SSL',
      'ssl.keystore.type=PEM',
      `ssl.keystore.location=${this.#write(key + cert)}`,
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${this.#write(authorities)}`,
    ];
    return this.#write(lines.join('\n'));
  }

  async connect(identity: TestIdentity, address: HostPort): Promise<ClientConnection> {
    const security = readClientSecurity(this.properties(identity));
    const connection = await ClientConnection.open(address, { clientId: 'test', security });
    this.#cleanUps.push(() => connection.close());
    return connection;
  }

  /** Waits until a new connection can, or cannot, fetch the metadata. */
  async untilServed(identity: TestIdentity, address: HostPort, isServed = true): Promise<void> {
    const tryOnce = async () => {
      const connection = await this.connect(identity, address);
      await connection.request('Metadata', { topics: [] }).finally(() => connection.close());
      return true;
    };
    const poll = async () => (await tryOnce().catch(() => false)) === isServed;
    await waitFor(`the client to be ${isServed ? 'served' : 'refused'}`, poll, {
      pause: () => sleep(200),
    });
  }

  /** Returns an exactly-once application with a repartition topic, whose principal is its id. */
  async application(
    id: string,
    identity: TestIdentity,
    gateway: Coordinator,
    { config, ...fields }: Options = {},
  ): Promise<DirectApplication> {
    await this.cluster.addAcls(id, applicationAcls(id, []));
    const cluster = {
      brokers: this.brokers.map(formatHostPort).join(),
      folder: this.folder,
      client: this.jvm,
      clientConfig: this.properties(identity),
    };
    const options = { ...SLOW_FEED, shape: 'count', ...fields };
    return new DirectApplication(id, cluster, gateway, {
      ...options,
      config: { ...EXACTLY_ONCE, ...config },
    });
  }

  #write(text: string): string {
    const path = join(this.folder, `file${this.#fileCount++}`);
    writeFileSync(path, text);
    return path;
  }
}
