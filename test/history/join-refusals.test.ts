import { expect } from 'chai';
import { JoinRefusals } from '../../src/history/join-refusals.ts';
import { RecordingLogger } from '../support/recording-logger.ts';

const joiner = (fields = {}) => ({
  groupId: 'g',
  clientId: 'app-StreamThread-1-consumer',
  clientHost: '/10.0.0.1',
  ...fields,
});
const ERROR = 'STREAMS_TOPOLOGY_FENCED';

/** Every group exists whose id starts with `g`. */
function setUp() {
  const time = { ms: 0 };
  const log = new RecordingLogger();
  const members = new Map();
  const group = { members, topology: {} };
  const refusals = new JoinRefusals({
    coordinator: {
      view: (id) => (id.startsWith('g') ? ({ group } as never) : undefined),
    },
    isClassicGroup: (id) => id === 'classic',
    clock: { nowMs: () => time.ms, monotonicMs: () => time.ms },
    log,
  });
  return { time, log, members, group, refusals };
}

describe('JoinRefusals', () => {
  it('keeps the latest refusal with a count, until there has been none for six minutes', () => {
    const { time, refusals } = setUp();
    refusals.refused(joiner({ clientId: 'first' }), 'INVALID_REQUEST', 'a');
    time.ms = 300_000;
    refusals.refused(joiner({ clientId: 'second' }), ERROR, 'b');
    time.ms += 359_999;
    expect(refusals.latest('g')).to.deep.equal({
      clientId: 'second',
      clientHost: '/10.0.0.1',
      error: ERROR,
      text: 'b',
      count: 2,
      atMs: 300_000,
    });
    time.ms++;
    expect(refusals.latest('g')).to.equal(undefined);
    refusals.refused(joiner(), ERROR, 'c');
    expect(refusals.latest('g')?.count).to.equal(1);
  });

  it('forgets a refusal when that instance joins, with any thread or a new address', () => {
    const { refusals } = setUp();
    refusals.refused(joiner(), ERROR, '');
    refusals.joined(joiner({ clientId: 'other-StreamThread-1-consumer' }));
    expect(refusals.latest('g')?.count).to.equal(1);
    refusals.joined(joiner({ clientId: 'app-StreamThread-7-consumer', clientHost: '/10.0.0.2' }));
    expect(refusals.latest('g')).to.equal(undefined);
  });

  it('tells instances with one client.id apart by their addresses', () => {
    const { members, refusals } = setUp();
    members.set('m', joiner({ clientHost: '/10.0.0.3' }));
    refusals.refused(joiner(), ERROR, '');
    refusals.joined(joiner({ clientHost: '/10.0.0.2' }));
    expect(refusals.latest('g')?.count).to.equal(1);
    refusals.joined(joiner());
    expect(refusals.latest('g')).to.equal(undefined);
  });

  it('forgets a refused topology when the group takes it, under any client.id', () => {
    const { members, group, refusals } = setUp();
    const running = (clientId: string, digest: string) =>
      joiner({ clientId, topologyDigest: () => digest });
    members.set('m', joiner());
    refusals.refused(running('a', 'new'), 'STREAMS_INVALID_TOPOLOGY_EPOCH', '');
    // The group has kept its topology, so the refused instance has only the wrong epoch.
    refusals.joined(running('b', 'new'));
    group.topology = {};
    refusals.joined(running('b', 'other'));
    expect(refusals.latest('g')?.count).to.equal(1);
    refusals.joined(running('b', 'new'));
    expect(refusals.latest('g')).to.equal(undefined);

    refusals.refused(running('a', 'new'), 'GROUP_AUTHORIZATION_FAILED', '');
    group.topology = {};
    refusals.joined(running('b', 'new'));
    expect(refusals.latest('g')?.count).to.equal(1);
  });

  it('counts a retriable error only once it has lasted without a successful join', () => {
    const { time, log, refusals } = setUp();
    const retryAt = (ms: number) => {
      time.ms = ms;
      refusals.delayed(joiner(), 'COORDINATOR_NOT_AVAILABLE', 'down');
    };
    for (const ms of [0, 14_000]) retryAt(ms);
    refusals.joined(joiner());
    for (const ms of [20_000, 100_000, 114_000]) retryAt(ms);
    expect([refusals.latest('g'), log.lines]).to.deep.equal([undefined, []]);
    retryAt(115_000);
    expect(refusals.latest('g')).to.include({ text: 'down', count: 1 });
  });

  it("repeats a group's error in the log only every 10 s", () => {
    const { time, log, refusals } = setUp();
    for (time.ms = 0; time.ms <= 25_000; time.ms += 1_000) refusals.refused(joiner(), ERROR, 'x');
    const line = (count: number) => ({
      level: 'warn',
      text: 'Join refused',
      fields: { ...joiner(), errorName: ERROR, reason: 'x', count },
    });
    expect(log.lines).to.deep.equal([1, 11, 21].map(line));
  });

  it('only logs unknown groups, which displace neither the lines nor the refusals of others', () => {
    const { log, refusals } = setUp();
    refusals.refused(joiner({ groupId: 'classic' }), ERROR, '');
    for (let i = 0; i < 2_000; i++) refusals.refused(joiner({ groupId: `x${i}` }), ERROR, '');
    refusals.refused(joiner(), ERROR, '');
    expect(log.lines).to.have.length(12);
    expect(log.lines.at(-1)?.fields).to.include({ groupId: 'g' });
    expect(['classic', 'x1999'].map((id) => refusals.latest(id)?.count)).to.deep.equal([
      1,
      undefined,
    ]);
  });

  it('keeps the refusals of at most 1,000 groups, and none of an unloaded shard', () => {
    const { refusals } = setUp();
    for (let i = 0; i <= 1_000; i++) refusals.refused(joiner({ groupId: `g${i}` }), ERROR, '');
    refusals.shardUnloaded(0, ['g2']);
    const counts = ['g0', 'g1', 'g2'].map((id) => refusals.latest(id)?.count);
    expect(counts).to.deep.equal([undefined, 1, undefined]);
  });

  it("escapes and shortens a client's text", () => {
    const { log, refusals } = setUp();
    const text = `\u001b[2J\n\u202e${'😀'.repeat(15_000)}`;
    refusals.refused(joiner({ groupId: `g${text}`, clientId: text }), ERROR, text);
    const shown = [refusals.latest(`g${text}`), log.lines[0]?.fields].flatMap((each) =>
      Object.values(each ?? expect.fail()),
    );
    for (const value of shown) expect(String(value)).to.match(/^[^\p{Cc}\p{Cs}\u202e]{1,8010}$/u);
    expect(refusals.latest(`g${text}`)?.clientId)
      .to.match(/^\\u001b\[2J\\u000a\\u202e😀.*\.\.\.$/u)
      .and.have.length.below(210);
  });
});
