import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { createTopics } from '../support/server/open-coordinator.ts';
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

describe('console views', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  const server = withServer();
  const open = (view: string) => page.goto(server.url(`/#/groups/orders/${view}`));
  const twoMembers = () => server.group('orders').grow('orders-1', 'orders-2');

  it('says how to get a group, then lists new groups with those in trouble first', async () => {
    await page.goto(server.url());
    await see(page, 'npx headgate demo --keep');
    await see(page, 'npm start -- --upstream HOST:PORT --data-dir ./gateway-data');
    await expectAccessible(page, 'no-groups');
    await twoMembers();
    await server.group('billing').grow('billing-1');
    await server.group('shipping', { topics: ['parcels'] }).join('shipping-1');
    await expectCount(rows(page, 'Groups'), 3);
    expect(await rows(page, 'Groups').getByRole('link').allTextContents()).to.deep.equal([
      'shipping',
      'billing',
      'orders',
    ]);
    expect(
      await rows(page, 'Groups').locator('[data-title=Verdict]').allTextContents(),
    ).to.deep.equal(['Failing', 'Healthy', 'Healthy']);
    await expectAccessible(page, 'groups');
    await page.getByRole('searchbox').pressSequentially('bill');
    await expectCount(rows(page, 'Groups'), 1);
    await see(page.locator('.stats'), /Need attention \(filtered\)\s*0/);
  });

  it('names the member that holds up a rebalance, until it revokes its tasks', async () => {
    const group = await server.group('orders').grow('orders-1');
    await open('overview');
    await group.join('orders-2');
    await group.members[0]?.heartbeat();
    await see(
      page.getByLabel('Diagnosis'),
      /waiting for orders-1 to revoke 6 tasks; it is fenced in/,
    );
    await see(rows(page, 'Members').first(), 'Revoking');
    await expectAccessible(page, 'overview');
    await link(page, 'Tasks').click();
    await expectCount(rows(page, 'Processes').first().getByTitle('Being revoked'), 6);
    await expectCount(rows(page, 'Processes').last().getByTitle('Planned to arrive'), 6);
    await group.settle();
    await see(page.getByLabel('Diagnosis'), /^Healthy/);
    await expectCount(rows(page, 'Not yet on target'), 0);
    await link(page, 'Pending').click();
    await see(page, 'Every task is on target');
  });

  it('shows warm-up progress and the history of a selected task', async () => {
    const group = await server.group('orders', { topology: COUNT_TOPOLOGY }).grow('orders-1');
    const added = await group.join('orders-2');
    await group.settle();
    await group.reportWarmups(added, 600_000n, 1_000_000n);
    await open('tasks');
    await rows(page, 'Not yet on target')
      .filter({ hasText: '60% · lag 400,000' })
      .getByRole('link')
      .first()
      .click();
    await see(page.getByLabel('Task details'), /because orders-2 joined/);
    await expectAccessible(page, 'tasks');
    await group.reportWarmups(added, 900_000n, 1_000_000n);
    await see(page.getByLabel('Task details'), '90% · lag 100,000');
    await link(page, 'By task').click();
    await expectCount(rows(page, 'Tasks'), 24);
    await link(page, 'Pending').click();
    await expectCount(rows(page, 'Tasks'), 6);
  });

  it('says which hold delays a move', async () => {
    const group = await server.group('orders').grow('orders-1');
    await group.join('orders-2');
    // This starts an epoch in which orders-2 has not been heard.
    await group.join('orders-3');
    await open('tasks');
    const held = /Held.*because orders-2 is to receive a task, but is busy or silent/;
    await expectCount(rows(page, 'Not yet on target').filter({ hasText: held }), 8);
    await expectAccessibleAtBothWidths(page, 'held-tasks');
    await group.settle();
    await expectCount(rows(page, 'Not yet on target'), 0);
  });

  it('starts the history of a task with its last move', async () => {
    await twoMembers();
    await open('tasks');
    await page.evaluate('location.hash += "?task=0_11"');
    const panel = page.getByLabel('Task details');
    await see(panel, /Last move.*took .*moved from orders-1 to orders-2 because orders-2 joined/s);
    await expectAccessible(page, 'task-moves');
    await panel.getByText('All steps').click();
    await panel.getByText('released task').waitFor();
  });

  it('fits a long rebalance of an earlier day, with high epochs, into its card', async () => {
    await twoMembers();
    const wide = { startedAtMs: 0, durationMs: 3_431_000, firstEpoch: 1_006, lastEpoch: 1_014 };
    await page.route(/api\/rebalances/, async (route) => {
      const real = (await (await route.fetch()).json()) as { rebalances: object[] };
      await route.fulfill({ json: { ...real, rebalances: [{ ...real.rebalances[0], ...wide }] } });
    });
    await open('rebalances');
    await see(rows(page, 'Rebalances'), 'Epochs 1006–1014');
    for (const width of [1360, 1280, 1100, 900, 720]) {
      await page.setViewportSize({ width, height: 800 });
      const overflowPx = await page
        .getByRole('region', { name: 'Rebalances', exact: true })
        .evaluate((area) => area.scrollWidth - area.clientWidth);
      expect(overflowPx, `at ${width} px`).to.equal(0);
    }
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  });

  it('leads from a rebalance to its changes and to an earlier assignment', async () => {
    await (await twoMembers()).grow('orders-3');
    await open('rebalances');
    await expectCount(rows(page, 'Rebalances').filter({ hasText: 'Completed' }), 3);
    await expectCount(page.getByLabel('Rebalances over time').getByTitle('joined'), 3);
    await see(rows(page, 'Rebalances').last(), 'no task was running');
    await expectAccessibleAtBothWidths(page, 'rebalances');
    for (const width of [1360, 390]) {
      await page.setViewportSize({ width, height: 800 });
      const overflowPx = await page
        .getByRole('region', { name: 'Rebalances', exact: true })
        .evaluate((area) => area.scrollWidth - area.clientWidth);
      expect(overflowPx, `at ${width} px`).to.equal(0);
    }
    // Selecting a trigger's text does not open the row.
    const trigger = rows(page, 'Rebalances').getByText('orders-2 joined');
    await trigger.dragTo(trigger, {
      sourcePosition: { x: 1, y: 8 },
      targetPosition: { x: 60, y: 8 },
    });
    expect(page.url()).to.match(/rebalances$/);
    await rows(page, 'Rebalances')
      .filter({ hasText: 'orders-2 joined' })
      .getByRole('link', { name: 'Epoch' })
      .click();
    await expectCount(rows(page, 'Changes'), 6);
    await expectCount(rows(page, 'Changes').filter({ hasText: /orders-1.*orders-2/ }), 6);
    await expectAccessible(page, 'epoch-comparison');
    await page.getByLabel('Compare with').selectOption('');
    await expectCount(rows(page, 'Assignment'), 2);
    await expectCount(rows(page, 'Assignment').first().getByRole('link'), 6);
    await expectAccessible(page, 'epoch');
    // A copy of the URL must show the same comparison after the next rebalance.
    await page.getByLabel(/^Epoch/).selectOption('');
    await page.getByLabel('Compare with').selectOption('2');
    await see(page, 'Changes from epoch 2 to epoch 4');
    expect(page.url()).to.match(/[?&]epoch=4/);
  });

  it('highlights the current states and the latest transitions', async () => {
    const group = await twoMembers();
    await open('machines');
    const current = page.locator('.node.current');
    await see(current, 'Stable');
    await expectCount(page.locator('.recent.from_Reconciling.to_Stable'), 1);
    await expectCount(page.locator('.recent.to_Dead'), 0);
    await group.join('orders-3');
    await see(current, 'Reconciling');
    await see(page.getByRole('list', { name: 'Events' }), 'orders-3 joined the group');
    await expectAccessible(page, 'group-machine');
    await link(page, 'Member').click();
    await see(current, 'unreleasedTasks');
    await expectAccessible(page, 'member-machine');
    await link(page, 'Shard').click();
    await see(current, 'active');
    await expectAccessible(page, 'shard-machine');
  });

  it('marks missing topics in the topology, and owners once it runs', async () => {
    const subtopologies = [
      ...COUNT_TOPOLOGY.subtopologies,
      { subtopologyId: '2', sourceTopics: ['refunds'] },
    ];
    const group = server.group('orders', { topology: { epoch: 0, subtopologies } });
    await group.join('orders-1');
    await open('topology');
    await see(page.locator('.node.error'), 'refunds');
    await expectAccessible(page, 'topology');
    await createTopics(server.connection(), { refunds: 2 });
    await group.settle();
    await page.getByRole('link', { name: /orders-1 ?2 tasks/ }).click();
    await see(page.locator('.node.current'), 'Sub-topology 2');
    await expectCount(page.locator('.node.error'), 0);
  });

  it('leads from a subtopology to its own tasks, and finds a task by its whole id', async () => {
    const subtopologies = ['1', '11'].map((subtopologyId) => ({
      subtopologyId,
      sourceTopics: [subtopologyId === '1' ? 'events' : 'orders-by-key-repartition'],
    }));
    await server.group('orders', { topology: { epoch: 0, subtopologies } }).grow('orders-1');
    await open('topology');
    await link(page, '12 stateless tasks').click();
    await expectCount(rows(page, 'Processes').getByRole('link'), 12);
    await page.getByRole('searchbox').fill('1_1');
    await expectCount(rows(page, 'Processes').getByRole('link'), 1);
  });

  it('shows the assignor that the topology selects as the value of its setting', async () => {
    await server.group('orders', { topology: COUNT_TOPOLOGY }).grow('orders-1');
    await open('config?q=assignor.name');
    await see(rows(page, 'Settings'), /^highly_available$/);
    await see(rows(page, 'Settings'), 'Default for this topology');
    await server.configure('orders', 'streams.assignor.name', 'sticky');
    await see(rows(page, 'Settings'), /^sticky$/);
  });

  it('simulates changes and keeps them in the URL', async () => {
    const group = await twoMembers();
    await open('what-if');
    const simulate = page.getByRole('button', { name: 'Simulate' });
    await page.getByLabel('Add instances').fill('1');
    await simulate.click();
    await expectCount(rows(page, 'Moves'), 4);
    await page.reload();
    await expectCount(rows(page, 'Moves'), 4);
    await expectAccessible(page, 'what-if');
    await page.getByLabel('Add instances').fill('0');
    await page.getByLabel('Remove instance').selectOption('process-orders-2');
    await page.getByLabel('Standby replicas').fill('1');
    await page.getByLabel('Assignor').selectOption('balanced');
    const [request] = await Promise.all([page.waitForRequest(/api\/what-if/), simulate.click()]);
    expect(request.postDataJSON()).to.deep.equal({
      addInstances: 0,
      removeProcesses: ['process-orders-2'],
      standbys: 1,
      assignor: 'balanced',
    });
    await expectCount(rows(page, 'Moves'), 6);

    await group.members[1]?.leave();
    await see(page, 'orders-2 has left the group.');
    expect(await page.getByLabel('Remove instance').inputValue()).to.equal('');
    await page.reload();
    await see(page.getByRole('alert'), 'The instance to remove has left the group.');
    const [next] = await Promise.all([page.waitForRequest(/api\/what-if/), simulate.click()]);
    expect(next.postDataJSON()).not.to.have.property('removeProcesses');
    await expectCount(page.getByRole('alert'), 0);

    await open('what-if?assignor=absent');
    await see(page.getByRole('alert'), 'absent');
    await open('what-if?add=101');
    await see(
      page.getByRole('alert'),
      '"Add instances" must be a whole number from 0 to 100, but is "101".',
    );
  });

  it('pages, sorts and searches 1,000 members and 10,000 tasks', async () => {
    await createTopics(server.connection(), { wide: 10_000 });
    const group = server.group('orders', { topics: ['wide', 'late'] });
    // The missing topic delays the assignment until every member has joined.
    for (let batch = 0; batch < 20; batch++) {
      await Promise.all(
        Array.from({ length: 50 }, (_, index) => group.join(`m-${batch * 50 + index}`)),
      );
    }
    await createTopics(server.connection(), { late: 1 });
    await group.settle();
    await open('tasks');
    await see(page, '1–50 of 1,000');
    await link(page, 'By task').click();
    await see(page, '1–50 of 10,000');
    await page.getByRole('button', { name: 'Next' }).click();
    await see(rows(page, 'Tasks').first(), /^0_50$/);
    await page.getByRole('button', { name: 'Task', exact: true }).dblclick();
    await see(rows(page, 'Tasks').first(), '0_9999');
    await page.getByRole('searchbox').fill('m-999');
    await expectCount(rows(page, 'Tasks'), 10);
  });
});
