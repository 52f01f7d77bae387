import { expect } from 'chai';
import { AdminCalls } from '../../src/admin/relay/admin-calls.ts';
import { FakeIo } from '../support/fake-io.ts';
import { FakeDeployment, groupOn } from '../support/gateway/fake-deployment.ts';

describe("a request for a route that the group's owner lacks", () => {
  const { request } = AdminCalls.prototype;
  let deployment: FakeDeployment;

  before(async () => {
    deployment = await FakeDeployment.open({ 'offsets.topic.num.partitions': '2' });
  });

  after(async () => {
    AdminCalls.prototype.request = request;
    await deployment.close();
  });

  it('gets status 501, and the command says that the owner is too old', async () => {
    const owner = await deployment.start();
    const { adminUrl } = await deployment.start();
    await deployment.balanced();
    // The receiving instance acts as a later release, and relays every request under a new name.
    AdminCalls.prototype.request = function (owner, shards, route, ...rest) {
      return request.call(this, owner, shards, { ...route, path: ['later'] }, ...rest);
    };
    const groupId = groupOn(owner, 'orders');
    expect((await fetch(`${adminUrl}/groups/${groupId}/state`)).status).to.equal(501);
    const io = new FakeIo();
    expect(await io.run('groups', 'rebalance', groupId, '--admin', adminUrl)).to.equal(1);
    expect(io.errors).to.contain('runs an older release of Headgate');
  });
});
