import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { shardOf } from '../../../machines/model/ids.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../../test/support/ha/instance-set.ts';
import type { Acl } from '../../../test/support/kafka/acls.ts';
import { type KafkaCluster, startKafkaCluster } from '../../../test/support/kafka/cluster.ts';
import { KAFKA_VERSION } from '../../../test/support/kafka/java-program.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  type SecureCluster,
  STORE_ACLS,
  startSecureCluster,
} from '../../../test/support/kafka/secure-cluster.ts';
import { projectRoot } from '../../../test/support/oracle.ts';
import { ADMIN_TOKEN_FLAGS } from '../../../test/support/security/admin-token.ts';
import type { Arm } from './arm.ts';
import { LOST_INSTANCE } from './measure.ts';
import { ZoneHost } from './zone-host.ts';

export const LOSSES = ['zone', 'controller-zone', 'node'] as const;
export type Loss = (typeof LOSSES)[number];
export const LOST_HOST = INSTANCE_HOSTS[0];

const BROKERS = 3;
/**
 * The number of Headgate shards. A group's shard and its offsets partition come from the same hash of
 * its id. This number is coprime to the offsets topic's 6 partitions, so every combination can occur.
 */
const SHARDS = 7;
const NAME_ATTEMPTS = 1_000;
/** The distance of a broker's SASL_PLAINTEXT port from its PLAINTEXT port. */
const SASL_PORT_OFFSET = 3;
/**
 * These rules send the first instance of a pinned group to the lost Headgate instance, without a
 * health check, and its other instances elsewhere. A request's client id starts at byte 14.
 */
const PINNING_RULES = `    server unchecked ${LOST_HOST} no-check weight 0
    tcp-request inspect-delay 30s
    tcp-request content accept if { req.len gt 14 }
    use-server unchecked if { req.payload(14,20) -m reg pinned[0-9n]+-${LOST_INSTANCE} }
    use-server instance-2 if { req.payload(14,20) -m sub pinned }
`;

type Layout = { readonly controller: number; readonly coordinators: readonly number[] };

/** Three brokers, three Headgate instances behind HAProxy, and the JVMs that all applications share. */
export class Deployment {
  kafka!: KafkaCluster;
  instances!: InstanceSet;
  probe!: ZoneHost;
  /** Runs the application instances that freeze. */
  victims!: ZoneHost;
  survivors!: ZoneHost;
  brokers = '';
  /** The logs of everything that has started, apart from the brokers. */
  readonly logs = new Map<string, { readonly log: readonly string[] }>();
  readonly #loss: Loss;
  readonly #sessionMs: number | undefined;
  readonly #cleanUps: (() => unknown)[] = [];
  #secure: SecureCluster | undefined;
  #layout!: Layout;
  #lostShards: readonly number[] = [];

  /** @param sessionMs The `ha.session.timeout.ms` of the Headgate instances, if not the default. */
  constructor(loss: Loss, sessionMs?: number) {
    this.#loss = loss;
    this.#sessionMs = sessionMs;
  }

  async startKafka(hasSasl: boolean): Promise<void> {
    if (hasSasl) this.#secure = await startSecureCluster(KAFKA_VERSION, {}, BROKERS);
    this.kafka = this.#secure ?? (await startKafkaCluster(KAFKA_VERSION));
    this.#cleanUps.push(() => this.kafka.stop());
    const offset = hasSasl ? SASL_PORT_OFFSET : 0;
    this.brokers = this.kafka.bootstrap.replace(/(?<=:)\d+/g, (port) => `${Number(port) + offset}`);
    await ZoneHost.compile(this.#classes);
    this.probe = this.#startJvm('probe', 'admin');
    this.victims = this.#startJvm('victims', 'alice');
    this.survivors = this.#startJvm('survivors', 'alice');
    this.#layout = await this.probe.call<Layout>('layout');
  }

  async startHeadgate(hasPinnedGroups: boolean): Promise<void> {
    const haName = firstName(
      'headgate',
      (name) => this.#losesCoordinator(`${name}-instances`) === (this.#loss === 'controller-zone'),
    );
    const settings = [
      `ha.name=${haName}`,
      'ha.peer.secret=a-secret-for-this-benchmark',
      `offsets.topic.num.partitions=${SHARDS}`,
      ...(this.#sessionMs === undefined ? [] : [`ha.session.timeout.ms=${this.#sessionMs}`]),
    ];
    const flags = [
      '--upstream',
      this.brokers,
      ...settings.flatMap((setting) => ['--set', setting]),
    ];
    if (this.#secure !== undefined) {
      await addAcls(this.#secure, haName);
      flags.push('--set', 'security.protocol=SASL_PLAINTEXT', ...ADMIN_TOKEN_FLAGS);
      flags.push('--upstream-config', this.#clientConfig('headgate'));
    }
    const manual = readFileSync(join(projectRoot, 'docs/examples/deployment/haproxy.cfg'), 'utf8');
    const balancerFile = join(this.kafka.directory, 'haproxy.cfg');
    writeFileSync(balancerFile, manual + (hasPinnedGroups ? PINNING_RULES : ''));
    this.instances = await InstanceSet.create({ flags, hasBalancer: true, balancerFile });
    this.#cleanUps.push(() => this.instances.destroy());
    this.logs.set('headgate', this.instances);
    await this.instances.start(...INSTANCE_HOSTS);
    this.#lostShards = await this.#readLostShards();
  }

  /** Returns an id that places the group's shard and its coordinating broker as the arm demands. */
  groupIdOf({ flags }: Arm, index: number): string {
    return firstName(
      `app-${flags.includes('pinned') ? 'pinned' : 'group'}${index}n`,
      (id) =>
        this.#losesCoordinator(id) === flags.includes('coordinator') &&
        this.#lostShards.includes(shardOf(id, SHARDS)) === flags.includes('owner'),
    );
  }

  /**
   * Whether the controller, the coordinators and the shards are still where they were when the
   * group ids were chosen.
   */
  async hasKeptLayout(): Promise<boolean> {
    const current = [await this.probe.call<Layout>('layout'), await this.#readLostShards()];
    return isDeepStrictEqual(current, [this.#layout, this.#lostShards]);
  }

  freeze(): void {
    this.victims.signal('SIGSTOP');
    this.instances.freeze(LOST_HOST);
    if (this.#loss === 'node') return;
    // Signal the broker directly. `KafkaCluster.pause` runs a script, which would freeze the broker
    // later than the other processes.
    const pid = readFileSync(join(this.kafka.directory, `${this.#lostBroker}/pid`), 'utf8');
    process.kill(Number(pid), 'SIGSTOP');
  }

  async stop(): Promise<void> {
    for (const cleanUp of this.#cleanUps.splice(0).reverse()) await cleanUp();
  }

  get #classes(): string {
    return join(this.kafka.directory, 'classes');
  }

  get #lostBroker(): number {
    const { controller } = this.#layout;
    return this.#loss === 'controller-zone' ? controller : (controller % BROKERS) + 1;
  }

  #losesCoordinator(groupId: string): boolean {
    const { coordinators } = this.#layout;
    return coordinators[shardOf(groupId, coordinators.length)] === this.#lostBroker;
  }

  async #readLostShards(): Promise<readonly number[]> {
    const { instances } = await this.instances.settled();
    return instances.find(({ peerAddress }) => peerAddress?.startsWith(LOST_HOST))?.shards ?? [];
  }

  #clientConfig(user: string): string {
    return join(this.kafka.directory, 'clients', `${user}-sasl_plaintext.properties`);
  }

  #startJvm(name: string, user: string): ZoneHost {
    const security = this.#secure === undefined ? [] : [this.#clientConfig(user)];
    const jvm = new ZoneHost(this.#classes, this.brokers, ...security);
    this.#cleanUps.push(() => jvm.kill());
    this.logs.set(name, jvm);
    return jvm;
  }
}

async function addAcls(cluster: SecureCluster, haName: string): Promise<void> {
  await cluster.addAcls('headgate', [
    ...GATEWAY_ACLS,
    ...STORE_ACLS.map(
      ([operation, type, name]): Acl => [operation, type, name.replace('headgate', haName)],
    ),
    ['WRITE', 'TRANSACTIONAL_ID', 'app-*'],
  ]);
  await cluster.addAcls('alice', [...applicationAcls('app', []), ['READ', 'GROUP', 'app-*']]);
}

function firstName(prefix: string, fits: (name: string) => boolean): string {
  const name = Array.from({ length: NAME_ATTEMPTS }, (_, suffix) => prefix + suffix).find(fits);
  if (name === undefined)
    throw new Error(`No name that starts with "${prefix}" has the required placement`);
  return name;
}
