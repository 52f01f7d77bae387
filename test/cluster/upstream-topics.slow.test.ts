import { expect } from 'chai';
import type { TopicMetadata } from '../../machines/model/topics.ts';
import type { TopicSnapshot } from '../../src/cluster/topic-metadata-cache.ts';
import { UpstreamTopics } from '../../src/cluster/upstream-topics.ts';
import { fc } from '../support/fast-check.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { rejectionOf } from '../support/rejection-of.ts';

function topic(name: string, partitionCount: number, topicId = 'a', racks: string[] = []) {
  return { name, topicId, partitionCount, racks: Array(partitionCount).fill(racks) };
}

/** Creates an `UpstreamTopics` that polls a fake cluster. */
function setUp(options: { pollMs?: number; random?: number } = {}) {
  const clock = new ManualClock();
  const cluster = new Map<string, TopicMetadata | 'unavailable'>();
  const fetches: ('all' | readonly string[])[] = [];
  const changes: (readonly string[])[] = [];
  const state = {
    isUnreachable: false,
    /** Makes listing all topics fail while fetches by name still succeed. */
    failsListing: false,
    inUse: [] as string[],
    gate: undefined as Promise<void> | undefined,
  };
  const topics = new UpstreamTopics({
    fetchTopics: async (names) => {
      fetches.push(names);
      if (state.gate !== undefined) await state.gate;
      if (state.isUnreachable) throw new Error('unreachable');
      return names.map(
        (name): TopicSnapshot => ({
          name,
          source: 'broker',
          metadata: cluster.get(name) ?? 'missing',
        }),
      );
    },
    fetchAllTopics: async (isWanted) => {
      fetches.push('all');
      if (state.gate !== undefined) await state.gate;
      if (state.isUnreachable || state.failsListing) throw new Error('unreachable');
      const names = [...cluster.keys()];
      const selected = names.filter(isWanted);
      return {
        names,
        snapshots: selected.map(
          (name): TopicSnapshot => ({
            name,
            source: 'broker',
            metadata: cluster.get(name) ?? 'missing',
          }),
        ),
      };
    },
    clock,
    log: new RecordingLogger(),
    upstreamConfig: { metadataPollMs: options.pollMs ?? 5_000, topicListPollMs: 30_000 },
    random: () => options.random ?? 0.5,
    namesInUse: () => state.inUse,
  });
  topics.onChange((names) => changes.push(names));
  topics.start();
  return { clock, cluster, fetches, changes, state, topics };
}

describe('UpstreamTopics', () => {
  it('ensureKnown() fetches an existing topic only once', async () => {
    const { topics, cluster, fetches, changes } = setUp();
    cluster.set('in', topic('in', 2));
    await topics.ensureKnown(['in']);
    await topics.ensureKnown(['in']);
    expect(fetches).to.deep.equal([['in']]);
    expect(topics.view().topic('in')).to.deep.equal(topic('in', 2));
    expect(changes).to.deep.equal([['in']]);
  });

  it('ensureKnown() refetches a missing topic, which may just have been created', async () => {
    const { topics, cluster } = setUp();
    await topics.ensureKnown(['in']);
    expect(topics.isCached(['in'])).to.equal(true);
    cluster.set('in', topic('in', 1));
    await topics.ensureKnown(['in']);
    expect(topics.view().topic('in')?.partitionCount).to.equal(1);
  });

  it('ensureKnown() shares one fetch between concurrent callers', async () => {
    const { topics, fetches } = setUp();
    await Promise.all(Array.from({ length: 100 }, () => topics.ensureKnown(['in', 'out'])));
    expect(fetches).to.deep.equal([['in', 'out']]);
  });

  it('ensureKnown() returns false while the cluster is unreachable', async () => {
    const { topics, state } = setUp();
    state.isUnreachable = true;
    expect(await topics.ensureKnown(['in'])).to.equal(false);
    expect(topics.isCached(['in'])).to.equal(false);
    state.isUnreachable = false;
    expect(await topics.ensureKnown(['in'])).to.equal(true);
  });

  it('ensureKnown() waits five seconds at most', async () => {
    const { topics, state, clock } = setUp();
    state.gate = new Promise(() => undefined);
    let isDone = false;
    const waiting = topics.ensureKnown(['in']).then(() => {
      isDone = true;
    });
    await clock.advance(4_999);
    expect(isDone).to.equal(false);
    await clock.advance(1);
    await waiting;
  });

  it('polls requested topics and topics in use, with jitter', async () => {
    const { topics, clock, fetches, state } = setUp({ pollMs: 1_000, random: 1 });
    await topics.ensureKnown(['in']);
    state.inUse = ['changelog'];
    // Skip the fast polls that follow startup.
    await clock.advance(20_000);
    expect(fetches.at(-1)).to.deep.equal(['in', 'changelog']);
    const before = fetches.length;
    await clock.advance(11_000);
    expect(fetches.length - before).to.equal(10);
  });

  it('applies new topics and partitions without confirmation', async () => {
    const { topics, cluster, clock, changes } = setUp();
    cluster.set('in', topic('in', 2));
    await topics.ensureKnown(['in', 'out']);
    cluster.set('in', topic('in', 3));
    cluster.set('out', topic('out', 1));
    await clock.advance(6_000);
    expect(topics.view().topic('in')?.partitionCount).to.equal(3);
    expect(changes).to.deep.equal([['in'], ['in', 'out']]);
  });

  for (const [change, after] of [
    ['deletion', undefined],
    ['fewer partitions', topic('in', 1)],
    ['a new topic id', topic('in', 2, 'b')],
  ] as const) {
    it(`applies ${change} after two consecutive fetches agree`, async () => {
      const { topics, cluster, clock, changes } = setUp();
      cluster.set('in', topic('in', 2));
      await topics.ensureKnown(['in']);
      const next = () => clock.advance(5_000);
      if (after === undefined) cluster.delete('in');
      else cluster.set('in', after);
      topics.refresh();
      await clock.settle();
      expect(topics.view().topic('in')?.topicId).to.equal('a');
      expect(topics.view().topic('in')?.partitionCount).to.equal(2);
      await next();
      expect(topics.view().topic('in')).to.deep.equal(after);
      expect(changes).to.have.length(2);
    });
  }

  it('ignores a single stale response from a lagging broker', async () => {
    const { topics, cluster, clock, changes } = setUp();
    cluster.set('in', topic('in', 2));
    await topics.ensureKnown(['in']);
    cluster.delete('in');
    topics.refresh();
    await clock.settle();
    cluster.set('in', topic('in', 2));
    await clock.advance(20_000);
    expect(topics.view().topic('in')).to.deep.equal(topic('in', 2));
    expect(changes).to.deep.equal([['in']]);
  });

  it('keeps cached metadata during outages and transient errors', async () => {
    const { topics, cluster, clock, state } = setUp();
    cluster.set('in', topic('in', 2));
    await topics.ensureKnown(['in']);
    state.isUnreachable = true;
    await clock.advance(20_000);
    state.isUnreachable = false;
    cluster.set('in', 'unavailable');
    await clock.advance(20_000);
    expect(topics.view().topic('in')).to.deep.equal(topic('in', 2));
  });

  it('notifies listeners of rack changes (TOP-11)', async () => {
    const { topics, cluster, clock, changes } = setUp();
    cluster.set('in', topic('in', 1, 'a', ['east']));
    await topics.ensureKnown(['in']);
    cluster.set('in', topic('in', 1, 'a', ['east', 'west']));
    await clock.advance(6_000);
    expect(changes).to.have.length(2);
  });

  it('refresh() polls immediately and five more times shortly afterwards', async () => {
    const { topics, clock, fetches } = setUp({ pollMs: 60_000 });
    await topics.ensureKnown(['in']);
    await clock.advance(100_000);
    const before = fetches.length;
    topics.refresh();
    await clock.settle();
    expect(fetches.length - before).to.equal(1);
    await clock.advance(3_200);
    expect(fetches.length - before).to.equal(6);
  });

  it('forgets unused missing topics when they leave no room for another topic', async () => {
    const { topics, cluster, state } = setUp();
    for (const name of ['old', 'new']) cluster.set(name, topic(name, 1));
    state.inUse = ['awaited'];
    const missing = Array.from({ length: 100_000 }, (_, index) => `missing-${index}`);
    await topics.ensureKnown(['old', 'awaited', ...missing]);
    expect(await topics.ensureCurrent(['new'])).to.equal(true);
    expect(topics.isCached(['old', 'awaited', 'new'])).to.equal(true);
  });

  it('returns immutable views', async () => {
    const { topics, cluster } = setUp();
    await topics.ensureKnown(['in']);
    const before = topics.view();
    cluster.set('in', topic('in', 1));
    await topics.ensureKnown(['in']);
    expect(before.topic('in')).to.equal(undefined);
  });

  it('evicts unused topics', async () => {
    const { topics, clock, fetches } = setUp();
    await topics.ensureKnown(['in']);
    await clock.advance(400_000);
    expect(fetches.at(-1)).to.deep.equal(['in']);
    expect(topics.isCached(['in'])).to.equal(false);
  });

  it("converges to the cluster's state after any sequence of changes", async () => {
    const steps = fc.array(
      fc.record({ name: fc.constantFrom('a', 'b'), count: fc.nat({ max: 3 }) }),
      {
        maxLength: 8,
      },
    );
    await fc.assert(
      fc.property(steps, async (history) => {
        const { topics, cluster, clock } = setUp({ pollMs: 100 });
        await topics.ensureKnown(['a', 'b']);
        for (const { name, count } of history) {
          if (count === 0) cluster.delete(name);
          else cluster.set(name, topic(name, count));
          await clock.advance(120);
        }
        await clock.advance(400);
        for (const name of ['a', 'b']) {
          expect(topics.view().topic(name)).to.deep.equal(cluster.get(name));
        }
      }),
      { numRuns: 30 },
    );
  });

  it('listAll() caches the topic list for five seconds', async () => {
    const { topics, cluster, fetches, clock } = setUp();
    cluster.set('b', topic('b', 1)).set('a', topic('a', 1));
    const lists = [await topics.listAll(), await topics.listAll()];
    expect(lists).to.deep.equal(Array(2).fill({ version: 1, names: ['a', 'b'] }));
    expect(fetches).to.deep.equal(['all']);
    await clock.advance(4_999);
    cluster.set('c', topic('c', 1));
    expect((await topics.listAll()).version).to.equal(1);
    await clock.advance(1);
    expect(await topics.listAll()).to.deep.equal({ version: 2, names: ['a', 'b', 'c'] });
  });

  it('listAll() starts no polling for a caller that needs the list once', async () => {
    const { topics, cluster, fetches, clock } = setUp();
    cluster.set('a', topic('a', 1));
    expect((await topics.listAll({ once: true })).names).to.deep.equal(['a']);
    await clock.advance(100_000);
    expect(fetches).to.deep.equal(['all']);
  });

  it('listAll() shares one fetch between concurrent callers', async () => {
    const { topics, fetches } = setUp();
    await Promise.all(Array.from({ length: 100 }, () => topics.listAll()));
    expect(fetches).to.deep.equal(['all']);
  });

  it('listAll() rejects if the fetch fails or takes five seconds', async () => {
    const { topics, state, clock } = setUp();
    state.isUnreachable = true;
    expect(await rejectionOf(topics.listAll())).to.include({ message: 'unreachable' });
    state.gate = new Promise(() => undefined);
    const silent = rejectionOf(topics.listAll());
    await clock.advance(5_000);
    expect(await silent).to.include({
      message: 'Listing upstream topics timed out after 5000 ms',
    });
  });

  it('reports changes to untracked topics while the topic list is in use (R-6)', async () => {
    const { topics, cluster, clock, changes, fetches } = setUp();
    cluster.set('a', topic('a', 1)).set('b', topic('b', 1));
    await topics.listAll();
    cluster.set('c', topic('c', 1));
    cluster.delete('a');
    await clock.advance(40_000);
    expect(changes).to.deep.equal([['c', 'a']]);
    cluster.delete('b');
    await clock.advance(900_000);
    fetches.length = 0;
    await clock.advance(100_000);
    expect(fetches).not.to.include('all');
    expect(changes).to.deep.equal([['c', 'a'], ['b']]);
    expect(await topics.listAll()).to.include({ version: 4 });
  });

  it('keeps polling tracked topics when listing all topics fails', async () => {
    const { topics, cluster, clock, state, changes } = setUp();
    cluster.set('in', topic('in', 1));
    await topics.ensureKnown(['in']);
    await topics.listAll();
    state.failsListing = true;
    await clock.advance(60_000);
    cluster.set('in', topic('in', 2));
    changes.length = 0;
    await clock.advance(10_000);
    expect(changes).to.deep.equal([['in']]);
  });

  it('keeps a topic in the list until its deletion is confirmed', async () => {
    const { topics, cluster, clock } = setUp();
    cluster.set('a', topic('a', 1)).set('b', topic('b', 1));
    await topics.ensureKnown(['a']);
    await topics.listAll();
    cluster.clear();
    await clock.advance(5_000);
    expect((await topics.listAll()).names).to.deep.equal(['a']);
    expect(topics.view().topic('a')).not.to.equal(undefined);
    await clock.advance(5_000);
    expect((await topics.listAll()).names).to.deep.equal([]);
    expect(topics.view().topic('a')).to.equal(undefined);
  });

  it('refresh() updates the topic list only if it is in use', async () => {
    const { topics, cluster, clock, fetches } = setUp();
    topics.refresh();
    await clock.advance(4_000);
    expect(fetches).not.to.include('all');
    await topics.listAll();
    cluster.set('new', topic('new', 1));
    topics.refresh();
    await clock.advance(1_000);
    expect(await topics.listAll()).to.deep.equal({ version: 2, names: ['new'] });
    await clock.advance(4_000);
    expect(fetches.filter((fetch) => fetch === 'all').length).to.be.within(2, 6);
  });
});
