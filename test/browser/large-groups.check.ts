import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { describeTopology, type Pipeline } from '../../src/cli/demo/descriptions.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { waitFor } from '../support/wait-for.ts';
import {
  expectAccessible,
  expectAccessibleAtBothWidths,
  expectCount,
  link,
  rows,
  see,
  smallestFontPx,
  withPage,
} from './browser.ts';
import { withServer } from './console-server.ts';

const TOPICS = Array.from({ length: 12 }, (_, index) => `payments-region-${index}`);
const TOPOLOGY = {
  epoch: 0,
  subtopologies: TOPICS.map((topic, index) => ({
    subtopologyId: `${index}`,
    sourceTopics: [topic],
  })),
};

describe('console with 12 subtopologies', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  const server = withServer();
  const open = (view: string) => page.goto(server.url(`/#/groups/orders/${view}`));
  beforeEach(() =>
    createTopics(server.connection(), Object.fromEntries(TOPICS.map((topic) => [topic, 48]))),
  );

  it('counts 576 tasks by process, marks a silent process and lists the settings', async () => {
    const group = server.group('orders', { topology: TOPOLOGY });
    for (let index = 1; index <= 12; index++) await group.join(`orders-${index}`);
    await group.settle();
    await open('tasks');
    await expectCount(rows(page, 'Processes').filter({ hasText: '48 active' }), 12);
    await expectCount(page.getByText('No heartbeat'), 0);
    await server.configure('orders', 'streams.heartbeat.interval.ms', '500');
    const silent = rows(page, 'Processes').filter({ hasText: 'No heartbeat' });
    const expectSilent = (count: number) =>
      waitFor(`${count} silent processes`, async () => {
        await Promise.all(group.members.slice(count).map((member) => member.heartbeat()));
        return (await silent.count()) === count || undefined;
      });
    await expectSilent(1);
    await page.getByRole('button', { name: 'Pause' }).click();
    await see(silent, /orders-1$/);
    await expectAccessibleAtBothWidths(page, 'large-tasks');
    await page.getByRole('button', { name: 'Resume' }).click();
    await expectSilent(0);

    await link(page, 'Configuration').click();
    const setting = (name: string) => rows(page, 'Settings').filter({ hasText: name });
    await see(setting('streams.heartbeat.interval.ms'), /^Group$/);
    await see(setting('streams.session.timeout.ms'), /^Broker$/);
    await see(setting('streams.num.standby.replicas'), /^Default$/);
    await server.configure('orders', 'streams.num.standby.replicas', '2');
    await see(setting('streams.num.standby.replicas'), /^2$/);
    await expectAccessibleAtBothWidths(page, 'config');
  });

  it('finds and enlarges nodes, and compares topology versions', async () => {
    const group = await server.group('orders', { topology: TOPOLOGY }).grow('orders-1');
    const describeWith = (store: string) =>
      describeTopology(
        server.connection(),
        { groupId: 'orders', memberId: 'orders-1' },
        TOPICS.map(
          (from, index): Pipeline => ({
            from,
            processors: {
              [`validate-${index}`]: [],
              [`sum-${index}`]: [`${index === 9 ? store : 'totals'}-${index}`],
            },
            to: 'events',
          }),
        ),
      );
    await describeWith('totals');
    await group.settle();
    await describeWith('<b>sums');
    await open('topology');
    await expectCount(rows(page, 'Topology versions'), 2);
    await see(page.getByLabel('Topology changes'), 'Added store <b>sums-9');
    await see(page.getByLabel('Topology changes'), 'stores: totals-9 → <b>sums-9');
    expect(await smallestFontPx(page, '.node > text')).to.be.at.least(11.9);
    await expectAccessible(page, 'topology-wide', ['light']);
    await page.getByRole('button', { name: 'Fit' }).click();

    const focused = page.locator('.match.focused');
    const expectReadable = (text: string) =>
      waitFor(`${text} to be readable`, async () => {
        const label = await focused.locator('text', { hasText: text }).boundingBox();
        const area = await page.getByRole('region', { name: 'Topology graph' }).boundingBox();
        if (!label || !area) return undefined;
        const isInside =
          label.x >= area.x &&
          label.x + label.width <= area.x + area.width &&
          label.y >= area.y &&
          label.y + label.height <= area.y + area.height;
        return (isInside && label.height >= 10) || undefined;
      });
    await page.getByRole('searchbox').fill('Validate-1');
    await see(page, 'Match 1 of 3');
    await page.getByRole('button', { name: 'Previous' }).click();
    await expectReadable('validate-11');
    await page.reload();
    await expectReadable('validate-11');
    await expectAccessibleAtBothWidths(page, 'topology-search');
    await expectReadable('validate-11');
    await page.setViewportSize({ width: 390, height: 800 });
    await link(page, 'Sub-topology 7').click();
    await expectReadable('Sub-topology 7');
    await page.getByRole('searchbox').fill('absent');
    await see(page, 'No match');
    expect(await focused.count()).to.equal(0);
  });
});
