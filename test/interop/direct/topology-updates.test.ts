import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { DirectApplication, startDirectClient } from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import type { Acl } from '../../support/kafka/acls.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { startSecureCluster } from '../../support/kafka/secure-cluster.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { ROLLBACKS_ON_3_9, ROLLBACKS_ON_4_4 } from './rollback-scenarios.ts';
import { Rollout } from './rollout.ts';
import { defineScenarios } from './scenarios.ts';
import { EXACT, OTHER_UPDATES, ROLLOUTS, STANDBYS, watchGroup } from './topology-scenarios.ts';
import { useCluster } from './use-cluster.ts';

extendedSuite('rolling topology updates on Kafka 4.4', () => {
  const cluster = useCluster('4.4.0', '4.4.0');
  defineScenarios(ROLLOUTS, () => cluster());
});

extendedSuite('changed topologies and partition counts on Kafka 3.9', () => {
  const cluster = useCluster('3.9.2', '4.4.0');
  defineScenarios(OTHER_UPDATES, () => cluster());
});

for (const [version, scenarios] of [
  ['4.4.0', ROLLBACKS_ON_4_4],
  ['3.9.2', ROLLBACKS_ON_3_9],
] as const) {
  extendedSuite(`aborted canaries on Kafka ${version}`, () => {
    const cluster = useCluster(version, '4.4.0');
    defineScenarios(scenarios, () => cluster());
  });
}

extendedSuite('a topology update with ACLs', () => {
  const id = 'denied';
  const cleanUps: (() => unknown)[] = [];
  before(function () {
    requireKafka(this);
  });
  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  it('waits for the rights to describe its input and to create its changelog, also across a restart of Headgate', async () => {
    const secure = await startSecureCluster(KAFKA_VERSION);
    cleanUps.push(() => secure.stop());
    const topics = ['in', 'out', 'out2', 'counts-changelog', 'second-changelog'];
    const rightsOn = (name: string, ...operations: Acl[0][]) =>
      operations.map((operation): Acl => [operation, 'TOPIC', `${id}-${name}`]);
    await secure.addAcls('headgate', [
      ['READ', 'GROUP', '*'],
      ...topics.flatMap((name) => rightsOn(name, 'DESCRIBE')),
    ]);
    await secure.addAcls('alice', [
      ['READ', 'GROUP', id],
      ['WRITE', 'TRANSACTIONAL_ID', `${id}-*`],
      ['CREATE', 'TOPIC', `${id}-counts-changelog`],
      ...topics.flatMap((name) => rightsOn(name, 'READ', 'WRITE')),
    ]);
    const brokers = secure.secureBootstrap;
    const folder = mkdtempSync(join(tmpdir(), 'headgate-direct-'));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    const client = startDirectClient(brokers, { clientConfig: secure.clientConfig('admin') });
    cleanUps.push(() => client.kill());
    const gateway = await MeteredGateway.open(folder, [...secure.gatewayFlags, ...STANDBYS]);
    cleanUps.push(() => gateway.close());
    const cluster = { brokers, folder, client, clientConfig: secure.clientConfig('alice') };
    const app = new DirectApplication(id, cluster, gateway, EXACT);
    const rollout = new Rollout(app, gateway);
    await rollout.begin();
    await rollout.createSecondTopics();
    await app.borrows(...rollout.names);
    const expectUndisturbed = await watchGroup(app, rollout);

    await rollout.start({ epoch: 1, change: 'appended' });
    await rollout.diagnoses('topologyUpdateWaiting', /DESCRIBE is not authorized on denied-in2$/);
    await expectUndisturbed();
    await secure.addAcls('alice', rightsOn('in2', 'READ'));
    await rollout.diagnoses('topologyUpdateWaiting', /gateway needs the DESCRIBE .*: denied-in2$/);
    await secure.addAcls('headgate', rightsOn('in2', 'DESCRIBE'));
    const denial = /CREATE is not authorized on denied-second-changelog/;
    await rollout.diagnoses('topologyUpdateWaiting', denial);
    await gateway.kill();
    await gateway.start();
    await rollout.diagnoses('topologyUpdateWaiting', denial);
    await expectUndisturbed();

    await secure.addAcls('alice', [['CREATE', 'TOPIC', `${id}-second-changelog`]]);
    await rollout.expectSecondOutput();
    await app.expectExactOutput();
    expect(app.events('uncaught')).to.deep.equal([]);
  });
});
