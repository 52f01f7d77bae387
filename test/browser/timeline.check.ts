import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import type { Timeline } from '../../src/history/timeline/types.ts';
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

const LIVE_VIEW = 'Show the live view';

describe('console timeline', () => {
  let page: Page;
  const server = withServer();
  withPage((opened) => {
    page = opened;
  });
  const details = () => page.getByLabel('Selected part');

  it('follows a pause live, and keeps a selection by keyboard in its URL', async () => {
    const group = await server.group('orders').grow('alpha', 'beta');
    await page.goto(server.url('/#/groups/orders/overview'));
    await link(page, 'Timeline').waitFor();
    await page.keyboard.press('t');
    await see(page.getByLabel('Events'), 'beta joined the group');
    await group.members.pop()?.leave();
    await see(page.getByLabel('Pauses'), 'beta left the group');
    await group.settle();
    await expectCount(page.getByRole('button', { name: /Not yet seen running/ }), 0);

    await link(page, '7 days').focus();
    for (const key of ['Tab', 'Enter']) await page.keyboard.press(key);
    await see(details(), 'Active on alpha');
    for (let row = 0; row < 11; row++) await page.keyboard.press('ArrowDown');
    for (let part = 0; part < 3; part++) await page.keyboard.press('ArrowRight');
    const reason = 'Task 0_11 moved from beta to alpha because beta left the group';
    await see(details(), reason);
    await link(details(), 'Zoom in').click();
    expect(page.url()).to.match(/task=0_11&part=pause-\d+&from=\d+&to=\d+$/);
    await page.reload();
    await see(details(), reason);
    await expectAccessibleAtBothWidths(page, 'timeline');
    await link(page, '1 h').click();
    await page.locator('a[aria-current=true]', { hasText: '1 h' }).waitFor();
    await see(details(), reason);
    await page.keyboard.press('Escape');
    await expectCount(details(), 0);
  });

  it('stays live when its period has passed the selection, and links to that selection', async () => {
    const group = await server.group('orders').grow('alpha', 'beta');
    await page.goto(server.url('/#/groups/orders/timeline?minutes=5'));
    await page.getByRole('button', { name: /^0_11: Paused/ }).click();
    await details().waitFor();
    const url = page.url();

    // From now on, a period that ends at the present begins after the selection.
    const startMs = Date.now();
    await page.route(/api\/timeline\?(?!.*\bto=)/, (route) =>
      route.continue({ url: `${route.request().url()}&from=${startMs}` }),
    );
    await group.members.pop()?.leave();
    await see(page, 'The selected part of task 0_11 is before this period');
    await see(page.getByLabel('Pauses'), 'beta left the group');
    expect(page.url()).to.equal(url);

    await link(page, 'Show its period').click();
    await details().waitFor();
    await see(page, 'This period does not follow the present');
    await expectAccessible(page, 'timeline-fixed');
    await link(page, LIVE_VIEW).click();
    await see(page.getByLabel('Pauses'), 'beta left the group');
    expect(page.url()).to.match(/timeline$/);
  });

  it('gives a figure for the brief pauses of a drain, and knows the time until a stop', async () => {
    const group = await server.group('orders').grow('alpha', 'beta');
    await page.request.post(server.url('/../groups/orders/drain'), {
      data: { processIds: ['process-beta'] },
    });
    await group.settle();
    await page.goto(server.url('/#/groups/orders/timeline'));
    await page
      .getByLabel('Pauses')
      .getByText(/^6 tasks paused briefly, the longest for at least \d+ ms\. Cause: .*drain/)
      .waitFor();

    const stoppedAtMs = Date.now();
    await server.stop();
    await server.restart();
    const response = await page.request.get(server.url('/../api/timeline?group=orders'));
    const [row]: Timeline['rows'] = (await response.json()).rows;
    expect(row?.parts.find(({ kind }) => kind === 'unknown')?.startMs).to.be.at.least(stoppedAtMs);
  });

  it('is linked from a rebalance, which shows its unfinished drain', async () => {
    await server.configure('orders', 'streams.num.warmup.replicas', '0');
    const group = await server.group('orders', { topology: COUNT_TOPOLOGY }).grow('alpha', 'beta');
    await server.configure('orders', 'streams.num.warmup.replicas', '2');
    await page.request.post(server.url('/../groups/orders/drain'), {
      data: { processIds: ['process-beta'] },
    });
    await group.members.pop()?.leave();
    await group.settle();
    await page.goto(server.url('/#/groups/orders/rebalances'));
    const row = rows(page, 'Rebalances').filter({ hasText: 'Unfinished drain' });
    const text = 'beta left the group while it was draining';
    await see(row, text);
    await expectAccessible(page, 'unfinished-drain');
    await link(row, 'Timeline').click();
    await see(page.getByLabel('Events'), text);
    expect(page.url()).to.match(/timeline\?rebalance=\d+$/);
  });

  it('shows the restoration after a start, and marks a restart of Headgate', async () => {
    const group = await server.group('orders', { topology: COUNT_TOPOLOGY }).grow('<b>alpha');
    await page.goto(server.url('/#/groups/orders/timeline'));
    const pauses = page.getByLabel('Pauses');
    await see(pauses, 'Headgate measured no change of owner or restoration that paused a task');
    const [member = expect.fail()] = group.members;
    const restoring = [{ subtopologyId: '1', partitions: [0, 1] }];
    await sleep(1_000);
    await group.report(member, restoring, 0n, 50_000n);
    await see(pauses, 'Tasks 1_0, 1_1 paused for at least');
    await see(pauses, 'Cause: The state had to be restored');
    await server.stop();
    await server.restart();
    await page.reload();
    await see(page.getByLabel('Events'), '<b>alpha joined the group');
    await see(page.getByLabel('Events'), 'Headgate loaded the group after a restart or failover');
    await see(pauses, 'Part of this period is unknown');
    await expectAccessible(page, 'timeline-load');
  });

  it('explains an invalid period, and one without entries, and offers the live view', async () => {
    await server.group('orders').grow('alpha');
    for (const [query, text] of Object.entries({
      'to=noon': 'Invalid to "noon"',
      'minutes=0': 'Invalid minutes "0"',
      [`rebalance=${Date.now() + 1}`]: "expected the start of one of the group's rebalances",
      'rebalance=1': 'The journal has no entries for this period',
      'from=1&to=2': 'The journal has no entries for this period',
    })) {
      await page.goto(server.url(`/#/groups/orders/timeline?${query}`));
      await see(page, text);
      await expectCount(page.getByLabel('Tasks over time'), 0);
      await link(page, LIVE_VIEW).click();
      await page.getByLabel('Tasks over time').waitFor();
    }
    await page.goto(server.url('/#/groups/orders/timeline?task=0_0&part=pause-9999999999999'));
    await see(page, 'The selected part of task 0_0 is not on this timeline');
  });
});
