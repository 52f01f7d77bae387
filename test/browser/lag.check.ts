import type { Page } from 'playwright-core';
import { NO_COMMIT, type Offset, type OffsetSource } from '../../src/lag/ports.ts';
import type { Lag, LagResponse, Progress } from '../../src/lag/types.ts';
import { verdictOfTasks } from '../lag/verdict-of-tasks.ts';
import {
  expectAccessible,
  expectAccessibleAtBothWidths,
  expectCount,
  link,
  rows,
  see,
  withPage,
} from './browser.ts';
import { COUNT_TOPOLOGY, withServer } from './console-server.ts';
import { restoreClock, stallingInput } from './stalling-input.ts';

const MINUTE_MS = 60_000;

describe('lag in the console', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  /** Every partition ends at offset 1,000, and is fully processed unless it is listed here. */
  let committed: Record<string, Offset>;
  beforeEach(() => {
    committed = {};
  });
  const offsetSource: OffsetSource = {
    committedOffsets: async (_, topic, partitions) =>
      partitions.map((partition) => committed[`${topic}-${partition}`] ?? 1_000),
    logOffsets: async (position, _, partitions) =>
      partitions.map(() => (position === 'start' ? 0 : 1_000)),
    findRecord: async (_, __, offset) => ({ offset, isRecord: true }),
  };
  const server = withServer(
    { 'lag.sample.interval.ms': '200', 'group.streams.num.standby.replicas': '1' },
    { lagSimulation: { source: offsetSource } },
  );
  const open = (view: string) => page.goto(server.url(`/#/groups/orders/${view}`));
  const start = () => server.group('orders', { topology: COUNT_TOPOLOGY }).grow('orders-1');
  const summary = () => page.getByLabel('Lag summary');
  const chart = () => page.getByRole('slider');

  it('follows the samples in every view, and never shows an unknown lag as zero', async () => {
    const group = await start();
    await group.grow('orders-2');
    await open('lag');
    await see(summary(), 'orders is idle: no records are waiting.');
    committed = { 'events-3': NO_COMMIT, 'orders-by-key-repartition-0': 750 };
    await see(page.locator('.stats'), '1,250 1 partition without a commit');
    await see(chart(), '1,250 records');
    await link(rows(page, 'Lag by task'), '1_0').click();
    await page.reload();
    await see(chart(), /^250 records/);
    await link(page, 'Task details').click();
    await see(page.getByLabel('Task lag'), 'orders-by-key-repartition, partition 0');
    await see(page.getByLabel('Task lag'), 'Committed 750 · end 1,000 · lag 250');
    await see(page.getByLabel('Task lag'), /(Standby|Warm-up) lag.*orders-2.*Not reported/);
    await expectAccessibleAtBothWidths(page, 'task-lag');

    await link(page, 'Topology').click();
    await page.getByRole('link', { name: 'Lag 1,000 1 partition without a commit' }).click();
    await see(page, 'Records behind: subtopology 0');
    await see(chart(), '1,000 records');
    await link(page, 'Overview').click();
    await rows(page, 'Members')
      .first()
      .getByRole('link', { name: /^(1,)?250/ })
      .click();
    await see(page, 'Records behind: member orders-1');
    await expectCount(rows(page, 'Lag by member'), 2);

    const reason = 'the gateway may not describe topic <b>events';
    committed = { 'events-5': { reason } };
    await see(summary(), `The lag is unknown, because ${reason}.`);
    await link(page, 'Show all tasks').click();
    await see(chart(), /^Unknown at/);
    await server.group('billing', { topics: ['orders-totals-changelog'] }).grow('billing-1');
    await link(page, 'Groups').click();
    const cell = rows(page, 'Groups')
      .filter({ has: link(page, 'orders') })
      .locator('td.numeric')
      .first();
    await see(cell, reason);
    await expectAccessible(page, 'groups-lag', ['light']);
    committed = { 'events-3': NO_COMMIT };
    await see(cell, '1 partition without a commit');
    await see(cell, '1,000');
  });

  it('draws an hour with gaps, and lets the worst task decide the summary', async () => {
    await start();
    let kinds: readonly Progress[] = ['stalled', 'fallingBehind', 'fallingBehind', 'catchingUp'];
    const nowMs = Date.now();
    // An hour cannot pass in a test, so the history and the trends are put into a real response.
    await page.route(/api\/lag/, async (route) => {
      const real = (await (await route.fetch()).json()) as LagResponse;
      await route.fulfill({
        json:
          real.measuredAtMs === null
            ? real
            : afterAnHour({ ...real, nowMs, measuredAtMs: nowMs }, kinds),
      });
    });
    await open('lag');
    await see(summary(), 'orders is not keeping up: 0_0 is stalled; 0_1, 0_2 are falling behind.');
    await see(page.locator('.stats'), /Time behind\s*at least 7 min 11 s/);
    await expectCount(page.locator('.lag-chart .series'), 3);
    await expectCount(page.locator('.lag-chart .gap'), 2);
    await see(chart(), /^200K$/);
    await expectAccessibleAtBothWidths(page, 'lag');
    await chart().press('Home');
    await see(chart(), /^1,000 records at/);
    await chart().press('ArrowRight');
    await see(chart(), /^1,050 records at/);
    for (const [progress, text] of [
      ['catchingUp', 'orders is behind: 0_0 is catching up.'],
      ['unknown', 'Cannot tell whether orders is keeping up: 0_0 has no known progress.'],
      ['keepingUp', 'orders is keeping up.'],
    ] as const) {
      kinds = [progress];
      await page.reload();
      await see(summary(), text);
    }
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  });
});

describe('a stalled task in the console', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  const { lagSimulation, stall, catchUp } = stallingInput('events-3');
  const server = withServer({ 'lag.sample.interval.ms': '200' }, { lagSimulation });
  after(restoreClock);

  it('is marked in both layouts of the Tasks view, and its backlog stays in the banner while it catches up', async () => {
    await server.group('orders', { topology: COUNT_TOPOLOGY }).grow('orders-1');
    await page.goto(server.url('/#/groups/orders/tasks'));
    const chips = page.locator('.chip.troubled');
    await stall(async () => (await chips.count()) > 0);
    await see(chips, '0_3');
    await see(rows(page, 'Processes'), '1 stalled');
    await see(page.getByLabel('Diagnosis'), '0_3 on orders-1');
    await expectAccessibleAtBothWidths(page, 'tasks-stalled');
    await link(page, 'By task').click();
    await see(rows(page, 'Tasks').filter({ hasText: '0_3' }), /Stalled\s*$/);
    await link(page, '0_3').click();
    const status = page.getByLabel('Task details').getByRole('definition').first();
    await see(status, 'Stalled');
    await expectCount(status.getByText('On target'), 0);

    const banner = page.getByLabel('Diagnosis');
    await catchUp(() => banner.getByText(/^Catching up/).isVisible());
    await see(banner, /^Catching up: 1 member runs \d+ tasks.* \d+ records.* behind/);
  });
});

describe('a restoration in the console', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  const { lagSimulation } = stallingInput('none');
  const server = withServer({ 'lag.sample.interval.ms': '200' }, { lagSimulation });

  it('is shown in the banner and in the Lag and Tasks views for as long as it is reported', async () => {
    const group = server.group('orders', { topology: COUNT_TOPOLOGY });
    const member = await group.join('orders-1');
    await group.settle();
    await page.goto(server.url('/#/groups/orders/overview'));
    const banner = page.getByLabel('Diagnosis');
    await see(banner, /^Healthy/);
    await group.report(member, [{ subtopologyId: '1', partitions: [3, 4] }], 100n, 50_100n);
    await see(banner, /^Waiting: 2 tasks on orders-1 are paused/);
    await expectAccessible(page, 'overview-restoring');
    await page.goto(server.url('/#/groups/orders/lag'));
    await see(page.getByLabel('Lag summary'), '1_3, 1_4 are being restored');
    await page.goto(server.url('/#/groups/orders/tasks?task=1_3'));
    await see(rows(page, 'Processes'), '2 restoring');
    await see(page.getByLabel('Task details').getByRole('definition').first(), 'Restoring');
    await see(page.getByLabel('Task lag'), 'Restoring');
    await expectAccessible(page, 'tasks-restoring');
    await link(page, 'By task').click();
    const restoring = rows(page, 'Tasks').filter({ hasText: 'Restoring' });
    await expectCount(restoring, 2);
    await group.report(member, [], 0n, 0n);
    await expectCount(restoring, 0);
    await see(banner, /^Healthy/);
  });
});

/** Minutes 20 to 25 are unknown, and minutes 40 to 43 have no sample. */
function afterAnHour(real: LagResponse, kinds: readonly Progress[]): LagResponse {
  const total: Lag = {
    ...real.total,
    records: 181_000,
    inputRate: 420,
    processingRate: 310.4,
    behindMs: 431_000,
    isBehindMsLowerBound: true,
    catchUpMs: null,
  };
  const tasks = real.tasks.map((task, index) => ({
    ...task,
    progress: kinds[index] ?? 'keepingUp',
  }));
  const progress: Partial<Record<Progress, number>> = {};
  for (const task of tasks) progress[task.progress] = (progress[task.progress] ?? 0) + 1;
  const history = Array.from({ length: 60 }, (_, minute) => ({
    atMs: real.nowMs - (60 - minute) * MINUTE_MS,
    records: minute >= 20 && minute <= 25 ? null : 1_000 + 50 * minute ** 2,
  })).filter((_, minute) => minute < 40 || minute > 43);
  const verdict = verdictOfTasks('orders', tasks, { total, nowMs: real.nowMs });
  return { ...real, verdict, total, tasks, progress, history };
}
