import { once } from 'node:events';
import { connect } from 'node:net';
import { expect } from 'chai';
import type { JournalResponse } from '../../src/admin/views.ts';
import type { Timeline } from '../../src/history/timeline/types.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../support/ha/instance-set.ts';
import { expectRestartsOnTimeline } from '../support/ha/restart-series.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import { LAST_RELEASE, skipWithoutRelease } from '../support/released-build.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { createStatefulTopics } from './running-drain.ts';

const [FIRST] = INSTANCE_HOSTS;
const SETTINGS = {
  'offsets.topic.num.partitions': 2,
  'ha.heartbeat.interval.ms': 100,
  'ha.session.timeout.ms': 6_000,
  'group.streams.initial.rebalance.delay.ms': 0,
  'group.streams.assignment.interval.ms': 0,
};

describe('the journal of a group whose coordinator is restarted', function () {
  this.timeout(180_000);
  const group = new ScriptedGroup({ port: 0, adminPort: 0 }, 'orders', 100);
  let cluster: FakeCluster;
  let instances: InstanceSet;

  async function connectToAny(): Promise<WireClient> {
    const socket = connect(instances.bootstrapAddresses[0] ?? expect.fail('No instance runs'));
    await once(socket, 'connect');
    return new WireClient(socket);
  }

  before(async () => {
    cluster = await FakeCluster.open(systemClock);
    createStatefulTopics(cluster);
    const flags = Object.entries(SETTINGS).map((entry) => `--set=${entry.join('=')}`);
    instances = await InstanceSet.create({
      flags: [`--upstream=127.0.0.1:${cluster.broker(1).port}`, ...flags],
      hasBalancer: false,
    });
    await instances.start(FIRST);
    await group.sharing(...['a', 'b'].map((id) => group.streams(id, { connect: connectToAny })));
  });

  after(async () => {
    group.kill();
    await instances?.destroy();
    await cluster?.stop();
  });

  it('keeps a SIGTERM, a kill and a failover for the timeline', () =>
    expectRestartsOnTimeline(instances, { groupId: 'orders', sinceMs: Date.now(), downtimeMs: 0 }));

  it(`is still read by ${LAST_RELEASE}`, async function () {
    skipWithoutRelease(this);
    for (const host of instances.hosts) await instances.stop(host, 'SIGTERM');
    await instances.startReleased(FIRST);
    await instances.settled();
    const { entries } = await instances.get<JournalResponse>('/groups/orders/journal');
    expect(entries.map(({ cause }) => cause)).to.include.members([
      'coordinator loaded',
      'members heard',
    ]);
    const { rows } = await instances.get<Timeline>('/api/timeline?group=orders');
    expect(rows).not.to.be.empty;
    for (const route of ['rebalances', 'machine-events'])
      await instances.get(`/api/${route}?group=orders`);
  });
});
