/** A classic application keeps its standby on both ways of docs/migration.md, without a group config. */

import { join } from 'node:path';
import { expect } from 'chai';
import {
  DirectApplication,
  EXACTLY_ONCE,
  PARTITIONS,
  SLOW_FEED,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { waitFor } from '../../support/wait-for.ts';
import { WAIT } from './rollout.ts';
import { useCluster } from './use-cluster.ts';

const INSTANCES = ['a', 'b'];
const PROPERTIES = { 'num.standby.replicas': 1, 'rack.aware.assignment.tags': 'zone' };
const CLASSIC = { 'group.protocol': 'classic' };

const isRunning = async (app: DirectApplication, name: string) =>
  String((await app.metrics(name, 'stream-metrics'))['state']) === 'RUNNING';

describe('the standby of a classic application, with default settings', function () {
  this.timeout(280_000);
  const cluster = useCluster('4.4.0', '4.4.0');
  let gateway: MeteredGateway;

  before(async () => {
    gateway = await MeteredGateway.open(cluster().folder, ['--upstream', cluster().brokers]);
  });

  after(() => gateway?.close());

  async function groups(...args: readonly string[]): Promise<string> {
    const io = new FakeIo();
    expect(await io.run('groups', ...args), io.errors + io.output).to.equal(0);
    return io.output;
  }

  function start(app: DirectApplication, name: string, config: object = {}): Promise<void> {
    const stateDir = join(cluster().folder, `${app.id}-${name}`);
    return app.start(name, { stateDir, config: { ...config, 'client.tag.zone': name } });
  }

  async function runClassic(id: string, bootstrap: string, properties: object = {}) {
    const config = { ...EXACTLY_ONCE, ...PROPERTIES, ...properties };
    const app = new DirectApplication(id, cluster(), gateway, {
      ...SLOW_FEED,
      shape: 'count',
      config,
    });
    await app.createTopics();
    await app.feed(4);
    const classic = { ...withoutLibrary(bootstrap), ...CLASSIC };
    await Promise.all(INSTANCES.map((name) => start(app, name, classic)));
    for (const name of INSTANCES) await waitFor(`${id}-${name}`, () => isRunning(app, name), WAIT);
    await app.progresses();
    return app;
  }

  async function expectStandby(app: DirectApplication, tags: string): Promise<void> {
    await app.group(
      'a standby for each task',
      ({ state, members }) =>
        state === 'Stable' &&
        members.length === INSTANCES.length &&
        members.flatMap(({ assigned }) => assigned.standby).length === PARTITIONS,
    );
    expect(await groups('config', app.id, '--bootstrap', gateway.bootstrap))
      .to.match(/^streams.num.standby.replicas +1 +application$/m)
      .and.match(new RegExp(`^streams.rack.aware.assignment.tags +${tags}$`, 'm'));
  }

  async function expectDirect(app: DirectApplication): Promise<void> {
    await app.borrows(...INSTANCES);
    await expectStandby(app, 'zone +application');
    await app.progresses();
    await app.expectExactOutput();
    expect(app.events('uncaught')).to.deep.equal([]);
    await app.stop();
  }

  async function fullStop(): Promise<void> {
    const app = await runClassic('stop', cluster().brokers, { 'session.timeout.ms': 10_000 });
    await Promise.all(INSTANCES.map((name) => app.close(name)));
    await Promise.all(INSTANCES.map((name) => start(app, name)));
    await expectDirect(app);
  }

  async function rollingRestarts(): Promise<void> {
    const app = await runClassic('rolling', gateway.bootstrap);
    expect(await groups('migration', app.id, '--admin', gateway.admin)).not.to.include(
      'which the migration removes',
    );
    const throughGateway = { ...withoutLibrary(gateway.bootstrap), 'group.protocol': 'streams' };
    for (const isDirect of [false, true]) {
      for (const name of INSTANCES) {
        await app.close(name);
        await start(app, name, isDirect ? {} : throughGateway);
        await waitFor(`${app.id}-${name}`, () => isRunning(app, name), WAIT);
        await expectStandby(app, isDirect ? 'zone +application' : '- +default');
      }
    }
    await expectDirect(app);
  }

  it('is kept through a full stop, and through rolling restarts into direct mode', async () => {
    await Promise.all([fullStop(), rollingRestarts()]);
    const warnings = cluster().client.log.filter((line) => line.includes('has no effect'));
    expect(warnings).to.have.length(INSTANCES.length);
    for (const warning of warnings)
      expect(warning).to.include('groups config stop --set streams.takeover.timeout.ms=10000');
  });
});
