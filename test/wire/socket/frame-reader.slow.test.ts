import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { lengthPrefix, REQUEST_BYTES_MAX, validateFrameLength } from '../../../src/wire/frame.ts';
import { BufferPool } from '../../../src/wire/socket/buffer-pool.ts';
import {
  type Delivery,
  FrameReader,
  SEGMENT_BYTES,
} from '../../../src/wire/socket/frame-reader.ts';
import { SeededRandom } from '../../support/seeded-random.ts';

const MIB = 1 << 20;

function streamOf(frames: readonly Buffer[]): Buffer {
  return Buffer.concat(frames.flatMap((frame) => [lengthPrefix(frame.length), frame]));
}

/** A reference parser, which needs the whole stream at once. */
function framesOf(stream: Buffer, bytesMax: number): Buffer[] {
  if (stream.length < 4) return [];
  const length = stream.readInt32BE(0);
  validateFrameLength(length, bytesMax);
  const end = 4 + length;
  if (end > stream.length) return [];
  return [stream.subarray(4, end), ...framesOf(stream.subarray(end), bytesMax)];
}

function openReader(delivery: Delivery, pool = new BufferPool(), bytesMax = REQUEST_BYTES_MAX) {
  const frames: Buffer[][] = [];
  const parts: Buffer[] = [];
  const receive = (bytes: Buffer, endsFrame: boolean) => {
    parts.push(bytes);
    if (endsFrame) frames.push(parts.splice(0));
  };
  const reader = new FrameReader(bytesMax, { begin: () => delivery, receive }, pool);
  return {
    reader,
    parts,
    frames: () => frames.map((frame) => Buffer.concat(frame)),
    /** Reads as a socket does with `onread`. */
    inPlace(bytes: Buffer) {
      for (let position = 0; position < bytes.length;) {
        const target = reader.nextBuffer();
        const count = bytes.copy(target, 0, position);
        position += count;
        reader.consume(target, count);
      }
    },
    /** Reads as a socket does with `data` events. */
    fromEvents: (bytes: Buffer) => reader.consume(bytes, bytes.length),
  };
}

describe('FrameReader', () => {
  for (const delivery of ['whole', 'pooled', 'segments'] as const) {
    for (const mode of ['inPlace', 'fromEvents'] as const) {
      it(`reads frames that are split at any byte (${delivery}, ${mode})`, () => {
        const stream = streamOf([5, 0, 3, 4, 4_096, 1, 0].map((bytes) => randomBytes(bytes)));
        for (let split = 0; split <= stream.length; split++) {
          const subject = openReader(delivery);
          subject[mode](stream.subarray(0, split));
          subject[mode](stream.subarray(split));
          if (!streamOf(subject.frames()).equals(stream)) expect.fail(`Split at byte ${split}`);
        }
      });

      it(`keeps the interleaved reads of connections apart (${delivery}, ${mode})`, () => {
        const random = new SeededRandom(1);
        const pool = new BufferPool();
        const connections = [-1, 0, 1].map((extra) => ({
          subject: openReader(delivery, pool),
          stream: streamOf(
            [9, SEGMENT_BYTES, 65_536, 2 * MIB].map((bytes) => randomBytes(bytes + extra)),
          ),
        }));
        for (let start = 0; start < 3 * MIB;) {
          const end = start + 1 + random.below(1 << random.below(18));
          for (const { subject, stream } of connections) subject[mode](stream.subarray(start, end));
          start = end;
        }
        for (const { subject, stream } of connections) {
          expect(streamOf(subject.frames()).equals(stream)).to.equal(true);
          expect(subject.reader.hasPartialFrame).to.equal(false);
        }
      });
    }
  }

  it('agrees with a reference parser on corrupted streams', () => {
    const random = new SeededRandom(2);
    const outcome = (read: () => Buffer[]) => {
      try {
        return streamOf(read()).toString('hex');
      } catch (error) {
        return String(error);
      }
    };
    for (let run = 0; run < 500; run++) {
      const stream = streamOf([0, 0, 1].map((fill) => Buffer.alloc(random.below(9), fill)));
      stream[random.below(stream.length)] = random.below(1 << random.below(9));
      const subject = openReader('segments', new BufferPool(), 100);
      const actual = outcome(() => {
        for (const byte of stream) subject.inPlace(Buffer.of(byte));
        return subject.frames();
      });
      expect(actual).to.equal(outcome(() => framesOf(stream, 100)));
    }
  });

  it('delivers a segment in the memory that the socket read it into', () => {
    const { reader, parts, inPlace } = openReader('segments');
    inPlace(Buffer.concat([lengthPrefix(MIB), randomBytes(4)]));
    const target = reader.nextBuffer();
    reader.consume(target, target.length);
    expect(parts.map((part) => [part.length, part.buffer === target.buffer])).to.deep.equal([
      [SEGMENT_BYTES, true],
    ]);
  });

  it('gives all idle connections the same read buffer', () => {
    const [used, unused] = [openReader('pooled'), openReader('whole')];
    used.inPlace(streamOf([randomBytes(100_000)]));
    expect(used.reader.nextBuffer() === unused.reader.nextBuffer()).to.equal(true);
  });

  it('limits the memory reserved for stalled frames, and frees it when they stop', () => {
    const pool = new BufferPool();
    const stall = () => {
      const { reader, inPlace } = openReader('pooled', pool);
      inPlace(Buffer.concat([lengthPrefix(MIB), randomBytes(4)]));
      return reader;
    };
    const heldBytes = (reader: FrameReader) => reader.nextBuffer().buffer.byteLength;
    const readers = Array.from({ length: 34 }, stall);
    expect(readers.map(heldBytes)).to.deep.equal([...Array(32).fill(MIB), 65_536, 65_536]);
    readers[0]?.stop();
    expect(heldBytes(stall())).to.equal(MIB);
  });

  it('ignores a read into its buffer after it has stopped', () => {
    const { reader, inPlace, frames } = openReader('pooled');
    inPlace(Buffer.concat([lengthPrefix(5_000), randomBytes(4)]));
    const target = reader.nextBuffer().fill(0);
    reader.stop();
    reader.consume(target, target.length);
    expect([frames(), reader.bufferedBytes]).to.deep.equal([[], 0]);
  });
});
