import { expect } from 'chai';
import { REQUEST_BYTES_MAX } from '../../src/wire/frame.ts';
import { FrameSplitter } from '../../src/wire/socket/frame-splitter.ts';
import { WireError } from '../../src/wire/wire-error.ts';
import { fc } from '../support/fast-check.ts';

function framed(payload: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeInt32BE(payload.length);
  return Buffer.concat([length, payload]);
}

function lengthPrefix(length: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(length);
  return bytes;
}

describe('FrameSplitter', () => {
  it('returns the same frames however the stream is chunked', async () => {
    const payloads = fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 6 });
    const cuts = fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 1, maxLength: 8 });
    await fc.assert(
      fc.property(payloads, cuts, (frames, sizes) => {
        const stream = Buffer.concat(frames.map(framed));
        const splitter = new FrameSplitter(50);
        const received: Buffer[] = [];
        let chunkIndex = 0;
        for (let offset = 0; offset < stream.length;) {
          const size = sizes[chunkIndex % sizes.length] ?? 1;
          received.push(...splitter.push(stream.subarray(offset, offset + size)));
          offset += size;
          chunkIndex++;
        }
        expect(received.map((frame) => [...frame])).to.deep.equal(
          frames.map((frame) => [...frame]),
        );
        expect(splitter.push(framed(Buffer.of(1)))).to.deep.equal([Buffer.of(1)]);
      }),
    );
  });

  it('reassembles a large frame from many chunks', () => {
    const payload = Buffer.alloc(5_000_000, 'headgate');
    const stream = framed(payload);
    const splitter = new FrameSplitter();
    const received: Buffer[] = [];
    for (let offset = 0; offset < stream.length; offset += 65_536) {
      received.push(...splitter.push(stream.subarray(offset, offset + 65_536)));
    }
    expect(received.length).to.equal(1);
    expect(received[0]?.equals(payload)).to.equal(true);
  });

  it('does not copy a frame that lies within one chunk', () => {
    const stream = framed(Buffer.from('abc'));
    const [frame] = new FrameSplitter().push(stream);
    stream.write('x', 4);
    expect(frame?.toString()).to.equal('xbc');
  });

  it('returns an empty frame without waiting for more data', () => {
    expect(new FrameSplitter().push(lengthPrefix(0))).to.deep.equal([Buffer.alloc(0)]);
  });

  it('rejects a negative or oversized length before allocating', () => {
    for (const length of [-1, -(2 ** 31), 101, 2 ** 31 - 1]) {
      expect(() => new FrameSplitter(100).push(lengthPrefix(length)), String(length)).to.throw(
        WireError,
      );
    }
    expect(new FrameSplitter(100).push(lengthPrefix(100))).to.deep.equal([]);
    const push = () => new FrameSplitter().push(lengthPrefix(REQUEST_BYTES_MAX + 1));
    expect(push).to.throw(WireError, 'A frame declares 104857601 bytes');
  });

  it('allocates for the bytes received, not for the declared length', () => {
    const before = process.memoryUsage().arrayBuffers;
    const splitters = Array.from({ length: 50 }, () => {
      const splitter = new FrameSplitter();
      splitter.push(lengthPrefix(REQUEST_BYTES_MAX));
      splitter.push(Buffer.alloc(1000));
      return splitter;
    });
    const grown = process.memoryUsage().arrayBuffers - before;
    expect(splitters.flatMap((splitter) => splitter.push(Buffer.alloc(1)))).to.deep.equal([]);
    expect(grown).to.be.lessThan(20_000_000);
  });

  it('recognizes a TLS record and mentions it in the error', () => {
    for (const hello of ['1603010200010001fc0303', '15030100020228']) {
      const push = () => new FrameSplitter().push(Buffer.from(hello, 'hex'));
      expect(push, hello).to.throw(WireError, 'appears to use TLS');
    }
    const request = () => new FrameSplitter().push(Buffer.from('GET / HTTP/1.1'));
    expect(request).to.throw(WireError, 'at most 104857600 are allowed (byte 0)');
  });

  it('recognizes an HTTP response and mentions it in the error', () => {
    const push = () => new FrameSplitter().push(Buffer.from('HTTP/1.1 400 Bad Request'));
    expect(push).to.throw(WireError, 'this is HTTP, perhaps the admin port');
  });
});
