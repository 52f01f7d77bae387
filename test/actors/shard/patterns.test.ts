import { expect } from 'chai';
import {
  FakePatterns,
  FakeTopics,
  Harness,
  joinHeartbeat,
  someClient,
} from '../../support/actors/harness.ts';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { subtopology, topology } from '../../support/machines/topology-samples.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { FaultyLog } from '../../support/store/faulty-log.ts';
import { MemoryLog } from '../../support/store/memory-log.ts';

const READS_PATTERN = topology(subtopology('0', { sourceTopicRegex: ['in-.*'] }));

/**
 * Creates a group whose member reads `in-a` through a pattern, and waits out the search interval.
 */
async function setUp() {
  const memory = new MemoryLog();
  const log = new FaultyLog(memory);
  const topics = new FakeTopics();
  const clock = new ManualClock();
  topics.set('in-a', 2);
  const harness = await new Harness({
    recordLog: log,
    compute: assignDirectly,
    topics,
    clock,
  }).start();
  let { memberEpoch } = await join(harness, 'A');
  await clock.advance(10_000);
  const heartbeat = async () => {
    const response = await harness.heartbeat(idleHeartbeat('g', 'A', memberEpoch));
    memberEpoch = response.memberEpoch;
    return response;
  };
  const sourceTopics = () =>
    harness.router.view('g')?.transient.configured?.subtopologies[0]?.sourceTopics;
  return { harness, memory, log, topics, clock, heartbeat, sourceTopics };
}

async function join(harness: Harness, memberId: string) {
  return harness.heartbeat(await joinRequest(harness, memberId));
}

/** Builds a join with the pattern search result that the request handler would attach. */
async function joinRequest({ topics }: Harness, memberId: string) {
  const patternSearch = await new FakePatterns(topics).search(['in-.*']);
  return { ...joinHeartbeat('g', memberId, READS_PATTERN), patternSearch };
}

describe('ShardActor with source topic patterns', () => {
  it('searches when a topic is created and uses the match on the next heartbeat (R-6)', async () => {
    const { harness, topics, clock, heartbeat, sourceTopics } = await setUp();
    topics.set('in-b', 4);
    await clock.settle();
    expect(harness.patterns.searches).to.deep.equal([['in-.*']]);
    expect(sourceTopics()).to.deep.equal(['in-a']);
    const response = await heartbeat();
    expect([response.memberEpoch, response.activeTasks]).to.deep.equal([
      3,
      [{ subtopologyId: '0', partitions: [0, 1, 2, 3] }],
    ]);
    expect(sourceTopics()).to.deep.equal(['in-a', 'in-b']);
  });

  it('runs one search at a time and searches again if topics changed meanwhile (R-6)', async () => {
    const { harness, topics, clock, heartbeat, sourceTopics } = await setUp();
    harness.patterns.hold();
    topics.set('in-b', 2);
    await clock.settle();
    topics.set('in-c', 2);
    await clock.advance(20_000);
    await heartbeat();
    expect(harness.patterns.searches).to.have.length(1);
    harness.patterns.release();
    await clock.settle();
    await heartbeat();
    await clock.settle();
    await heartbeat();
    expect(harness.patterns.searches).to.have.length(2);
    expect(sourceTopics()).to.deep.equal(['in-a', 'in-b', 'in-c']);
  });

  it('discards a search that was running during a rollback and searches again (OFF-2)', async () => {
    const { harness, log, topics, clock, heartbeat, sourceTopics } = await setUp();
    harness.patterns.hold();
    topics.set('in-b', 2);
    await clock.settle();
    log.failAppend(log.appendCount + 1, 'KAFKA_STORAGE_ERROR');
    expect((await join(harness, 'B')).error).to.equal('NOT_COORDINATOR');
    harness.patterns.release();
    await clock.settle();
    expect(harness.router.view('g')?.transient.refreshDue).to.equal(true);
    await clock.advance(10_000);
    await heartbeat();
    await clock.settle();
    await heartbeat();
    expect(harness.patterns.searches).to.have.length(2);
    expect(sourceTopics()).to.deep.equal(['in-a', 'in-b']);
  });

  it('finds a topic that was created while a failing write was in flight (H-5, R-6)', async () => {
    const { harness, log, topics, clock, heartbeat, sourceTopics } = await setUp();
    topics.set('in-b', 2);
    await clock.settle();
    await heartbeat();
    log.hold();
    log.failAppend(log.appendCount + 1, 'KAFKA_STORAGE_ERROR');
    const failing = harness.router.heartbeat(await joinRequest(harness, 'B'), someClient);
    await clock.settle();
    // The previous search is too recent, so the next one is left to a later heartbeat.
    topics.set('in-c', 2);
    await clock.settle();
    log.release();
    expect((await harness.settle(failing)).error).to.equal('NOT_COORDINATOR');
    await clock.advance(10_000);
    await heartbeat();
    await clock.settle();
    await heartbeat();
    expect(harness.patterns.searches).to.have.length(2);
    expect(sourceTopics()).to.deep.equal(['in-a', 'in-b', 'in-c']);
  });

  it('makes members retry after a load until the search finishes, and writes nothing (R-10, H-7)', async () => {
    const { memory, topics } = await setUp();
    const log = new FaultyLog(memory);
    const restarted = await new Harness({
      recordLog: log,
      compute: assignDirectly,
      topics,
    }).start();
    const heartbeat = () => restarted.heartbeat(idleHeartbeat('g', 'A', 2));
    expect((await heartbeat()).error).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
    await restarted.clock.settle();
    expect((await heartbeat()).error).to.equal('NONE');
    expect([log.appendCount, restarted.patterns.searches.length]).to.deep.equal([0, 1]);
    expect(restarted.router.view('g')?.group.state).to.equal('Stable');
  });

  it('extends the sessions of members that retry while the search is pending (R-10, LOAD-1)', async () => {
    const { memory, topics } = await setUp();
    const restarted = await new Harness({
      recordLog: memory,
      compute: assignDirectly,
      topics,
    }).start();
    restarted.patterns.hold();
    const heartbeat = async () => (await restarted.heartbeat(idleHeartbeat('g', 'A', 2))).error;
    for (let attempt = 0; attempt < 6; attempt++) {
      expect(await heartbeat()).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
      await restarted.clock.advance(10_000);
    }
    restarted.patterns.release();
    await restarted.clock.settle();
    expect(await heartbeat()).to.equal('NONE');
    await restarted.clock.advance(45_000);
    expect(restarted.router.view('g')?.group.state).to.equal('Empty');
  });

  it('does not search for a group without patterns', async () => {
    const { harness, topics, clock } = await setUp();
    await harness.heartbeat(joinHeartbeat('other', 'A'));
    const before = harness.patterns.searches.length;
    await clock.advance(60_000);
    await harness.heartbeat(idleHeartbeat('other', 'A', 2));
    topics.set('new', 1);
    await clock.settle();
    // The only group with a pattern is empty by now, so it does not search either.
    expect(harness.router.view('g')?.group.state).to.equal('Empty');
    expect(harness.patterns.searches).to.have.length(before);
  });
});
