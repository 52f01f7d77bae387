import { expect } from 'chai';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import { findingOf } from '../../support/actors/takeover-group.ts';
import { type Options, startGroup } from '../../support/actors/threaded-group.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';

const RISK =
  'and could overwrite newer results if it is alive; set streams.disconnect.timeout.ms to accept that';
const AT_LEAST_ONCE = `it is in a group that uses at-least-once, ${RISK}`;
const UNKNOWN = `it is not known to use exactly-once, ${RISK}`;

type Group = Awaited<ReturnType<typeof startGroup>>;

async function commit(group: Group, memberId: string, transactional: boolean, epochShift = 0) {
  const partitions = [{ partition: 0, offset: 1n, leaderEpoch: -1, metadata: '' }];
  const validation = group.harness.router.validateCommit({
    groupId: GROUP_ID,
    memberId,
    memberEpoch: group.threadOf(memberId).member.epoch + epochShift,
    instanceId: null,
    transactional,
    apiVersion: transactional ? 5 : 9,
    topics: [{ name: 'in', topicId: UNKNOWN_TOPIC_ID, partitions }],
  });
  await group.harness.settle(validation);
  await group.clock.settle();
}

async function expectRemoval(group: Group, ...memberIds: readonly string[]): Promise<void> {
  for (const memberId of memberIds) await group.close(memberId);
  await group.run(10_100);
  expect(group.removals()).to.deep.equal([memberIds.map((id) => `${id} disconnected`)]);
}

describe('the default disconnect timeout', () => {
  for (const [guarantee, reason] of [
    ['at_least_once', AT_LEAST_ONCE],
    ['unreported', UNKNOWN],
  ] as const) {
    it(`leaves a process to its session if the guarantee is ${guarantee}`, async () => {
      const group = await startGroup(undefined, { guarantee });
      await group.heartbeat('a1');
      await group.close('a1');
      const text = () => findingOf(group, 'disconnectedProcess')?.text;
      expect(text()).to.contain(`it stays until its session ends in 45 s, because ${reason}`);
      await group.expectNoRemoval(reason);
      expect(text()).to.contain(`it stays until its session ends in 23 s, because ${reason}`);
      await group.run(22_900);
      expect(group.removals()).to.deep.equal([]);
      await group.run(200);
      expect(group.removals()).to.deep.equal([['a1 sessionTimeout']]);
    });
  }

  it('removes an at-least-once process that has no active task', async () => {
    const settings = { numWarmupReplicas: 2, numStandbyReplicas: 0 };
    const group = await startGroup(undefined, { guarantee: 'at_least_once', settings });
    group.lagOf = () => 15_000;
    group.add('d1');
    await group.run(7_000);
    expect(group.activeTasks('d1')).to.deep.equal([]);
    await expectRemoval(group, 'd1');
  });

  it('spares a process while any member reports at-least-once', async () => {
    const group = await startGroup();
    group.guarantee = 'at_least_once';
    group.add('d1');
    await group.run(30_000);
    await group.close('a1');
    await group.expectNoRemoval(AT_LEAST_ONCE);
  });

  describe('without a report', () => {
    const start = () => startGroup(['a1', 'a2', 'b1', 'c1'], { guarantee: 'unreported' });
    const expectStay = async (group: Group, reason: string) => {
      await group.close('a1');
      await group.close('a2');
      await group.expectNoRemoval(reason);
    };

    it('removes a process of which one thread has committed in a transaction', async () => {
      const group = await start();
      const { appendCount } = group.log;
      await commit(group, 'a2', true);
      expect(group.log.appendCount).to.equal(appendCount);
      await expectRemoval(group, 'a1', 'a2');
    });

    it('spares a process if only others have committed in transactions', async () => {
      const group = await start();
      await commit(group, 'b1', true);
      await expectStay(group, UNKNOWN);
    });

    it('ignores a commit that is rejected', async () => {
      const group = await start();
      await commit(group, 'a1', true, 1);
      await expectStay(group, UNKNOWN);
    });

    it('spares a process while another member commits outside transactions', async () => {
      const group = await start();
      await commit(group, 'a1', true);
      await commit(group, 'b1', false);
      await expectStay(group, AT_LEAST_ONCE);
    });
  });

  it('prefers a commit outside a transaction to reports of exactly-once', async () => {
    const group = await startGroup();
    await commit(group, 'b1', false);
    await group.close('a1');
    await group.expectNoRemoval(AT_LEAST_ONCE);
  });
});

describe('an at-least-once process that has closed its connections', () => {
  const start = (options: Options = {}, memberIds?: string[]) =>
    startGroup(memberIds, { ...options, guarantee: 'at_least_once' });

  it('is removed at a disconnect timeout that was set', async () => {
    await expectRemoval(await start({ settings: { isDisconnectTimeoutSet: true } }), 'a1');
  });

  it('is removed at once if the timeout is set after it has passed', async () => {
    const group = await start();
    await group.close('a1');
    await group.expectNoRemoval(AT_LEAST_ONCE);
    group.harness.settings = { ...group.harness.settings, isDisconnectTimeoutSet: true };
    await group.run(600);
    expect(group.removals()).to.deep.equal([['a1 disconnected']]);
  });

  it('is removed at its takeover timeout, and not at a shorter default', async () => {
    const group = await start();
    await group.changeSettings({ takeoverTimeoutMs: 20_000, heartbeatIntervalMs: 1_000 });
    await group.run(2_000);
    await group.heartbeat('a1');
    await group.close('a1');
    await group.run(19_000);
    expect(findingOf(group, 'disconnectedProcess')?.text).to.contain('it is removed in 1 s');
    expect(group.removals()).to.deep.equal([]);
    await group.run(1_600);
    expect(group.removals()).to.deep.equal([['a1 silent']]);
  });

  it('is not promised that a standby alone would help', async () => {
    const group = await start({ settings: { numStandbyReplicas: 0 } });
    await group.close('a1');
    expect(findingOf(group, 'disconnectedProcess')?.advice).to.contain(
      'sooner under exactly-once, or if streams.disconnect.timeout.ms is set',
    );
  });

  it('is replaced by its next run', async () => {
    const group = await start();
    await group.close('a1');
    group.add('a2', 'a1');
    await group.run(500);
    expect(group.removals()).to.deep.equal([['a1 restarted']]);
  });

  it('keeps the threads whose numbers a new thread 1 does not replace', async () => {
    const group = await start({ settings: { numStandbyReplicas: 0 } }, ['b1']);
    group.add('a2', 'a-StreamThread-2-consumer');
    await group.run(60_000);
    await group.close('a2');
    group.add('a1', 'a-StreamThread-1-consumer');
    await group.run(30_000);
    expect(group.removals()).to.deep.equal([]);
    expect(group.refusals()).to.include(`a2 has disconnected but stays, because ${AT_LEAST_ONCE}`);
  });

  describe('as a static member', () => {
    it('is replaced by its next run', async () => {
      const group = await start({ isStatic: true });
      await group.close('a1');
      group.add('a2', 'a1', { instanceId: 'a1' });
      await group.run(500);
      expect(group.removals()).to.deep.equal([['a1 replaced']]);
    });

    it('keeps its instance id for its session if another process wants it', async () => {
      const group = await start({ isStatic: true });
      await group.heartbeat('a1');
      await group.close('a1');
      group.add('d1', 'd1', { instanceId: 'a1' });
      await group.run(44_900);
      expect(group.removals()).to.deep.equal([]);
      expect(group.refusals()).to.deep.equal([
        `Another process has the instance id of a1, which has disconnected but stays, because ${AT_LEAST_ONCE}`,
      ]);
      await group.run(300);
      expect(group.removals()).to.deep.equal([['a1 sessionTimeout']]);
      expect(group.threadOf('d1').response?.error).to.equal('NONE');
    });
  });
});
