import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { DrainApplication } from '../support/server/drain-application.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { expectCount, rows, see, withPage } from './browser.ts';
import { withServer } from './console-server.ts';

/** Lists the names that leave their cell, or whose last 12 characters are not all visible. */
const UNREADABLE_NAMES = `[...document.querySelectorAll('td .id, dd .id')].filter((id) => {
  const box = id.getBoundingClientRect();
  const text = document.createTreeWalker(id, NodeFilter.SHOW_TEXT).nextNode();
  const range = new Range();
  range.setStart(text, Math.max(0, text.length - 12));
  range.setEnd(text, text.length);
  const end = range.getBoundingClientRect();
  const cell = id.closest('td, dd').getBoundingClientRect();
  return box.right > cell.right + 1 || end.right > box.right + 1 || end.left < box.left - 1;
}).map((id) => id.textContent)`;

describe('names of instances in the console', () => {
  let page: Page;
  let application: DrainApplication;
  afterEach(() => application.stop());
  withPage((opened) => {
    page = opened;
  });
  const server = withServer();
  const open = (view: string) => page.goto(server.url(`/#/groups/orders/${view}`));

  async function start(clientIdOf: (name: string) => string): Promise<void> {
    await createTopics(server.connection(), { in: 6 });
    await server.configure('orders', 'streams.num.standby.replicas', '1');
    application = new DrainApplication(server.address());
    for (const name of ['a', 'b', 'c']) await application.join(name, clientIdOf(name));
    await application.balanced();
  }

  it("keeps the ends of Kafka's default client ids readable", async () => {
    await start(
      (name) => `fraud-detection-scoring-service-${name.repeat(8)}-7d4e-4b1a-9c55-0e8f6a2d1b77`,
    );
    await open('tasks?by=task&task=0_0');
    await see(page.getByLabel('Task details'), 'Standbys');
    for (const width of [1280, 900, 390]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await page.evaluate(UNREADABLE_NAMES), `at ${width} px`).to.deep.equal([]);
    }
  });

  it('names instances with one client id alike in the table and the dialogs', async () => {
    await start(() => 'svc');
    const names = ['svc#p-a', 'svc#p-b', 'svc#p-c'];
    const choices = names.map((name) => `${name} on 127.0.0.1`);
    await open('overview');
    await expectCount(rows(page, 'Members'), 3);
    expect(await rows(page, 'Members').getByRole('link').allTextContents()).to.deep.equal(
      names.map((name) => `${name}-t1`),
    );
    await page.getByRole('button', { name: 'Drain a process…' }).click();
    const options = page.getByRole('option', { name: 'svc' });
    await expectCount(options, 3);
    expect(await options.allTextContents()).to.deep.equal(choices);
    await open('what-if');
    await page.getByLabel('Remove instance').waitFor();
    expect(await options.allTextContents()).to.deep.equal(choices);
  });
});
