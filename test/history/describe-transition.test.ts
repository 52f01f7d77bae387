import { expect } from 'chai';
import type { JournalEntry } from '../../actors/ports.ts';
import { entryLines } from '../../src/history/entry-text.ts';
import { recentTransitions } from '../../src/history/transitions.ts';
import { RecordedGroup, twoMembers } from './recorded-group.ts';
import { searchJournal } from './search-journal.ts';

const ID = (n: number) => `id${n}`.padEnd(22, 'x');

/** Returns the group's transitions that `action` causes. */
async function transitionsOf(group: RecordedGroup, action: () => Promise<unknown>) {
  const { length } = group.entries;
  await action();
  for (const draft of group.harness.drafts.splice(0)) group.recorder.write(draft);
  return recentTransitions(group.entries.slice(length), 100)
    .filter(({ machine }) => machine === 'group')
    .map(({ from, to, groupEpoch, trigger }) => [
      `${from} -> ${to} in ${groupEpoch}`,
      trigger?.kind,
      trigger?.memberId,
      trigger?.text,
    ]);
}

describe('the cause of a group transition', () => {
  it('follows a rebalance from the join to the last reconciliation', async () => {
    const group = await RecordedGroup.start();
    await group.join(1);
    const transitions = await transitionsOf(group, () => group.join(2).then(() => group.run(3)));
    expect(transitions).to.deep.equal([
      ['Stable -> Assigning in 3', 'joined', ID(2), 'orders-2-t1 joined the group'],
      [
        'Assigning -> Reconciling in 3',
        'targetComputed',
        null,
        'the target assignment of epoch 3 was computed',
      ],
      [
        'Reconciling -> Stable in 3',
        'reconciled',
        ID(2),
        'orders-2-t1 was the last member to reach its assignment',
      ],
    ]);
    expect(group.entries.flatMap(entryLines)).to.include.members([
      'The group was created as Assigning because orders-1-t1 joined the group',
      'The group changed from Stable to Assigning because orders-2-t1 joined the group',
    ]);
  });

  it('keeps the existing fields of a transition beside the new ones', async () => {
    const group = await twoMembers();
    await group.stop(2);
    expect(recentTransitions(group.entries, 1).at(-1)).to.deep.equal({
      atMs: group.harness.clock.nowMs(),
      machine: 'group',
      member: null,
      from: 'Stable',
      to: 'Assigning',
      cause: 'leave',
      event: 'RECORD_APPLIED',
      groupEpoch: 4,
      trigger: { kind: 'left', memberId: ID(2), text: 'orders-2-t1 left the group' },
    });
  });

  it('names the member that missed its session timeout', async () => {
    const group = await twoMembers();
    group.members.delete(2);
    const [first] = await transitionsOf(group, () => group.run(47));
    expect(first).to.deep.equal([
      'Stable -> Assigning in 4',
      'sessionTimeout',
      ID(2),
      'orders-2-t1 missed its session timeout (45 s)',
    ]);
  });

  it('follows a static member that restarts', async () => {
    const instanceId = 'pod-1';
    const group = await twoMembers({ instanceId });
    const transitions = await transitionsOf(group, async () => {
      await group.stop(2, { instanceId, memberEpoch: -2 });
      await group.join(2, { instanceId });
    });
    expect(transitions).to.deep.equal([
      ['Stable -> Reconciling in 3', 'leftTemporarily', ID(2), 'pod-1 left temporarily'],
      ['Reconciling -> Stable in 3', 'returned', ID(3), 'pod-1 returned'],
    ]);
  });

  it('names a member for a change of its metadata, but not for a change of topics', async () => {
    const group = await twoMembers();
    const [rack] = await transitionsOf(group, () => group.send(2, { rackId: 'r' }));
    expect(rack?.slice(1)).to.deep.equal(['changed', ID(2), 'orders-2-t1 changed its rack']);
    await group.run(3);
    for (const topic of ['in', 'app-store-changelog']) group.harness.topics.set(topic, 8);
    const [topics] = await transitionsOf(group, () => group.run(1));
    expect(topics?.slice(1, 3)).to.deep.equal(['changed', null]);
    expect(topics?.[3]).to.contain('topic in now has 8 partitions');
  });

  it('says that the topics of a new group are not ready', async () => {
    const group = await RecordedGroup.start();
    group.harness.topics.set('app-store-changelog', 5);
    expect(await transitionsOf(group, () => group.join(1))).to.deep.equal([
      [
        'null -> NotReady in 2',
        'joined',
        ID(1),
        'orders-1-t1 joined the group, but the topics are not ready',
      ],
    ]);
  });

  it('does not blame a static member that returns while the topics change', async () => {
    const instanceId = 'pod-1';
    const group = await twoMembers({ instanceId });
    await group.stop(2, { instanceId, memberEpoch: -2 });
    group.harness.topics.set('app-store-changelog', 5);
    const [first] = await transitionsOf(group, () => group.join(2, { instanceId }));
    expect(first?.slice(0, 3)).to.deep.equal(['Reconciling -> NotReady in 4', 'changed', null]);
  });

  it('mentions topics that fail during a join only once', async () => {
    const group = await twoMembers();
    group.harness.topics.set('app-store-changelog', 5);
    const [first] = await transitionsOf(group, () => group.join(3));
    expect(first?.[3]).to.match(/^orders-3-t1 joined the group and topology is .* expected 6$/);
  });

  const endings = {
    deleted: ({ harness }: RecordedGroup) => harness.router.delete(['g']),
    expired: ({ harness }: RecordedGroup) => harness.router.expire('g'),
    migration: ({ harness }: RecordedGroup) => harness.router.convertToClassic('g'),
  };
  for (const [kind, end] of Object.entries(endings)) {
    it(`ends a group with the kind "${kind}", in its last epoch`, async () => {
      const group = await RecordedGroup.start();
      await group.join(1);
      await group.stop(1);
      const [last] = await transitionsOf(group, () => group.harness.settle<unknown>(end(group)));
      expect(last?.slice(0, 3)).to.deep.equal(['Empty -> Dead in 3', kind, null]);
      expect(recentTransitions(group.entries, 1).at(-1)?.event).to.equal('DELETED');
    });
  }

  it('forms an unbroken chain, in which a member filter finds each of its transitions', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 2, numStandbyReplicas: 1 });
    for (const n of [1, 2, 3, 1, 4, 2, 3, 4]) {
      await (group.members.has(n) ? group.stop(n) : group.join(n));
      await group.run(2 * n, { lag: 0 });
    }
    const groupTransitions = (entries: readonly JournalEntry[]) =>
      recentTransitions(entries, 1000).filter(({ machine }) => machine === 'group');
    const all = groupTransitions(group.entries);
    expect([...all.map(({ from }) => from), 'Empty']).to.deep.equal([
      null,
      ...all.map(({ to }) => to),
    ]);
    expect(new Set(all.map(({ trigger }) => trigger?.kind))).to.have.keys(
      'joined',
      'left',
      'warmup',
      'targetComputed',
      'reconciled',
    );
    const found = groupTransitions(searchJournal(group.entries, { member: 'orders-2' }, undefined));
    expect(found).to.deep.include.members(all.filter(({ trigger }) => trigger?.memberId === ID(2)));
  });
});
