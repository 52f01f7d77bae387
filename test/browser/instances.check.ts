import type { Page } from 'playwright-core';
import { FakeDeployment, groupOn, joinMember } from '../support/gateway/fake-deployment.ts';
import { waitFor } from '../support/wait-for.ts';
import { expectAccessible, expectCount, link, rows, withPage } from './browser.ts';

describe('console with several instances', () => {
  let page: Page;
  let deployment: FakeDeployment;
  withPage((opened) => {
    page = opened;
  });
  after(() => deployment?.close());

  it("follows another instance's group, and shows the shard owners", async () => {
    deployment = await FakeDeployment.open();
    const [viewed, owner] = await Promise.all([deployment.start(), deployment.start()]);
    await deployment.balanced();
    const groupId = groupOn(owner, 'orders');
    const client = await deployment.connect(owner.address);
    const first = await joinMember(client, groupId);
    // Without live updates, the console would refresh only after 15 s.
    page.setDefaultTimeout(12_000);
    await page.goto(`${viewed.adminUrl}/console/`);
    await link(page, groupId).click();
    await expectCount(rows(page, 'Members'), 1);
    await joinMember(client, groupId);
    await rows(page, 'Members').nth(1).waitFor();
    await link(page, 'Timeline').click();
    await waitFor('a task', async () => {
      await first.acknowledge();
      return first.owned.activeTasks[0];
    });
    await expectCount(page.getByLabel('Events').getByText('joined the group'), 2);

    await link(page, 'Instances').click();
    await expectCount(rows(page, 'Instances'), 2);
    await expectAccessible(page, 'instances');
    await owner.stop();
    await rows(page, 'Instances').nth(1).waitFor({ state: 'detached' });
  });
});
