import { expect } from 'chai';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import { reconstructAssignment, retainedEpochs } from '../../src/history/assignment-at.ts';
import { entryLines } from '../../src/history/entry-text.ts';
import { rebalanceTimeline } from '../../src/history/rebalances.ts';
import { taskHistory } from '../../src/history/task-history.ts';
import { recentTransitions } from '../../src/history/transitions.ts';
import { RecordedGroup, twoMembers } from './recorded-group.ts';
import { searchJournal } from './search-journal.ts';

const assignmentAt = (...args: Parameters<typeof reconstructAssignment>) =>
  runToCompletion(reconstructAssignment(...args));

const timelineOf = ({ entries, harness }: RecordedGroup) =>
  runToCompletion(rebalanceTimeline(entries, harness.clock.nowMs()));

describe('the history of a member that joins and leaves', () => {
  let group: RecordedGroup;

  before(async () => {
    group = await twoMembers({ instanceId: 'pod-1' });
    await group.stop(2);
    await group.run(2);
  });

  it('lists the rebalances with their phases', () => {
    const rows = timelineOf(group).map((r) => [
      r.triggers[0]?.kind,
      r.outcome,
      r.assignmentMs,
      r.revocationMs,
      r.movedTasks,
    ]);
    expect(rows).to.deep.equal([
      ['joined', 'completed', 0, 0, 0],
      ['joined', 'completed', 0, 2000, 3],
      ['left', 'completed', 1000, 0, 3],
    ]);
  });

  it('follows one task', () => {
    const steps = taskHistory(group.entries, '0_3').filter(({ kind }) => kind !== 'note');
    expect(steps.map(({ kind, text }) => `${kind}: ${text}`).slice(1)).to.deep.equal([
      'assigned: orders-1-t1 was assigned task 0_3',
      'planned: Target of epoch 3: 0_3, 0_4, 0_5 are planned to move from orders-1-t1 to pod-1',
      'released: orders-1-t1 released task 0_3',
      'moved: Task 0_3 moved from orders-1-t1 to pod-1 because pod-1 joined the group',
      'released: pod-1 left the group while holding task 0_3',
      'planned: Target of epoch 4: 0_3, 0_4, 0_5 are planned for orders-1-t1',
      'moved: Task 0_3 moved from pod-1 to orders-1-t1 because pod-1 left the group',
    ]);
  });

  it('lists the latest transitions of each machine', () => {
    expect(
      recentTransitions(group.entries, 1).map(({ member, from, to }) => [member?.name, from, to]),
    ).to.deep.equal([
      ['pod-1', 'unreleasedTasks', 'stable'],
      [undefined, 'Assigning', 'Stable'],
    ]);
  });

  it('shows what the member held in the epoch that its removal ended', () => {
    expect(retainedEpochs(group.entries).map(({ epoch }) => epoch)).to.deep.equal([2, 3, 4]);
    const members = assignmentAt(group.entries, group.live, 3)?.members;
    expect(members?.map(({ name, active }) => `${name} ${active}`)).to.deep.equal([
      'orders-1-t1 0_0,0_1,0_2',
      'pod-1 0_3,0_4,0_5',
    ]);
    expect(assignmentAt(group.entries.slice(-1), group.live, 3)).to.equal(undefined);
  });

  it('notices missing entries', () => {
    for (const lost of ['memberRemoved', 'tasksMoved']) {
      const entries = group.entries.filter(
        ({ events }) => !events?.some(({ type }) => type === lost),
      );
      expect(assignmentAt(entries, group.live, 2)?.isExact, lost).to.equal(false);
    }
  });

  it('finds the member by any of its ids', () => {
    const search = (member: string) => searchJournal(group.entries, { member }, group.live);
    const expected = search('id2'.padEnd(22, 'x'));
    expect(expected.length).to.be.within(4, group.entries.length - 2);
    for (const alias of [
      'pod-1',
      'pod',
      'orders-2',
      'orders-2-StreamThread-1-consumer',
      'p2',
      '192.0.2.2',
    ]) {
      expect(search(alias), alias).to.deep.equal(expected);
    }
    expect(search('orders-22')).to.deep.equal([]);
  });

  it('displays and searches entries that have no events', () => {
    const old = group.entries.map(({ events, names, lines, ...entry }) => entry);
    expect(old.map(entryLines)).to.deep.equal(old.map(({ because }) => because));
    expect(taskHistory(old, '0_3').at(-1)?.text).to.contain('was assigned 0_3');
    expect(searchJournal(old, { member: 'orders-1' }, group.live)).to.include(old[0]);
    expect([...retainedEpochs(old), ...runToCompletion(rebalanceTimeline(old, 0))]).to.deep.equal(
      [],
    );
  });
});

describe('longer histories', () => {
  it('keeps a rebalance open during warm-ups, and closes it after a restart', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 2 });
    await group.join(1);
    await group.join(2);
    await group.run(10);
    expect(timelineOf(group)[1]).to.include({
      outcome: 'inProgress',
      durationMs: 10_000,
      warmupMs: 9000,
    });
    group.recorder = group.newRecorder();
    await group.run(20, { lag: 0 });
    await group.stop(1);
    await group.stop(2);
    expect(timelineOf(group).map(({ outcome }) => outcome)).to.deep.equal([
      'completed',
      'interrupted',
      'completed',
      'abandoned',
    ]);
  });

  it('reconstructs every settled assignment after overlapping joins and leaves', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 2, numStandbyReplicas: 1 });
    const settled = new Map<number, unknown>();
    await group.join(0);
    for (const toggled of [
      [1, 2],
      [3, 1],
      [2, 2, 4],
      [0, 1, 5],
      [3, 4, 0],
      [6, 5, 6],
    ]) {
      for (const n of toggled) {
        await (group.members.has(n) ? group.stop(n) : group.join(n));
        await group.run(1, { lag: 0 });
      }
      await group.run(20, { lag: 0 });
      expect(timelineOf(group).at(-1)?.outcome).to.equal('completed');
      const epoch = group.live?.assignmentEpoch ?? 0;
      settled.set(epoch, assignmentAt(group.entries, group.live, epoch) ?? expect.fail());
    }
    for (const { epoch } of retainedEpochs(group.entries)) {
      const past = assignmentAt(group.entries, group.live, epoch);
      expect(past?.isExact).to.equal(true);
      if (settled.has(epoch)) expect(past).to.deep.equal(settled.get(epoch));
    }
    for (const line of group.moves) expect(line).to.contain(' because ');
  });
});
