import { expect } from 'chai';
import {
  ForeignPlaceholders,
  type ForeignPlaceholdersDependencies,
} from '../../../src/gateway/placeholder/foreign-placeholders.ts';
import { ManualClock } from '../../support/manual-clock.ts';

describe('The foreign committers of a gateway', () => {
  let clock: ManualClock;
  let foreign: ForeignPlaceholders;

  beforeEach(() => {
    clock = new ManualClock();
    const deps = { clock, isClaimed: (groupId: string) => groupId === 'claimed' };
    foreign = new ForeignPlaceholders(deps as unknown as ForeignPlaceholdersDependencies);
  });

  it('are kept for the 10,000 groups with the latest commits', () => {
    for (let group = 0; group < 10_000; group++) foreign.foreignCommitHeard(`g${group}`, 'm');
    foreign.foreignCommitHeard('g0', 'm');
    foreign.foreignCommitHeard('new', 'm');
    const kept = ['g0', 'g1', 'g2', 'new'].filter((id) => foreign.isForeignCommitter(id, 'm'));
    expect(kept).to.deep.equal(['g0', 'g2', 'new']);
  });

  it('are kept for five minutes', async () => {
    foreign.foreignCommitHeard('g', 'm');
    await clock.advance(300_000);
    foreign.sweep();
    expect(foreign.isForeignCommitter('g', 'm')).to.equal(true);
    await clock.advance(1);
    foreign.sweep();
    expect(foreign.isForeignCommitter('g', 'm')).to.equal(false);
  });

  it('are not kept for a claimed group or a very long id', () => {
    for (const groupId of ['claimed', 'g'.repeat(512)]) {
      foreign.foreignCommitHeard(groupId, 'm');
      expect(foreign.isForeignCommitter(groupId, 'm')).to.equal(false);
    }
  });
});
