import { expect } from 'chai';
import { findBuild } from '../search/lives/servers.ts';
import { searchLives } from '../search/search-lives.ts';
import { Tally } from '../search/tally.ts';
import { extendedSuite } from '../support/extended.ts';
import { requireKafka } from '../support/prerequisites.ts';

const SEEDS = { firstSeed: 2001, count: 6, durationMs: Number.POSITIVE_INFINITY };

extendedSuite('random lives of real applications', () => {
  it('are no worse off on Headgate than under the classic protocol', async function () {
    this.timeout(3_600_000);
    requireKafka(this);
    await using cleanUps = new AsyncDisposableStack();
    const tally = new Tally();
    await searchLives(SEEDS, { build: await findBuild(false), flags: '', cleanUps }, tally);
    expect(tally.format()).to.contain(`lives: ${SEEDS.count} run, 0 failed`);
  });
});
