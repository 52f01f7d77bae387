import type { Page } from 'playwright-core';
import { ScriptedMember } from '../../src/client/member.ts';
import { FakeDeployment } from '../support/gateway/fake-deployment.ts';
import { waitFor } from '../support/wait-for.ts';
import { expectAccessibleAtBothWidths, expectCount, see, withPage } from './browser.ts';

describe('the console for a group that has lost a topic', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  let deployment: FakeDeployment;
  afterEach(() => deployment.close());

  it('shows the cause and the refused join with their command, as text', async () => {
    deployment = await FakeDeployment.open({
      store: 'memory',
      'upstream.metadata.poll.ms': '50',
      'group.streams.initial.rebalance.delay.ms': '0',
    });
    const { adminUrl, address } = await deployment.start();
    const [groupId, name] = ['<s>orders</s>', 'orders-counts-changelog'];
    deployment.cluster.setTopic(name, 2);
    const subtopology = {
      subtopologyId: '0',
      sourceTopics: ['in'],
      stateChangelogTopics: [{ name }],
    };
    const options = { groupId, topology: { epoch: 0, subtopologies: [subtopology] } };
    const connection = await deployment.connect(address);
    const member = new ScriptedMember(connection, options);
    await waitFor('the join', async () => (await member.join()).errorCode === 0);
    deployment.cluster.topics.delete(name);
    await waitFor('the stop', async () =>
      JSON.stringify((await member.acknowledge()).status).includes('accept-loss'),
    );
    await new ScriptedMember(connection, options).join();
    await page.goto(`${adminUrl}/console/`);
    await page.getByRole('link', { name: groupId }).click();
    const command = `headgate groups accept-loss '${groupId}'`;
    await see(
      page.locator('.event.error'),
      `a changelog was deleted with the state in it (${name})`,
    );
    await see(page.locator('.event.error'), command);
    await see(page.locator('.event.warning'), command);
    await expectCount(page.locator('s'), 0);
    await expectAccessibleAtBothWidths(page, 'lost-topic');
  });
});
