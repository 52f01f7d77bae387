/** Outages in which the topics of a real application look lost. Its counts must continue. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { startDirectClient } from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { haproxySkipReason } from '../../support/ha/haproxy.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { toolClasses } from '../../support/kafka/kafka-tools.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  type SecureCluster,
  STORE_ACLS,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { kafkaTool } from '../../support/oracle.ts';
import { requireKafka, skipOrFail } from '../../support/prerequisites.ts';
import { everyKey, RoundApplication } from './round-application.ts';

const BROKER_IDS = [1, 2, 3];
const [HOST] = INSTANCE_HOSTS;
const COUNT = { shape: 'dsl', base: 'count' };
/** Covers a poll of the metadata, the confirmation of a loss and a heartbeat, with default settings. */
const LOSS_NOTICED_MS = 15_000;

extendedSuite('healthy applications on three secured brokers, with store=kafka', () => {
  const cleanUps: (() => unknown)[] = [];
  let secure: SecureCluster;
  let instances: InstanceSet;
  let running: RoundApplication;
  /** Has no instance during an outage. */
  let stopped: RoundApplication;
  let rounds = 0;

  /** Expects both applications to count one more round. */
  async function countsContinue(): Promise<void> {
    rounds += 1;
    await stopped.start('a');
    const counts = everyKey(...Array.from({ length: rounds }, (_, index) => index + 1));
    await Promise.all(
      [running, stopped].map(async (app) => {
        await app.process([rounds]);
        await app.expectValues(counts);
        expect(app.events('uncaught')).to.deep.equal([]);
      }),
    );
    await stopped.stopAll();
  }

  async function restartHeadgate(): Promise<void> {
    await instances.stop(HOST, 'SIGKILL');
    await instances.start(HOST);
    await instances.settled();
  }

  before(async function () {
    requireKafka(this);
    const skipReason = haproxySkipReason();
    if (skipReason !== undefined) skipOrFail(this, skipReason);
    secure = await startSecureCluster(KAFKA_VERSION, {}, BROKER_IDS.length);
    cleanUps.push(() => secure.stop());
    await secure.addAcls('headgate', [...GATEWAY_ACLS, ...STORE_ACLS]);
    for (const id of ['app-running', 'app-stopped'])
      await secure.addAcls('alice', applicationAcls(id, []));
    const folder = mkdtempSync(join(tmpdir(), 'headgate-healthy-'));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    const flags = [...secure.gatewayFlags, '--set', 'ha.peer.secret=a-secret-for-this-test'];
    // The certificate is valid only for the load balancer's address.
    instances = await InstanceSet.create({ flags, hasBalancer: true });
    cleanUps.push(() => instances.destroy());
    await instances.start(HOST);
    await instances.settled();
    const brokers = secure.secureBootstrap;
    const client = startDirectClient(brokers, { clientConfig: secure.clientConfig('admin') });
    cleanUps.push(() => client.kill());
    const site = {
      cluster: { brokers, folder, client, clientConfig: secure.clientConfig('alice') },
      coordinator: { bootstrap: instances.bootstrap, admin: instances.adminAddress(HOST) },
    };
    const guarantee = 'exactly-once';
    running = new RoundApplication('app-running', site, { mode: 'direct', guarantee }, COUNT);
    stopped = new RoundApplication('app-stopped', site, { mode: 'gateway', guarantee }, COUNT);
    await Promise.all([running.createTopics(), stopped.createTopics()]);
    await running.start('a');
    await countsContinue();
  });

  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  it('continue after a restart of all brokers', async () => {
    await Promise.all(BROKER_IDS.map((id) => secure.kill(id)));
    await Promise.all(BROKER_IDS.map((id) => secure.restart(id)));
    await instances.settled();
    await countsContinue();
  });

  it('continue while Headgate may not describe their topics, also after its restart', async () => {
    await secure.addAcls('headgate', [['DESCRIBE', 'TOPIC', 'app-*', 'DENY']]);
    await sleep(LOSS_NOTICED_MS);
    await restartHeadgate();
    await sleep(LOSS_NOTICED_MS);
    expect(running.events('uncaught')).to.deep.equal([]);
    const { code, output } = await kafkaTool(toolClasses['kafka-acls'], [
      ...['--bootstrap-server', secure.secureBootstrap],
      ...['--command-config', secure.clientConfig('admin'), '--remove', '--force'],
      ...['--deny-principal', 'User:headgate', '--operation', 'Describe'],
      ...['--topic', 'app-', '--resource-pattern-type', 'prefixed'],
    ]);
    expect(code, output).to.equal(0);
    await countsContinue();
  });
});
