import { expect } from 'chai';
import type { TasksResponse } from '../../../src/admin/api/types.ts';
import { directProperties } from '../../support/direct/java-library.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { type Application, EXACTLY_ONCE } from './application.ts';
import type { Scenario } from './scenarios.ts';

/** Each batch of 1,000 records takes 5 s, so a restoration outlasts the frequent reports of a new owner. */
const [RECORDS, RESTORE_MS] = [16_000, 5_000];
const NOTICE_MAX_MS = 20_000;

/** An instance stops without a drain, and its successor has an empty disk. */
export const RESTORATION_SCENARIOS: readonly Scenario[] = (['gateway', 'direct'] as const).map(
  (mode) => ({
    id: `restoring-${mode}`,
    title: `is not Healthy during a long restoration in ${mode} mode`,
    async run(app) {
      const { broker, bootstrap } = app.rig;
      const route = mode === 'direct' ? directProperties(broker, bootstrap) : {};
      const options = { shape: 'keyed', config: { ...EXACTLY_ONCE, ...route } };
      await app.createTopics();
      await app.produce(RECORDS, { keys: RECORDS });
      await app.start('a', options);
      await app.lag('the commit', ({ total }) => total.records === 0);
      await app.feed(1);
      await app.overview('a healthy group', ({ verdict }) => verdict === 'Healthy');
      await app.close('a');
      await app.start('b', { ...options, restoreMs: RESTORE_MS });
      await Promise.all([followRestoration(app), expectViewsToAgree(app)]);
      await app.recovers();
    },
  }),
);

/** Compares every overview with the times at which the application began and ended its restoration. */
async function followRestoration(app: Application): Promise<void> {
  const timeOf = (name: string): number =>
    Number(
      app.rig.client.lines.find(
        (line) =>
          line.event === name &&
          line.partition === `${app.id}-counts-changelog-0` &&
          Number(line.to ?? line.records) > 0,
      )?.at ?? Number.POSITIVE_INFINITY,
    );
  const polls: { nowMs: number; isShown: boolean; verdict: string | undefined }[] = [];
  await app.overview('the end of the restoration', ({ nowMs, verdict, diagnosis }) => {
    const isShown = diagnosis.findings.some(({ kind }) => kind === 'restoringTask');
    polls.push({ nowMs, isShown, verdict });
    return nowMs > timeOf('restore-end') && !isShown;
  });
  const [startMs, endMs] = [timeOf('restore-start'), timeOf('restore-end')];
  const shownMs = polls.filter(({ isShown }) => isShown).map(({ nowMs }) => nowMs);
  const [delayMs, excessMs] = [Math.min(...shownMs) - startMs, Math.max(...shownMs) - endMs];
  app.timings.push(
    `a restoration of ${endMs - startMs} ms was shown from ${delayMs} ms after its start until ${excessMs} ms after its end`,
  );
  // The listener's delay after the last batch follows the report that nothing remains.
  const during = polls.filter(
    ({ nowMs }) => nowMs >= startMs + NOTICE_MAX_MS && nowMs < endMs - RESTORE_MS,
  );
  expect(during).to.not.have.length(0);
  expect(during.filter(({ isShown, verdict }) => !isShown || verdict === 'Healthy')).to.deep.equal(
    [],
  );
  expect(excessMs, 'the time by which the finding outlasted it').to.be.below(NOTICE_MAX_MS);
}

async function expectViewsToAgree(app: Application): Promise<void> {
  await app.overview('the headline', ({ headline }) => headline.includes('is being restored'));
  const { verdict, tasks } = await app.lag('the lag', () => true);
  expect(verdict?.text).to.equal(`${app.id} is waiting: 0_0 is being restored.`);
  expect(tasks.map(({ cause }) => cause)).to.deep.equal(['restoring']);
  const url = `http://${app.rig.admin}/api/tasks?group=${app.id}`;
  const { restoring } = await waitForResponse<TasksResponse>('the tasks', url, () => true);
  expect(restoring).to.deep.equal(['0_0']);
}
