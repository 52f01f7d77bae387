import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import { expect } from 'chai';
import type { OverviewResponse } from '../../../src/admin/api/types.ts';
import { withDirectTag, withTaggedFields } from '../../support/gateway/direct-frames.ts';
import { FakeDeployment, type TestInstance } from '../../support/gateway/fake-deployment.ts';
import { heartbeatProxy } from '../../support/gateway/heartbeat-proxy.ts';
import { DrainApplication } from '../../support/server/drain-application.ts';
import { waitFor } from '../../support/wait-for.ts';

/** The tag 0, with the value `true`. */
const KAFKA_FIELD = Buffer.of(0, 1, 1);

describe('a heartbeat with a tagged field of a later Kafka release', () => {
  let deployment: FakeDeployment;
  let instance: TestInstance;
  let proxy: Server;
  let app: DrainApplication;
  let asksForDrain = false;

  const drains = async () =>
    (await instance.get<OverviewResponse>('/api/group?group=orders')).drains;

  before(async () => {
    deployment = await FakeDeployment.open({
      store: 'memory',
      'group.streams.initial.rebalance.delay.ms': '0',
      'group.streams.assignment.interval.ms': '0',
    });
    instance = await deployment.start();
    proxy = heartbeatProxy(instance.address.port, (frame) =>
      asksForDrain && frame.includes('leaving')
        ? withDirectTag(frame, { asksForDrain, isThroughGateway: true }, [KAFKA_FIELD])
        : withTaggedFields(frame, [KAFKA_FIELD]),
    );
    await once(proxy, 'listening');
    const { port } = proxy.address() as AddressInfo;
    app = new DrainApplication({ host: '127.0.0.1', port }, { taskCount: 2 });
  });

  after(async () => {
    await app.stop();
    proxy.close();
    await deployment.close();
  });

  it("is an ordinary client's, unless the library's fields follow", async () => {
    await app.start('staying', 'leaving');
    await waitFor('a task on each process', () => app.activeCount('leaving') === 1);
    expect(await drains()).to.deep.equal([]);
    asksForDrain = true;
    await waitFor('the drain', () => app.activeCount('staying') === 2);
    expect(await drains()).to.have.length(1);
  });
});
