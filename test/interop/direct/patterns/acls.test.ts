/** Source patterns on a cluster where the application and Headgate may describe different topics. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  type Cluster,
  type DirectApplication,
  startDirectClient,
} from '../../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../../support/extended.ts';
import { KAFKA_VERSION } from '../../../support/kafka/java-program.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  type SecureCluster,
  startSecureCluster,
} from '../../../support/kafka/secure-cluster.ts';
import { requireKafka } from '../../../support/prerequisites.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { defineScenarios, EOS, type Scenario } from '../scenarios.ts';
import { Matches, patternOptions, WAIT } from './matches.ts';

const PATIENCE_MS = 120_000;

async function expectStop(app: DirectApplication, sinceMs: number, cause: string): Promise<void> {
  const wait = { ...WAIT, timeoutMs: 2 * PATIENCE_MS };
  const death = await waitFor('the stop', () => app.events('uncaught')[0], wait);
  expect(Date.now() - sinceMs).to.be.above(PATIENCE_MS);
  expect(JSON.stringify(death))
    .to.include(cause)
    .and.include('Headgate must be allowed to describe each matching topic');
}

extendedSuite('source patterns with SASL_SSL and ACLs', function () {
  this.timeout(600_000);
  let secure: SecureCluster;
  let cluster: Cluster;
  const cleanUps: (() => unknown)[] = [];
  const open = () => MeteredGateway.open(cluster.folder, secure.gatewayFlags);

  const scenarios: readonly Scenario[] = [
    {
      id: 'partly',
      title:
        'reads what the application may describe, and stops at a wider topic that Headgate may not',
      options: patternOptions('partly', { ...EOS, shape: 'pattern' }),
      expectedDeath: 'StreamsException',
      open,
      async run(app) {
        const matches = await Matches.create(app, { a: 2 });
        await matches.addEmpty('private', 4);
        await matches.write('private', { isRead: false });
        await app.start('a');
        await matches.isCommitted('a');
        await matches.add('hidden-narrow', 1);
        await matches.addEmpty('hidden-wide', 3);
        const sinceMs = Date.now();
        await matches.write('hidden-wide', { isRead: false });
        await expectStop(app, sinceMs - 1_000, 'partly-in-hidden-wide matches a source pattern');
        await matches.expectOutput({ isCounted: false });
      },
    },
    {
      id: 'wholly',
      title: 'stops if Headgate may describe none of the matches',
      options: patternOptions('wholly', EOS),
      expectedDeath: 'MissingSourceTopicException',
      open,
      async run(app) {
        await Matches.create(app, { 'hidden-a': 2 });
        const sinceMs = Date.now();
        await app.start('a');
        await expectStop(app, sinceMs, 'pattern wholly-in-.*');
      },
    },
  ];

  before(async function () {
    requireKafka(this);
    secure = await startSecureCluster(KAFKA_VERSION);
    cleanUps.push(() => secure.stop());
    await secure.addAcls('headgate', GATEWAY_ACLS);
    for (const { id } of scenarios) {
      await secure.addAcls('headgate', [['ALL', 'TOPIC', `${id}-in-hidden*`, 'DENY']]);
      const denial = ['ALL', 'TOPIC', `${id}-in-private`, 'DENY'] as const;
      await secure.addAcls('alice', [...applicationAcls(id, []), denial]);
    }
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

  defineScenarios(scenarios, () => cluster);
});
