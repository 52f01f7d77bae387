import { expect } from 'chai';
import type { PatternSearch } from '../../../machines/model/patterns.ts';
import { VisiblePatterns } from '../../../src/server/security/visible-patterns.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { incoming } from '../../support/server/incoming.ts';

const found = (...topics: string[]): PatternSearch => ({
  kind: 'found',
  topicsVersion: 1,
  matches: [{ pattern: '.*', topics }],
});

function setUp(hasVerdicts: boolean) {
  const clock = new ManualClock();
  const patterns = new VisiblePatterns(
    { search: async () => found('open', 'hidden') },
    { allows: (_, _operation, _type, name) => name === 'open', prepare: async () => hasVerdicts },
    clock,
  );
  return { clock, patterns, search: patterns.search(['.*'], 'g') };
}

describe("a takeover's search through VisiblePatterns", () => {
  it('does not reveal how many topics match', async () => {
    const unusable = { kind: 'unusable', reason: '12345 topics match' } as const;
    const patterns = new VisiblePatterns(
      { search: async () => unusable },
      { allows: () => false },
      new ManualClock(),
    );
    expect(await patterns.search(['.*'])).to.deep.equal({
      ...unusable,
      reason: 'a pattern matches too many topics',
    });
  });
});

describe("a shard's search through VisiblePatterns", () => {
  it("uses the rights of the group's next heartbeat", async () => {
    const { patterns, search } = setUp(true);
    patterns.heartbeatReceived('g', incoming(0));
    expect(await search).to.deep.equal(found('open'));
  });

  it('fails instead of dropping matches if a verdict is unavailable', async () => {
    const { patterns, search } = setUp(false);
    patterns.heartbeatReceived('g', incoming(0));
    expect((await search).kind).to.equal('failed');
  });

  it('fails if only other groups send heartbeats', async () => {
    const { clock, patterns, search } = setUp(true);
    patterns.heartbeatReceived('other', incoming(0));
    await clock.advance(60_000);
    expect((await search).kind).to.equal('failed');
  });
});
