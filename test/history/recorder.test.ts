import { expect } from 'chai';
import { entryLines } from '../../src/history/entry-text.ts';
import { logEvents } from '../../src/history/log-events.ts';
import { HistoryRecorder } from '../../src/history/recorder.ts';
import { taskHistory } from '../../src/history/task-history.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { RecordedGroup, twoMembers } from './recorded-group.ts';

const MOVED = 'Tasks 0_3, 0_4, 0_5 moved from';

describe('HistoryRecorder', () => {
  it('names the deleted topic as the first trigger of the rebalance after its return', async () => {
    const group = await twoMembers();
    await group.run(10, { lag: 0 });
    for (const partitions of [0, 6]) {
      group.harness.topics.set('app-store-changelog', partitions);
      await group.run(10, { lag: 0 });
    }
    const events = group.entries.flatMap(({ events = [] }) => events);
    const { rebalance } = events.findLast((event) => event.type === 'rebalanceEnded') ?? {};
    expect(rebalance?.triggers.map(({ text }) => text)).to.deep.equal([
      'topology is not ready: Internal topics are missing: app-store-changelog',
      'all topics required by the topology exist',
    ]);
  });

  const departures: Record<string, (group: RecordedGroup) => unknown> = {
    'missed its session timeout (45 s)': (group) => group.members.delete(2),
    'left the group': (group) => group.stop(2),
    'was fenced for sending an invalid member epoch': (group) => group.stop(2, { memberEpoch: 99 }),
  };
  for (const [cause, depart] of Object.entries(departures)) {
    it(`explains a move from a member that ${cause}`, async () => {
      const group = await twoMembers();
      await depart(group);
      await group.run(47);
      expect(group.moves).to.deep.equal([
        `${MOVED} orders-1-t1 to orders-2-t1 because orders-2-t1 joined the group`,
        `${MOVED} orders-2-t1 to orders-1-t1 because orders-2-t1 ${cause}`,
      ]);
      const withIds = group.entries.flatMap(entryLines).filter((line) => line.includes('xxxx'));
      for (const line of withIds) expect(line).to.match(/^orders-\d-t1: member id /);
    });
  }

  it('explains a move from a member that closed its connection', async () => {
    const group = await RecordedGroup.start({
      numStandbyReplicas: 1,
      isDisconnectTimeoutSet: true,
    });
    for (const n of [1, 2]) await group.join(n);
    await group.run(10, { lag: 0 });
    const { memberId } = group.members.get(2) ?? expect.fail();
    group.members.delete(2);
    const closed = { memberId, connectionId: 2, isClosedByClient: true };
    group.harness.router.connectionClosed('g', closed);
    await group.run(20, { lag: 0 });
    expect(group.moves.at(-1)).to.equal(
      `${MOVED} orders-2-t1 to orders-1-t1 because orders-2-t1 closed its connection and did not reconnect within 10 s`,
    );
  });

  it('explains the moves of a drain', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 6 });
    await group.join(1);
    await group.join(2, { processId: '77aa00bb-7d4e-4b1a-9c55-0e8f6a2d1b77' });
    await group.run(20, { lag: 0 });
    const selectors = [{ kind: 'clientId', value: 'orders-2' }] as const;
    await group.harness.settle(group.harness.router.drains.start({ groupId: 'g', selectors }));
    await group.run(20, { lag: 0 });
    expect(group.moves.at(-1)).to.equal(
      `${MOVED} orders-2-t1 to orders-1-t1 because a drain of process orders-2 was requested`,
    );
  });

  it('names the process that a member is waiting for', async () => {
    const group = await RecordedGroup.start();
    await group.join(1, { processId: '3f2a9c1b-7d4e-4b1a-9c55-0e8f6a2d1b77' });
    await group.join(2);
    const line = 'Member orders-2-t1 is waiting for process orders-1 to release 0_3, 0_4, 0_5';
    expect(group.entries.flatMap(entryLines)).to.include(line);
    expect(taskHistory(group.entries, '0_3').map(({ text }) => text)).to.include(line);
  });

  it('explains a rebalance timeout', async () => {
    const group = await RecordedGroup.start();
    await group.join(1);
    await group.join(2);
    await group.run(63, { report: 'all' });
    expect(group.moves[0]).to.contain(
      'because orders-1-t1 did not revoke its tasks within its rebalance timeout (60 s)',
    );
  });

  it('counts a move only after its warm-up, and keeps its cause across later targets', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 2 });
    for (const n of [1, 2, 3]) await group.join(n);
    await group.run(5);
    expect(group.moves).to.deep.equal([]);
    expect(group.entries.flatMap(entryLines).join()).not.to.contain('from orders-2');
    await group.run(20, { lag: 0 });
    expect(group.moves.join().match(/0_\d/g)).to.have.length(4);
    for (const line of group.moves) expect(line).to.match(/from orders-1-t1 to (\S+) because /);
    expect(group.moves.join()).to.contain('to orders-2-t1 because orders-2-t1 joined');
    expect(group.moves.join()).to.contain('to orders-3-t1 because orders-3-t1 joined');
  });

  it('reports no move when a static member restarts, but one when it stays away', async () => {
    const instanceId = 'pod-1';
    const group = await twoMembers({ instanceId });
    await group.stop(2, { instanceId, memberEpoch: -2 });
    await group.join(2, { instanceId });
    await group.stop(2, { instanceId, memberEpoch: -2 });
    await group.run(47);
    expect(group.moves.slice(1)).to.deep.equal([
      `${MOVED} pod-1 to orders-1-t1 because pod-1 shut down and did not return within its session timeout (45 s)`,
    ]);
  });

  it('tells a restarted member from its predecessor', async () => {
    const group = await twoMembers();
    await group.stop(2);
    await group.join(2);
    expect(group.moves[1]).to.contain(`${MOVED} orders-2-t1 to orders-2-t1#id3xxx because`);
  });

  it('gives a change of topics as the cause of a target', async () => {
    const group = await twoMembers();
    for (const topic of ['in', 'app-store-changelog']) group.harness.topics.set(topic, 8);
    await group.run(2);
    expect(group.entries.flatMap(entryLines).join()).to.contain(
      'computed because topic in now has 8 partitions',
    );
  });

  it('receives nothing for idle heartbeats', async () => {
    const group = await twoMembers();
    const { length } = group.entries;
    await group.run(10);
    expect(group.entries).to.have.length(length);
  });

  it('stores an entry even if a listener throws', async () => {
    const { entries, harness } = await twoMembers();
    const stored: unknown[] = [];
    const {
      log,
      routerOptions: { settings },
    } = harness;
    const recorder = new HistoryRecorder({
      journal: { write: (entry) => stored.push(entry) },
      settings,
      log,
    });
    recorder.subscribe(() => expect.fail());
    for (const entry of entries) recorder.write(entry);
    expect(stored).to.deep.equal(entries);
    expect(log.texts('warn')).to.include('Failed to process the events of a journal entry');
  });
});

describe('logEvents()', () => {
  it('limits each message separately and counts the lines that it suppressed', async () => {
    const group = await twoMembers();
    const log = new RecordingLogger();
    const listener = logEvents(log, group.harness.clock);
    group.recorder.subscribe(listener);
    const [join = expect.fail()] = group.entries;
    for (let i = 0; i < 105; i++) for (const event of join.events ?? []) listener(event, join);
    await group.stop(2);
    await group.run(10);
    await group.join(3);
    expect(log.texts('info').slice(100)).to.deep.equal([
      'Member removed',
      'Rebalance completed',
      'Member joined',
    ]);
    const [removed, completed, joined] = log.lines.slice(100).map(({ fields }) => fields);
    expect(removed).to.include({
      groupId: 'g',
      groupEpoch: 4,
      member: 'orders-2-t1',
      reason: 'left',
    });
    expect(completed).to.include({ durationMs: 1000, movedTasks: 3 });
    expect(joined).to.include({ clientHost: '/192.0.2.3', suppressed: 5 });
  });
});
