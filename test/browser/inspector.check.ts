import { expect } from 'chai';
import type { Locator, Page } from 'playwright-core';
import type { MachinesResponse } from '../../src/admin/api/types.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { waitFor } from '../support/wait-for.ts';
import {
  expectAccessible,
  expectAccessibleAtBothWidths,
  expectCount,
  expectInView,
  link,
  rows,
  see,
  smallestFontPx,
  withPage,
} from './browser.ts';
import { withServer } from './console-server.ts';

describe('state machine inspector', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  const server = withServer();
  const open = (view: string) => page.goto(server.url(`/#/groups/orders/${view}`));
  const events = () => page.getByRole('list', { name: 'Events' }).getByRole('button');
  const selected = () => events().and(page.locator('[aria-current=true]'));
  const moment = () => page.getByLabel('Selected moment');
  const waits = () => page.getByRole('region', { name: 'Waits' });
  const current = () => page.locator('.node.current');
  const transitions = () => page.getByRole('list', { name: 'Transitions' }).getByRole('listitem');
  const expectRow = (text: RegExp) => expectCount(transitions().filter({ hasText: text }), 1);
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  // A chart is drawn again when the window changes, and has no box in between.
  const visibleBox = (locator: Locator) =>
    waitFor(`${locator} to be visible`, async () => (await locator.boundingBox()) ?? undefined);
  const boxOf = (selector: string) => visibleBox(page.locator(selector));

  /** Expects a step to begin with this sentence, and its waits and its event to be in view. */
  async function expectWait(sentence: string): Promise<void> {
    await see(waits().locator('.cause'), sentence);
    await expectInView(page, '.waits p');
    await expectInView(page, '.events [aria-current=true]');
  }

  /** Presses a key until the focus leaves the replay, and expects each control to be in view. */
  async function expectFocusInView(key: 'Tab' | 'Shift+Tab'): Promise<void> {
    // An arrow or a scrolling area can be larger than the window, so only a label or nothing is checked.
    const findShown = `(({ activeElement: focused }) =>
      focused.matches('body, .tabs a') ? null
      : focused.matches('.edge') ? ':focus > text'
      : focused.matches('.scroll') ? '' : ':focus')(document)`;
    for (let presses = 0; ; presses++) {
      await page.keyboard.press(key);
      const shown = await page.evaluate<string | null>(findShown);
      if (shown === null) return void expect(presses).to.be.above(20);
      if (shown !== '') await expectInView(page, shown);
    }
  }

  /** Waits until the chart's area shows the whole of each part, including an arrow's label. */
  async function expectFitted(parts: readonly string[]): Promise<void> {
    const isFitted = `(() => {
      const area = document.querySelector('.scroll:has(> .diagram)')?.getBoundingClientRect();
      return ${JSON.stringify(parts)}.every((part) => {
        const box = document.querySelector(part)?.getBoundingClientRect();
        return box && box.left >= area.left && box.right <= area.right &&
          box.top >= area.top && box.bottom <= area.bottom;
      });
    })()`;
    await waitFor(`${parts} in view`, async () => (await page.evaluate(isFitted)) || undefined);
  }

  it('steps through a past rebalance, and keeps the selection during live updates', async () => {
    const group = await server.group('orders').grow('orders-1', 'orders-2', 'orders-3');
    await open('rebalances');
    await rows(page, 'Rebalances')
      .filter({ hasText: 'orders-2 joined' })
      .getByRole('link', { name: 'Inspect' })
      .press('Enter');
    await see(selected(), 'orders-2 joined');
    await expectCount(events().filter({ hasText: 'orders-3' }), 0);
    await see(current(), 'Assigning');
    await expectCount(page.locator('.recent.from_Stable.to_Assigning'), 1);
    await expectCount(page.locator('.recent'), 1);
    await selected().press('ArrowDown');
    await see(current(), 'Reconciling');
    await page.keyboard.press('k');
    await see(current(), 'Assigning');
    await events().filter({ hasText: 'orders-1 released 6 tasks' }).click();
    await expectCount(moment().getByTitle('Released'), 6);
    await expectCount(moment().getByTitle('Held'), 6);
    await see(page, 'group epoch 3 · assignment epoch 3');
    await expectAccessible(page, 'inspector');
    for (const selector of ['.diagram', '.events', '.transitions > li'])
      await expectInView(page, selector);

    await page.getByLabel('Rebalance', { exact: true }).selectOption('');
    await events().filter({ hasText: 'orders-1 released 6 tasks' }).click();
    await expectCount(page.locator('[aria-busy]'), 0);
    const before = [await selected().boundingBox(), await moment().textContent()];
    await group.grow('orders-4');
    await expectCount(events().filter({ hasText: 'orders-4 joined' }), 1);
    expect([await selected().boundingBox(), await moment().textContent()]).to.deep.equal(before);
    await page.reload();
    await see(selected(), 'orders-1 released 6 tasks');
    await page.setViewportSize({ width: 1280, height: 800 });
    await expectWait('Waiting for the next heartbeat of orders-2 to deliver the assignment.');
    await page.keyboard.press('Escape');
    await see(current(), 'Stable');
  });

  for (const viewport of [
    { width: 1360, height: 860 },
    { width: 390, height: 844 },
  ]) {
    it(`shows the event, guard and actions of a rebalance at ${viewport.width} px`, async () => {
      await server.group('orders').grow('orders-1', 'orders-2', 'orders-3');
      await page.setViewportSize(viewport);
      await open('rebalances');
      await rows(page, 'Rebalances').getByText('orders-2 joined').click();
      await expectRow(/Stable → Assigning.*RECORD_APPLIED.*targetIsBehind after hasNoMembers and/);
      await expectRow(
        /memberCount > 0, topologyReady = true, assignmentEpoch = 2, groupEpoch = 3$/,
      );
      await expectRow(/orders-2 → stable.*No event/);
      await expectWait('Waiting for the next target assignment.');
      await expectFitted(['.recent > text']);
      await page.keyboard.press('j');
      await see(selected(), /· \+[\d.]+ m?s ·/);
      await expectRow(/Assigning → Reconciling.*membersAreReconciling/);
      await events().filter({ hasText: 'orders-1 was asked to revoke' }).click();
      await expectRow(/orders-1 stable → unrevokedTasks.*HEARTBEAT.*mustRevoke.*revokeTasks/);
      await expectRow(/mustRevoke = true$/);
      await expectWait('Waiting for orders-1 to revoke 6 tasks.');
      await expectAccessible(page, `inspector-event-${viewport.width}`, ['light']);
      expect(await page.evaluate('document.documentElement.scrollWidth')).to.equal(viewport.width);
      expect(await smallestFontPx(page, '.edge > text')).to.be.at.least(11.9);

      await link(page, 'Member').click();
      const arrow = button('unrevokedTasks to removed: rebalance timeout expired');
      await arrow.press('Enter');
      await expectRow(/REBALANCE_TIMEOUT.*timerIsCurrent.*removeMember/);
      await expectCount(transitions(), 1);
      await expectCount(arrow.and(page.locator('[aria-pressed=true]')), 1);
      await expectAccessible(page, `inspector-arrow-${viewport.width}`, ['dark']);
      await page
        .getByRole('button', { name: /^stable, .* to removed/ })
        .locator('text')
        .first()
        .click();
      await expectRow(
        /stable, unrevokedTasks, unreleasedTasks, unknown → removed.*SESSION_EXPIRED/,
      );
      for (const event of [/DISCONNECTED/, /SILENT/, /REPLACED/]) await expectRow(event);
      await expectCount(transitions(), 6);
      await button('Transitions from unrevokedTasks (Revoking)').press('Space');
      await expectRow(/unrevokedTasks → unrevokedTasks.*LOADED/);
      await page.keyboard.press('j');
      await expectCount(page.locator('[aria-pressed=true]'), 0);
      await expectRow(/group .*RECORD_APPLIED/);
      await page.keyboard.press('Escape');
      await expectCount(transitions(), 0);
      await see(current(), 'stable');
      await page.keyboard.press('j');
      await see(selected(), 'orders-2 joined');
    });
  }

  it('hides no focused control, wait or transition at any width', async () => {
    const name = 'fraud-detection-scoring-service-7d4e4b1a-9c55-0e8f6a2d1b77';
    await server.group('orders').grow(`${name}-1`, `${name}-2`);
    const waits = [1, 2, 3].map((number) => `Waiting for ${name}-${number} to revoke 6 tasks.`);
    await page.route(/api\/machine-events/, async (route) => {
      await route.fulfill({ json: { ...(await (await route.fetch()).json()), waits } });
    });
    for (const viewport of [
      { width: 375, height: 667 },
      { width: 800, height: 600 },
      { width: 1280, height: 800 },
    ]) {
      await page.setViewportSize(viewport);
      await open('rebalances');
      await rows(page, 'Rebalances').getByText(`${name}-2 joined`).click();
      await see(selected(), `${name}-2 joined`);
      const before = await button('Next event').boundingBox();
      await button('Next event').click();
      await expectRow(/Assigning → Reconciling/);
      expect(await button('Next event').boundingBox()).to.deep.equal(before);
      await expectWait(waits[0] ?? '');
      await link(page, 'Configuration').focus();
      await expectFocusInView('Tab');
      await page.locator('main a, main [tabindex="0"]').last().focus();
      await expectFocusInView('Shift+Tab');
    }
    await page.unrouteAll({ behavior: 'wait' });
    // Without a link that scrolls, the end of the chart is at the end of the window.
    await open('machines');
    await page.evaluate('scrollTo(0, 0)');
    await expectCount(selected(), 0);
    await page.keyboard.press('k');
    await expectRow(/Reconciling → Stable/);
    for (const part of ['.recent > text', '.node.current']) await expectInView(page, part);
  });

  it('shows each selected arrow and state readably on a phone, also after it is turned', async () => {
    await server.group('orders').grow('orders-1');
    const response = await fetch(server.url('/../api/machines?group=orders'));
    const { machines } = (await response.json()) as MachinesResponse;
    const pressed = '[aria-pressed=true]';
    await page.setViewportSize({ width: 844, height: 390 });
    await open('machines?part=group.Empty');
    await expectCount(page.locator(pressed), 1);
    await page.setViewportSize({ width: 390, height: 844 });
    await expectFitted([`[data-name=Empty]${pressed}`]);
    expect(machines).to.have.length(5);
    for (const { name, definition } of machines) {
      for (const arrow of new Set(definition.flatMap(({ arrow }) => arrow ?? []))) {
        await open(`machines?machine=${name}&part=${name}.${arrow}`);
        await expectFitted([`.${arrow}${pressed} > text`]);
        expect(await smallestFontPx(page, '.edge > text'), arrow).to.be.at.least(11.9);
      }
    }
  });

  it('keeps the text of every chart readable between a phone and a desktop', async () => {
    await server.group('orders').grow('orders-1');
    for (const name of ['group', 'member', 'handover', 'shard', 'migration']) {
      await open(`machines?machine=${name}`);
      await expectCount(page.locator('.segments [aria-current=true]').getByText(name), 1);
      for (const width of [720, 900, 1100]) {
        await page.setViewportSize({ width, height: 800 });
        await waitFor(
          `readable text of ${name} at ${width} px`,
          async () => (await smallestFontPx(page, '.edge > text')) >= 11.9 || undefined,
        );
        await expectFitted(['.node.current']);
        expect(await page.evaluate('document.documentElement.scrollWidth')).to.equal(width);
      }
    }
    await button('Fit').click();
    await expectFitted(['.diagram']);
  });

  it('plays the events of one member, and stops at the last', async () => {
    const group = await server.group('orders').grow('orders-1');
    await group.join('orders-2');
    await group.members[0]?.heartbeat();
    await group.members[1]?.heartbeat();
    await open('machines?machine=member');
    await expectCount(current(), 2);
    await page.getByLabel('Member', { exact: true }).selectOption('orders-1');
    await expectCount(current(), 1);
    await see(current(), '(Revoking)');
    await see(page, 'Revoking (unrevokedTasks): orders-1');
    await group.settle();
    await group.members[0]?.leave();
    await page.getByLabel('Only changes of the member state').check();
    await expectCount(events(), 4);
    // The checkbox has the focus.
    await page.keyboard.press('j');
    await see(selected(), 'orders-1 joined');
    await page.keyboard.press('Escape');
    await expectCount(selected(), 0);
    await button('Play').click();
    for (const state of ['stable', 'unrevokedTasks', 'stable', 'removed'])
      await see(current(), state);
    await button('Play').waitFor();
    await see(selected(), 'orders-1 left the group');
    await expectCount(page.locator('.recent.to_removed'), 1);
    await button('Previous event').click();
    await expectCount(page.locator('.recent.from_unrevokedTasks.to_stable'), 1);
    await expectAccessible(page, 'inspector-member');
    await link(page, 'Shard').click();
    await events().first().click();
    await see(current(), 'loading');
    await expectRow(/initial → loading.*LOAD/);
  });

  it('shows the handover machine with its guards, and without a history', async () => {
    await server.group('orders').grow('orders-1');
    await open('machines');
    await events().first().click();
    await link(page, 'Handover').click();
    await see(page, 'Headgate keeps no history of this machine');
    await expectCount(page.locator('.inspector, .recent'), 0);
    await see(current(), 'running');
    await see(page, 'running: 12 tasks');
    await page.setViewportSize({ width: 390, height: 800 });
    await waitFor(
      'a readable state',
      async () => (await boxOf('[data-name=running]')).height > 40 || undefined,
    );
    await page.getByRole('button', { name: 'Transitions from granted' }).click();
    await expectRow(/granted → granted.*HOLDER_HEARTBEAT.*GuardreceiverSilent/);
    await expectAccessibleAtBothWidths(page, 'inspector-handover');
  });

  it('says what the journal lacks', async () => {
    await server.group('orders').grow('orders-1');
    await page.route(/api\/machine-events/, async (route) => {
      const json = await (await route.fetch()).json();
      await route.fulfill({ json: { ...json, incompleteUntilMs: 1, earlierReleaseUntilMs: 2 } });
    });
    await open('machines?event=999999');
    await see(page.getByRole('alert'), 'The history does not have this event');
    await see(waits(), 'The waits are unknown');
    await see(page, /entries were pruned.*An earlier release wrote/);
    await expectCount(current(), 0);
    await expectAccessible(page, 'inspector-pruned');
    await page.unrouteAll({ behavior: 'wait' });
    await open('machines?event=x');
    await see(page.getByRole('alert'), 'Invalid event "x"');
  });

  it('says that a link names something unknown, and offers the live view', async () => {
    await server.group('orders').grow('orders-1');
    for (const [view, text] of [
      ['machines?event=999999', 'does not have this event'],
      ['machines?event=x', 'Invalid event "x"'],
      ['machines?machine=shard&transition=1', 'does not have this event'],
      ['machines?rebalance=1&event=first', 'No matching event is recorded'],
      ['epochs?epoch=99', 'Cannot find epoch 99'],
      ['epochs?from=x', 'Invalid epoch "x"'],
      ['epochs?from=2&epoch=99', 'Cannot find epoch 99'],
    ] as const) {
      await open(view);
      await see(page, text);
      await link(page, 'Show the live view').click();
      await (view.startsWith('epochs') ? rows(page, 'Assignment') : events()).first().waitFor();
      await expectCount(page.getByRole('alert'), 0);
    }
  });

  it('fits a phone, and shows member names as text', async () => {
    const markup = `<img src=x onerror="alert(1)">'/?#&%2F`;
    await server.group('orders').grow('x'.repeat(1_000), `${markup}\n\u202e`);
    await page.setViewportSize({ width: 390, height: 844 });
    await page.goto(server.url());
    const badge = await boxOf('.group-name > .badge');
    expect(badge.x + badge.width).to.be.below(390);
    await expectAccessible(page, 'groups-phone');
    await open('machines?machine=member');
    for (const [index, id] of [`${markup}\n\u202e`, 'x'.repeat(1_000)].entries()) {
      await page.getByLabel('Member', { exact: true }).selectOption({ value: id });
      await expectCount(page.locator('[aria-busy]'), 0);
      await events().last().click();
      await see(moment(), index === 0 ? `${markup}\\u000a\\u202e` : id);
      await expectAccessible(page, `inspector-phone-${index}`);
      expect(await page.locator('main').textContent()).to.not.contain('\u202e');
      expect(await page.evaluate('document.documentElement.scrollWidth')).to.equal(390);
    }
    await expectCount(page.locator('main img'), 0);
    const state = await boxOf('.node.current');
    expect(state.height).to.be.above(30);
    expect([state.x > 0, state.x + state.width < 390]).to.deep.equal([true, true]);
    const tab = await boxOf('.tabs > :last-child');
    expect(tab.x + tab.width).to.be.at.most(390);
  });

  it('pages through the events of 96 members with 576 tasks', async () => {
    await createTopics(server.connection(), { wide: 576 });
    const group = await server.group('orders', { topics: ['wide'] }).grow('m-0');
    await Promise.all(Array.from({ length: 95 }, (_, index) => group.join(`m-${index + 1}`)));
    // Every new member waits for tasks before m-0 releases them, which makes over 200 events.
    const heartbeats = () =>
      Promise.all(group.members.slice(1).map((member) => member.heartbeat()));
    await waitFor('the last target assignment', async () => {
      await heartbeats();
      const { groups } = await server
        .connection()
        .request('ListGroups', { statesFilter: ['Reconciling'] });
      return groups[0];
    });
    await heartbeats();
    await group.settle();
    await open('machines?machine=member');
    await expectCount(events(), 200);
    expect((await boxOf('.events')).height).to.be.above(350);
    await page.getByRole('button', { name: /earlier events?$/ }).click();
    await expectCount(selected(), 1);
    await page.getByLabel('Member', { exact: true }).selectOption('m-0');
    await events().filter({ hasText: 'm-0 released' }).first().click();
    await page.getByLabel('Member', { exact: true }).selectOption('');
    await see(moment(), '564 more');
    await see(page, /Waiting for tasks \(unreleasedTasks\): \d+ members/);
    await expectAccessible(page, 'inspector-large');
  });
});
