import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  type Cluster,
  DirectApplication,
  startDirectClient,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extended } from '../../support/extended.ts';
import { haproxySkipReason } from '../../support/ha/haproxy.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  type SecureCluster,
  STORE_ACLS,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { projectRoot } from '../../support/oracle.ts';
import { requireKafka, skipOrFail } from '../../support/prerequisites.ts';
import { EOS, OUTAGE_MS, survives } from './scenarios.ts';

const ID = 'secured';
const REPLICATED_ID = 'replicated';
const RESTORING_ID = 'restoring';
const OPTIONS = { config: { ...EOS.config, 'replication.factor': 3 } };
const CRASHES = 2;
/** Within this time, each member has told Headgate that it holds an identity. */
const TWO_HEARTBEATS_MS = 10_000;
const PLACEHOLDER_SESSION_MS = 30_000;

extended(() => {
  describe('direct mode on three brokers with SASL_SSL and ACLs', () => {
    let secure: SecureCluster;
    let cluster: Cluster;
    const cleanUps: (() => unknown)[] = [];
    const tls = (name: string) => join(secure.directory, 'tls', name);

    before(async function () {
      requireKafka(this);
      secure = await startSecureCluster(KAFKA_VERSION, {}, 3);
      cleanUps.push(() => secure.stop());
      await secure.addAcls('headgate', [...GATEWAY_ACLS, ...STORE_ACLS]);
      for (const id of [ID, REPLICATED_ID, RESTORING_ID])
        await secure.addAcls('alice', applicationAcls(id, []));
      await secure.certify('untrusted', 30, 'other-ca');
      const brokers = secure.secureBootstrap;
      const folder = mkdtempSync(join(tmpdir(), 'headgate-direct-'));
      cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
      const client = startDirectClient(brokers, { clientConfig: secure.clientConfig('admin') });
      cleanUps.push(() => client.kill());
      cluster = { brokers, folder, client, clientConfig: secure.clientConfig('alice') };
    });

    after(async () => {
      for (const cleanUp of cleanUps.reverse()) await cleanUp();
    });

    it('keeps an application running while two instances restart with a wrong certificate, and then crash repeatedly', async function () {
      const skipReason = haproxySkipReason();
      if (skipReason !== undefined) skipOrFail(this, skipReason);
      const [first, second] = INSTANCE_HOSTS;
      const hosts = [first, second];
      const flags = [...secure.gatewayFlags, '--set', 'ha.peer.secret=a-secret-for-this-test'];
      const instances = await InstanceSet.create({ flags, hasBalancer: true });
      const coordinator = { bootstrap: instances.bootstrap, admin: instances.adminAddress(first) };
      const app = new DirectApplication(REPLICATED_ID, cluster, coordinator, OPTIONS);
      const killAll = () => Promise.all(hosts.map((host) => instances.stop(host, 'SIGKILL')));
      const startAll = async () => {
        await instances.start(...hosts);
        await instances.settled();
      };
      try {
        await startAll();
        await app.run('a', 'b');
        await app.borrows('a', 'b');
        await sleep(TWO_HEARTBEATS_MS);
        const { groupEpoch } = await app.settled(2);
        const expectTasksKept = app.watchTasks('a', 'b');

        for (const host of hosts) {
          await instances.restart(host, [
            ...['--set', `ssl.certificate.location=${tls('untrusted.crt')}`],
            ...['--set', `ssl.key.location=${tls('untrusted.key')}`],
          ]);
          await instances.settled();
        }
        await sleep(OUTAGE_MS);
        expectTasksKept();
        await app.progresses();
        expect(await app.metrics('a')).to.include({ 'headgate-available': 0 });

        await killAll();
        for (let round = 0; round < CRASHES; round++) {
          await startAll();
          await killAll();
          await app.progresses();
        }

        await startAll();
        for (const name of ['a', 'b']) await app.metricBecomes(name, 'headgate-available', 1);
        expect((await app.settled(2)).groupEpoch, 'the group epoch').to.equal(groupEpoch);
        await app.expectExactOutput();
        expectTasksKept();
        expect(app.events('uncaught')).to.deep.equal([]);
      } catch (error) {
        console.log(app.problems().join('\n'));
        throw error;
      } finally {
        await app.stop().finally(() => instances.destroy());
      }
    });

    it("restores state as the manual's second user, which needs only READ on the changelogs", async () => {
      const manual = readFileSync(join(projectRoot, 'docs/placement.md'), 'utf8');
      const [, key = '', module, options] =
        /^(restore\.consumer\.sasl\S+)=(.*)\\\n(.*)$/m.exec(manual) ?? expect.fail();
      const login = `${module}${options}`
        .replace('orders-restore', 'bob')
        .replace('...', 'bob-secret');
      const headgate = await MeteredGateway.open(cluster.folder, secure.gatewayFlags);
      cleanUps.push(() => headgate.close());
      const config = { ...OPTIONS.config, [key]: login };
      const app = new DirectApplication(RESTORING_ID, cluster, headgate, OPTIONS);
      await app.run('a');

      await app.start('unauthorized', { config });
      const failure = await cluster.client.waitFor('a failure', () => app.events('uncaught')[0]);
      expect(failure).to.include({ class: 'TopicAuthorizationException' });
      await app.close('unauthorized');

      await secure.addAcls('bob', [['READ', 'TOPIC', `${RESTORING_ID}-*`]]);
      await app.start('b', { config });
      await app.settled(2);
      await app.close('a');
      await app.settled(1);
      await app.progresses();
      await app.expectExactOutput();
      expect(app.events('uncaught')).to.deep.equal([failure]);
      await app.stop();
      await headgate.kill();
    });

    // This test stops a broker for good, so it comes last.
    it('keeps an application running while Headgate has an invalid certificate and the coordinator stops', async () => {
      const { folder, client } = cluster;
      const session = ['--set', `gateway.placeholder.session.timeout.ms=${PLACEHOLDER_SESSION_MS}`];
      const headgate = await MeteredGateway.open(folder, [...secure.gatewayFlags, ...session]);
      cleanUps.push(() => headgate.close());
      const app = new DirectApplication(ID, cluster, headgate, OPTIONS);
      await app.run('a', 'b');

      const admin = await secure.connect('admin');
      const { coordinators } = await admin.call('FindCoordinator', 4, { coordinatorKeys: [ID] });
      admin.destroy();
      for (const extension of ['crt', 'key'])
        copyFileSync(tls(`gateway.${extension}`), tls(`valid.${extension}`));
      const present = (name: string) => {
        for (const extension of ['key', 'crt'])
          copyFileSync(tls(`${name}.${extension}`), tls(`gateway.${extension}`));
      };
      await survives(app, {
        ms: 2 * PLACEHOLDER_SESSION_MS,
        async begin() {
          present('untrusted');
          const logLength = client.log.length;
          await client.waitFor('a failed handshake', () => {
            // A connection that is already open keeps its session.
            headgate.meter.cutOff('');
            headgate.meter.restore();
            return client.log
              .slice(logLength)
              .some((line) => /failed authentication due to: SSL handshake/.test(line));
          });
          await sleep(PLACEHOLDER_SESSION_MS);
          await app.progresses();
          // From here on, only the members keep the placeholder alive.
          headgate.signal('SIGSTOP');
          await secure.shutDown(coordinators[0]?.nodeId ?? expect.fail());
        },
        end() {
          present('valid');
          headgate.signal('SIGCONT');
        },
      });
      expect(app.events('uncaught')).to.deep.equal([]);
    });
  });
});
