import { expect } from 'chai';
import type { GroupListResponse } from '../../src/admin/api/types.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeIo } from '../support/fake-io.ts';
import {
  FakeDeployment,
  joinMember,
  type TestInstance,
} from '../support/gateway/fake-deployment.ts';
import { waitFor } from '../support/wait-for.ts';

describe('the groups commands while no broker is reachable', function () {
  this.timeout(60_000);
  let deployment: FakeDeployment;
  let instance: TestInstance;
  const io = Object.assign(new FakeIo(), { after: systemClock.after });
  const run = (command: string) =>
    io.run('groups', ...command.split(' '), `--admin=${instance.adminUrl}`);

  before(async () => {
    deployment = await FakeDeployment.open({
      store: 'memory',
      'group.streams.min.heartbeat.interval.ms': '500',
      'group.streams.heartbeat.interval.ms': '500',
    });
    instance = await deployment.start();
  });
  after(() => deployment.close());

  it('name the brokers first, and stop blaming a silent member', async () => {
    await joinMember(await deployment.connect(instance.address), 'orders');
    await waitFor(
      'the silence',
      async () => (await run('members orders')) === 0 && / silent /.test(io.output),
    );
    await run('members orders --json');
    expect(JSON.parse(io.output)[0]).to.include({ state: 'stable', absence: 'silent' });

    await Promise.all(deployment.cluster.brokers.map((broker) => broker.stop()));
    await waitFor(
      'the outage',
      async () => (await instance.get<GroupListResponse>('/api/groups')).brokersUnreachable,
    );
    expect(await run('list')).to.equal(0);
    expect(io.errors).to.match(/^No broker is reachable from Headgate\. Showing only .*\n$/);
    expect(io.output).to.match(/\norders .*: no broker is reachable/);
    expect(await run('describe orders')).to.equal(0);
    expect(io.output).to.contain('\nDegraded: no broker is reachable');
    expect(await run('why orders')).to.equal(0);
    expect(io.output).to.match(/^Degraded: no broker is reachable/);
    expect(await run('members orders')).to.equal(0);
    expect(io.output).to.contain(' stable ');
    expect(await instance.get('/api/tasks?group=orders')).not.to.have.property('silent');
  });
});
