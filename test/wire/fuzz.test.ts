import { expect } from 'chai';
import { apis, decodeRequest, decodeResponse } from '../../src/wire/apis.ts';
import { decodeRequestHeader } from '../../src/wire/headers.ts';
import type { JsonObject } from '../../src/wire/json.ts';
import { Reader } from '../../src/wire/reader.ts';
import { decodeRecordBatches, splitBatches } from '../../src/wire/record-batch.ts';
import { decodeRecord } from '../../src/wire/records/group-record.ts';
import { FrameSplitter } from '../../src/wire/socket/frame-splitter.ts';
import { WireError } from '../../src/wire/wire-error.ts';
import { fc } from '../support/fast-check.ts';
import { readVectors } from './vectors.ts';

/** An optional truncation and some overwritten bytes, biased towards boundary values. */
type Damage = {
  readonly cut: number | undefined;
  readonly writes: readonly { readonly offset: number; readonly byte: number }[];
};

const damages: fc.Arbitrary<Damage> = fc.record({
  cut: fc.option(fc.nat(), { nil: undefined, freq: 2 }),
  writes: fc.array(
    fc.record({
      offset: fc.nat(),
      byte: fc.oneof(fc.constantFrom(0x00, 0xff, 0x7f, 0x80), fc.nat(255)),
    }),
    { maxLength: 4 },
  ),
});

function corrupt(bytes: Buffer, { cut, writes }: Damage): Buffer {
  const copy = Buffer.from(bytes);
  for (const { offset, byte } of copy.length === 0 ? [] : writes) copy[offset % copy.length] = byte;
  return cut === undefined ? copy : copy.subarray(0, cut % (copy.length + 1));
}

const SMALL = 4000;
const sampleOf = (vectors: readonly JsonObject[]) =>
  fc.constantFrom(...vectors.filter(({ hex }) => String(hex).length < SMALL));

function expectValueOrWireError(decode: () => unknown): void {
  try {
    decode();
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
  }
}

/** Decoders return views, so a corrupt length must not cause a large allocation. */
async function expectBoundedAllocation(run: () => Promise<void>): Promise<void> {
  const before = process.memoryUsage().arrayBuffers;
  await run();
  expect(process.memoryUsage().arrayBuffers - before).to.be.lessThan(64 * 1024 * 1024);
}

describe('corrupt input', () => {
  it('messages decode to a value or a WireError', async () => {
    const known = readVectors('messages.jsonl').filter(({ api, direction }) => {
      const entry = Object.values(apis).find(({ name }) => name === api);
      return direction === 'request' ? entry?.request !== undefined : entry !== undefined;
    });
    const property = fc.property(sampleOf(known), damages, (vector, damage) => {
      const api = Object.values(apis).find(({ name }) => name === vector['api']);
      const reader = new Reader(corrupt(Buffer.from(String(vector['hex']), 'hex'), damage));
      const decode = vector['direction'] === 'request' ? decodeRequest : decodeResponse;
      expectValueOrWireError(() =>
        decode(api?.name ?? 'Heartbeat', Number(vector['version']), reader),
      );
    });
    await expectBoundedAllocation(() => fc.assert(property, { numRuns: 5000 }));
  });

  it('random bytes decode to a value or a WireError for every message', async () => {
    const bytes = fc.uint8Array({ maxLength: 60 }).map((array) => Buffer.from(array));
    const property = fc.property(fc.constantFrom(...Object.values(apis)), bytes, (api, noise) => {
      for (let version = api.minVersion; version <= api.maxVersion; version++) {
        expectValueOrWireError(() => decodeRequest(api.name, version, new Reader(noise)));
        expectValueOrWireError(() => decodeResponse(api.name, version, new Reader(noise)));
      }
    });
    await expectBoundedAllocation(() => fc.assert(property, { numRuns: 1000 }));
  });

  it('frames and headers decode to a value or a WireError', async () => {
    const frames = readVectors('headers.jsonl').filter(({ kind }) => kind === 'request-frame');
    const property = fc.property(sampleOf(frames), damages, (vector, damage) => {
      const stream = corrupt(Buffer.from(String(vector['hex']), 'hex'), damage);
      expectValueOrWireError(() => new FrameSplitter().push(stream).map(decodeRequestHeader));
    });
    await expectBoundedAllocation(() => fc.assert(property, { numRuns: 2000 }));
  });

  it('records decode to a value or a WireError', async () => {
    const property = fc.property(
      fc.constantFrom(...readVectors('records.jsonl')),
      damages,
      damages,
      (vector, keyDamage, valueDamage) => {
        const key = corrupt(hexOf(vector['key']), keyDamage);
        expectValueOrWireError(() =>
          decodeRecord(key, corrupt(hexOf(vector['value']), valueDamage)),
        );
      },
    );
    await expectBoundedAllocation(() => fc.assert(property, { numRuns: 3000 }));
  });

  it('record batches decode to a value or a WireError', async () => {
    const property = fc.property(
      sampleOf(readVectors('batches.jsonl')),
      damages,
      fc.boolean(),
      (vector, damage, ignoreTail) => {
        const bytes = corrupt(Buffer.from(String(vector['hex']), 'hex'), damage);
        expectValueOrWireError(() =>
          (ignoreTail ? [...splitBatches(bytes)] : [bytes]).map(decodeRecordBatches),
        );
      },
    );
    await expectBoundedAllocation(() => fc.assert(property, { numRuns: 3000 }));
  });
});

function hexOf(part: unknown): Buffer {
  const { hex } = (part ?? { hex: '' }) as { readonly hex: string };
  return Buffer.from(hex, 'hex');
}
