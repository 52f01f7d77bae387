import { expect } from 'chai';
import type { TopicList } from '../../actors/ports.ts';
import { TopicPatterns } from '../../src/cluster/topic-patterns.ts';
import type { PatternOutcome } from '../../workers/regex/pattern-thread.ts';

const MATCHED: PatternOutcome = { status: 'matched', matches: [['in-a'], []] };

/** Creates a `TopicPatterns` with a fake topic list and matcher. */
function setUp(match: () => Promise<PatternOutcome> = async () => MATCHED) {
  const state = {
    list: { version: 1, names: ['in-a', 'other'] } as TopicList,
    hasMetadata: true,
  };
  const matchCalls: { readonly patterns: readonly string[]; readonly names: string }[] = [];
  const fetched: (readonly string[])[] = [];
  const patterns = new TopicPatterns({
    topics: {
      listAll: async () => state.list,
      ensureKnown: async (names) => {
        fetched.push(names);
        return state.hasMetadata;
      },
    },
    match: (sources, names) => {
      matchCalls.push({ patterns: sources, names });
      return match();
    },
  });
  return { state, matchCalls, fetched, patterns };
}

describe('TopicPatterns', () => {
  it('search() returns the matches of each pattern and fetches their metadata (R-2)', async () => {
    const { patterns, matchCalls, fetched } = setUp();
    expect(await patterns.search(['in-.*', 'none'])).to.deep.equal({
      kind: 'found',
      topicsVersion: 1,
      matches: [
        { pattern: 'in-.*', topics: ['in-a'] },
        { pattern: 'none', topics: [] },
      ],
    });
    expect(matchCalls).to.deep.equal([{ patterns: ['in-.*', 'none'], names: 'in-a\nother' }]);
    expect(fetched).to.deep.equal([['in-a']]);
  });

  it('search() fails while metadata for matching topics is unavailable', async () => {
    const { patterns, state, matchCalls } = setUp();
    state.hasMetadata = false;
    expect(await patterns.search(['in-.*', 'none'])).to.deep.equal({
      kind: 'failed',
      reason: 'Cannot fetch metadata for some matching topics',
    });
    state.hasMetadata = true;
    expect(await patterns.search(['in-.*', 'none'])).to.include({ kind: 'found' });
    expect(matchCalls).to.have.length(1);
  });

  it('search() caches results until the topic list changes', async () => {
    const { patterns, matchCalls, state } = setUp();
    await Promise.all([patterns.search(['a']), patterns.search(['a']), patterns.search(['b'])]);
    await patterns.search(['a']);
    expect(matchCalls.map(({ patterns: [pattern] }) => pattern)).to.deep.equal(['a', 'b']);
    state.list = { version: 2, names: [] };
    expect(await patterns.search(['a'])).to.include({ kind: 'found', topicsVersion: 2 });
    expect(matchCalls).to.have.length(3);
  });

  it('search() explains why a pattern cannot be used (R-1)', async () => {
    const cases: readonly [outcome: PatternOutcome, expected: object][] = [
      [
        { status: 'invalid', pattern: '(', reason: 'missing )' },
        {
          kind: 'refused',
          error: 'INVALID_REGULAR_EXPRESSION',
          reason: 'source topic pattern "(" is invalid: missing )',
        },
      ],
      [
        { status: 'tooMany', pattern: '.*', count: 7, max: 3 },
        { kind: 'unusable', reason: 'pattern .* matches 7 topics; the maximum is 3' },
      ],
    ];
    for (const [outcome, expected] of cases) {
      expect(await setUp(async () => outcome).patterns.search(['a'])).to.deep.equal(expected);
    }
  });

  it('search() rejects patterns after two timeouts, until the topic list changes', async () => {
    const { patterns, matchCalls, state } = setUp(async () => ({ status: 'slow' }));
    const failed = { kind: 'failed', reason: 'The source topic patterns took too long to match' };
    const rejected = {
      kind: 'refused',
      error: 'INVALID_REGULAR_EXPRESSION',
      reason: 'the source topic patterns take too long to match',
    };
    const search = () => patterns.search(['a']);
    expect([await search(), await search(), await search()]).to.deep.equal([
      failed,
      rejected,
      rejected,
    ]);
    expect(matchCalls).to.have.length(2);
    state.list = { version: 2, names: [] };
    expect(await search()).to.deep.equal(failed);
  });

  it('search() returns matcher failures without caching them', async () => {
    const { patterns, matchCalls } = setUp(() => Promise.reject(new Error('unavailable')));
    const failed = { kind: 'failed', reason: 'unavailable' };
    expect(await patterns.search(['a'])).to.deep.equal(failed);
    expect(await patterns.search(['a'])).to.deep.equal(failed);
    expect(matchCalls).to.have.length(2);
  });
});
