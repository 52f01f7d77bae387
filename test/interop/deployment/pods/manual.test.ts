import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { extendedSuite } from '../../../support/extended.ts';
import { Cluster } from '../../../support/kubernetes/cluster.ts';
import { createAuthority, writeIdentity } from '../../../support/security/certificates.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { APPLICATIONS, Progress } from './progress.ts';
import { awaitRollout, commandsOf, evictPod, requireCluster, startWithBroker } from './set-up.ts';

const UPGRADE = 'helm upgrade headgate docs/examples/deployment/chart --reset-then-reuse-values';
/** Kubernetes' default node-monitor-grace-period, for which a lost node's pods stay in their Services. */
const NODE_GRACE_MS = 50_000;
/**
 * A minute after a shard has moved, its groups get a new identity. A loss at that moment stops threads
 * in direct mode (docs/direct-mode.md#threads-that-depend-on-headgate), and consecutive losses would hit it.
 */
const NEW_IDENTITY_MS = 75_000;

extendedSuite("the manual's commands on a Kubernetes cluster", function () {
  this.timeout(900_000);
  // Each test continues from the previous one.
  this.bail(true);
  const authority = createAuthority();
  let cluster: Cluster;
  let progress: Progress;

  before(async function () {
    requireCluster(this);
    cluster = new Cluster();
    progress = new Progress(cluster.logs);
    await startWithBroker(cluster, progress, authority, APPLICATIONS);
  });

  after(() => cluster?.stop());

  const follow = (page: string, text: string) => cluster.shell(commandsOf(page, text));

  const settle = (app: string) => awaitRollout(cluster, progress, app);

  /** Runs an operation, checks the output and prints the pauses. Returns what the applications did. */
  async function observe(operation: () => Promise<unknown>) {
    const startMs = Date.now();
    await operation();
    const waitsMs = await Promise.all(APPLICATIONS.map((id) => progress.catchUp(id, startMs)));
    const [gateway, direct] = waitsMs.map((waitMs) => (waitMs / 1_000).toFixed(1));
    console.log(`      longest wait: ${gateway} s through the gateway, ${direct} s in direct mode`);
    return {
      starts: progress.events('start', startMs).length,
      tasksAtStop: progress.events('stop', startMs).map(({ activeTasks }) => activeTasks),
      fullRestorations: progress.events('restore', startMs).filter(({ offset }) => offset === 0),
    };
  }

  const UNDISTURBED = { starts: 0, tasksAtStop: [], fullRestorations: [] };

  it('installs the chart', async () => {
    const output = await follow('deployment', 'helm install');
    await settle('headgate');
    expect(output).to.match(/this instance/);
  });

  it('deploys both examples', async () => {
    await follow('examples/deployment/README', 'streams.num.standby.replicas');
    await follow('applications', 'direct-application.yaml');
    await follow('examples/deployment/README', 'orders-drain');
    await Promise.all(APPLICATIONS.map((id) => progress.catchUp(id, 0)));
    await settle('headgate');
    expect(await observe(() => sleep(10_000))).to.deep.include({ starts: 0, tasksAtStop: [] });
  });

  it("shows each member's mode in a pod of Headgate", async () => {
    const members = (app: string) =>
      cluster.shell(
        `kubectl exec deployment/headgate -- headgate groups members ${app} --admin 127.0.0.1:10093`,
      );
    expect(await members('payments')).to.match(/\bdirect\b/);
    expect(await members('orders'))
      .to.contain('orders-')
      .and.not.to.match(/\bdirect\b/);
  });

  for (const app of APPLICATIONS) {
    it(`restarts ${app}, and stops no pod with an active task`, async () => {
      const outcome = await observe(async () => {
        await cluster.shell(`kubectl rollout restart deployment/${app}`);
        await settle(app);
      });
      expect(outcome).to.deep.include({ starts: 3, tasksAtStop: [0, 0, 0] });
    });
  }

  it('takes a backup', async () => {
    await follow('recovery', 'port-forward');
    await cluster.shell('headgate store verify headgate.backup');
    expect(readFileSync(join(cluster.folder, 'headgate.backup')).length).to.be.above(1_000);
  });

  it('upgrades the chart, and rotates the peer secret', async () => {
    const outcome = await observe(async () => {
      await follow('operations', 'values --wait\n');
      await follow('operations', 'peerSecret.name');
      await settle('headgate');
    });
    expect(outcome).to.deep.include({ starts: 0, tasksAtStop: [] });
    const deployment = await cluster.shell('kubectl get deployment headgate -o yaml');
    expect(deployment).to.contain('name: headgate-2').and.not.to.contain('PREVIOUS_SECRET');
  });

  it('evicts a pod of Headgate and of each application', async () => {
    const apps = ['headgate', ...APPLICATIONS];
    const outcome = await observe(async () => {
      for (const app of apps) await evictPod(cluster, app);
      for (const app of apps) await settle(app);
    });
    expect(outcome).to.deep.include({ starts: 2, tasksAtStop: [0, 0] });
  });

  /** Returns the Headgate pod that has the most connections from the gateway's application. */
  async function busiestPod(): Promise<string> {
    const clients = (await cluster.pods('orders')).map(({ address }) =>
      Buffer.from(address.split('.').map(Number).reverse()).toString('hex').toUpperCase(),
    );
    const counts = await Promise.all(
      (await cluster.pods('headgate')).map(async ({ name }) => {
        const sockets = await cluster.shell(`kubectl exec ${name} -- cat /proc/net/tcp`);
        const established = new RegExp(` (${clients.join('|')}):\\w{4} 01 `, 'g');
        return { name, count: sockets.match(established)?.length ?? 0 };
      }),
    );
    const [busiest] = counts.sort((a, b) => b.count - a.count);
    expect(busiest?.count).to.be.above(0);
    return busiest?.name ?? '';
  }

  for (const attempt of [1, 2, 3]) {
    it(`loses a Headgate pod, and restores no store from the start (${attempt})`, async () => {
      const isSettled = async (app: string) =>
        /"settled": ?true/.test(
          await cluster.shell(`
            token=$(kubectl get secret headgate-admin -o 'jsonpath={.data.admin-token}' | base64 -d)
            host=$(kubectl get service headgate-admin -o 'jsonpath={.spec.clusterIP}')
            curl --silent -H "Authorization: Bearer $token" http://$host:10093/groups/${app}/scaling`),
        );
      await sleep(NEW_IDENTITY_MS);
      for (const app of APPLICATIONS)
        await waitFor(`${app} to settle`, () => isSettled(app), progress.waiting(app));
      const pod = await busiestPod();
      // This node's kubelet is alive, and would take the pod out of the Service within seconds.
      const keepInService = (isKept: boolean) =>
        `kubectl patch service headgate -p '{"spec":{"publishNotReadyAddresses":${isKept}}}'`;
      const outcome = await observe(async () => {
        await cluster.shell(`${keepInService(true)}
          index=$(kubectl exec ${pod} -- cat /sys/class/net/eth0/iflink)
          ip link set "$(ip -o link | sed -n "s/^$index: \\([^@]*\\)@.*/\\1/p")" down`);
        await sleep(NODE_GRACE_MS);
        await cluster.shell(`${keepInService(false)}; kubectl delete pod ${pod} --force`);
        await settle('headgate');
      });
      const logs = [...APPLICATIONS, 'headgate'].map((app) => cluster.logs.tail(app));
      expect(outcome, logs.join('\n\n')).to.deep.equal(UNDISTURBED);
    });
  }

  it('refuses to turn on TLS in a rolling update', async () => {
    const outcome = await cluster
      .shell(`${UPGRADE} --set tls.secretName=headgate-tls`)
      .catch(String);
    expect(outcome).to.match(/tls\.secretName would turn TLS on or off.*replicas=0/);
  });

  it('stops all instances, while direct mode keeps processing', async () => {
    const startMs = Date.now();
    await follow('operations', 'replicas=0');
    expect(await cluster.pods('headgate')).to.deep.equal([]);
    const waitMs = await progress.catchUp('payments', startMs);
    console.log(`      longest wait: ${(waitMs / 1_000).toFixed(1)} s in direct mode`);
  });

  it('stops the applications within a minute without Headgate, as the manual says, and logs why the hook failed', async () => {
    const startMs = Date.now();
    await cluster.shell(`
      kubectl scale deployment orders --replicas=0
      ${commandsOf('examples/deployment/README', '--grace-period')}
      kubectl wait --for=delete pod --selector 'app in (orders, payments)' --timeout=60s`);
    console.log(`      stopped after ${Math.round((Date.now() - startMs) / 1_000)} s`);
    const failures = cluster.logs
      .read()
      .filter(({ text }) => /^The drain failed after \d+ s: curl: .*headgate-admin/.test(text));
    expect(failures, cluster.logs.tail('orders')).to.have.length(3);
  });

  it('turns on TLS, and both applications continue', async () => {
    const hosts = ['headgate.default.svc', 'headgate'];
    writeIdentity(cluster.folder, 'tls', authority.issue('headgate', { hosts }));
    writeFileSync(join(cluster.folder, 'ca.crt'), authority.cert);
    await follow('operations', 'create secret tls');
    await cluster.shell(`
      for app in ${APPLICATIONS.join(' ')}; do
        path='{.spec.template.spec.containers[0].env[?(@.name=="STREAMS_PROPERTIES")].value}'
        properties=$(kubectl get deployment $app -o "jsonpath=$path" | sed -E 's/(broker.):9092/\\1:9093/g'
          printf 'security.protocol=SSL\\nssl.truststore.type=PEM\\nssl.truststore.certificates=%s' "$(tr '\\n' ' ' <ca.crt)")
        kubectl set env deployment/$app STREAMS_PROPERTIES="$properties"
        kubectl scale deployment/$app --replicas=3
      done`);
    await Promise.all(APPLICATIONS.map((id) => progress.catchUp(id, 0)));
    const configs = await follow('operations', '--command-config');
    expect(configs).to.match(/streams\.num\.standby\.replicas +1\b/);
  });
});
