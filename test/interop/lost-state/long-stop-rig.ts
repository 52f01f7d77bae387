import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startDirectClient } from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { KafkaTools } from '../../support/kafka/kafka-tools.ts';
import {
  GATEWAY_ACLS,
  type SecureCluster,
  STORE_ACLS,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { releasedMainFile } from '../../support/released-build.ts';
import { waitFor } from '../../support/wait-for.ts';
import { SHORT_RETENTION } from './scenarios.ts';
import type { Site } from './site.ts';

export const RETENTION_MS = SHORT_RETENTION['offsets.retention.minutes'] * 60_000;
/** The first cleanup after a restart of the broker leaves Headgate this long to reconnect. */
export const CLEANUP_INTERVAL_MS = 10_000;
/** Release 0.10.0 commits the offsets of this application for a year, for which it needs READ. */
export const READABLE_ID = 'year';
const BROKER_SETTINGS = {
  ...SHORT_RETENTION,
  'offsets.retention.check.interval.ms': CLEANUP_INTERVAL_MS,
  // A rejoin lasts this long, so an application has the time to start during one.
  'group.initial.rebalance.delay.ms': 5_000,
};
const ACLS_WITHOUT_CONFIGS = GATEWAY_ACLS.filter(([operation]) => operation !== 'DESCRIBE_CONFIGS');

/** A broker with the manual's ACLs and a short retention, and the deployments of Headgate that share it. */
export type Rig = {
  readonly broker: SecureCluster;
  readonly tools: KafkaTools;
  /** The gateway that starts as release 0.10.0. */
  readonly upgraded: MeteredGateway;
  /** Two instances with `store=kafka`. */
  readonly instances: InstanceSet;
  /** The gateway of `underprivileged` lacks DESCRIBE_CONFIGS. */
  readonly sites: Readonly<Record<'steady' | 'upgraded' | 'pair' | 'underprivileged', Site>>;
};

export async function startRig(version: string, cleanUps: AsyncDisposableStack): Promise<Rig> {
  const released = await releasedMainFile();
  const folder = mkdtempSync(join(tmpdir(), 'headgate-long-stop-'));
  cleanUps.defer(() => rmSync(folder, { recursive: true, force: true }));
  const broker = await startSecureCluster(version, BROKER_SETTINGS);
  cleanUps.defer(() => broker.stop());
  await broker.addAcls('headgate', [
    ...GATEWAY_ACLS,
    ...STORE_ACLS,
    ['READ', 'TOPIC', `${READABLE_ID}-*`],
  ]);
  await broker.addAcls('bob', ACLS_WITHOUT_CONFIGS);

  const brokers = broker.secureBootstrap;
  const client = startDirectClient(brokers, { clientConfig: broker.clientConfig('admin') });
  cleanUps.defer(() => client.kill());
  const tools = cleanUps.adopt(new KafkaTools(), (jvm) => jvm.close());
  async function openGateway(user: string, main?: string): Promise<MeteredGateway> {
    const flags = broker.gatewayFlags.map((flag) =>
      flag === broker.clientConfig('headgate') ? broker.clientConfig(user) : flag,
    );
    return cleanUps.adopt(await MeteredGateway.open(folder, flags, main), (each) => each.close());
  }
  const steady = await openGateway('headgate');
  const underprivileged = await openGateway('bob');
  const upgraded = await openGateway('headgate', released);
  const flags = [
    ...broker.gatewayFlags,
    ...['--set', `ha.peer.secret=${'secret'.repeat(6)}`],
    ...['--set', 'offsets.topic.num.partitions=2'],
  ];
  const instances = await InstanceSet.create({ flags, hasBalancer: true });
  cleanUps.defer(() => instances.destroy());
  await instances.start(...INSTANCE_HOSTS.slice(0, 2));
  const pair = {
    bootstrap: instances.bootstrap,
    get admin() {
      return instances.adminAddress(instances.hosts[0] ?? '');
    },
  };

  const cluster = { brokers, folder, client, clientConfig: broker.clientConfig('alice') };
  const sites = {
    steady: { cluster, coordinator: steady },
    upgraded: { cluster, coordinator: upgraded },
    pair: { cluster, coordinator: pair },
    underprivileged: { cluster, coordinator: underprivileged },
  };
  return { broker, tools, upgraded, instances, sites };
}

/** Watches the members of a group on the broker. */
export class UpstreamGroup {
  readonly #broker: SecureCluster;
  readonly #groupId: string;

  constructor({ broker }: Rig, groupId: string) {
    this.#broker = broker;
    this.#groupId = groupId;
  }

  async has(memberCount: number): Promise<void> {
    const description = `${this.#groupId} to have ${memberCount} members on the broker`;
    await this.#watch(description, (count) => count === memberCount);
  }

  /** Waits for the beginning of the next rejoin of a stopped group. */
  async rejoinBegins(): Promise<void> {
    await this.has(0);
    await this.has(1);
  }

  /** Returns whether the group has no member at any time of this period. */
  async staysEmpty(periodMs: number): Promise<boolean> {
    const endMs = performance.now() + periodMs;
    await this.#watch('the end of the period', (count) => count > 0 || performance.now() >= endMs);
    return performance.now() >= endMs;
  }

  async #watch(description: string, accepts: (memberCount: number) => boolean): Promise<void> {
    const connection = await this.#broker.connect('admin');
    const poll = async () => {
      const { groups } = await connection.call('DescribeGroups', 5, { groups: [this.#groupId] });
      return groups[0]?.errorCode === 0 && accepts(groups[0].members.length);
    };
    try {
      await waitFor(description, poll, { timeoutMs: RETENTION_MS, pause: () => sleep(200) });
    } finally {
      connection.destroy();
    }
  }
}
