/** A real application stops for longer than the brokers keep the offsets of an empty group. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { OverviewResponse } from '../../../src/admin/api/types.ts';
import { startDirectClient } from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { everyKey, RoundApplication, type Variant } from './round-application.ts';
import { longStop, SHORT_RETENTION } from './scenarios.ts';
import { type ConcurrentTest, concurrently, useSite } from './site.ts';

const DIRECT: Variant = { mode: 'direct', guarantee: 'exactly-once' };
const GATEWAY: Variant = { mode: 'gateway', guarantee: 'at-least-once' };

for (const version of ['4.4.0', '3.9.2', '2.8.2']) {
  extendedSuite(`a stop that outlasts the retention of offsets on Kafka ${version}`, function () {
    this.timeout(300_000);
    const site = useSite({ version, settings: SHORT_RETENTION });

    function test(
      title: string,
      variant: Variant,
      afterStop?: (app: RoundApplication) => Promise<unknown>,
    ): ConcurrentTest {
      const id = `${afterStop ? 'reset' : variant.mode}-${version.replaceAll('.', '')}`;
      async function run(): Promise<void> {
        let offsets = {};
        const scenario = longStop(async (app) => {
          await afterStop?.(app);
          offsets = await app.offsets();
        });
        const app = new RoundApplication(id, site(), variant, scenario.version);
        try {
          await app.createTopics();
          await scenario.cause(app);
          expect(await app.offsets()).to.deep.equal(offsets);
          await scenario.carryOn(app);
          await app.commitsEnd();
          await app.expectValues(everyKey(1, 2, 3));
          expect(app.events('uncaught')).to.deep.equal([]);
        } finally {
          await app.stop();
        }
      }
      return { title: `${title} (${id})`, run };
    }

    concurrently([
      test('counts each record once in direct mode', DIRECT),
      test('counts each record once through a gateway', GATEWAY),
      test('keeps the offsets of a reset through Headgate', GATEWAY, (app) =>
        app.headgate(
          ...['groups', 'reset-offsets', app.id, '--bootstrap', site().coordinator.bootstrap],
          ...['--topic', app.input, '--to-latest', '--execute'],
        ),
      ),
    ]);
  });
}

extendedSuite('a stop on a cluster with ACLs', function () {
  this.timeout(300_000);
  const cleanUps: (() => unknown)[] = [];
  before(function () {
    requireKafka(this);
  });
  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  it('warns without READ, unless Headgate can see that the brokers keep offsets for longer', async () => {
    const secure = await startSecureCluster(KAFKA_VERSION, { 'offsets.retention.minutes': 1e6 });
    cleanUps.push(() => secure.stop());
    await secure.addAcls('headgate', GATEWAY_ACLS);
    await secure.addAcls('alice', applicationAcls('app', []));
    const brokers = secure.secureBootstrap;
    const folder = mkdtempSync(join(tmpdir(), 'headgate-direct-'));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    const client = startDirectClient(brokers, { clientConfig: secure.clientConfig('admin') });
    cleanUps.push(() => client.kill());
    const coordinator = await MeteredGateway.open(folder, secure.gatewayFlags);
    cleanUps.push(() => coordinator.close());
    const admin = await secure.connect('admin');
    cleanUps.push(() => admin.destroy());
    const cluster = { brokers, folder, client, clientConfig: secure.clientConfig('alice') };
    const app = new RoundApplication('app', { cluster, coordinator }, DIRECT);

    async function runAndStop(round: number): Promise<void> {
      await app.start('a');
      await app.process([round]);
      await app.stopAll();
      await app.waitFor('the leave of the placeholder', async () => {
        const { groups } = await admin.call('DescribeGroups', 5, { groups: [app.id] });
        return groups[0]?.groupState === 'Empty';
      });
    }
    async function warning(): Promise<string | undefined> {
      const url = `http://${coordinator.admin}/api/group?group=${app.id}`;
      const { diagnosis } = await waitForResponse<OverviewResponse>(
        'the diagnosis',
        url,
        () => true,
      );
      return diagnosis.findings.find(({ kind }) => kind === 'expiringOffsets')?.text;
    }

    await app.createTopics();
    await runAndStop(1);
    expect(await warning()).to.include('Headgate lacks READ on app-in');
    await coordinator.kill();
    await coordinator.start();
    expect(await app.waitFor('the warning after a restart', warning)).to.include('READ on app-in');

    await secure.addAcls('headgate', [['READ', 'TOPIC', app.input]]);
    await runAndStop(2);
    expect(await warning(), 'the warning with READ').to.equal(undefined);

    await secure.addAcls('headgate', [
      ['READ', 'TOPIC', app.input, 'DENY'],
      ['DESCRIBE_CONFIGS', 'CLUSTER', 'kafka-cluster'],
    ]);
    await runAndStop(3);
    expect(await warning(), 'the warning with a longer retention').to.equal(undefined);
    await app.expectValues(everyKey(1, 2, 3));
  });
});
