import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import { extendedSuite } from '../../../support/extended.ts';
import { Cluster } from '../../../support/kubernetes/cluster.ts';
import { readmeBlocks } from '../../../support/kubernetes/helm.ts';
import { findObject, parseManifest } from '../../../support/kubernetes/manifest.ts';
import { requireTools } from '../../../support/prerequisites.ts';
import {
  LAST_RELEASE,
  releasedChart,
  skipWithoutRelease,
} from '../../../support/released-build.ts';
import { createAuthority, writeIdentity } from '../../../support/security/certificates.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { loadReleasedImage } from './images.ts';
import { APPLICATIONS, Progress } from './progress.ts';
import {
  manualJob,
  podMonitorJob,
  replaceJobs,
  scrapeResults,
  startPrometheus,
} from './prometheus.ts';
import {
  applicationWith,
  awaitRollout,
  commandsOf,
  evictPod,
  requireCluster,
  startWithBroker,
} from './set-up.ts';

const EXAMPLES = 'docs/examples/deployment';
const UPGRADE = `helm upgrade headgate ${EXAMPLES}/chart --reuse-values`;
const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const REPLICAS = 2;
const UNAUTHORIZED = 'server returned HTTP status 401 Unauthorized';
const ONLY_WITH_TOKEN = { headgate: 'up', anonymous: UNAUTHORIZED };

const BROKER_SETTINGS = [
  'listeners=PLAINTEXT://:9092,SECURE://:9093,CONTROLLER://127.0.0.1:9094',
  'advertised.listeners=PLAINTEXT://broker1:9092,SECURE://broker1:9093',
  'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:PLAINTEXT',
  'sasl.enabled.mechanisms=PLAIN',
  `listener.name.secure.plain.sasl.jaas.config=${PLAIN} user_headgate="own" user_application="other";`,
];

const RELEASED_VALUES = {
  image: { repository: 'registry.example.com/headgate', tag: LAST_RELEASE },
  replicas: REPLICAS,
  resources: { requests: { cpu: '100m', memory: '512Mi' } },
  brokers: {
    bootstrapServers: ['broker1:9093'],
    tls: { enabled: true, caSecret: { name: 'kafka' } },
  },
  tls: { secretName: 'headgate-tls' },
  sasl: { mechanism: 'PLAIN', username: 'headgate', passwordSecret: { name: 'kafka' } },
  admin: { readTokenSecret: { name: 'headgate-read' } },
  monitoring: { podMonitor: { enabled: true } },
};

extendedSuite('the chart with SASL, upgraded from the last release', function () {
  this.timeout(900_000);
  // Each test continues from the previous one.
  this.bail(true);
  const authority = createAuthority();
  let cluster: Cluster;
  let progress: Progress;

  const write = (name: string, text: string) => writeFileSync(join(cluster.folder, name), text);
  const follow = (page: string, text: string) => cluster.shell(commandsOf(page, text));
  const settle = () => awaitRollout(cluster, progress, 'headgate', REPLICAS);

  /** Writes an example manifest as NAME.yaml, with a login. */
  function prepareApplication(name: string, manifest: string): void {
    const properties = [
      'security.protocol=SASL_SSL',
      'sasl.mechanism=PLAIN',
      `sasl.jaas.config=${PLAIN} username="application" password="other";`,
      'ssl.truststore.type=PEM',
      `ssl.truststore.certificates=${authority.cert.replaceAll('\n', ' ')}`,
    ];
    write(`${name}.yaml`, applicationWith(manifest, properties));
  }

  /** Waits until each job of Prometheus has its result for every pod. */
  async function expectScrapes(resultByJob: Record<string, string>): Promise<void> {
    const expected = Object.fromEntries(
      Object.entries(resultByJob).map(([job, result]) => [job, Array(REPLICAS).fill(result)]),
    );
    let results: unknown;
    const areExpected = async () => {
      results = await scrapeResults(cluster);
      return isDeepStrictEqual(results, expected);
    };
    const details = () => JSON.stringify(results);
    await waitFor('the scrapes', areExpected, { ...progress.waiting(''), details });
  }

  /** Evicts a pod, and expects it to stop without an active task, and with exact output. */
  async function expectDrain(app: string): Promise<void> {
    const startMs = Date.now();
    await evictPod(cluster, app);
    const findStop = () => progress.events('stop', startMs)[0];
    expect(await waitFor('the stop', findStop, progress.waiting(app))).to.include({
      activeTasks: 0,
    });
    await progress.catchUp(app, startMs);
  }

  before(async function () {
    requireCluster(this);
    requireTools(this, 'prometheus');
    skipWithoutRelease(this);
    cluster = new Cluster();
    progress = new Progress(cluster.logs);
    await startWithBroker(cluster, progress, authority, APPLICATIONS, BROKER_SETTINGS);
    await loadReleasedImage(cluster);
    prepareApplication('orders', 'application.yaml');
    prepareApplication('payments', 'direct-application.yaml');
    const hosts = ['headgate.default.svc', 'headgate'];
    writeIdentity(cluster.folder, 'tls', authority.issue('headgate', { hosts }));
    write('ca.crt', authority.cert);
    write('released.json', JSON.stringify(RELEASED_VALUES));
    await cluster.shell(`
      kubectl create secret generic headgate --from-literal=peer-secret="$(openssl rand -hex 32)"
      kubectl create secret generic kafka --from-file=ca.crt --from-literal=password=own
      kubectl create secret tls headgate-tls --cert=tls.crt --key=tls.key
      openssl rand -hex 32 > read-token
      kubectl create secret generic headgate-read --from-file=read-token`);
    await startPrometheus(cluster, 'read-token');
  });

  after(() => cluster?.stop());

  it('installs the last release', async () => {
    await follow('operations', 'kubectl patch secret');
    await cluster.shell(`
      helm install headgate '${await releasedChart()}' --values released.json
      kubectl apply -f payments.yaml`);
    await settle();
    await expectScrapes(ONLY_WITH_TOKEN);
    await progress.catchUp('payments', 0);
  });

  it('replaces its pods in an upgrade with the same values', async () => {
    const startMs = Date.now();
    await cluster.shell(`${UPGRADE} --set image.tag=`);
    await settle();
    await progress.catchUp('payments', startMs);
    await awaitRollout(cluster, progress, 'payments');
    await expectDrain('payments');
  });

  it("serves the metrics only with a token, which is the PodMonitor's", async () => {
    await expectScrapes(ONLY_WITH_TOKEN);
    const monitor = parseManifest(await cluster.shell('kubectl get podmonitor headgate -o yaml'));
    const credentials = { name: 'headgate-read', key: 'read-token' };
    expect(findObject(monitor, 'PodMonitor').spec.podMetricsEndpoints).to.deep.equal([
      { port: 'metrics', authorization: { type: 'Bearer', credentials } },
    ]);
  });

  it('keeps the admin port on loopback, where it requires the token that commands have', async () => {
    const [pod] = await cluster.pods('headgate');
    const curl = "curl --silent --output /dev/null --write-out '%{http_code} %{errormsg}'";
    const exec = 'kubectl exec deployment/headgate --';
    expect(await cluster.shell(`${curl} http://${pod?.address}:10093/status || true`)).to.match(
      /^000 Failed to connect/,
    );
    expect(await cluster.shell(`${exec} ${curl} http://127.0.0.1:10093/status`)).to.match(/^401/);
    expect(await cluster.shell(`${exec} headgate instances`)).to.contain('this instance');
    await follow('recovery', 'port-forward');
    expect(await cluster.shell('headgate store verify headgate.backup')).to.contain('is intact');
  });

  it("gives the image's data directory to its user alone", async () => {
    const stat = "kubectl exec deployment/headgate -- stat -c '%a %u' headgate-data";
    expect((await cluster.shell(stat)).trim()).to.equal('700 1000');
  });

  it('rotates the peer secret, whose new Secret has an admin token too', async () => {
    await follow('operations', 'peerSecret.name');
    await settle();
    await progress.catchUp('payments', 0);
  });

  it('drains a pod through the stop hook, over HTTP although clients use TLS', async () => {
    const commands = commandsOf('examples/deployment/README', 'orders-drain');
    await cluster.shell(commands.replace(`${EXAMPLES}/application`, 'orders'));
    await progress.catchUp('orders', 0);
    await expectDrain('orders');
    const isLogged = () =>
      cluster.logs.read().some(({ text }) => text.startsWith('The drain is complete'));
    await waitFor("the hook's result", isLogged, progress.waiting('orders'));
  });

  it('serves HTTPS on the admin Service once it has a certificate', async () => {
    const hosts = ['headgate-admin', 'headgate-admin.default.svc', '127.0.0.1'];
    writeIdentity(cluster.folder, 'admin', authority.issue('headgate-admin', { hosts }));
    write('https.yaml', readmeBlocks('HTTPS on the admin port').join(''));
    await cluster.shell(`
      kubectl create secret generic headgate-admin-tls --from-file=tls.crt=admin.crt --from-file=tls.key=admin.key --from-file=ca.crt
      ${UPGRADE} --values https.yaml`);
    await settle();
    const exec = 'kubectl exec deployment/headgate --';
    expect(await cluster.shell(`${exec} headgate instances`)).to.contain('this instance');
    // This is the request of keda.yaml.
    const scaling = await cluster.shell(`
      token=$(kubectl get secret orders-drain -o 'jsonpath={.data.token}' | base64 -d)
      ${exec} curl --silent --show-error --cacert /run/admin/ca.crt --header "Authorization: Bearer $token" \\
        https://headgate-admin.default.svc:10093/groups/orders/scaling`);
    expect(JSON.parse(scaling)).to.have.property('lag');
    await expectScrapes(ONLY_WITH_TOKEN);
  });

  it('is then scraped on the admin port, with a verified certificate and the read token', async () => {
    const podMonitor = await podMonitorJob(cluster);
    await replaceJobs(cluster, {
      podMonitor,
      manual: await manualJob(cluster, 'headgate-admin.default.svc'),
      anonymous: { ...podMonitor, authorization: undefined },
      otherName: { ...podMonitor, tls_config: { ...podMonitor.tls_config, server_name: 'other' } },
    });
    await expectScrapes({
      podMonitor: 'up',
      manual: 'up',
      anonymous: UNAUTHORIZED,
      otherName:
        'x509: certificate is valid for headgate-admin, headgate-admin.default.svc, not other',
    });
  });
});
