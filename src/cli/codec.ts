import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { javaHashCode, shardOf } from '../../machines/model/ids.ts';
import { groupHash, topicHash } from '../../machines/model/metadata-hash.ts';
import type { TopicMetadata } from '../../machines/model/topics.ts';
import type { ApiName } from '../wire/apis.ts';
import {
  apiByKey,
  apis,
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
} from '../wire/apis.ts';
import { batchFromJson, batchToJson } from '../wire/batch-json.ts';
import { crc32c } from '../wire/crc32c.ts';
import type { RequestHeader } from '../wire/headers.ts';
import {
  encodeRequestFrame,
  encodeResponseFrame,
  readRequestHeader,
  readResponseHeader,
  responseHeaderVersion,
  writeRequestHeader,
  writeResponseHeader,
} from '../wire/headers.ts';
import type { Json, JsonObject } from '../wire/json.ts';
import { bigintOf, fromJson, isObject, toJson } from '../wire/json.ts';
import { murmur2, partitionOfKey } from '../wire/murmur2.ts';
import { Reader } from '../wire/reader.ts';
import { decodeRecordBatches, encodeRecordBatches } from '../wire/record-batch.ts';
import type { RecordType } from '../wire/records/record-types.ts';
import {
  decodeRecordKey,
  decodeRecordValue,
  encodeRecordKey,
  encodeRecordValue,
  peekRecordType,
  recordTypeOf,
  recordTypes,
} from '../wire/records/record-types.ts';
import type { AnyMessage } from '../wire/schema.ts';
import { FrameSplitter } from '../wire/socket/frame-splitter.ts';
import { WireError } from '../wire/wire-error.ts';
import { Writer } from '../wire/writer.ts';

/** Returns the API keys that {@link runCodec} supports, in ascending order. */
export function codecKeys(): number[] {
  return Object.values(apis)
    .filter((api) => api.request !== undefined)
    .map((api) => api.key)
    .sort((a, b) => a - b);
}

/**
 * Runs `headgate codec`, which encodes, decodes and hashes Kafka data. Each input line is a JSON
 * query, as described in `test/vectors/README.md`, and produces one line of output.
 */
export async function runCodec(input: Readable, output: Writable): Promise<void> {
  for await (const line of createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY })) {
    if (line.trim() === '') continue;
    if (!output.write(`${JSON.stringify(evaluateLine(line))}\n`)) await once(output, 'drain');
  }
}

/** Evaluates one query. A failure is returned as `{error: {class, message}}` and never thrown. */
export function evaluateLine(line: string): JsonObject {
  try {
    const query: Json = JSON.parse(line);
    if (!isObject(query)) throw new WireError('Expected a JSON object', 0);
    const result = evaluate(query);
    return query['id'] === undefined ? result : { id: query['id'], ...result };
  } catch (error) {
    const { name, message } = error instanceof Error ? error : new Error(String(error));
    return { error: { class: name, message } };
  }
}

function evaluate(query: JsonObject): JsonObject {
  switch (query['op']) {
    case 'decode':
      return decode(query);
    case 'encode':
      return { hex: encode(query).toString('hex') };
    case 'record':
      return decodeRecord(query);
    case 'partition': {
      const groupId = readString(query, 'groupId');
      const partition = shardOf(groupId, readInteger(query, 'partitions'));
      return { hash: javaHashCode(groupId), partition };
    }
    case 'murmur2': {
      const key = readHex(query, 'hex');
      return {
        hash: murmur2(key),
        partition: partitionOfKey(key, readInteger(query, 'partitions', 1)),
      };
    }
    case 'crc32c':
      return { crc: crc32c(readHex(query, 'hex')) };
    case 'topicHash':
      return { hash: topicHash(parseTopic(query['topic'])).toString() };
    case 'groupHash': {
      const hashes = Object.entries(asObject(query['topics']));
      return {
        hash: groupHash(new Map(hashes.map(([name, hash]) => [name, bigintOf(hash)]))).toString(),
      };
    }
    case 'metadataHash': {
      const topics = asArray(query['topics']).map(parseTopic);
      const hashes = new Map(topics.map((topic) => [topic.name, topicHash(topic)]));
      const entries = [...hashes].map(([name, hash]): [string, Json] => [name, hash.toString()]);
      return { topics: Object.fromEntries(entries), hash: groupHash(hashes).toString() };
    }
    default:
      throw new WireError(`Unknown op: ${JSON.stringify(query['op'])}`, 0);
  }
}

function decode(query: JsonObject): JsonObject {
  const hex = readHex(query, 'hex');
  const reader = new Reader(hex);
  switch (query['kind']) {
    case 'request': {
      const name = resolveApiName(query['api']);
      const version = readInteger(query, 'version');
      return messageJson(apis[name].request, version, decodeRequest(name, version, reader), reader);
    }
    case 'response': {
      const name = resolveApiName(query['api']);
      const version = readInteger(query, 'version');
      return messageJson(
        apis[name].response,
        version,
        decodeResponse(name, version, reader),
        reader,
      );
    }
    case 'request-header': {
      const header = readRequestHeader(reader, readInteger(query, 'version') === 2 ? 2 : 1);
      return { json: headerJson(header), ...trailingBytes(reader) };
    }
    case 'response-header': {
      const { correlationId } = readResponseHeader(
        reader,
        readInteger(query, 'version') === 1 ? 1 : 0,
      );
      return { json: { correlationId }, ...trailingBytes(reader) };
    }
    case 'request-frame':
      return decodeRequestFrame(hex);
    case 'response-frame':
      return decodeResponseFrame(hex, query);
    case 'record-key':
      return decodeKey(reader);
    case 'record-value': {
      const recordType = resolveRecordType(query['record']);
      const { version, value } = decodeRecordValue(recordType.name, reader);
      return { version, ...messageJson(recordType.value, version, value, reader) };
    }
    case 'batches':
      return { json: decodeRecordBatches(hex).map(batchToJson) };
    default:
      throw new WireError(`Unknown kind: ${JSON.stringify(query['kind'])}`, 0);
  }
}

function messageJson(
  message: AnyMessage | undefined,
  version: number,
  value: object,
  reader: Reader,
): JsonObject {
  return { json: toJson(message?.fields ?? {}, version, value), ...trailingBytes(reader) };
}

function trailingBytes(reader: Reader): JsonObject {
  return reader.remaining > 0 ? { left: reader.remaining } : {};
}

function headerJson(header: RequestHeader): JsonObject {
  return {
    requestApiKey: header.apiKey,
    requestApiVersion: header.apiVersion,
    correlationId: header.correlationId,
    clientId: header.clientId,
  };
}

function decodeRequestFrame(stream: Buffer): JsonObject {
  const [frame] = new FrameSplitter().push(stream);
  if (frame === undefined) return { incomplete: true };
  const reader = new Reader(frame);
  const header = readRequestHeader(reader);
  const api = apiByKey(header.apiKey);
  if (api === undefined) throw new WireError(`Unknown API key ${header.apiKey}`, 0);
  const summary = { api: api.name, version: header.apiVersion, header: headerJson(header) };
  const isKnown = header.apiVersion >= api.minVersion && header.apiVersion <= api.maxVersion;
  // A broker responds to an unsupported ApiVersions version without reading the body.
  if (api.name === 'ApiVersions' && !isKnown) return { ...summary, unsupportedVersion: true };
  const value = decodeRequest(api.name, header.apiVersion, reader);
  return { ...summary, ...messageJson(api.request, header.apiVersion, value, reader) };
}

function decodeResponseFrame(stream: Buffer, query: JsonObject): JsonObject {
  const name = resolveApiName(query['api']);
  const version = readInteger(query, 'version');
  const [frame] = new FrameSplitter().push(stream);
  if (frame === undefined) return { incomplete: true };
  const reader = new Reader(frame);
  const headerVersion = responseHeaderVersion(apis[name].key, version);
  const { correlationId } = readResponseHeader(reader, headerVersion);
  const value = decodeResponse(name, version, reader);
  return {
    api: name,
    version,
    header: { correlationId },
    ...messageJson(apis[name].response, version, value, reader),
  };
}

function encode(query: JsonObject): Buffer {
  const { json } = query;
  const writer = new Writer();
  switch (query['kind']) {
    case 'request': {
      const name = resolveApiName(query['api']);
      const body = fromJson(apis[name].request?.fields ?? {}, json);
      encodeRequest(name, readInteger(query, 'version'), body, writer);
      return writer.finish();
    }
    case 'response': {
      const name = resolveApiName(query['api']);
      const body = fromJson(apis[name].response.fields, json);
      encodeResponse(name, readInteger(query, 'version'), body, writer);
      return writer.finish();
    }
    case 'request-header': {
      const header = asObject(json);
      const apiKey = readInteger(header, 'requestApiKey');
      const apiVersion = readInteger(header, 'requestApiVersion');
      const version = readInteger(query, 'version') === 2 ? 2 : 1;
      writeRequestHeader(writer, { apiKey, apiVersion, ...readHeaderIds(header) }, version);
      return writer.finish();
    }
    case 'response-header': {
      const version = readInteger(query, 'version') === 1 ? 1 : 0;
      writeResponseHeader(writer, readInteger(asObject(json), 'correlationId'), version);
      return writer.finish();
    }
    case 'request-frame': {
      const name = resolveApiName(query['api']);
      const body = fromJson(apis[name].request?.fields ?? {}, json);
      const ids = readHeaderIds(asObject(query['header']));
      return encodeRequestFrame(name, readInteger(query, 'version'), ids, body);
    }
    case 'response-frame': {
      const name = resolveApiName(query['api']);
      const body = fromJson(apis[name].response.fields, json);
      const correlationId = readInteger(asObject(query['header']), 'correlationId');
      return encodeResponseFrame(name, readInteger(query, 'version'), correlationId, body);
    }
    case 'record-key': {
      const { name, key } = resolveRecordType(query['record']);
      return encodeRecordKey(name, fromJson(key.fields, json));
    }
    case 'record-value': {
      const { name, value } = resolveRecordType(query['record']);
      const version = readInteger(query, 'version', value.maxVersion);
      return encodeRecordValue(name, version, fromJson(value.fields, json));
    }
    case 'batches':
      return encodeRecordBatches(asArray(json).map(batchFromJson));
    default:
      throw new WireError(`Unknown kind: ${JSON.stringify(query['kind'])}`, 0);
  }
}

function readHeaderIds(header: JsonObject): Pick<RequestHeader, 'correlationId' | 'clientId'> {
  const clientId = header['clientId'] === null ? null : readString(header, 'clientId');
  return { correlationId: readInteger(header, 'correlationId'), clientId };
}

/** Decodes a record as the shard loader does, distinguishing unknown types from corrupt data. */
function decodeRecord(query: JsonObject): JsonObject {
  const { type, record: name, json } = decodeKey(new Reader(readHex(query, 'key')));
  const summary = { type, record: name, key: json } as JsonObject;
  if (query['value'] === null || query['value'] === undefined) return { ...summary, value: null };
  const recordType = resolveRecordType(name);
  const { version, value } = decodeRecordValue(
    recordType.name,
    new Reader(readHex(query, 'value')),
  );
  return { ...summary, version, value: toJson(recordType.value.fields, version, value) };
}

class UnknownRecordType extends Error {
  override readonly name = 'UnknownRecordType';
}

function decodeKey(reader: Reader): JsonObject {
  const type = peekRecordType(reader.buffer);
  const recordType = recordTypeOf(type);
  if (recordType === undefined) throw new UnknownRecordType(`Unknown record type ${type}`);
  const { name, key } = recordType;
  return { type, record: name, ...messageJson(key, 0, decodeRecordKey(name, reader), reader) };
}

/** Resolves an API given by name (`ApiVersions` or `API_VERSIONS`) or by numeric key. */
function resolveApiName(json: Json | undefined): ApiName {
  const requested = typeof json === 'number' ? apiByKey(json)?.name : json;
  const normalized = String(requested).replaceAll('_', '').toLowerCase();
  const api = Object.values(apis).find(({ name }) => name.toLowerCase() === normalized);
  if (api === undefined) throw new WireError(`Unknown API ${JSON.stringify(json)}`, 0);
  return api.name;
}

function resolveRecordType(json: Json | undefined): RecordType {
  const recordType =
    typeof json === 'number'
      ? recordTypeOf(json)
      : Object.values(recordTypes).find(({ name }) => name === json);
  if (recordType === undefined)
    throw new UnknownRecordType(`Unknown record type ${JSON.stringify(json)}`);
  return recordType;
}

function parseTopic(json: Json | undefined): TopicMetadata {
  const topic = asObject(json);
  const racks = asArray(topic['racks']).map((partition) => asArray(partition).map(String));
  return {
    name: readString(topic, 'name'),
    topicId: readString(topic, 'id'),
    partitionCount: racks.length,
    racks,
  };
}

function asObject(json: Json | undefined): JsonObject {
  if (!isObject(json)) throw new WireError(`Expected an object, found ${JSON.stringify(json)}`, 0);
  return json;
}

function asArray(json: Json | undefined): readonly Json[] {
  if (!Array.isArray(json))
    throw new WireError(`Expected an array, found ${JSON.stringify(json)}`, 0);
  return json;
}

function readString(object: JsonObject, name: string): string {
  const value = object[name] ?? '';
  if (typeof value !== 'string') throw new WireError('Expected a string', 0).prependPath(name);
  return value;
}

function readInteger(object: JsonObject, name: string, defaultValue = 0): number {
  const value = object[name] ?? defaultValue;
  if (!Number.isSafeInteger(value)) throw new WireError('Expected an integer', 0).prependPath(name);
  return Number(value);
}

function readHex(object: JsonObject, name: string): Buffer {
  const hex = readString(object, name);
  if (!/^([0-9a-f]{2})*$/i.test(hex))
    throw new WireError('Expected hexadecimal bytes', 0).prependPath(name);
  return Buffer.from(hex, 'hex');
}
