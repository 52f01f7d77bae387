import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { expect } from 'chai';
import { extended } from '../../support/extended.ts';
import { LONG_TRANSACTIONS } from '../../support/ha/failover-rig.ts';
import { type Haproxy, haproxySkipReason, runHaproxy } from '../../support/ha/haproxy.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { type KafkaCluster, startKafkaCluster } from '../../support/kafka/cluster.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { LoadClient } from '../../support/kafka/load-client.ts';
import { freePorts, projectRoot } from '../../support/oracle.ts';
import { requireKafka, skipOrFail } from '../../support/prerequisites.ts';
import { createAuthority, writeIdentity } from '../../support/security/certificates.ts';
import { waitFor } from '../../support/wait-for.ts';
import { EXACTLY_ONCE } from '../lag/application.ts';

const EXAMPLE = 'haproxy-sni.cfg';
const DOMAIN = 'headgate.test';
const NODE_IDS = [0, 1, 2, 3, 4];
const NAMES = ['bootstrap', ...NODE_IDS.map((id) => `b${id}`)].map((name) => `${name}.${DOMAIN}`);
const KEYS = 600;

function startBalancer(ports: Record<'listen' | 'bootstrap' | 'metrics', number>): Haproxy {
  return runHaproxy(EXAMPLE, {
    DOMAIN,
    LISTEN_HOST: '127.0.0.1',
    LISTEN_PORT: String(ports.listen),
    BOOTSTRAP_PORT: String(ports.bootstrap),
    METRICS_PORT: String(ports.metrics),
    ...Object.fromEntries(INSTANCE_HOSTS.map((host, index) => [`INSTANCE_${index + 1}`, host])),
  });
}

/** Returns the settings in the example's comment as flags, with the test's addresses and folder. */
function exampleFlags(port: number, folder: string): string[] {
  const text = readFileSync(join(projectRoot, 'docs/examples/deployment', EXAMPLE), 'utf8')
    .replaceAll(/\\\n# +/g, '')
    .replaceAll('headgate.example.com', DOMAIN)
    .replaceAll(/\b443\b/g, String(port))
    .replaceAll('/etc/headgate', folder);
  return [...text.matchAll(/^# {3}(\S+)$/gm)].flatMap(([, setting = '']) => ['--set', setting]);
}

extended(() => {
  describe(`${EXAMPLE} in front of servers that record each connection`, function () {
    this.timeout(60_000);
    /** Distances from the bootstrap port. The servers listen on every port in between. */
    const OFFSETS = { listen: -2, metrics: 12 };
    const servers: Server[] = [];
    const reached: number[] = [];
    let balancer: Haproxy | undefined;
    let port: number;

    /** Returns the offsets of the ports that a connection reached before it was closed. */
    async function follow(socket: Socket): Promise<number[]> {
      await new Promise((resolve) =>
        socket
          .on('error', () => {})
          .on('close', resolve)
          .resume(),
      );
      return reached.splice(0);
    }
    const address = () => ({ host: '127.0.0.1', port: port + OFFSETS.listen });
    const route = (servername: string) => follow(connectTls({ ...address(), servername }));

    before(async function () {
      skipOrFail(this, haproxySkipReason());
      port = (await freePorts(OFFSETS.metrics - OFFSETS.listen + 1)) - OFFSETS.listen;
      for (const host of INSTANCE_HOSTS) {
        for (let offset = OFFSETS.listen; offset <= OFFSETS.metrics; offset++) {
          const server = createServer((socket) => {
            socket.on('error', () => {});
            socket.once('data', (chunk) => {
              if (!chunk.includes('/health/ready')) reached.push(offset);
              socket.end('HTTP/1.0 200 OK\r\n\r\n');
            });
          });
          servers.push(server);
          await once(server.listen(port + offset, host), 'listening');
        }
      }
      const metrics = port + OFFSETS.metrics;
      balancer = startBalancer({ listen: address().port, bootstrap: port, metrics });
      await waitFor('HAProxy to listen', async () => (await route(`b0.${DOMAIN}`)).length > 0, {
        details: () => balancer?.log.join('\n') ?? '',
      });
    });

    after(async () => {
      await balancer?.stop();
      for (const server of servers) server.close();
    });

    it('routes each listed name to its port, in either case', async () => {
      for (const [offset, name] of NAMES.entries()) {
        expect(await route(name), name).to.deep.equal([offset]);
        expect(await route(name.toUpperCase()), name).to.deep.equal([offset]);
      }
    });

    it('closes a connection with any other name', async () => {
      const names = [
        ...['b5', 'b11', 'b-2', 'b01', 'b', 'c1', 'b1.b1'].map((name) => `${name}.${DOMAIN}`),
        ...[DOMAIN, 'b1', 'b1.other.test', `b1.${DOMAIN}.other.test`],
      ];
      for (const name of names) expect(await route(name), name).to.deep.equal([]);
    });

    it('closes a connection without a name, without TLS or without data', async () => {
      expect(await route('')).to.deep.equal([]);
      const plaintext = connect(address());
      plaintext.write(`b1.${DOMAIN}\n`);
      expect(await follow(plaintext)).to.deep.equal([]);
      expect(await follow(connect(address()))).to.deep.equal([]);
    });
  });

  describe(`${EXAMPLE} in front of three instances and three brokers`, function () {
    this.timeout(600_000);
    let cluster: KafkaCluster | undefined;
    let instances: InstanceSet | undefined;
    let balancer: Haproxy | undefined;
    let client: LoadClient | undefined;

    before(function () {
      requireKafka(this);
      skipOrFail(this, haproxySkipReason());
    });

    after(async () => {
      await client?.kill();
      await balancer?.stop();
      await instances?.destroy();
      await cluster?.stop();
    });

    it('runs an exactly-once application on one port, also when its coordinator stops', async () => {
      cluster = await startKafkaCluster(KAFKA_VERSION);
      const { directory } = cluster;
      const write = (name: string, lines: readonly string[]) => {
        writeFileSync(join(directory, name), `${lines.join('\n')}\n`);
        return join(directory, name);
      };
      const authority = createAuthority();
      writeIdentity(directory, 'wildcard', authority.issue(DOMAIN, { hosts: [`*.${DOMAIN}`] }));
      const listen = await freePorts(1);
      const flags = ['--upstream', cluster.bootstrap, ...exampleFlags(listen, directory)];
      flags.push('--set', `ha.peer.secret=${randomBytes(32).toString('hex')}`);
      flags.push('--set', 'offsets.topic.num.partitions=6');
      instances = await InstanceSet.create({ flags, hasBalancer: false });
      await instances.start(...INSTANCE_HOSTS);
      const { port } = instances.bootstrapAddresses[0] ?? expect.fail();
      balancer = startBalancer({ listen, bootstrap: port, metrics: instances.metricsPort });

      // The instances do not listen on 127.0.0.1, so these names lead only to HAProxy.
      const hosts = write('hosts', [['127.0.0.1', 'localhost', ...NAMES].join(' ')]);
      const clientConfig = write('sni-client.properties', [
        'security.protocol=SSL',
        'ssl.truststore.type=PEM',
        `ssl.truststore.location=${write('sni-ca.crt', [authority.cert])}`,
      ]);
      const bootstrap = `bootstrap.${DOMAIN}:${listen}`;
      const jvmOptions = [`-Djdk.net.hosts.file=${hosts}`];
      const jvm = new LoadClient(bootstrap, clientConfig, jvmOptions);
      client = jvm;
      // Each of the three brokers leads some of the partitions.
      await jvm.call('createTopics', { topics: { in: 3, out: 3 } });
      const config = { ...EXACTLY_ONCE, ...LONG_TRANSACTIONS };
      const stateDir = join(directory, 'streams');
      const options = {
        applicationId: 'sni',
        shape: 'count',
        bootstrap,
        clientConfig,
        stateDir,
        config,
      };
      await jvm.call('startApp', { name: 'sni', options });

      const produce = (perSecond: number) =>
        jvm.call('produce', { topic: 'in', count: KEYS, keys: KEYS, perSecond });
      const expectCounts = async (records: number) => {
        const read = { topic: 'out', atLeast: records, timeoutMs: 110_000, brief: true };
        const exact = { records, keys: KEYS, broken: 0, timedOut: false };
        expect(await jvm.call('digest', read)).to.deep.equal(exact);
      };
      await produce(0);
      await expectCounts(KEYS);
      const { owner } = await instances.locate('sni');
      await Promise.all([produce(100), instances.stop(owner, 'SIGTERM')]);
      await expectCounts(2 * KEYS);
    });
  });
});
