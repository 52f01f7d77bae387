import { copyFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseProperties } from '../../../src/config/properties.ts';
import { TrafficMeter } from '../../../test/support/gateway/traffic-meter.ts';
import {
  copyBrokerLogs,
  type KafkaCluster,
  startKafkaCluster,
} from '../../../test/support/kafka/cluster.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  STORE_ACLS,
  startSecureCluster,
} from '../../../test/support/kafka/secure-cluster.ts';
import { freePorts } from '../../../test/support/oracle.ts';
import { Testbed } from '../testbed.ts';
import type { BrokerVersion } from './application-case.ts';
import { openBrokerProxy } from './overlapping/links.ts';

const SECURED_BROKERS = 3;

/** The Kafka cluster of a run, and a testbed whose JVMs connect to it. */
export type Brokers = {
  readonly testbed: Testbed;
  /** The flags of `headgate serve`, including `--upstream`. */
  readonly gatewayFlags: readonly string[];
  /** The security settings of the applications. */
  readonly security: Readonly<Record<string, string>>;
  /** Carries Headgate's connections to a plaintext broker, but not those of direct mode. */
  readonly upstream: TrafficMeter;
  /** Present if the run may take brokers down. */
  readonly cluster?: KafkaCluster;
  /** Gives an application the rights that it needs. */
  authorize(applicationId: string): Promise<void>;
  /** Copies the brokers' logs to the testbed's, and stops the brokers and the testbed. */
  stop(): Promise<void>;
};

/** @param keep The folder in which the logs are kept. */
export async function startPlaintextBroker(keep: string, version: BrokerVersion): Promise<Brokers> {
  const port = await freePorts(4);
  const [controllerPort, listenerPort, upstreamPort] = [port + 1, port + 2, port + 3];
  const testbed = new Testbed({ port, records: 0, keep, savesCpu: true });
  // Headgate has a listener of its own, which is advertised at a proxy that can cut it off.
  const listeners = `PLAINTEXT://${testbed.broker},CONTROLLER://127.0.0.1:${controllerPort}`;
  await testbed.start(version, [
    `listeners=${listeners},HEADGATE://127.0.0.1:${listenerPort}`,
    `advertised.listeners=${listeners},HEADGATE://127.0.0.1:${upstreamPort}`,
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,HEADGATE:PLAINTEXT',
  ]);
  const upstream = new TrafficMeter();
  await upstream.listen(upstreamPort, listenerPort, 1);
  return {
    testbed,
    gatewayFlags: ['--upstream', `127.0.0.1:${upstreamPort}`],
    security: {},
    upstream,
    async authorize() {},
    async stop() {
      keepLog(join(testbed.dataDir, 'kafka'), testbed.logFile('broker'));
      upstream.close();
      testbed.destroy();
    },
  };
}

/** Starts three brokers with SASL_SSL and ACLs. Headgate and the applications get the documented rights. */
export async function startSecuredBrokers(keep: string, version: BrokerVersion): Promise<Brokers> {
  const cluster = await startSecureCluster(version, {}, SECURED_BROKERS);
  try {
    await cluster.addAcls('headgate', [...GATEWAY_ACLS, ...STORE_ACLS]);
    await cluster.addAcls('alice', [
      ['WRITE', 'TOPIC', 'output'],
      ['WRITE', 'TOPIC', 'punctuations'],
    ]);
    const access = {
      bootstrap: cluster.secureBootstrap,
      clientConfig: cluster.clientConfig('admin'),
    };
    const testbed = new Testbed({ cluster: access, port: 0, records: 0, keep, savesCpu: true });
    await testbed.start();
    const properties = parseProperties(readFileSync(cluster.clientConfig('alice'), 'utf8'));
    return {
      testbed,
      gatewayFlags: [...cluster.gatewayFlags, '--set', 'ha.peer.secret=a-secret-for-this-run'],
      security: Object.fromEntries([...properties].map(([key, { value }]) => [key, value])),
      upstream: new TrafficMeter(),
      authorize: (id) => cluster.addAcls('alice', applicationAcls(id, [])),
      stop: () => stopCluster(cluster, testbed),
    };
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

/** Starts three plaintext brokers, whose topics have three replicas and need two in sync. */
export async function startReplicatedBrokers(
  keep: string,
  version: BrokerVersion,
): Promise<Brokers> {
  const settings = { 'num.network.threads': 2, 'num.io.threads': 3 };
  const cluster = await startKafkaCluster(version, settings, { keepLogsIn: keep });
  try {
    const access = { bootstrap: cluster.bootstrap };
    const testbed = new Testbed({ cluster: access, port: 0, records: 0, keep, savesCpu: true });
    await testbed.start();
    const { meter: upstream, addresses } = await openBrokerProxy(cluster.bootstrap);
    return {
      testbed,
      gatewayFlags: ['--upstream', addresses.join()],
      security: {},
      upstream,
      cluster,
      async authorize() {},
      async stop() {
        upstream.close();
        await stopCluster(cluster, testbed);
      },
    };
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

async function stopCluster(
  cluster: Pick<KafkaCluster, 'directory' | 'stop'>,
  testbed: Testbed,
): Promise<void> {
  copyBrokerLogs(cluster.directory, testbed.logDir);
  testbed.destroy();
  await cluster.stop();
}

function keepLog(brokerFolder: string, copy: string): void {
  const log = join(brokerFolder, 'broker.log');
  if (existsSync(log)) copyFileSync(log, copy);
}
