import { expect } from 'chai';
import { encodeFrame, FrameReader } from '../../../workers/plugins/frames.ts';
import { fc } from '../../support/fast-check.ts';

describe('FrameReader', () => {
  it('reassembles frames from arbitrary chunks', async () => {
    const frames = fc.array(fc.uint8Array({ maxLength: 20 }), { maxLength: 6 });
    await fc.assert(
      fc.property(frames, fc.array(fc.nat({ max: 9 })), (sent, cuts) => {
        const stream = Buffer.concat(sent.map((frame) => encodeFrame(frame)));
        const reader = new FrameReader(20);
        const received: Buffer[] = [];
        let from = 0;
        for (const length of [...cuts, stream.byteLength]) {
          received.push(...reader.push(stream.subarray(from, from + length)));
          from += length;
        }
        expect(received.map((frame) => [...frame])).to.deep.equal(sent.map((frame) => [...frame]));
      }),
    );
  });

  it('rejects an oversized frame before buffering its payload', () => {
    const reader = new FrameReader(10);
    expect(() => reader.push(encodeFrame(new Uint8Array(11)).subarray(0, 4))).to.throw(
      RangeError,
      'Frame is 11 bytes long, expected at most 10',
    );
  });
});
