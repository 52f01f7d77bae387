import { expect } from 'chai';
import {
  decodeShardMap,
  decodeSubscription,
  encode,
  isProven,
} from '../../../src/ha/ownership/group-protocol.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import { seeds } from '../../support/seeds.ts';

const address = { host: 'h', port: 1 };
const instance = { id: 'a', peer: address, advertised: address, settingsDigest: 'd' };
const context = { secrets: ['new', 'old'], groupId: 'g', memberId: 'm', generationId: 1 };
const CASES = [
  { name: 'subscription', decode: decodeSubscription, document: { instance, shards: [1] } },
  {
    name: 'shard map',
    decode: decodeShardMap,
    document: { instances: [instance], owners: [null, 'a'] },
  },
];

for (const { name, decode, document } of CASES) {
  describe(`the instance group's ${name}`, () => {
    it('ignores the fields of a later release', () => {
      const bytes = Buffer.from(JSON.stringify({ ...document, later: true }));
      expect(decode(bytes, 2)).to.deep.equal(document);
    });

    it('is invalid with too many shards or any field missing', () => {
      expect(decode(encode(document, context), 1)).to.equal(undefined);
      const text = JSON.stringify(document);
      for (const [key] of text.matchAll(/"\w+":/g)) {
        expect(decode(Buffer.from(text.replace(key, '"other":')), 2), key).to.equal(undefined);
      }
    });

    it('is proven only by a common secret, unchanged, and in its own place', () => {
      const bytes = encode(document, context);
      const changes = [
        { secrets: ['old'] },
        { secrets: ['other', 'new'] },
        { secrets: ['other'] },
        { groupId: 'other' },
        { memberId: 'other' },
        { generationId: 2 },
      ];
      const results = changes.map((change) => isProven(bytes, { ...context, ...change }));
      expect(results).to.deep.equal([true, true, false, false, false, false]);
      const nested = `"x":${'['.repeat(50_000)}${']'.repeat(50_000)},"proofs"`;
      for (const [from, to] of [
        ['"h"', '"other"'],
        ['"proofs"', '"other"'],
        ['"proofs"', nested],
      ] as const) {
        expect(isProven(Buffer.from(String(bytes).replace(from, to)), context)).to.equal(false);
      }
    });

    it('never throws on damaged bytes', () => {
      for (const text of ['', 'null', '1', '[]'])
        expect(decode(Buffer.from(text), 2)).to.equal(undefined);
      for (const seed of seeds(500)) {
        const random = new SeededRandom(seed);
        const bytes = encode(document, context);
        bytes[random.below(bytes.length)] = random.below(256);
        expect(() => [decode(bytes, 2), isProven(bytes, context)], `seed ${seed}`).not.to.throw();
      }
    });
  });
}
