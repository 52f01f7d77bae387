import { expect } from 'chai';
import type { Api } from '../../src/wire/apis.ts';
import { apis } from '../../src/wire/apis.ts';
import { compileDecoder, compileEncoder } from '../../src/wire/compile.ts';
import { Reader } from '../../src/wire/reader.ts';
import { recordTypes } from '../../src/wire/records/record-types.ts';
import type { AnyMessage } from '../../src/wire/schema.ts';
import { array, i32, i64, message, records, str, struct } from '../../src/wire/schema.ts';
import { WireError } from '../../src/wire/wire-error.ts';
import { Writer } from '../../src/wire/writer.ts';
import { fc } from '../support/fast-check.ts';
import { valueOfMessage } from './arbitraries.ts';

const RUNS = { numRuns: 25 };

function encoded(schema: AnyMessage, version: number, value: object): Buffer {
  const writer = new Writer(1);
  compileEncoder(schema, version)(writer, value);
  return writer.copy();
}

function decoded(schema: AnyMessage, version: number, bytes: Buffer): unknown {
  const reader = new Reader(bytes);
  const value = compileDecoder(schema, version)(reader);
  expect(reader.remaining).to.equal(0);
  return value;
}

async function expectRoundTrip(schema: AnyMessage): Promise<void> {
  for (let version = schema.minVersion; version <= schema.maxVersion; version++) {
    const encode = compileEncoder(schema, version);
    const decode = compileDecoder(schema, version);
    const property = fc.property(valueOfMessage(schema, version), (value) => {
      const writer = new Writer(1);
      encode(writer, value);
      const reader = new Reader(writer.copy());
      expect(decode(reader)).to.deep.equal(value);
      expect(reader.remaining).to.equal(0);
    });
    await fc.assert(property, RUNS);
  }
}

describe('messages', () => {
  for (const api of Object.values<Api>(apis)) {
    it(`${api.name}: decode(encode(x)) = x in versions ${api.minVersion} to ${api.maxVersion}`, async () => {
      if (api.request !== undefined) await expectRoundTrip(api.request);
      await expectRoundTrip(api.response);
    });
  }

  for (const { name, key, value } of Object.values(recordTypes)) {
    it(`record ${name}: decode(encode(x)) = x for key and value`, async () => {
      await expectRoundTrip(key);
      await expectRoundTrip(value);
    });
  }

  it('request and response of an API have the same versions', () => {
    for (const { name, request, response } of Object.values<Api>(apis)) {
      if (request === undefined) continue;
      const versionsOf = ({ minVersion, maxVersion, flexibleSince }: AnyMessage) => {
        return { minVersion, maxVersion, flexibleSince };
      };
      expect(versionsOf(request), name).to.deep.equal(versionsOf(response));
    }
  });
});

describe('compileEncoder()', () => {
  const schema = message(
    { versions: [0, 2], flexibleSince: 1 },
    {
      name: str,
      since1: i32.since(1).default(-1),
      dropped: i64.since(2).default(-1n).ignorable(),
      list: array(struct({ item: str.orNull() })).nullable(),
      tag3: i32.since(1).tagged(3).default(7),
      tag1: array(i32).orNull().since(1).tagged(1),
      tag2: struct({ a: i32.default(-1), b: str })
        .since(1)
        .tagged(2),
    },
  );
  const hex = (version: number, value: object) => encoded(schema, version, value).toString('hex');

  it('uses defaults for omitted fields', () => {
    expect(hex(0, {})).to.equal('0000ffffffff');
    expect(hex(2, { name: undefined })).to.equal(`01${'ffffffff'}${'ffffffffffffffff'}0000`);
  });

  it('drops a field that the version lacks only if it is ignorable or has its default', () => {
    expect(hex(0, { dropped: 5n })).to.equal('0000ffffffff');
    expect(hex(0, { since1: -1 })).to.equal('0000ffffffff');
    expect(() => hex(0, { since1: 5 })).to.throw(WireError, 'since1: Version 0 has no such field');
  });

  it('writes tagged fields in ascending order and omits defaults', () => {
    expect(hex(1, { tag3: 8, tag1: [1], tag2: { b: 'x' } })).to.equal(
      `01ffffffff0003${'010502000000010207ffffffff0278000304'}00000008`,
    );
    expect(hex(1, { tag3: 7, tag1: [], tag2: { a: -1, b: '' } })).to.equal('01ffffffff0000');
  });

  it('writes an explicit null for a tagged field whose default is empty', () => {
    expect(hex(1, { tag1: null })).to.equal('01ffffffff0001010100');
    expect(decoded(schema, 1, encoded(schema, 1, { tag1: null }))).to.deep.include({ tag1: null });
    expect(decoded(schema, 1, encoded(schema, 1, {}))).to.deep.include({ tag1: [] });
  });

  it('writes a tagged field whose size needs a multi-byte varint', () => {
    for (const length of [30, 31, 32, 4095, 4096, 600_000]) {
      const value = { tag1: Array.from({ length }, (_, index) => index) };
      expect(decoded(schema, 1, encoded(schema, 1, value)), `${length} items`).to.deep.include(
        value,
      );
    }
  });

  it('reports the path of an invalid field', () => {
    const errorPath = (value: object) => {
      try {
        hex(1, value);
      } catch (error) {
        return error instanceof WireError ? error.path : error;
      }
      return 'accepted';
    };
    expect(errorPath({ name: null })).to.equal('name');
    expect(errorPath({ since1: 2 ** 31 })).to.equal('since1');
    expect(errorPath({ since1: 1.5 })).to.equal('since1');
    expect(errorPath({ list: [{ item: null }, { item: 5 }] })).to.equal('list[1].item');
    expect(errorPath({ list: [null] })).to.equal('list[0]');
    expect(errorPath({ list: [{ item: 'x'.repeat(32_768) }] })).to.equal('list[0].item');
    expect(errorPath({ list: [{ item: 'é'.repeat(16_384) }] })).to.equal('list[0].item');
    expect(errorPath({ list: [{ item: 'x'.repeat(32_767) }] })).to.equal('accepted');
  });

  it('requires a value for a non-nullable records field', () => {
    const fetched = message({ versions: [0, 0], flexibleSince: 0 }, { records });
    expect(() => encoded(fetched, 0, {})).to.throw(WireError, 'records: Expected a value');
    expect(encoded(fetched, 0, { records: Buffer.alloc(0) }).toString('hex')).to.equal('0100');
  });
});

describe('compileDecoder()', () => {
  const schema = message(
    { versions: [0, 0], flexibleSince: 0 },
    { topics: array(struct({ name: str, partitions: array(i32) })), tag: i32.tagged(0) },
  );

  it('reports the path and byte offset of a malformed field', () => {
    const bytes = Buffer.from('0302610100027805', 'hex');
    try {
      decoded(schema, 0, bytes);
      expect.fail('accepted');
    } catch (error) {
      expect(error).to.be.instanceOf(WireError);
      const { path, offset, message: text } = error as WireError;
      expect({ path, offset }).to.deep.equal({ path: 'topics[1].partitions', offset: 8 });
      expect(text).to.equal(
        'topics[1].partitions: An array declares 4 items, 0 bytes are left (byte 8)',
      );
    }
  });

  it('reads known tagged fields and skips unknown ones', () => {
    const bytes = Buffer.from('01' + '03' + '000400000007' + '0501ff' + '0600', 'hex');
    expect(decoded(schema, 0, bytes)).to.deep.equal({ topics: [], tag: 7 });
  });

  it('rejects a tagged field whose value does not match its declared size', () => {
    const bytes = Buffer.from('0101000500000007ff', 'hex');
    expect(() => decoded(schema, 0, bytes)).to.throw(WireError, 'tag: A tagged field should end');
  });

  it('returns the same fields for every version of a message', () => {
    for (const { request } of Object.values<Api>(apis)) {
      if (request === undefined) continue;
      const names = new Set<string>();
      for (let version = request.minVersion; version <= request.maxVersion; version++) {
        const bytes = encoded(request, version, {});
        names.add(Object.keys(decoded(request, version, bytes) as object).join());
      }
      expect([...names]).to.deep.equal([Object.keys(request.fields).join()]);
    }
  });
});
