import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import { expect } from 'chai';
import type { DrainResponse, OverviewResponse } from '../../src/admin/api/types.ts';
import type { GroupStateResponse } from '../../src/admin/views.ts';
import { withDirectTag } from '../support/gateway/direct-frames.ts';
import { FakeDeployment, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { heartbeatProxy } from '../support/gateway/heartbeat-proxy.ts';
import { DrainApplication } from '../support/server/drain-application.ts';
import { waitFor } from '../support/wait-for.ts';

describe('a drain in direct mode while brokers are down', () => {
  let deployment: FakeDeployment;
  let instance: TestInstance;
  let proxy: Server;
  let app: DrainApplication;

  async function drain(): Promise<DrainResponse> {
    const response = await fetch(`${instance.adminUrl}/groups/orders/drain`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ clientIds: ['a'], activeOnly: true }),
    });
    return (await response.json()) as DrainResponse;
  }

  async function expectDrained(): Promise<void> {
    await waitFor('the end of the drain', async () => (await drain()).safe);
    await waitFor('both tasks on b', () => app.activeCount('b') === 2);
  }

  beforeEach(async () => {
    deployment = await FakeDeployment.open({
      store: 'memory',
      'upstream.metadata.poll.ms': '50',
      'group.streams.initial.rebalance.delay.ms': '0',
      'group.streams.assignment.interval.ms': '0',
      'group.streams.num.standby.replicas': '1',
    });
    instance = await deployment.start();
    proxy = heartbeatProxy(instance.address.port, (frame) =>
      withDirectTag(frame, { holdsIdentity: true }),
    );
    await once(proxy, 'listening');
    const { port } = proxy.address() as AddressInfo;
    app = new DrainApplication({ host: '127.0.0.1', port }, { taskCount: 2 });
    await app.start('a', 'b');
    await waitFor('the standbys', () => app.standbyCount('a') + app.standbyCount('b') === 2);
  });

  afterEach(async () => {
    await app.stop();
    proxy.close();
    await deployment.close();
  });

  it('finishes while one broker is down', async () => {
    await deployment.cluster.broker(2).stop();
    await waitFor('the problem', async () => {
      const metrics = await (await fetch(`${instance.adminUrl}/metrics`)).text();
      return metrics.includes('broker_problem{node_id="2",reason="unreachable"} 1');
    });
    const { diagnosis } = await instance.get<OverviewResponse>('/api/group?group=orders');
    expect(diagnosis.findings.map(({ kind }) => kind)).to.not.include('brokersUnreachable');
    await expectDrained();
  });

  it('waits for the cluster, and names that reason in every view', async () => {
    const { brokers } = deployment.cluster;
    await Promise.all(brokers.map((broker) => broker.stop()));
    await waitFor('the outage', () =>
      deployment.log.texts('warn').some((text) => text.includes('Upstream cannot be reached')),
    );
    const text = 'Headgate cannot reach the brokers, so no other member could take over';
    const hold = await waitFor(
      'the hold',
      async () => (await drain()).processes[0]?.waitingFor[0]?.hold,
    );
    expect(hold).to.deep.equal({
      reason: 'brokersUnreachable',
      memberId: null,
      untilMs: null,
      text,
    });
    const { pending } = await instance.get<GroupStateResponse>('/groups/orders/state');
    expect(pending.holds?.map(({ reason }) => reason)).to.deep.equal(['brokersUnreachable']);
    const { diagnosis } = await instance.get<OverviewResponse>('/api/group?group=orders');
    const findings = diagnosis.findings.map((finding) => finding.text);
    expect(findings[0]).to.equal('no broker is reachable');
    expect(findings).to.include(`1 task is held, because ${text}`);
    expect(app.activeCount('a')).to.equal(1);
    await Promise.all(brokers.map((broker) => broker.restart()));
    await expectDrained();
  });
});
