import { expect } from 'chai';
import type { UnwordedEntry } from '../../actors/ports.ts';
import { rebalanceTimeline } from '../../src/history/rebalances.ts';
import { HistoryRecorder } from '../../src/history/recorder.ts';
import { requestSlicer } from '../../src/lib/time-slicer.ts';
import { type RecordedGroup, twoMembers } from './recorded-group.ts';

/** Restarts Headgate, runs the group, and returns the causes of the entries since. */
async function causesAfterRestart(group: RecordedGroup, seconds: number): Promise<string[]> {
  const { length } = group.entries;
  await group.restart(5);
  await group.run(seconds);
  return group.entries.slice(length).map(({ cause }) => cause);
}

describe('the journal entries of a load', () => {
  it('are two for a stable group, however long it runs', async () => {
    const group = await twoMembers();
    await group.run(10, { lag: 0 });
    expect(await causesAfterRestart(group, 100)).to.deep.equal([
      'coordinator loaded',
      'members heard',
    ]);
  });

  it('are none for a group without members', async () => {
    const group = await twoMembers();
    for (const n of [1, 2]) await group.stop(n);
    expect(await causesAfterRestart(group, 10)).to.deep.equal([]);
  });

  it('wait for a silent member until its removal', async () => {
    const group = await twoMembers();
    group.members.delete(2);
    expect(await causesAfterRestart(group, 44)).to.deep.equal(['coordinator loaded']);
    await group.run(2);
    expect(group.entries.map(({ cause }) => cause)).to.include('members heard');
  });

  it('do not wait for a static member that has left', async () => {
    const group = await twoMembers({ instanceId: 'second' });
    await group.stop(2, { memberEpoch: -2, instanceId: 'second' });
    expect(await causesAfterRestart(group, 5)).to.include('members heard');
  });

  it('do not lengthen an interrupted rebalance', async () => {
    const group = await twoMembers();
    await group.join(3);
    await group.restart(3_600);
    await group.run(10);
    const rebalances = await requestSlicer.run(rebalanceTimeline(group.entries, 0));
    const interrupted = rebalances.find(({ outcome }) => outcome === 'interrupted');
    expect(interrupted?.durationMs).to.equal(0);
  });

  it('are spread out for many groups, and precede the other entries of their group', async () => {
    const { harness, entries } = await twoMembers();
    const view = harness.router.view('g') ?? expect.fail();
    const written: UnwordedEntry[] = [];
    const recorder = new HistoryRecorder({
      journal: { write: (entry) => void written.push(entry) },
      settings: harness.routerOptions.settings,
      log: { warn: () => expect.fail() },
    });
    recorder.follow({
      clock: harness.clock,
      tracksLag: true,
      view: (groupId) => ({ ...view, group: { ...view.group, groupId } }),
      silenceMs: () => 0,
    });
    recorder.shardLoaded(
      0,
      Array.from({ length: 12_000 }, (_, index) => `g${index}`),
    );
    expect(written).to.have.length(1_000);
    recorder.write({ ...(entries[0] ?? expect.fail()), groupId: 'g11999' });
    expect(written.slice(1_000).map(({ cause }) => cause)).to.deep.equal([
      'coordinator loaded',
      'join',
    ]);
    await harness.clock.advance(500);
    expect(written).to.have.length(3_002);
    await harness.clock.advance(60_000);
    expect(written).to.have.length(2 * 12_000 + 1);
  });
});
