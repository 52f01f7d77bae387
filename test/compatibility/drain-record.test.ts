import { expect } from 'chai';
import { decodeRecord, encodeRecord } from '../../src/wire/records/group-record.ts';

/** Release 489bb8ff wrote these bytes. No recorded store has a running drain, because it would expire. */
const RECORDED = {
  key: Buffer.from('759600016700016d', 'hex'),
  value: Buffer.from(
    '00000000000000000bb802000800000000000007d001110102700461707000000000000003e80100',
    'hex',
  ),
};
const RECORD = {
  type: 'drainMark',
  groupId: 'g',
  memberId: 'm',
  value: {
    expiresAtMs: 3_000,
    inheritedAtMs: 2_000,
    departure: { processId: 'p', clientId: 'app', atMs: 1_000, mayHaveFailed: true },
  },
} as const;

describe('the record of an inherited drain', () => {
  it('is read from the recorded bytes', () => {
    expect(decodeRecord(RECORDED.key, RECORDED.value)).to.deep.equal(RECORD);
  });

  it('is written as the recorded bytes', () => {
    expect(encodeRecord(RECORD)).to.deep.equal(RECORDED);
  });
});
