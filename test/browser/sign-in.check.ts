import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { expectAccessible, link, see, withPage } from './browser.ts';
import { withServer } from './console-server.ts';

const TOKEN = 'console-secret-0123456789';

describe('console with an admin token', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  const server = withServer({ 'admin.token': TOKEN });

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
});
