import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { extended } from '../../support/extended.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { createAcls } from '../../support/kafka/acls.ts';
import { Deployment, type Instance, KEYS, PARTITIONS } from '../../support/kafka/deployment.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { applicationAcls, GATEWAY_ACLS } from '../../support/kafka/secure-cluster.ts';
import {
  freePorts,
  oracleHome,
  oracleScript,
  projectRoot,
  run,
  SHORT_LIVED_JVM,
  startKafka,
} from '../../support/oracle.ts';
import { requireKafka, requireTools } from '../../support/prerequisites.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { KDC_TOOLS, type Kdc, REALM, startKdc } from '../../support/security/kdc.ts';
import { plainLogin } from '../../support/security/plain-login.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';

const GATEWAY_PRINCIPAL = 'kafka/localhost';
const BROKER_PRINCIPAL = 'kafka/broker.headgate.test';
const SESSION_MS = 5_000;
const CLIENT_METRICS_RESOURCE = 16;
const PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const WAIT = { timeoutMs: 90_000 };

extended(() =>
  describe('a gateway in front of Kafka with Kerberos and a telemetry receiver', kerberosCases),
);

function kerberosCases(this: Mocha.Suite): void {
  this.timeout(240_000);
  const cleanups: (() => unknown)[] = [];
  let folder: string;
  let kdc: Kdc;
  /** The broker's listeners. `usual` has the broker's own principal. */
  let ports: Record<'internal' | 'controller' | 'gateway' | 'usual', number>;
  let gateway: Awaited<ReturnType<typeof startGateway>>;
  let application: Deployment;
  let instance: Instance;
  let rounds = 0;

  function writeProperties(name: string, properties: Record<string, string>): string {
    const path = join(folder, `${name}.properties`);
    const lines = Object.entries(properties).map(([key, value]) => `${key}=${value}\n`);
    writeFileSync(path, lines.join(''));
    return path;
  }

  function compileReceiver(): string {
    const source = join(projectRoot, 'test/interop/security/TelemetryReceiver.java');
    const classes = join(folder, 'classes');
    execFileSync('javac', ['-cp', join(oracleHome, KAFKA_VERSION, 'lib/*'), '-d', classes, source]);
    return classes;
  }

  function listenerSettings(name: string, principal: string): Record<string, string | number> {
    return {
      [`listener.name.${name}.sasl.enabled.mechanisms`]: 'GSSAPI,PLAIN',
      [`listener.name.${name}.gssapi.sasl.jaas.config`]: kdc.jaasConfig(principal),
      [`listener.name.${name}.gssapi.connections.max.reauth.ms`]: SESSION_MS,
      [`listener.name.${name}.plain.sasl.jaas.config`]: `${PLAIN_MODULE} user_headgate="headgate-secret" user_admin="admin-secret";`,
    };
  }

  async function startBroker(): Promise<void> {
    const first = await freePorts(4);
    ports = { internal: first, controller: first + 1, gateway: first + 2, usual: first + 3 };
    const broker = await startKafka(
      KAFKA_VERSION,
      {
        ...listenerSettings('gateway', GATEWAY_PRINCIPAL),
        ...listenerSettings('usual', BROKER_PRINCIPAL),
        ...Object.fromEntries(
          ['listeners', 'advertised.listeners'].map((name) => [
            name,
            `PLAINTEXT://127.0.0.1:${ports.internal},CONTROLLER://127.0.0.1:${ports.controller},GATEWAY://127.0.0.1:${ports.gateway},USUAL://127.0.0.1:${ports.usual}`,
          ]),
        ),
        'listener.security.protocol.map':
          'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,GATEWAY:SASL_PLAINTEXT,USUAL:SASL_PLAINTEXT',
        'sasl.kerberos.service.name': 'kafka',
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS;User:admin',
        'metric.reporters': 'TelemetryReceiver',
        'telemetry.receiver.file': join(folder, 'pushes'),
      },
      {
        ORACLE_CLASSPATH: compileReceiver(),
        ORACLE_JVM: [...SHORT_LIVED_JVM, kdc.jvmOption].join(' '),
      },
      ports.internal,
    );
    cleanups.push(() => broker.stop());
  }

  async function startGateway(listener: 'gateway' | 'usual') {
    const upstreamConfig = writeProperties('headgate', {
      'security.protocol': 'SASL_PLAINTEXT',
      'sasl.mechanism': 'PLAIN',
      'sasl.jaas.config': `${PLAIN_MODULE} username="headgate" password="headgate-secret";`,
    });
    const server = HeadgateProcess.serveWithDefaults(
      mkdtempSync(join(folder, listener)),
      ...['--upstream', `127.0.0.1:${ports[listener]}`, '--upstream-config', upstreamConfig],
      ...['--set', 'security.protocol=SASL_PLAINTEXT', '--set', 'advertised.host=localhost'],
      ...['--set', 'sasl.enabled.mechanisms=GSSAPI,PLAIN'],
    );
    cleanups.push(() => server.kill('SIGKILL'));
    const { port } = await server.ready();
    const logged = (text: string) =>
      [...server.out, ...server.err].filter((line) => line.includes(text));
    return { port, logged };
  }

  function deploy(port: number, user: string, serviceName = 'kafka'): Deployment {
    const deployment = new Deployment(`localhost:${port}`, 'app', {
      clientConfig: writeProperties(`${user}-${serviceName}`, {
        'security.protocol': 'SASL_PLAINTEXT',
        'sasl.mechanism': 'GSSAPI',
        'sasl.kerberos.service.name': serviceName,
        'sasl.jaas.config': kdc.jaasConfig(user),
      }),
      jvmOptions: [kdc.jvmOption],
      config: {
        'processing.guarantee': 'exactly_once_v2',
        'commit.interval.ms': 100,
        'statestore.cache.max.bytes': 0,
      },
    });
    cleanups.push(() => deployment.destroy());
    return deployment;
  }

  async function subscribeToJavaClients(): Promise<void> {
    const admin = await plainLogin(await WireClient.connect(gateway.port), 'admin');
    cleanups.push(() => admin.destroy());
    const configs = Object.entries({
      metrics: 'org.apache.kafka.stream.',
      'interval.ms': '1000',
      match: 'client_software_name=apache-kafka-java',
    }).map(([name, value]) => ({ name, value, configOperation: 0 }));
    const { responses } = await admin.call('IncrementalAlterConfigs', 1, {
      resources: [{ resourceType: CLIENT_METRICS_RESOURCE, resourceName: 'java', configs }],
    });
    expect(responses.map(({ errorCode }) => errorCode)).to.deep.equal([0]);
  }

  async function expectExactRound(): Promise<void> {
    await application.produce(1);
    rounds += 1;
    const { records, keys } = await application.read('out', rounds * KEYS);
    expect(records).to.equal(rounds * KEYS);
    expect(Object.values(keys).map(({ last }) => Number(last))).to.deep.equal(
      Array(KEYS).fill(rounds),
    );
  }

  before(async function () {
    requireKafka(this);
    requireTools(this, ...KDC_TOOLS);
    folder = mkdtempSync(join(tmpdir(), 'headgate-kerberos-'));
    cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
    writeFileSync(join(folder, 'pushes'), '');
    kdc = await startKdc(folder, [GATEWAY_PRINCIPAL, BROKER_PRINCIPAL, 'alice', 'bob']);
    cleanups.push(() => kdc.stop());
    await run('bash', [oracleScript, 'fetch'], { timeoutMs: 200_000 });
    await startBroker();
    const admin = await plainLogin(await WireClient.connect(ports.gateway), 'admin');
    cleanups.push(() => admin.destroy());
    const acls = applicationAcls('app', ['in-app', 'out']);
    await createAcls([admin], 'headgate', GATEWAY_ACLS);
    await createAcls([admin], 'alice', acls);
    await createAcls([admin], 'bob', [...acls, ['READ', 'GROUP', 'app', 'DENY']]);
    gateway = await startGateway('gateway');
    await subscribeToJavaClients();
    application = deploy(gateway.port, 'alice');
    await application.createTopics('out');
    instance = application.start('a', 'count', 'out');
    await application.balanced(2 * PARTITIONS);
  });
  after(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  it('runs an exactly-once application with exact output', expectExactRound);

  it("delivers the application's metrics to a subscription for its software", async () => {
    const pushes = () => readFileSync(join(folder, 'pushes'), 'utf8');
    await waitFor('a push', async () => pushes().includes('User:alice streams'), {
      ...WAIT,
      details: pushes,
    });
  });

  it('re-authenticates for several sessions, without an expiry or an error', async () => {
    const endMs = performance.now() + 3 * SESSION_MS;
    while (performance.now() < endMs) await expectExactRound();
    expect(gateway.logged('Authentication failed')).to.deep.equal([]);
    expect(instance.lines.filter(({ event }) => event === 'uncaught')).to.deep.equal([]);
  });

  it('denies the group to another user, and names that user in the log', async () => {
    const denied = deploy(gateway.port, 'bob').start('b', 'count', 'out');
    const error = await denied.waitFor(
      'an error',
      () => denied.lines.find((line) => line.error)?.error,
    );
    expect(error).to.include('GroupAuthorizationException');
    const line = await waitFor(
      'the log line',
      async () => gateway.logged('Authorization denied')[0],
    );
    expect(line).to.include(`User:bob@${REALM}`);
    await expectExactRound();
  });

  async function expectRemedy({ logged }: typeof gateway): Promise<void> {
    const line = await waitFor(
      'the log line',
      async () => logged('Authentication failed')[0],
      WAIT,
    );
    expect(line).to.include(`Create the principal ${GATEWAY_PRINCIPAL}`);
  }

  it("logs the remedy if the listener has the broker's own principal", async () => {
    const misconfigured = await startGateway('usual');
    const error = await rejectionOf(deploy(misconfigured.port, 'alice').createTopics());
    expect(String(error)).to.include('SaslAuthenticationException');
    await expectRemedy(misconfigured);
  });

  it('logs the remedy if the KDC lacks the principal', async () => {
    // The first gateway may have warned about a client that stopped in the middle of a login.
    const unused = await startGateway('gateway');
    // The client keeps retrying, so its call ends only when it is stopped.
    deploy(unused.port, 'alice', 'missing')
      .createTopics()
      .catch(() => undefined);
    await expectRemedy(unused);
  });
}
