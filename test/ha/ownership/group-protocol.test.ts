import { expect } from 'chai';
import {
  decodeShardMap,
  decodeSubscription,
  encode,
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

    it('never throws on damaged bytes', () => {
      for (const text of ['', 'null', '1', '[]'])
        expect(decode(Buffer.from(text), 2)).to.equal(undefined);
      for (const seed of seeds(500)) {
        const random = new SeededRandom(seed);
        const bytes = encode(document, context);
        bytes[random.below(bytes.length)] = random.below(256);
        expect(() => decode(bytes, 2), `seed ${seed}`).not.to.throw();
      }
    });
  });
}
