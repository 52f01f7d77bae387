import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect } from 'chai';
import type { SecurityProperties } from '../../../src/client/client-api.js';
import { connectAdmin, joinGroup } from '../../../src/library/client.ts';
import { extendedSuite } from '../../support/extended.ts';
import { HeadgateProcess, mainFile } from '../../support/headgate-process.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { type SecureCluster, startSecureCluster } from '../../support/kafka/secure-cluster.ts';
import { renderChart } from '../../support/kubernetes/helm.ts';
import { findObject } from '../../support/kubernetes/manifest.ts';
import { mountSecrets, POD_IP, preparePod, type Secrets } from '../../support/kubernetes/pod.ts';
import { SASL, SECRETS, TOKENS } from '../../support/kubernetes/samples.ts';
import { freePorts } from '../../support/oracle.ts';
import { requireKafka, requireTools } from '../../support/prerequisites.ts';
import { waitFor } from '../../support/wait-for.ts';

/** The distance of each listener's port from the broker's PLAINTEXT port. */
const LISTENERS = { PLAINTEXT: 0, SASL_SSL: 2, SASL_PLAINTEXT: 3, SSL: 4 };
const WAIT = { timeoutMs: 90_000 };

type PodValues = {
  readonly brokers?: object;
  readonly settings?: object;
  readonly [name: string]: unknown;
};

extendedSuite("Headgate with the chart's settings, in front of a real broker", function () {
  this.timeout(300_000);
  let cluster: SecureCluster;
  let secrets: Secrets;

  const tlsFile = (name: string) => join(cluster.directory, 'tls', name);
  const tlsSecret = (name: string) => ({
    'tls.crt': readFileSync(tlsFile(`${name}.crt`), 'utf8'),
    'tls.key': readFileSync(tlsFile(`${name}.key`), 'utf8'),
    'ca.crt': readFileSync(cluster.caFile, 'utf8'),
  });
  const trust = () => ({ 'ssl.truststore.location': cluster.caFile });
  const login = {
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.username': 'alice',
    'sasl.password': 'alice-secret',
  } as const;

  before(async function () {
    requireKafka(this);
    requireTools(this, 'helm');
    cluster = await startSecureCluster(KAFKA_VERSION);
    for (const user of ['ANONYMOUS', 'headgate', 'alice']) {
      const types = ['TOPIC', 'GROUP', 'TRANSACTIONAL_ID'] as const;
      await cluster.addAcls(
        user,
        types.map((type) => ['ALL', type, '*']),
      );
    }
    secrets = {
      headgate: SECRETS.headgate,
      tls: tlsSecret('gateway'),
      kafka: { ...tlsSecret('headgate'), password: 'headgate-secret\n' },
    };
  });

  afterEach(() => HeadgateProcess.killAll());
  after(() => cluster?.stop());

  /** Runs the container's command as a process, with loopback in place of the pod's addresses. */
  async function startPod(listener: keyof typeof LISTENERS, values: PodValues, contents = secrets) {
    const first = await freePorts(6);
    const ports = { peer: first, metrics: first + 1, admin: first + 2, bootstrap: first + 3 };
    const upstreamPort = Number(cluster.bootstrap.split(':')[1]) + LISTENERS[listener];
    const manifest = await renderChart({
      ...values,
      ports,
      brokers: { ...values.brokers, bootstrapServers: [`127.0.0.1:${upstreamPort}`], nodeIds: [1] },
      settings: { ...values.settings, 'advertised.host': POD_IP },
    });
    const folder = mkdtempSync(join(cluster.directory, 'pod-'));
    const { args, environment } = preparePod(manifest, contents, folder);
    for (const name of ['HOST', 'METRICS_HOST', 'ADMIN_HOST'])
      environment[`HEADGATE_${name}`] = POD_IP;
    const exec = (...command: string[]) => new HeadgateProcess(command, [], mainFile, environment);
    return { manifest, ports, folder, exec, server: exec(...args) };
  }

  /** Waits for the readiness probe, and for a member to get its tasks through the Service's port. */
  async function expectServing(
    { manifest, ports, server }: Awaited<ReturnType<typeof startPod>>,
    groupId: string,
    security: SecurityProperties,
  ): Promise<void> {
    await server.ready();
    const isReady = async () => (await fetch(`http://${POD_IP}:${ports.metrics}/health/ready`)).ok;
    await waitFor('readiness', isReady, WAIT);
    const options = { bootstrap: `${POD_IP}:${ports.bootstrap}`, security };
    const admin = await connectAdmin(options);
    try {
      await admin.createTopic(groupId, { partitions: 2 });
      const member = await joinGroup({
        ...options,
        groupId,
        subtopologies: [{ subtopologyId: '0', sourceTopics: [groupId] }],
        onAssigned() {},
        onRevoked() {},
        onLost() {},
      });
      await waitFor('two tasks', async () => member.tasks.length === 2, WAIT).finally(() =>
        member.close(),
      );
      const { nodeId, port } = (await admin.describeGroup(groupId)).coordinator;
      const service = findObject(manifest, 'Service');
      expect(service.spec.ports).to.deep.include({ name: `broker-${nodeId}`, port });
    } finally {
      admin.close();
    }
  }

  /** The deployments share the broker, so each needs its own name. */
  const named = (name: string) => ({ 'ha.name': name, 'offsets.topic.num.partitions': 2 });

  it('serves a client with the default values', async () => {
    await expectServing(await startPod('PLAINTEXT', {}), 'plaintext', {});
  });

  it('serves a client with certificates on both sides', async () => {
    const pod = await startPod('SSL', {
      tls: { secretName: 'tls', clientAuth: 'required', clientCaSecret: { name: 'tls' } },
      brokers: { tls: { enabled: true, caSecret: { name: 'kafka' }, clientSecretName: 'kafka' } },
      settings: { ...named('tls'), 'gateway.allow.shared.identity': true },
    });
    await expectServing(pod, 'tls', {
      ...trust(),
      'security.protocol': 'SSL',
      'ssl.keystore.location': tlsFile('alice.pem'),
    });
  });

  it('serves a client with SASL alone', async () => {
    const pod = await startPod('SASL_PLAINTEXT', {
      sasl: { ...SASL, mechanism: 'PLAIN' },
      brokers: { firstNodeId: 1 },
      settings: named('sasl'),
    });
    await expectServing(pod, 'sasl', { ...login, 'security.protocol': 'SASL_PLAINTEXT' });
  });

  it('serves a client with TLS and SASL, checks the tokens and reloads its certificate', async () => {
    const pod = await startPod('SASL_SSL', {
      tls: { secretName: 'tls' },
      brokers: { tls: { enabled: true, caSecret: { name: 'kafka' } } },
      sasl: SASL,
      admin: TOKENS,
      settings: named('secured'),
    });
    await expectServing(pod, 'secured', { ...trust(), ...login, 'security.protocol': 'SASL_SSL' });

    const statusWith = async (token: string) => {
      const headers = { authorization: `Bearer ${token}` };
      return (await fetch(`http://${POD_IP}:${pod.ports.admin}/status`, { headers })).status;
    };
    const tokens = [SECRETS.headgate['admin-token'], SECRETS.headgate['read-token'], 'incorrect'];
    expect(await Promise.all(tokens.map(statusWith))).to.deep.equal([200, 200, 401]);
    const command = pod.exec('instances');
    expect(await command.exited, command.err.join('\n')).to.equal(0);

    const subject = async () => {
      const ca = readFileSync(cluster.caFile);
      const socket = connect({ host: POD_IP, port: pod.ports.bootstrap, ca });
      await once(socket, 'secureConnect');
      const { CN } = socket.getPeerCertificate().subject;
      socket.destroy();
      return CN;
    };
    expect(await subject()).to.equal('gateway');
    mountSecrets(pod.manifest, { ...secrets, tls: tlsSecret('bob') }, pod.folder);
    await waitFor('the new certificate', async () => (await subject()) === 'bob', WAIT);
  });

  it('does not start with an empty admin token, which would leave the admin port open', async () => {
    const headgate = { ...SECRETS.headgate, 'admin-token': '' };
    const values = { admin: { tokenSecret: TOKENS.tokenSecret } };
    const { server } = await startPod('PLAINTEXT', values, { headgate });
    await server.waitForLine(server.err, /admin\.token.*the value that it refers to is empty/);
    expect(await server.exited).not.to.equal(0);
  });
});
