import { expect } from 'chai';
import { answerLine, codecKeys } from '../../src/cli/codec.ts';
import type { Json, JsonObject } from '../../src/wire/json.ts';
import { readVectors } from './vectors.ts';

const KNOWN_KEYS = new Set<Json>(codecKeys());
/** Of these APIs only the responses are known. */
const RESPONSES_ONLY = new Set<Json>([78, 79]);
const UNSUPPORTED = new Set<Json>(['snappy', 'lz4', 'zstd']);

const keyOfApi = new Map(
  readVectors('messages.jsonl').map(({ api, key }): [Json | undefined, Json | undefined] => [
    api,
    key,
  ]),
);

function runCodec(request: JsonObject): JsonObject {
  // As the process does, so that the answer is what JSON can carry.
  return JSON.parse(JSON.stringify(answerLine(JSON.stringify(request))));
}

function isKnown(vector: JsonObject): boolean {
  const key = typeof vector['key'] === 'number' ? vector['key'] : keyOfApi.get(vector['api']);
  if (key === undefined) return true;
  return KNOWN_KEYS.has(key) || (RESPONSES_ONLY.has(key) && vector['direction'] === 'response');
}

/** Only what `like` names. */
function pick(from: JsonObject, template: JsonObject): JsonObject {
  return Object.fromEntries(Object.keys(template).map((name) => [name, from[name] ?? null]));
}

describe("byte vectors of Kafka's own classes", () => {
  it('messages.jsonl: every message of a known API decodes and encodes', () => {
    let checks = 0;
    for (const vector of readVectors('messages.jsonl').filter(isKnown)) {
      const { api, version, direction, json, hex, note } = vector;
      const subject = { kind: direction ?? '', api: api ?? '', version: version ?? 0 };
      const label = `${api} v${version} ${direction}: ${note}`;
      if (vector['encodeOnly'] !== true) {
        const response = runCodec({ op: 'decode', ...subject, hex: hex ?? '' });
        expect(response, label).to.deep.equal({ json });
        checks++;
      }
      if (vector['decodeOnly'] !== true) {
        const response = runCodec({ op: 'encode', ...subject, json: json ?? null });
        expect(response, label).to.deep.equal({ hex });
        checks++;
      }
    }
    expect(checks).to.be.greaterThan(3500);
  });

  it('headers.jsonl: headers and whole frames', () => {
    let checks = 0;
    for (const vector of readVectors('headers.jsonl')) {
      const { note, json, hex, header, decodeOnly, unsupportedVersion, ...subject } = vector;
      const label = `${JSON.stringify(subject)}: ${note}`;
      const decoded = runCodec({ op: 'decode', ...subject, hex: hex ?? '' });
      expect(decoded['error'], label).to.equal(undefined);
      expect(decoded['json'], label).to.deep.equal(json);
      expect(decoded['unsupportedVersion'], label).to.equal(unsupportedVersion);
      if (header !== undefined) {
        const expected = header as JsonObject;
        expect(pick(decoded['header'] as JsonObject, expected), label).to.deep.equal(expected);
      }
      checks++;
      if (decodeOnly === true || unsupportedVersion === true) continue;
      const request = { op: 'encode', ...subject, json: json ?? null, header: header ?? null };
      expect(runCodec(request), label).to.deep.equal({ hex });
      checks++;
    }
    expect(checks).to.be.greaterThan(150);
  });

  it('records.jsonl: keys, values, tombstones, unknown types (LG-3 to LG-8)', () => {
    let checks = 0;
    for (const vector of readVectors('records.jsonl')) {
      const { record, type, version, error, note, decodeOnly } = vector;
      const key = vector['key'] as JsonObject;
      const value = vector['value'] as JsonObject | null;
      const label = `${record ?? type} v${version}: ${note}`;
      const response = runCodec({
        op: 'record',
        key: key['hex'] ?? '',
        value: value?.['hex'] ?? null,
      });
      checks++;
      if (error !== undefined) {
        const failure = response['error'] as JsonObject;
        const expected = error === 'UnknownRecordTypeException' ? 'UnknownRecordType' : 'WireError';
        expect(failure?.['class'], label).to.equal(expected);
        continue;
      }
      expect(pick(response, { type: 0, key: 0, value: 0 }), label).to.deep.equal({
        type,
        key: key['json'],
        value: value?.['json'] ?? null,
      });
      const subject = { op: 'encode', record: record ?? '' };
      expect(
        runCodec({ ...subject, kind: 'record-key', json: key['json'] ?? null }),
        label,
      ).to.deep.equal({
        hex: key['hex'],
      });
      if (value === null || decodeOnly === true) continue;
      const request = { ...subject, kind: 'record-value', version: version ?? 0 };
      expect(runCodec({ ...request, json: value['json'] ?? null }), label).to.deep.equal({
        hex: value['hex'],
      });
      checks++;
    }
    expect(checks).to.be.greaterThan(300);
  });

  it('batches.jsonl: batches, plain and gzip', () => {
    let plain = 0;
    let compressed = 0;
    for (const vector of readVectors('batches.jsonl')) {
      const { json, hex, note, decodeOnly } = vector;
      const compression = (json as readonly JsonObject[])[0]?.['compression'] ?? 'none';
      if (UNSUPPORTED.has(compression)) continue;
      const label = String(note);
      const request = { kind: 'batches' };
      expect(runCodec({ op: 'decode', ...request, hex: hex ?? '' }), label).to.deep.equal({ json });
      if (decodeOnly === true) continue;
      const encoded = runCodec({ op: 'encode', ...request, json: json ?? null });
      if (decodeOnly === 'compressed') {
        const again = runCodec({ op: 'decode', ...request, hex: encoded['hex'] ?? '' });
        expect(again, label).to.deep.equal({ json });
        compressed++;
      } else {
        expect(encoded, label).to.deep.equal({ hex });
        plain++;
      }
    }
    expect(plain).to.be.greaterThan(20);
    expect(compressed).to.be.greaterThan(0);
  });

  it('hashes.jsonl: partitions, murmur2, CRC-32C, topic and metadata hashes', () => {
    const ops = new Set<Json | undefined>();
    for (const { expect: expected, note, ...request } of readVectors('hashes.jsonl')) {
      const template = expected as JsonObject;
      expect(pick(runCodec(request), template), JSON.stringify(request)).to.deep.equal(template);
      ops.add(request['op']);
    }
    expect(ops.size).to.equal(6);
  });

  it('malformed.jsonl: damaged input is refused or read as Kafka reads it (wire.md 1.3 to 1.6)', () => {
    const rejections = new Map<Json | undefined, number>();
    for (const vector of readVectors('malformed.jsonl').filter(isKnown)) {
      const { expect: expected, kafka, note, read, ...request } = vector;
      const response = runCodec({ op: 'decode', ...request });
      const label = `${note} (Kafka: ${kafka}): ${JSON.stringify(response)}`;
      const isRejected = response['error'] !== undefined;
      rejections.set(expected, (rejections.get(expected) ?? 0) + (isRejected ? 1 : 0));
      if (isRejected) {
        expect(expected, label).to.be.oneOf(['error', 'either', 'any', 'incomplete']);
      } else if (expected === 'incomplete') {
        expect(response, label).to.deep.equal({ incomplete: true });
      } else if (expected !== 'any') {
        const template = read as JsonObject;
        expect(pick(response, template ?? {}), label).to.deep.equal(template);
      }
    }
    expect(rejections.get('error')).to.be.greaterThan(150);
    expect(rejections.get('accept')).to.equal(0);
  });
});
