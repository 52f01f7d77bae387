import { expect } from 'chai';
import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { encodeVersion } from '../../../src/description/history.ts';
import { ObservedGroup, pass } from './diagnosis-fixture.ts';

const TEN_MINUTES_S = 600;
const kindsOf = ({ findings }: ObservedGroup) => findings.map((line) => line.split(/[ :]/)[1]);

/** Commits an offset, without which the empty group would expire. */
async function start(joins: readonly object[]): Promise<ObservedGroup> {
  const observed = await ObservedGroup.start(joins);
  const { harness, members } = observed.group;
  const { memberId, epoch: memberEpoch } = members.get(1) ?? expect.fail();
  const partitions = [{ partition: 0, offset: 0n, leaderEpoch: -1, metadata: '' }];
  const topics = [{ name: 'in', topicId: 'A'.repeat(22), partitions }];
  const sender = { memberId, memberEpoch, instanceId: null, transactional: false, apiVersion: 9 };
  await harness.settle(harness.router.commit({ groupId: 'g', ...sender, topics }));
  return observed;
}

/** Ends a member without a leave, as the default handler of uncaught exceptions does. */
async function die(observed: ObservedGroup, n: number): Promise<void> {
  const { group } = observed;
  group.members.delete(n);
  await pass(observed, 50, 0);
  for (const draft of group.harness.drafts.splice(0)) group.recorder.write(draft);
}

describe('the diagnosis of an application that a record has ended', () => {
  it("names the task that the last instance had just received, its offset and that instance's log", async () => {
    const observed = await start([{}, {}]);
    await pass(observed, 200, 0);
    observed.setLag({ 1: ['stalled', 900], 4: ['stalled', 7] });
    await die(observed, 2);
    await die(observed, 1);
    await pass(observed, TEN_MINUTES_S);
    expect(observed.findings).to.deep.equal([
      'warning emptyGroup: 907 records wait and the group has no members; the last one, orders-1-t1, missed its session timeout (45 s) 10 min ago, soon after the assignment of 0_4',
    ]);
    expect(observed.advice).to.deep.equal([
      'Unless the application was stopped on purpose, look for an exception in the log of "orders-1" at 192.0.2.1 before you start it. Read the exception\'s cause first. A record that cannot be deserialized or processed is one possible cause, but a full disk or a withdrawn right looks the same. If it is a record, deploy a version that can process it, which loses nothing. The uncommitted records begin with 0_4 at offset 0 in partition 4 of in. The brokers expire the offsets of a stopped group after offsets.retention.minutes (seven days by default), unless Headgate keeps them, as it does for a streams group with a changelog. To be safe, save them with "headgate groups reset-offsets GROUP --all-topics --to-current --export-undo offsets.csv".',
    ]);
  });

  it('lists the waiting tasks of an only instance, also after a restart of Headgate', async () => {
    const observed = await start([{}]);
    await pass(observed, 200);
    await die(observed, 1);
    observed.restart();
    await pass(observed, 100);
    observed.setLag(Object.fromEntries([0, 1, 2, 3, 4].map((task) => [task, ['stalled', 9]])));
    expect(observed.headline).to.match(/missed its session timeout \(45 s\) \d+ s ago\.$/);
    expect(observed.advice[0]).to.contain(
      '0_3 at offset 0 in partition 3 of in; "headgate groups offsets" lists the others.',
    );
  });

  it('suspects no record if every task stopped at once, but gives the offsets', async () => {
    const observed = await start([{}]);
    await pass(observed, 200);
    await die(observed, 1);
    observed.setLag({ 0: ['stalled', 9], 1: ['stalled', 9] });
    expect(observed.advice[0])
      .to.match(/stopped at about the same time.* a withdrawn right.* 0_1 at offset 0/)
      .and.not.match(/a record/i);
    observed.setLag({ 0: ['stalled', 9], 1: ['idle', 0] });
    expect(observed.advice[0]).to.match(/A record .* is one possible cause/);
  });

  it('suspects no record after a leave', async () => {
    const observed = await start([{}]);
    await observed.group.stop(1);
    await pass(observed, 100);
    observed.setLag({ 0: ['stalled', 9] });
    expect(observed.advice.join()).to.match(/^Start the application/);
  });
});

describe('a finding that can end an application', () => {
  /** Starts the diagnosis anew, with a description whose sink is the missing topic "out". */
  function describeOutput(observed: ObservedGroup): void {
    const { router } = observed.group.harness;
    const nodes = [{ type: 'sink', name: 'sink', topic: 'out', successors: [] } as const];
    const description = { subtopologies: [{ id: '0', nodes }], globalStores: [] };
    const versions = [encodeVersion({ version: 1, topologyEpoch: 0, storedAtMs: 0, description })];
    const view: GroupCoordinator['view'] = (groupId) => {
      const stored = router.view(groupId);
      return stored && { ...stored, group: { ...stored.group, storedDescriptionTopologyEpoch: 0 } };
    };
    observed.restart({
      coordinator: Object.assign(Object.create(router), { view, groupIds: () => ['g'] }),
      descriptions: { history: async () => ({ versions, current: 1 }) },
    });
  }

  it('keeps a missing output topic, also through a restart of Headgate, until it exists', async () => {
    const observed = await start([{}]);
    describeOutput(observed);
    observed.setLag({ 0: ['stalled', 9] });
    await die(observed, 1);
    await pass(observed, TEN_MINUTES_S);
    const headline = '[warning] Empty: the output topic out does not exist.';
    expect(observed.headline).to.equal(headline);
    expect(observed.advice[1], 'a record may have been the cause').to.match(/exception in the log/);
    describeOutput(observed);
    await pass(observed, 5);
    expect(observed.headline).to.equal(headline);
    observed.group.harness.topics.set('out', 1);
    expect(kindsOf(observed)).to.deep.equal(['emptyGroup']);
  });

  it('does not keep it after a planned stop, or if no record waits', async () => {
    const observed = await start([{}]);
    describeOutput(observed);
    await pass(observed, 5);
    expect(kindsOf(observed)).to.deep.equal(['missingOutputTopic']);
    await observed.group.stop(1);
    observed.setLag({ 0: ['stopped', 9] });
    await pass(observed, 5);
    expect(observed.findings).to.deep.equal([]);
    await observed.group.join(2);
    observed.setLag({ 0: ['idle', 0] });
    await die(observed, 2);
    expect(observed.findings).to.deep.equal([]);
  });

  it('keeps a rejected login first while the group is empty and records wait', async () => {
    const observed = await start([{}]);
    const client = { clientId: 'g-admin', clientHost: '/192.0.2.1' };
    observed.refusals.logins.rejected({
      ...client,
      principal: 'User:a',
      isReauthentication: false,
    });
    await die(observed, 1);
    await pass(observed, TEN_MINUTES_S);
    expect(observed.findings).to.deep.equal([]);
    observed.setLag({ 0: ['stalled', 9] });
    expect(kindsOf(observed)).to.deep.equal(['loginRejected', 'emptyGroup']);
  });

  it('suspects no record after the rejected login of a known instance', async () => {
    const observed = await start([{}]);
    const client = { clientId: 'orders-1-admin', clientHost: '/192.0.2.1', principal: 'User:a' };
    observed.refusals.logins.accepted(client, 'g', client.clientId);
    await die(observed, 1);
    observed.setLag({ 0: ['stalled', 9] });
    expect(observed.advice.join()).to.include('A record');
    observed.refusals.logins.rejected({ ...client, isReauthentication: true });
    expect(kindsOf(observed)).to.deep.equal(['loginRejected', 'emptyGroup']);
    expect(observed.advice.join()).not.to.include('record');
  });

  it('keeps a refused join while the group is empty and records wait, until it runs again', async () => {
    const observed = await start([{}]);
    const joiner = { groupId: 'g', clientId: 'new', clientHost: '/192.0.2.9' };
    observed.refusals.refused(joiner, 'STREAMS_INVALID_TOPOLOGY_EPOCH', 'The topology differs.');
    await observed.group.stop(1);
    await pass(observed, TEN_MINUTES_S);
    expect(observed.findings).to.deep.equal([]);
    observed.setLag({ 0: ['stalled', 9] });
    expect(kindsOf(observed)).to.deep.equal(['joinRefused', 'emptyGroup']);
    await observed.group.join(2);
    await observed.group.stop(2);
    expect(kindsOf(observed)).to.deep.equal(['emptyGroup']);
  });

  it('does not keep a refusal that came minutes before a planned stop', async () => {
    const observed = await start([{}]);
    const joiner = { groupId: 'g', clientId: 'stray', clientHost: '/192.0.2.9' };
    observed.refusals.refused(joiner, 'GROUP_AUTHORIZATION_FAILED', '');
    await pass(observed, 300);
    await observed.group.stop(1);
    await pass(observed, TEN_MINUTES_S);
    observed.setLag({ 0: ['stalled', 9] });
    expect(kindsOf(observed)).to.deep.equal(['emptyGroup']);
  });

  for (const hasLeft of [false, true]) {
    it(`${hasLeft ? 'drops' : 'keeps'} repeated rejoins once the last member has ${hasLeft ? 'left' : 'died'}`, async () => {
      const observed = await start([{}]);
      const { group } = observed;
      for (const _ of [1, 2, 3]) {
        await group.send(1, { memberEpoch: -1 });
        Object.assign(group.members.get(1) ?? {}, { epoch: 0 });
        await group.run(4, { lag: 0 });
      }
      await (hasLeft ? group.stop(1) : die(observed, 1));
      await pass(observed, 2 * TEN_MINUTES_S);
      observed.setLag({ 0: ['stalled', 9] });
      expect(kindsOf(observed).includes('repeatedRejoin')).to.equal(!hasLeft);
      if (!hasLeft)
        expect(observed.advice[0]).to.match(/^Look in the application's log for an unc/);
    });
  }
});
