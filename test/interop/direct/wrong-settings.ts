/** Tests of applications with a wrong address, or with a timeout that leaves no room for an outage. */

import { expect } from 'chai';
import type { OverviewResponse } from '../../../src/admin/api/types.ts';
import {
  type Cluster,
  type Coordinator,
  DirectApplication,
  EXACTLY_ONCE,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';

/** Runs `test` with an application whose instance `a` has started. */
async function withApplication(
  app: DirectApplication,
  test: (app: DirectApplication, warns: (text: string) => Promise<unknown>) => Promise<void>,
): Promise<void> {
  const { client } = app.cluster;
  const logLength = client.log.length;
  const warns = (text: string) =>
    client.waitFor(`a warning with "${text}"`, () =>
      client.log
        .slice(logLength)
        .some((line) => /WARN io\.headgate/.test(line) && line.includes(text)),
    );
  await app.createTopics();
  await app.start('a');
  try {
    await test(app, warns);
  } finally {
    await app.stop();
  }
}

/** An identity arrives with the first assignment at the latest, so the metric is final by then. */
async function expectNoDirectCommits(app: DirectApplication, { meter }: MeteredGateway) {
  await app.metricBecomes('a', 'headgate-available', 1);
  await meter.nextHeartbeat(`${app.id}-a`);
  expect(await app.metrics('a')).to.include({ 'direct-commits-available': 0 });
  expect(app.events('uncaught')).to.deep.equal([]);
}

/** The thread stops before it joins. `brokers` is the application's `bootstrap.servers`. */
export async function rejectsBroker(id: string, cluster: Cluster, brokers = cluster.brokers) {
  const broker: Coordinator = { bootstrap: cluster.brokers, admin: '' };
  const options = { config: { 'bootstrap.servers': brokers } };
  await withApplication(new DirectApplication(id, cluster, broker, options), async (app) => {
    const death = await cluster.client.waitFor(
      'the thread to stop',
      () => app.events('uncaught')[0],
    );
    expect(JSON.stringify(death))
      .to.contain('is not Headgate')
      .and.contain('headgate.bootstrap.servers');
    expect(await cluster.client.call('groups', {})).not.to.have.property(id);
  });
}

/** Defines tests that run one at a time, so that each warning belongs to its test. */
export function defineWrongSettings(clusterOf: () => Cluster): void {
  const gateways: MeteredGateway[] = [];
  const open = async (...flags: readonly string[]) => {
    const gateway = await MeteredGateway.open(clusterOf().folder, flags);
    gateways.push(gateway);
    return gateway;
  };
  let shared: Promise<MeteredGateway> | undefined;
  const sharedGateway = () => (shared ??= open('--upstream', clusterOf().brokers));
  after(() => Promise.all(gateways.map((gateway) => gateway.close())));

  it('stops a thread before it joins if both addresses lead to a broker', () =>
    rejectsBroker('two-brokers', clusterOf()));

  it('stops a thread before it joins if the addresses are swapped', async () =>
    rejectsBroker('swapped', clusterOf(), (await sharedGateway()).bootstrap));

  it('runs, warns and reports no direct commits if both addresses lead to Headgate', async () => {
    const gateway = await sharedGateway();
    const options = { config: { 'bootstrap.servers': gateway.bootstrap } };
    const application = new DirectApplication('two-gateways', clusterOf(), gateway, options);
    await withApplication(application, async (app, warns) => {
      await app.feed(4);
      await app.progresses();
      await expectNoDirectCommits(app, gateway);
      await warns('bootstrap.servers leads to Headgate');
      const url = `http://${gateway.admin}/api/group?group=${app.id}`;
      await waitForResponse('the finding', url, ({ diagnosis }: OverviewResponse) =>
        diagnosis.findings.some(({ kind }) => kind === 'directThroughGateway'),
      );
    });
  });

  it('warns and reports no direct commits if Headgate is standalone', async () => {
    const gateway = await open();
    await withApplication(
      new DirectApplication('standalone', clusterOf(), gateway, {}),
      async (app, warns) => {
        await warns('is standalone');
        await expectNoDirectCommits(app, gateway);
      },
    );
  });

  it('warns about a max.block.ms that limits a wait to less than 10 s', async () => {
    const options = { config: { ...EXACTLY_ONCE, 'max.block.ms': 5_000 } };
    const application = new DirectApplication(
      'impatient',
      clusterOf(),
      await sharedGateway(),
      options,
    );
    await withApplication(application, async (app, warns) => {
      await warns('max.block.ms');
      await app.borrows('a');
    });
  });
}
