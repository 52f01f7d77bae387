import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { FakeDeployment } from '../support/gateway/fake-deployment.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import { PARTITIONS, TOPIC } from '../support/migration/scripted-members.ts';
import {
  expectAccessible,
  expectAccessibleAtBothWidths,
  expectCount,
  link,
  rows,
  see,
  withPage,
} from './browser.ts';
import { ScriptedGroup as StreamsGroup } from './scripted-group.ts';
import { restoreClock, stallingInput } from './stalling-input.ts';

describe('console with a classic group', () => {
  let page: Page;
  let deployment: FakeDeployment;
  let group: ScriptedGroup;
  withPage((opened) => {
    page = opened;
  });
  after(async () => {
    restoreClock();
    group?.kill();
    await deployment?.close();
  });

  it('shows members, tasks, lag and rebalances, and follows a takeover', async () => {
    deployment = await FakeDeployment.open({ 'lag.sample.interval.ms': '200' });
    deployment.cluster.setTopic(TOPIC, PARTITIONS.length);
    deployment.cluster.kafka.coordinator.sessionTimeoutMs.min = 4_000;
    const { address, adminAddress, adminUrl } = await deployment.start();
    await deployment.balanced();
    group = new ScriptedGroup(
      { port: address.port, adminPort: Number(adminAddress?.port) },
      'orders',
    );
    const first = group.classic('a', { instanceId: 'pod-0', sessionTimeoutMs: 4_000 });
    await group.sharing(first);
    group.classic('b', { instanceId: '<b>pod-1' });

    await page.goto(`${adminUrl}/console/`);
    await expectCount(rows(page, 'Groups'), 1);
    await expectAccessible(page, 'classic-groups');
    await link(page, 'orders').click();
    await expectCount(rows(page, 'Members'), 2);
    first.kill();
    await expectAccessible(page, 'classic-members');
    await link(page, '0_2').click();
    await expectCount(rows(page, 'Tasks'), PARTITIONS.length);
    await see(page, 'Task 0_2 moved from pod-0 to <b>pod-1 because');
    await link(page, 'Lag').click();
    await see(page.getByLabel('Lag summary'), 'orders is idle: no records are waiting.');
    await expectCount(rows(page, 'Lag by task'), PARTITIONS.length);
    await link(page, 'Rebalances').click();
    await see(
      rows(page, 'Classic rebalances'),
      'pod-0 missed its session timeout of 4 s (inferred)',
    );
    await expectAccessible(page, 'classic-rebalances');

    group.streams('s');
    await rows(page, 'Rebalances').first().waitFor();
    await link(page, 'What-if').waitFor();
    await expectCount(rows(page, 'Classic rebalances'), 3);
  });

  it('lists both protocols by verdict, and shows a stalled task in the banner, the tasks and the lag', async () => {
    group?.kill();
    await deployment?.close();
    const { lagSimulation, stall } = stallingInput(`${TOPIC}-1`);
    // The streams members send no heartbeats while the test inspects the page.
    deployment = await FakeDeployment.open({
      'lag.sample.interval.ms': '200',
      'group.streams.initial.rebalance.delay.ms': '0',
      'group.streams.max.session.timeout.ms': '600000',
      'group.streams.session.timeout.ms': '600000',
      'group.streams.max.heartbeat.interval.ms': '60000',
      'group.streams.heartbeat.interval.ms': '60000',
    });
    deployment.cluster.setTopic(TOPIC, PARTITIONS.length);
    deployment.cluster.setTopic('quiet', 2);
    const { address, adminAddress, adminUrl } = await deployment.start({}, { lagSimulation });
    await deployment.balanced();
    const ports = { port: address.port, adminPort: Number(adminAddress?.port) };
    group = new ScriptedGroup(ports, 'orders');
    await group.sharing(group.classic('a', { instanceId: '<b>pod-0' }));
    const stopped = new ScriptedGroup(ports, 'refunds');
    const leaver = stopped.classic('a');
    await stopped.sharing(leaver);
    await leaver.pause();
    const connection = await deployment.connect(address);
    await connection.request('LeaveGroup', {
      groupId: 'refunds',
      members: [{ memberId: leaver.memberId }],
    });
    stopped.kill();
    const streams = (groupId: string, topic: string) =>
      new StreamsGroup(connection, { groupId, topics: [topic] }).grow(`${groupId}-1`);
    await streams('audit', 'quiet');
    await streams('shipping', TOPIC);
    await (await streams('billing', TOPIC)).members[0]?.leave();

    await page.goto(`${adminUrl}/console/`);
    const cells = (title: string) =>
      rows(page, 'Groups').locator(`[data-title="${title}"]`).allTextContents();
    await expectCount(rows(page, 'Groups'), 5);
    await stall(async () => (await rows(page, 'Groups').locator('td > .error').count()) === 4);
    const columns = await Promise.all(
      ['Verdict', 'Protocol state', 'Protocol', 'Tasks'].map(cells),
    );
    const ids = await rows(page, 'Groups').locator('.group-name a').allTextContents();
    expect(
      ids.map((id, row) => [id, ...columns.map((column) => column[row])].join(' ')),
    ).to.deep.equal([
      'billing Stopped Empty streams 4',
      'refunds Stopped Empty classic 4',
      'orders Stalled Stable classic 4',
      'shipping Stalled Stable streams 4',
      'audit Healthy Stable streams 2',
    ]);
    await see(rows(page, 'Groups').nth(2), 'either it hangs, or it is restoring state');
    await see(page.locator('.stats'), /Need attention\s*4/);
    await see(page, "The lag counts from an application's last commit");
    await expectAccessibleAtBothWidths(page, 'classic-groups-stalled');
    await link(page, 'orders').click();
    await see(
      page.getByLabel('Diagnosis'),
      'Stalled: 0_1 on <b>pod-0 has left records uncommitted',
    );
    await expectAccessibleAtBothWidths(page, 'classic-overview-stalled');
    await link(page, 'Tasks').click();
    await see(rows(page, 'Tasks'), /0_1\s*Stalled/);
    await link(page, 'Lag').click();
    await see(page.getByLabel('Lag summary'), 'orders is not keeping up: 0_1 is stalled.');
    await expectAccessibleAtBothWidths(page, 'classic-lag');
  });
});
