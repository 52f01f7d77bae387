import { expect } from 'chai';
import { decodeRecord, encodeRecord } from '../../src/wire/records/group-record.ts';

const KEY = Buffer.from('759600016700016d', 'hex');
/** Each release wrote these bytes. No recorded store has the mark of a drain, because it would expire. */
const RECORDED = [
  {
    drain: 'a plain drain',
    release: 'ac4f76cc',
    hex: '0000000001a2ecb1b9db00',
    value: { expiresAtMs: 1_799_267_400_155 },
  },
  {
    drain: 'an inherited drain',
    release: '489bb8ff',
    hex: '00000000000000000bb802000800000000000007d001110102700461707000000000000003e80100',
    value: {
      expiresAtMs: 3_000,
      inheritedAtMs: 2_000,
      departure: { processId: 'p', clientId: 'app', atMs: 1_000, mayHaveFailed: true },
    },
  },
  {
    drain: 'a refused drain',
    release: 'e852b251',
    hex: '00000000000000000bb801020101',
    value: { expiresAtMs: 3_000, isRefused: true },
  },
] as const;

for (const { drain, release, hex, value } of RECORDED) {
  describe(`the record of ${drain}`, () => {
    const bytes = { key: KEY, value: Buffer.from(hex, 'hex') };
    const record = { type: 'drainMark', groupId: 'g', memberId: 'm', value } as const;

    it(`is read from the bytes of ${release}`, () => {
      expect(decodeRecord(bytes.key, bytes.value)).to.deep.equal(record);
    });

    it(`is written as the bytes of ${release}`, () => {
      expect(encodeRecord(record)).to.deep.equal(bytes);
    });
  });
}
