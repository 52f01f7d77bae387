import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { shardOf } from '../../../machines/model/ids.ts';
import {
  type Cluster,
  type Coordinator,
  startDirectClient,
} from '../../support/direct/direct-application.ts';
import { TrafficMeter } from '../../support/gateway/traffic-meter.ts';
import { InstanceSet } from '../../support/ha/instance-set.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  type SecureCluster,
  STORE_ACLS,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { freePorts } from '../../support/oracle.ts';
import { ADMIN_TOKEN } from '../../support/security/admin-token.ts';
import { waitFor } from '../../support/wait-for.ts';

const HOST = '127.0.0.1';
const SHARDS = 6;
/** The distance of a broker's SASL_PLAINTEXT port from its PLAINTEXT port. */
export const SASL_PORT_OFFSET = 3;
/** Every group id starts with its mode. */
const MODES = ['gateway', 'direct'] as const;
/** `TrafficMeter.cutOffProcess` finds only IPv4 sockets. */
const JVM_OPTIONS = ['-Djava.net.preferIPv4Stack=true'];

export type Mode = (typeof MODES)[number];
type SiteOptions = {
  readonly brokerCount: number;
  readonly hosts: readonly string[];
  readonly brokerSettings?: Record<string, number>;
};

/** Returns an id on the first shard, so that one instance owns all the groups of a test. */
export function groupIdOf(mode: Mode, name: string): string {
  for (let suffix = 0; ; suffix++) {
    const id = `${mode}-${name}-${suffix}`;
    if (shardOf(id, SHARDS) === 0) return id;
  }
}

/**
 * Brokers with SASL and ACLs, and Headgate instances behind HAProxy. Nothing is encrypted, so that
 * the proxies on both sides can tell the clients and their requests apart.
 */
export class Site implements Coordinator {
  /** Carries the connections from the applications to HAProxy. */
  readonly meter = new TrafficMeter();
  /** Carries the connections from Headgate to the brokers. */
  readonly upstream = new TrafficMeter();
  kafka!: SecureCluster;
  instances!: InstanceSet;
  /** Its JVM writes the input, reads the output, and runs the processes that never fail. */
  driver!: Cluster;
  bootstrap = '';
  #brokers = '';
  readonly #cleanUps: (() => unknown)[] = [];

  get admin(): string {
    return this.instances.adminAddress(this.instances.hosts[0] ?? HOST);
  }

  get brokerIds(): readonly number[] {
    return this.kafka.addresses.map((_, index) => index + 1);
  }

  async start({ brokerCount, hosts, brokerSettings }: SiteOptions): Promise<void> {
    this.kafka = await startSecureCluster(KAFKA_VERSION, brokerSettings, brokerCount);
    this.#cleanUps.push(
      () => this.kafka.stop(),
      () => this.upstream.close(),
      () => this.meter.close(),
    );
    const ports = this.kafka.addresses.map((text) => Number(text.split(':')[1]) + SASL_PORT_OFFSET);
    this.#brokers = ports.map((port) => `${HOST}:${port}`).join();
    await this.#addAcls();
    this.driver = this.startJvm('alice');

    const upstreamPort = await freePorts(brokerCount);
    for (const [index, port] of ports.entries())
      await this.upstream.listenForBroker(upstreamPort + index, port);
    // Headgate has the bootstrap port, and one for each node id from 0.
    const portCount = brokerCount + 2;
    const meterPort = await freePorts(portCount);
    this.bootstrap = `${HOST}:${meterPort}`;
    const settings = [
      'security.protocol=SASL_PLAINTEXT',
      `admin.token=${ADMIN_TOKEN}`,
      'ha.peer.secret=a-secret-for-this-test',
      `advertised.port=${meterPort}`,
      `offsets.topic.num.partitions=${SHARDS}`,
    ];
    const flags = [
      ...['--upstream', ports.map((_, index) => `${HOST}:${upstreamPort + index}`).join()],
      ...['--upstream-config', this.clientConfig('headgate')],
      ...settings.flatMap((setting) => ['--set', setting]),
    ];
    this.instances = await InstanceSet.create({ flags, hasBalancer: true });
    this.#cleanUps.push(() => this.instances.destroy());
    await this.meter.listen(meterPort, this.instances.bootstrapAddresses[0]?.port ?? 0, portCount);
    await this.instances.start(...hosts);
    await this.instances.settled();
  }

  /** Starts a JVM whose applications log in as this user. `jar` replaces this checkout's library. */
  startJvm(user: 'alice' | 'bob', jar?: string): Cluster {
    const brokers = this.#brokers;
    const options = { clientConfig: this.clientConfig('admin'), jvmOptions: JVM_OPTIONS };
    const client = startDirectClient(brokers, { ...options, ...(jar !== undefined && { jar }) });
    this.#cleanUps.push(() => client.kill());
    return { brokers, folder: this.kafka.directory, client, clientConfig: this.clientConfig(user) };
  }

  clientConfig(user: string): string {
    return join(this.kafka.directory, 'clients', `${user}-sasl_plaintext.properties`);
  }

  async restartBrokersInTurn(): Promise<void> {
    for (const brokerId of this.brokerIds) {
      await this.kafka.restart(brokerId);
      await this.replicated();
    }
  }

  /** Waits until every partition is in sync on all brokers. */
  async replicated(): Promise<void> {
    const broker = await this.kafka.connect('admin');
    const poll = async () => {
      const { topics } = await broker.call('Metadata', 9, { topics: null });
      const partitions = topics.flatMap((topic) => topic.partitions);
      return partitions.every(({ isrNodes }) => isrNodes.length === this.brokerIds.length);
    };
    const wait = { timeoutMs: 120_000, pause: () => sleep(500) };
    await waitFor('all replicas to be in sync', poll, wait).finally(() => broker.destroy());
  }

  async stop(): Promise<void> {
    for (const cleanUp of this.#cleanUps.splice(0).reverse()) await cleanUp();
  }

  async #addAcls(): Promise<void> {
    await this.kafka.addAcls('headgate', [
      ...GATEWAY_ACLS,
      ...STORE_ACLS,
      ...MODES.map((mode) => ['WRITE', 'TRANSACTIONAL_ID', `${mode}-*`] as const),
    ]);
    const acls = MODES.flatMap((mode) => [
      ...applicationAcls(mode, []),
      ['READ', 'GROUP', `${mode}-*`] as const,
    ]);
    for (const user of ['alice', 'bob']) await this.kafka.addAcls(user, acls);
  }
}
