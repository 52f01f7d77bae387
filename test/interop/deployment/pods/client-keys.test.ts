import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { GroupStateResponse } from '../../../../src/admin/views.ts';
import { extendedSuite } from '../../../support/extended.ts';
import { Cluster } from '../../../support/kubernetes/cluster.ts';
import { readmeBlocks } from '../../../support/kubernetes/helm.ts';
import { createAuthority, writeIdentity } from '../../../support/security/certificates.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { APPLICATIONS, Progress } from './progress.ts';
import {
  applicationWith,
  awaitRollout,
  commandsOf,
  evictPod,
  requireCluster,
  startWithBroker,
} from './set-up.ts';

const EXAMPLES = 'docs/examples/deployment';
const ACLS =
  'kubectl exec broker -- java org.apache.kafka.tools.AclCommand --bootstrap-server broker1:9092 --add';

const inOneLine = (pem: string): string => pem.replaceAll('\n', ' ');

extendedSuite("the chart with client keys in the layout of Strimzi's Secrets", function () {
  this.timeout(900_000);
  // Each test continues from the previous one.
  this.bail(true);
  const servers = createAuthority('Cluster');
  const clients = createAuthority('Clients');
  let cluster: Cluster;
  let progress: Progress;

  const write = (name: string, text: string) => writeFileSync(join(cluster.folder, name), text);

  /** Creates the Secret of a KafkaUser with TLS authentication, and returns its key and certificate. */
  async function createUser(name: string) {
    const identity = clients.issue(name, { keyType: 'rsa' });
    mkdirSync(join(cluster.folder, name));
    writeIdentity(join(cluster.folder, name), 'user', identity);
    write(`${name}/ca.crt`, clients.cert);
    write(`${name}/user.password`, randomBytes(16).toString('hex'));
    await cluster.shell(`
      openssl pkcs12 -export -name ${name} -in ${name}/user.crt -inkey ${name}/user.key -out ${name}/user.p12 \\
        -passout file:${name}/user.password -certpbe aes-128-cbc -keypbe aes-128-cbc -macalg sha256
      kubectl create secret generic ${name} --from-file=${name}`);
    return identity;
  }

  /** Writes an example manifest as NAME.yaml, with TLS and the certificate of a new user. */
  async function prepareApplication(name: string, manifest: string): Promise<void> {
    const { cert, key } = await createUser(name);
    await cluster.shell(`${ACLS} --allow-principal User:CN=${name} --operation All \\
      --resource-pattern-type prefixed --topic ${name}- --group ${name} --transactional-id ${name}-`);
    const properties = [
      'security.protocol=SSL',
      'ssl.truststore.type=PEM',
      `ssl.truststore.certificates=${inOneLine(servers.cert)}`,
      'ssl.keystore.type=PEM',
      `ssl.keystore.certificate.chain=${inOneLine(cert)}`,
      `ssl.keystore.key=${inOneLine(key)}`,
    ];
    write(`${name}.yaml`, applicationWith(manifest, properties));
  }

  const settle = (app: string) => awaitRollout(cluster, progress, app);

  /** Evicts a busy pod, checks the output, and waits for its replacement. Returns the active tasks with which the pod stopped. */
  async function drain(app: string): Promise<number> {
    const isBusy = async () => {
      const url = `http://127.0.0.1:10093/groups/${app}/state`;
      const curl = `curl --silent --fail -H "Authorization: Bearer $HEADGATE_ADMIN_TOKEN" ${url}`;
      const { members }: GroupStateResponse = JSON.parse(
        await cluster.shell(`kubectl exec deployment/headgate -- sh -c '${curl}'`),
      );
      return members.length === 3 && members.every(({ assigned }) => assigned.active.length === 2);
    };
    await waitFor('two tasks on each pod', isBusy, progress.waiting(app));
    const startMs = Date.now();
    await evictPod(cluster, app);
    const findStop = () => progress.events('stop', startMs)[0];
    const { activeTasks } = await waitFor('the stop', findStop, progress.waiting(app));
    console.log(`      longest wait: ${await progress.catchUp(app, startMs)} ms`);
    await settle(app);
    return activeTasks;
  }

  /** Waits until each current pod of Headgate has warned about the damaged key. */
  async function awaitWarnings(): Promise<void> {
    const pods = await cluster.pods('headgate');
    const haveWarned = () =>
      pods.every(({ name }) =>
        cluster.logs
          .read()
          .some(
            ({ pod, text }) => pod === name && /warn.*\/run\/keys\/payments\/user\.key/i.test(text),
          ),
      );
    await waitFor('the warnings', haveWarned, progress.waiting('headgate'));
  }

  before(async function () {
    requireCluster(this);
    cluster = new Cluster();
    progress = new Progress(cluster.logs);
    // Headgate may not read or write an application's topics, so only the right key gives output.
    await startWithBroker(cluster, progress, servers, APPLICATIONS, [
      'ssl.client.auth=required',
      'ssl.truststore.type=PEM',
      `ssl.truststore.certificates=${inOneLine(clients.cert)}`,
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:ANONYMOUS',
    ]);
    await createUser('headgate-kafka');
    await prepareApplication('orders', 'application.yaml');
    await prepareApplication('payments', 'direct-application.yaml');
    write('cluster-ca.crt', servers.cert);
    const hosts = ['headgate.default.svc', 'headgate'];
    writeIdentity(cluster.folder, 'tls', servers.issue('headgate', { hosts }));
    const allow = `${ACLS} --allow-principal User:CN=headgate-kafka`;
    await cluster.shell(`
      kubectl create secret generic kafka-cluster-ca-cert --from-file=ca.crt=cluster-ca.crt
      kubectl create secret generic kafka-clients-ca-cert --from-file=orders/ca.crt
      kubectl create secret tls headgate-tls --cert tls.crt --key tls.key
      ${allow} --operation Read --group '*'
      ${allow} --operation Describe --topic '*'
      ${allow} --operation Write --resource-pattern-type prefixed --transactional-id headgate-
      ${allow} --operation Create --operation Read --operation Write --operation DescribeConfigs \\
        --topic headgate-state --topic headgate-journal`);
  });

  after(() => cluster?.stop());

  it('installs the chart, and runs an application in each mode', async () => {
    const [keys = '', strimzi = ''] = readmeBlocks('A certificate for each application');
    write('keys.yaml', keys.replaceAll('billing', 'payments'));
    write('strimzi.yaml', strimzi);
    const install = commandsOf('deployment', 'helm install')
      .replaceAll(':9092', ':9093')
      .replace('--wait', '--wait -f keys.yaml -f strimzi.yaml');
    await cluster.shell(install).catch((error) => {
      throw new Error(`${error.message}\n${cluster.logs.tail('headgate')}`);
    });
    await cluster.shell(`kubectl apply -f payments.yaml
      ${commandsOf('examples/deployment/README', 'orders-drain').replace(`${EXAMPLES}/application`, 'orders')}`);
    for (const app of ['headgate', ...APPLICATIONS]) await settle(app);
    for (const app of APPLICATIONS) await progress.catchUp(app, 0);
  });

  it('drains a pod in direct mode, with exact output', async () => {
    expect(await drain('payments')).to.equal(0);
  });

  it("names a damaged key's file, and keeps serving both applications", async () => {
    const damaged = readFileSync(join(cluster.folder, 'payments/user.key')).subarray(0, 800);
    const patch = JSON.stringify({ data: { 'user.key': damaged.toString('base64') } });
    await cluster.shell(`kubectl patch secret payments -p '${patch}'`);
    await awaitWarnings();
    // Direct mode keeps processing without Headgate, so only a new pod shows that the previous key still works.
    expect(await drain('payments')).to.equal(0);
    for (const app of APPLICATIONS) await progress.catchUp(app, 0);
  });

  it('starts pods with the damaged key, which serve and drain the other application', async () => {
    await cluster.shell('kubectl rollout restart deployment/headgate');
    await settle('headgate');
    await awaitWarnings();
    expect(await drain('orders')).to.equal(0);
  });
});
