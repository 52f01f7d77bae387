import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { groupToken } from '../../src/admin/group-token.ts';
import { Secret } from '../../src/lib/secret.ts';
import { expectAccessible, expectCount, link, rows, see, withPage } from './browser.ts';
import { VIEWS, withServer } from './console-server.ts';

const TOKEN = 'console-secret-0123456789';
const READ_TOKEN = 'reader-secret-0123456789';

describe('console with an admin token', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  const server = withServer({ 'admin.token': TOKEN, 'admin.read.token': READ_TOKEN });

  async function signIn(token: string): Promise<void> {
    await page.getByLabel('Admin token').fill(token);
    await page.keyboard.press('Enter');
  }

  it('signs in, follows live updates, survives a reload and signs out', async () => {
    const urls: string[] = [];
    page.on('request', (request) => urls.push(request.url()));
    await server.group('orders').grow('orders-1');
    await page.goto(server.url());
    await signIn('wrong');
    await see(page, 'The token is incorrect.');
    await expectAccessible(page, 'sign-in');
    await signIn(groupToken(new Secret(TOKEN), 'orders'));
    await see(page.getByRole('alert'), "A group token opens only that group's drain");

    await signIn(TOKEN);
    await link(page, 'orders').waitFor();
    await see(page, /^Live$/);
    await server.group('payments').grow('payments-1');
    await link(page, 'payments').waitFor();
    await page.reload();
    await link(page, 'payments').waitFor();

    await page.getByRole('button', { name: 'Sign out' }).click();
    await see(page, 'Sign in to Headgate');
    await page.reload();
    await see(page, 'Sign in to Headgate');
    expect(urls.join()).not.to.contain(TOKEN);
  });

  it('shows every view to the read-only token, and offers no change', async () => {
    await server.group('orders').grow('orders-1', 'orders-2');
    await fetch(server.url('/../groups/orders/drain'), {
      method: 'POST',
      headers: { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' },
      body: '{"processIds":["process-orders-2"]}',
    });
    const refused: string[] = [];
    page.on('response', (response) => {
      if (response.status() === 403) refused.push(response.url());
    });
    const open = (view: string) => page.goto(server.url(`/#/groups/orders/${view}`));
    const controls = page.getByRole('button', { name: /^(Drain a process|Undo)…$/ });
    await open('overview');
    await signIn(READ_TOKEN);
    await see(page, /^Read-only$/);
    await see(page, /^Live$/);
    await expectCount(rows(page, 'Drains'), 1);
    await expectCount(controls, 0);
    await expectAccessible(page, 'read-only', ['dark']);
    for (const view of VIEWS) {
      await open(view);
      await page.locator(`a[aria-current][href*="/${view}"]`).first().waitFor();
      await expectCount(page.locator('[aria-busy]'), 0);
    }
    const simulation = page.waitForResponse(/api\/what-if/);
    await open('what-if?add=1');
    expect((await simulation).status()).to.equal(200);
    expect(refused).to.deep.equal([]);

    await open('overview');
    await page.getByRole('button', { name: 'Sign out' }).click();
    await signIn(TOKEN);
    await expectCount(controls, 2);
    await expectCount(page.getByText('Read-only'), 0);

    // The server refuses a control that is already open when its token becomes read-only.
    await page.getByRole('button', { name: 'Undo…' }).click();
    await page.route('**/undrain', (route) =>
      route.continue({
        headers: { ...route.request().headers(), authorization: `Bearer ${READ_TOKEN}` },
      }),
    );
    await page.getByRole('button', { name: 'Undo', exact: true }).click();
    await see(page.getByRole('alert'), 'The token is read-only');
    await page.reload();
    await expectCount(rows(page, 'Drains'), 1);
  });
});
