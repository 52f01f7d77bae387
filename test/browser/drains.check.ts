import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { DrainApplication } from '../support/server/drain-application.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { expectAccessible, expectCount, link, rows, see, withPage } from './browser.ts';
import { withServer } from './console-server.ts';

describe('drains in the console', () => {
  let page: Page;
  let application: DrainApplication;
  afterEach(() => application.stop());
  withPage((opened) => {
    page = opened;
  });
  const server = withServer();
  const button = (name: string) => page.getByRole('button', { name, exact: true }).click();

  async function select(name: string): Promise<void> {
    await button('Drain a process…');
    await page
      .getByRole('dialog')
      .getByRole('combobox')
      .selectOption({ label: `${name} on 127.0.0.1` });
  }

  /** Sends a request as another operator does. */
  async function post(route: 'drain' | 'undrain', name: string): Promise<void> {
    await fetch(server.url(`/../groups/orders/${route}`), {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ processIds: [`p-${name}`] }),
    });
  }

  it('drains a process after a confirmation, shows progress and refusals, and undoes it', async () => {
    await createTopics(server.connection(), { in: 6 });
    const name = '<b>orders-fraud-detection-scoring-service-2';
    application = await new DrainApplication(server.address()).start('orders-1', name);
    application.lag = 500_000n;
    await page.goto(server.url('/#/groups/orders/overview'));
    await select(name);
    await expectAccessible(page, 'drain-confirmation');
    await button('Cancel');
    const overview = await fetch(server.url('/../api/group?group=orders'));
    expect(await overview.json()).to.deep.include({ drains: [] });

    await select(name);
    await button('Drain');
    await see(page.getByLabel('Diagnosis'), `${name} is draining, with 3 active tasks to go`);
    await see(rows(page, 'Drains'), 'warming up on orders-1-t1 (500,000 records behind)');
    await expectCount(rows(page, 'Members').getByText('Draining'), 1);
    await expectAccessible(page, 'drain-progress');
    await see(rows(page, 'Drains'), 'Awaits 3 tasks and 0 standbys');
    for (const width of [375, 800, 1360]) {
      await page.setViewportSize({ width, height: 860 });
      const overflowPx = await page
        .getByRole('region', { name: 'Drains' })
        .evaluate((area) => area.scrollWidth - area.clientWidth);
      expect(overflowPx, `at ${width} px`).to.equal(0);
      if (width < 1360) await expectAccessible(page, `drain-progress-${width}`, ['light']);
    }

    await select('orders-1');
    await button('Drain');
    await see(page.getByRole('alert'), 'no other process can take the tasks');
    await expectAccessible(page, 'drain-refusal');
    await page.keyboard.press('Escape');
    await link(page, 'Tasks').click();
    await expectCount(rows(page, 'Processes').getByText('Draining'), 1);
    await expectAccessible(page, 'drain-tasks');
    await link(page, 'State machines').click();
    await link(page, 'Handover').click();
    await see(page.locator('.node.current'), 'staged');
    await see(page, 'staged: 3 tasks');
    await see(page, 'running: 3 tasks');
    await link(page, 'Overview').click();

    application.lag = 0n;
    await see(rows(page, 'Drains'), 'Safe to stop');
    await button('Undo…');
    await button('Undo');
    await expectCount(rows(page, 'Drains'), 0);
    await see(page.locator(':focus'), /^Members$/);
    await application.balanced();
  });

  it('clears the selection of a process that leaves, also while updates are paused', async () => {
    await createTopics(server.connection(), { in: 6 });
    application = await new DrainApplication(server.address()).start('a', 'b', 'c');
    await page.goto(server.url('/#/groups/orders/overview'));
    const dialog = page.getByRole('dialog');
    const drain = dialog.getByRole('button', { name: 'Drain' });
    await select('c');
    await application.stop(['c']);
    await see(dialog, 'c has left the group.');
    expect(await dialog.getByRole('combobox').inputValue()).to.equal('');
    expect(await drain.isDisabled()).to.equal(true);
    await button('Cancel');

    await button('Pause');
    await select('b');
    // The process leaves after the click, so no late update can disable the button.
    await page.route('**/drain', async (route) => {
      await application.stop(['b']);
      await route.continue();
    });
    await drain.click();
    await expectCount(dialog.getByRole('option'), 2);
    await see(dialog, 'b has left the group.');
    await expectCount(dialog.getByRole('alert'), 0);
  });

  it('reports a request whose dialog has closed, also while updates are paused', async () => {
    await createTopics(server.connection(), { in: 6 });
    application = await new DrainApplication(server.address()).start('a', 'b');
    await page.goto(server.url('/#/groups/orders/overview'));
    await button('Pause');
    async function closeWhilePending(action: string, pendingText: string): Promise<void> {
      const { promise: released, resolve: release } = Promise.withResolvers<void>();
      await page.route(/drain$/, (route) => released.then(() => route.continue()), { times: 1 });
      await button(action);
      await button('Close');
      await see(page.getByRole('status'), pendingText);
      release();
    }

    await select('b');
    await closeWhilePending('Drain', 'The drain of b was requested, and may still start.');
    await expectCount(rows(page, 'Drains'), 1);
    await expectCount(page.getByText('The drain of b'), 0);
    await select('a');
    await closeWhilePending('Drain', 'The drain of a was requested');
    await see(page.getByRole('alert'), 'no other process can take the tasks');

    // No notice outlives what another operator changes.
    await button('Resume');
    await select('a');
    await closeWhilePending('Drain', 'The drain of a was requested');
    await see(page.getByRole('alert'), 'no other process can take the tasks');
    await post('undrain', 'b');
    await expectCount(page.getByRole('alert'), 0);
    await select('b');
    await post('drain', 'b');
    await see(page.getByRole('dialog'), 'b is draining.');
    await post('undrain', 'b');
    await expectCount(page.getByText('b is draining.'), 0);
  });

  it('shows a store that prevents drains as text, before a drain and in its refusal', async () => {
    await createTopics(server.connection(), { in: 6 });
    const options = { isStatic: true, describedStores: ['store', '<b>seen'] };
    application = await new DrainApplication(server.address(), options).start('a', 'b');
    const command = "headgate groups config orders --set 'streams.movable.stores=<b>seen'";
    await page.goto(server.url('/#/groups/orders/overview'));
    await see(page.getByLabel('Diagnosis'), 'its store "<b>seen" has no changelog');
    await see(page, command);
    await expectAccessible(page, 'unmovable-store');
    await select('i-a');
    await button('Drain');
    await see(page.getByRole('alert'), command);
    await expectAccessible(page, 'unmovable-store-refusal');
  });

  for (const groupId of ['.', '..']) {
    it(`drains a process of the group "${groupId}", and reads its topology versions`, async () => {
      await createTopics(server.connection(), { in: 6 });
      application = await new DrainApplication(server.address(), { groupId }).start('a', 'b');
      await page.goto(`${server.url()}#/groups/${groupId}/overview`);
      await select('b');
      await button('Drain');
      await see(rows(page, 'Drains'), 'Safe to stop');
      await button('Undo…');
      await button('Undo');
      await expectCount(rows(page, 'Drains'), 0);
      const versions = page.waitForResponse(/topology\/versions/);
      await link(page, 'Topology').click();
      expect(await (await versions).json()).to.deep.include({ versions: [] });
    });
  }
});
