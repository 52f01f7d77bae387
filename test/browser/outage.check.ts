import type { Page } from 'playwright-core';
import { FakeDeployment } from '../support/gateway/fake-deployment.ts';
import { expectAccessibleAtBothWidths, expectCount, see, withPage } from './browser.ts';

describe('the console while no broker is reachable', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  let deployment: FakeDeployment;
  afterEach(() => deployment.close());

  for (const store of ['memory', 'kafka']) {
    it(`shows a banner until a broker returns, with no groups and store=${store}`, async () => {
      deployment = await FakeDeployment.open({ store, 'upstream.metadata.poll.ms': '50' });
      const { adminUrl } = await deployment.start();
      const { brokers } = deployment.cluster;
      await page.goto(`${adminUrl}/console/`);
      await see(page, 'No groups yet');
      await Promise.all(brokers.map((broker) => broker.stop()));
      await see(page.getByRole('alert'), 'No broker is reachable');
      await expectCount(page.getByText('No groups yet'), 0);
      if (store === 'kafka') await see(page.locator('.stats'), /Need attention\s*–/);
      await expectAccessibleAtBothWidths(page, `outage-${store}`);
      await Promise.all(brokers.map((broker) => broker.restart()));
      await expectCount(page.getByRole('alert'), 0);
    });
  }
});
