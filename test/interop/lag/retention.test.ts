import { expect } from 'chai';
import type { Finding, FindingKind, OverviewResponse } from '../../../src/admin/api/types.ts';
import { extendedSuite } from '../../support/extended.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import {
  BACKFILLED_INPUT,
  EXPIRING_GLOBAL_TABLE,
  EXPIRING_TABLE,
  FAST_RETENTION,
} from '../lost-state/known-gaps.ts';
import { everyKey, RoundApplication } from '../lost-state/round-application.ts';
import type { Scenario } from '../lost-state/scenarios.ts';
import { type ConcurrentTest, concurrently, useSite } from '../lost-state/site.ts';

async function findings(
  { id, site }: RoundApplication,
  description: string,
  accepts: (findings: readonly Finding[]) => boolean,
): Promise<readonly Finding[]> {
  const url = `http://${site.coordinator.admin}/api/group?group=${id}`;
  const { diagnosis } = await waitForResponse<OverviewResponse>(
    description,
    url,
    ({ members, diagnosis }) => members > 0 && accepts(diagnosis.findings),
  );
  return diagnosis.findings;
}

async function warning(app: RoundApplication, kind: FindingKind): Promise<string | undefined> {
  const isMatch = (finding: Finding) => finding.kind === kind && finding.severity !== 'info';
  const timeoutAtMs = Date.now() + 120_000;
  const all = await findings(app, kind, (all) => all.some(isMatch) || Date.now() > timeoutAtMs);
  return all.find(isMatch)?.text;
}

/** Expects the warning about a table's topic in a running application, and its end after the repair. */
async function expectExpiringTable(app: RoundApplication): Promise<void> {
  const topic = app.secondInput;
  expect(await warning(app, 'unsafeChangelog')).to.equal(
    `a table is restored from ${topic}, which deletes old records because it has cleanup.policy=delete and retention.ms=604800000`,
  );
  await app.process([3]);
  await app.expectValues(everyKey('1|row', '2|row', '3|row'));
  await app.cluster.client.call('setTopicConfig', { topic, set: { 'cleanup.policy': 'compact' } });
  await findings(app, 'the findings to clear', ({ length }) => length === 0);
}

async function startWithDefaultRetention(app: RoundApplication): Promise<void> {
  const topic = app.secondInput;
  await app.cluster.client.call('setTopicConfig', { topic, set: { 'retention.ms': null } });
  await app.write(['row'], { topic });
  await app.start('a');
  await app.process([1, 2]);
}

extendedSuite('retention that deletes what an application needs, with default settings', () => {
  const site = useSite({ version: KAFKA_VERSION, settings: FAST_RETENTION });

  function testOf(
    title: string,
    scenario: Scenario,
    check: (app: RoundApplication) => Promise<void>,
  ): ConcurrentTest {
    async function run(): Promise<void> {
      const variant = { mode: 'gateway', guarantee: 'at-least-once' } as const;
      const app = new RoundApplication(scenario.id, site(), variant, scenario.version);
      try {
        await app.createTopics();
        await scenario.cause(app);
        await check(app);
      } finally {
        await app.stop();
      }
    }
    return { title, run };
  }

  concurrently([
    testOf(
      "warns about a table whose topic has had the brokers' retention from the start",
      { ...EXPIRING_TABLE, id: 'retained', cause: startWithDefaultRetention },
      expectExpiringTable,
    ),
    testOf(
      "warns about a global table whose topic gets the brokers' retention, and keeps running",
      EXPIRING_GLOBAL_TABLE,
      expectExpiringTable,
    ),
    testOf(
      'does the same for a source topic that serves as a changelog',
      EXPIRING_TABLE,
      expectExpiringTable,
    ),
    testOf(
      'names a few records with old timestamps that retention deletes during a short stop',
      BACKFILLED_INPUT,
      async (app) => {
        await BACKFILLED_INPUT.carryOn(app);
        await app.commitsEnd();
        expect(await warning(app, 'deletedRecords')).to.include(
          `up to 12 records may have been deleted unprocessed: offsets 24 to 35 in partition 0 of ${app.input}`,
        );
      },
    ),
  ]);
});
