import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { Deployment, PARTITIONS } from '../support/kafka/deployment.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { type RealBroker, startKafka } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { expectAccessible, expectCount, link, rows, see, withPage } from './browser.ts';

const CONSOLE_URL = /http:\/\/[\d.:]+\/console\//;

describe('console with a real application and default settings', function () {
  this.timeout(300_000);
  let page: Page;
  let folder: string | undefined;
  let kafka: RealBroker | undefined;
  let app: Deployment;
  let consoleUrl: string;

  before(async function () {
    requireKafka(this);
    folder = mkdtempSync(join(tmpdir(), 'headgate-console-'));
    kafka = await startKafka(KAFKA_VERSION);
    const server = HeadgateProcess.serveWithDefaults(
      folder,
      '--upstream',
      kafka.address,
      '--admin-port',
      '0',
    );
    app = new Deployment(formatHostPort(await server.ready()), 'orders');
    consoleUrl = CONSOLE_URL.exec(await server.waitForLine(server.err, CONSOLE_URL))?.[0] ?? '';
    await app.createTopics('counts');
    await app.produce(10);
  });

  withPage((opened) => {
    page = opened;
    page.setDefaultTimeout(90_000);
  });

  after(async () => {
    await app?.destroy();
    await HeadgateProcess.killAll('SIGTERM');
    await kafka?.stop();
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });

  it('explains a scale-out and a kill without a reload', async () => {
    const memberNames = () => rows(page, 'Members').locator('td:first-child a').allTextContents();
    app.start('a', 'count', 'counts');
    await page.goto(consoleUrl);
    await link(page, 'orders').click();
    await app.balanced(2 * PARTITIONS);
    await expectCount(rows(page, 'Members'), 1);
    const [survivor] = await memberNames();

    const added = app.start('b', 'count', 'counts');
    await app.balanced(2 * PARTITIONS);
    await expectCount(rows(page, 'Members'), 2);
    const victim = (await memberNames()).find((name) => name !== survivor) ?? '';
    expect(victim).to.match(/^orders-/);
    const [task = ''] =
      added.lines.findLast(({ event }) => event === 'tasks')?.threads?.[0]?.active ?? [];
    await link(page, 'Rebalances').click();
    await see(rows(page, 'Rebalances').filter({ hasText: `${victim} joined` }), 'Completed');

    await added.kill();
    await link(page, 'Overview').click();
    await see(rows(page, 'Members').filter({ hasText: victim }), 'Disconnected');
    await link(page, 'Topology').click();
    await see(
      page.getByLabel('Diagnosis'),
      new RegExp(
        `${victim.replace(/-t1$/, '')} has closed its connections.*until its session ends`,
      ),
    );
    await expectAccessible(page, 'application-topology');
    await link(page, 'Tasks').click();
    await link(page, task).click();
    const cause = `${victim} missed its session timeout`;
    await see(
      page.getByLabel('Task details'),
      `moved from ${victim} to ${survivor} because ${cause}`,
    );
    await link(page, 'Rebalances').click();
    await see(rows(page, 'Rebalances').first(), cause);
    await link(rows(page, 'Rebalances').first(), 'Timeline').click();
    await see(page.getByLabel('Pauses'), cause.replace('-t1 ', ' '));
    await page
      .getByRole('button', { name: new RegExp(`^${task}: Paused for about [45]\\d s`) })
      .click();
    await see(page.getByLabel('Selected part'), `to ${survivor} because ${cause}`);
    await link(page, 'Groups').click();
    await rows(page, 'Groups')
      .getByRole('link', { name: /^[\d,]+$/ })
      .click();
    await expectCount(rows(page, 'Lag by task'), 2 * PARTITIONS);
    await link(rows(page, 'Lag by task'), task).click();
    await see(page.getByRole('slider'), /^[\d,]+ records? at/);
    await link(page, 'Task details').click();
    await see(page.getByLabel('Task lag'), /end [\d,]+ · lag/);
  });
});
