import { expect } from 'chai';
import { assignShards } from '../../../src/ha/ownership/assign-shards.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import { seeds } from '../../support/seeds.ts';

function claimsOf(ids: readonly string[], owners: readonly (string | null)[]) {
  return ids.map((id) => ({
    id,
    shards: [...owners.keys()].filter((shard) => owners[shard] === id),
  }));
}

describe('assignShards', () => {
  it('gives the shards of a departed instance to the others at once', () => {
    expect(assignShards(6, claimsOf(['a', 'b'], [...'aabbcc'])).owners).to.deep.equal([
      ...'aabbab',
    ]);
  });

  it('withholds a shard that two instances claim', () => {
    const claims = [
      { id: 'a', shards: [0] },
      { id: 'b', shards: [0, 1] },
    ];
    expect(assignShards(2, claims).owners).to.deep.equal([null, 'b']);
  });

  it('balances in two rounds, with the fewest moves and none directly between live instances', () => {
    for (const seed of seeds(300)) {
      const random = new SeededRandom(seed);
      const shardCount = 1 + random.below(50);
      const ids = Array.from({ length: 1 + random.below(7) }, (_, index) => `i${index}`);
      const previousCount = 1 + random.below(9);
      const before = Array.from({ length: shardCount }, () => `i${random.below(previousCount)}`);
      const first = assignShards(shardCount, claimsOf(ids, before)).owners;
      const second = assignShards(shardCount, claimsOf(ids, first)).owners;

      const share = Math.floor(shardCount / ids.length);
      const sizesIn = (owners: typeof first) =>
        claimsOf(ids, owners).map(({ shards }) => shards.length);
      const excesses = sizesIn(before)
        .map((size) => size - share)
        .filter((excess) => excess > 0);
      const fewestMoves =
        excesses.reduce((a, b) => a + b, 0) - Math.min(excesses.length, shardCount % ids.length);
      const moved = first.filter(
        (_, shard) => ids.includes(before[shard] ?? '') && second[shard] !== before[shard],
      );
      expect(moved, `seed ${seed}`).to.deep.equal(new Array(fewestMoves).fill(null));
      expect(second, `seed ${seed}`).not.to.include(null);
      for (const size of sizesIn(second))
        expect(size, `seed ${seed}`).to.be.within(share, share + 1);
    }
  });
});
