import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { joinMember } from '../support/gateway/fake-deployment.ts';
import { type InProcessServer, startInProcess } from '../support/server/in-process-server.ts';
import { waitFor } from '../support/wait-for.ts';

const SESSION_TIMEOUT_MS = 1_000;
const NODE_IDS = [1, 2, 3];

describe('a silent member of a gateway without SASL', () => {
  let cluster: FakeCluster;
  let server: InProcessServer;

  const memberCount = async () => {
    const response = await fetch(`${server.adminUrl}/groups/g/state`);
    return ((await response.json()) as { members: unknown[] }).members.length;
  };
  const removal = () => waitFor('the removal', async () => (await memberCount()) === 0);

  beforeEach(async () => {
    cluster = await FakeCluster.open(systemClock, NODE_IDS.length);
    cluster.setTopic('in', 2);
    server = await startInProcess({
      store: 'memory',
      'assignor.threads': '1',
      'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
      'upstream.metadata.poll.ms': '50',
      'group.streams.min.heartbeat.interval.ms': '100',
      'group.streams.heartbeat.interval.ms': '100',
      'group.streams.min.session.timeout.ms': `${SESSION_TIMEOUT_MS}`,
      'group.streams.session.timeout.ms': `${SESSION_TIMEOUT_MS}`,
    });
    await joinMember(await server.connect('app'), 'g');
  });

  afterEach(async () => {
    await server.stop();
    await cluster.stop();
  });

  it('stays while no broker is reachable, and is removed after their return', async () => {
    await Promise.all(NODE_IDS.map((id) => cluster.broker(id).stop()));
    await sleep(2 * SESSION_TIMEOUT_MS);
    expect(await memberCount()).to.equal(1);
    await Promise.all(NODE_IDS.map((id) => cluster.broker(id).restart()));
    await removal();
  });

  it('is removed while one of three brokers is down', async () => {
    await cluster.broker(1).stop();
    await removal();
  });
});
