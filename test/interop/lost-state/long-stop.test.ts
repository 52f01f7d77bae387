/** Real applications stop for longer than the brokers keep the offsets of an empty group. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { extendedSuite } from '../../support/extended.ts';
import { haproxySkipReason } from '../../support/ha/haproxy.ts';
import { mainFile } from '../../support/headgate-process.ts';
import { applicationAcls } from '../../support/kafka/secure-cluster.ts';
import { requireKafka, skipOrFail } from '../../support/prerequisites.ts';
import { skipWithoutRelease } from '../../support/released-build.ts';
import { CASES, type Case, countTwoRounds, DIRECT, GATEWAY } from './long-stop-cases.ts';
import { RETENTION_MS, type Rig, startRig, UpstreamGroup } from './long-stop-rig.ts';
import { everyKey, RoundApplication } from './round-application.ts';
import { longStop, REPARTITIONED_COUNT, SHORT_RETENTION } from './scenarios.ts';
import { concurrently, useSite } from './site.ts';

const CONTROL_ID = 'control';

/**
 * Waits for two retentions after the restart of the broker. It must expire the offsets of a stopped
 * application without a changelog twice.
 */
async function outlastControl({ sites }: Rig): Promise<void> {
  const control = new RoundApplication(CONTROL_ID, sites.steady, GATEWAY, { shape: 'stateless' });
  const hasExpired = async () => Object.keys(await control.offsets()).length === 0;
  await control.createTopics();
  await control.write([1]);
  for (let count = 0; count < 2; count++) {
    await control.start('a');
    await control.commitsEnd();
    await control.stopAll();
    await sleep(RETENTION_MS / 2);
    await control.waitFor('the expiry', hasExpired);
  }
}

/** Follows the timeline of `long-stop-cases.ts`, and returns the first failure of each case. */
async function runCases(rig: Rig): Promise<ReadonlyMap<Case, unknown>> {
  const failures = new Map<Case, unknown>();
  const apps = CASES.map((each) => {
    const { id, site, variant = GATEWAY, version = REPARTITIONED_COUNT } = each;
    return { each, app: new RoundApplication(id, rig.sites[site], variant, version) };
  });
  async function inEachCase(step: (each: Case, app: RoundApplication) => unknown): Promise<void> {
    const steps = apps.map(async ({ each, app }) => {
      try {
        if (!failures.has(each)) await step(each, app);
      } catch (error) {
        failures.set(each, error);
      }
    });
    await Promise.all(steps);
  }
  const ids = [CONTROL_ID, ...CASES.map(({ id }) => id)];
  await rig.broker.addAcls(
    'alice',
    ids.flatMap((id) => applicationAcls(id, [])),
  );

  await inEachCase(async ({ run = countTwoRounds }, app) => {
    await app.createTopics();
    await run(app, rig);
  });
  await inEachCase(async ({ afterStop }, app) => {
    await app.stopAll();
    await new UpstreamGroup(rig, app.id).has(0);
    await afterStop?.(app, rig);
  });
  await rig.upgraded.kill();
  await rig.upgraded.start([], mainFile);
  await rig.broker.kill(1);
  await rig.broker.restart(1);

  await Promise.all([
    outlastControl(rig),
    inEachCase(({ meanwhile }, app) => meanwhile?.(app, rig)),
  ]);
  await inEachCase(({ resume }, app) => resume?.(app, rig));
  await rig.upgraded.kill();
  await rig.upgraded.start();
  await inEachCase(({ afterRollback }, app) => afterRollback?.(app, rig));
  return failures;
}

for (const version of ['4.4.0', '3.9.2']) {
  extendedSuite(
    `a stop of several retentions on Kafka ${version}, with a crash of the broker`,
    function () {
      this.timeout(900_000);
      const cleanUps = new AsyncDisposableStack();
      let failures: ReadonlyMap<Case, unknown>;
      before(async function () {
        requireKafka(this);
        skipWithoutRelease(this);
        skipOrFail(this, haproxySkipReason());
        failures = await runCases(await startRig(version, cleanUps));
      });
      after(() => cleanUps.disposeAsync());

      for (const each of CASES)
        it(`${each.title} (${each.id})`, () => {
          if (failures.has(each)) throw failures.get(each);
        });
    },
  );
}

extendedSuite('a stop that outlasts the retention of offsets on Kafka 2.8.2', function () {
  this.timeout(300_000);
  const site = useSite({ version: '2.8.2', settings: SHORT_RETENTION });

  concurrently(
    [DIRECT, GATEWAY].map((variant) => ({
      title: `counts each record once in ${variant.mode} mode`,
      async run() {
        const scenario = longStop();
        const app = new RoundApplication(variant.mode, site(), variant, scenario.version);
        try {
          await app.createTopics();
          await scenario.cause(app);
          await scenario.carryOn(app);
          await app.commitsEnd();
          await app.expectValues(everyKey(1, 2, 3));
          expect(app.events('uncaught')).to.deep.equal([]);
        } finally {
          await app.stop();
        }
      },
    })),
  );
});
