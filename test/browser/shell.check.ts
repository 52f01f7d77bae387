import { expect } from 'chai';
import type { Page } from 'playwright-core';
import {
  expectAccessible,
  expectCount,
  expectInView,
  link,
  rows,
  see,
  withPage,
} from './browser.ts';
import { VIEWS, withServer } from './console-server.ts';

describe('console shell', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  const server = withServer();

  it('serves only its own files, under a strict Content-Security-Policy', async () => {
    const response = await page.goto(server.url(''));
    expect(page.url()).to.equal(server.url());
    expect(response?.headers()['content-security-policy'])
      .to.contain("default-src 'none'; script-src 'self';")
      .and.not.contain('unsafe');
    expect((await fetch(server.url('/..%2Fsrc%2Fmain.js'))).status).to.equal(404);
  });

  it('can be used with the keyboard alone', async () => {
    await server.group('orders').grow('orders-1');
    const { keyboard } = page;
    const focused = page.locator(':focus');
    async function tabTo(text: string): Promise<void> {
      await link(page, text).waitFor();
      for (let presses = 0; (await focused.textContent()) !== text; presses++) {
        expect(presses).to.be.below(20);
        await keyboard.press('Tab');
      }
    }
    await page.goto(server.url());
    await tabTo('orders');
    await keyboard.press('Enter');
    await link(page, 'Tasks').waitFor();
    await keyboard.press('2');
    await expectCount(rows(page, 'Processes'), 1);
    await keyboard.type('/0_3');
    await expectCount(rows(page, 'Processes').getByRole('link'), 1);
    await tabTo('0_3');
    await keyboard.press('Enter');
    await see(focused, 'Task 0_3');
    await keyboard.press('Escape');
    await expectCount(page.getByLabel('Task details'), 0);
    expect(await focused.textContent()).to.equal('0_3');
    await keyboard.press('?');
    await see(page.getByRole('dialog'), 'Search the current view');
    await keyboard.press('Escape');
    await keyboard.press('g');
    await page.getByRole('heading', { name: 'Applications' }).waitFor();
    await page.goBack();
    await expectCount(rows(page, 'Processes').getByRole('link'), 1);
  });

  it('keeps its data while disconnected, and catches up after a restart', async () => {
    await server.group('orders').grow('orders-1');
    await page.goto(server.url());
    await expectCount(rows(page, 'Groups'), 1);
    await server.stop();
    await see(page.getByRole('alert'), 'Cannot reach the coordinator');
    await expectCount(rows(page, 'Groups'), 1);
    await expectAccessible(page, 'disconnected');
    await server.restart();
    await server.group('billing').join('billing-1');
    await expectCount(rows(page, 'Groups'), 2);
    await expectCount(page.getByRole('alert'), 0);
  });

  it('forgets a simulation that failed during a downtime', async () => {
    await server.group('orders').grow('orders-1');
    await page.goto(server.url('/#/groups/orders/what-if'));
    await page.getByLabel('Add instances').fill('1');
    await server.stop();
    await see(page.getByRole('alert'), 'Cannot reach the coordinator');
    await page.getByRole('button', { name: 'Simulate' }).click();
    await see(page.getByRole('alert'), 'the coordinator did not respond');
    // The banner covers no control that has the focus.
    await page.setViewportSize({ width: 375, height: 400 });
    await page.evaluate(
      `scrollBy(0, document.querySelector('form input').getBoundingClientRect().y)`,
    );
    await page.getByLabel('Add instances').focus();
    await expectInView(page, ':focus');
    await server.restart();
    await see(page, 'See which tasks would move');
    await expectCount(page.getByRole('alert'), 0);
  });

  it('reports a connection that stays silent', async () => {
    await page.clock.install();
    await page.route(/api\/events/, () => {});
    await page.goto(server.url());
    await see(page, 'No groups yet');
    await page.clock.fastForward(15_000);
    await see(page.getByRole('alert'), 'Cannot reach the coordinator');
  });

  it('closes the event stream while paused, and catches up when resumed', async () => {
    await page.goto(server.url());
    await see(page, /^Live$/);
    await Promise.all([
      page.waitForEvent('requestfailed', (request) => request.url().includes('/events')),
      page.keyboard.press('p'),
    ]);
    await server.group('orders').join('orders-1');
    await page.getByRole('button', { name: 'Resume' }).click();
    await expectCount(rows(page, 'Groups'), 1);
  });

  it('shows a placeholder while loading, and retries a failed request', async () => {
    let fail = () => {};
    const failed = new Promise<void>((resolve) => {
      fail = resolve;
    });
    await page.route(/api\/groups/, (route) =>
      failed.then(() => route.fulfill({ status: 502, body: 'Bad Gateway' })),
    );
    await page.goto(server.url());
    await page.getByLabel('Loading').waitFor();
    fail();
    await see(page.getByRole('alert'), 'status 502');
    await page.unrouteAll({ behavior: 'wait' });
    await see(page, 'No groups yet');
  });

  it('reports an unknown group until it appears, and an unknown view', async () => {
    await page.goto(server.url('/#/groups/100%/absent'));
    await see(page.getByRole('alert'), 'Cannot find streams group "100%"');
    await see(page, /^Live$/);
    await server.group('100%').join('a');
    await see(page, 'This view does not exist');
  });

  it('remembers the selected theme', async () => {
    const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor');
    await page.goto(server.url());
    const light = await background();
    await page.getByLabel('Theme').selectOption('dark');
    await page.reload();
    expect(await background()).to.not.equal(light);
  });

  const markup = `<img src=x onerror="alert(1)">'/?#&%2F\\`;
  for (const [kind, id, shown] of [
    ['markup and control characters', `${markup}\n\u202e`, `${markup}\\u000a\\u202e`],
    ['only dots', '..', '..'],
    ['1,000 characters', 'x'.repeat(1_000), 'x'.repeat(1_000)],
  ] as const) {
    it(`shows ids with ${kind} as text in every view, on a narrow screen`, async () => {
      const topology = {
        epoch: 0,
        subtopologies: [{ subtopologyId: id, sourceTopics: ['events'] }],
      };
      await server.group(id, { topology }).grow(id, 'other');
      await page.setViewportSize({ width: 420, height: 800 });
      await page.goto(server.url());
      await link(page, shown).click();
      await see(rows(page, 'Members'), shown);
      for (const view of VIEWS) {
        const tab = page.getByLabel('Views').locator(`[href$="/${view}"]`);
        await tab.click();
        await tab.and(page.locator('[aria-current=page]')).waitFor();
        if (view === 'tasks') await link(page, `${shown}_0`).click();
        if (view === 'what-if') await page.getByRole('button', { name: 'Simulate' }).click();
        await expectCount(page.locator('[aria-busy]'), 0);
        expect(await page.locator('main img, [role=alert]').allTextContents(), view).to.deep.equal(
          [],
        );
        expect(await page.locator('main').textContent(), view)
          .to.contain(shown)
          .and.not.contain('\u202e');
        expect(await page.evaluate('document.documentElement.scrollWidth'), view).to.equal(420);
      }
    });
  }
});
