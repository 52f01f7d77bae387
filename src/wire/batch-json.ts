import type { Json, JsonObject } from './json.ts';
import { bigintOf, isObject } from './json.ts';
import type { LogRecord, RecordBatch, RecordBatchInput } from './record-batch.ts';
import { WireError } from './wire-error.ts';

/** Converts a record batch to JSON, with int64 as decimal strings and bytes as base64. */
export function batchToJson(batch: RecordBatch): JsonObject {
  return {
    ...batch,
    baseOffset: batch.baseOffset.toString(),
    baseTimestamp: batch.baseTimestamp.toString(),
    maxTimestamp: batch.maxTimestamp.toString(),
    producerId: batch.producerId.toString(),
    records: batch.records.map(recordToJson),
  };
}

function recordToJson(record: LogRecord): JsonObject {
  return {
    offset: record.offset.toString(),
    timestamp: record.timestamp.toString(),
    key: base64(record.key),
    value: base64(record.value),
    headers: record.headers.map(({ key, value }) => ({ key, value: base64(value) })),
  };
}

function base64(bytes: Buffer | null): string | null {
  return bytes === null ? null : bytes.toString('base64');
}

/** The inverse of {@link batchToJson}. Omitted fields take their defaults when encoded. */
export function batchFromJson(json: Json): RecordBatchInput {
  const batch = requireObject(json, 'batch');
  const records = requireArray(batch['records'] ?? []).map(recordFromJson);
  const input: Record<string, unknown> = { ...batch, records };
  for (const name of ['baseOffset', 'baseTimestamp', 'maxTimestamp', 'producerId']) {
    if (batch[name] !== undefined) input[name] = bigintOf(batch[name]);
  }
  return input as RecordBatchInput;
}

function recordFromJson(json: Json): LogRecord {
  const record = requireObject(json, 'record');
  return {
    offset: bigintOf(record['offset']),
    timestamp: bigintOf(record['timestamp']),
    key: bytesOf(record['key']),
    value: bytesOf(record['value']),
    headers: requireArray(record['headers'] ?? []).map((header) => {
      const { key, value } = requireObject(header, 'header');
      return { key: String(key), value: bytesOf(value) };
    }),
  };
}

function bytesOf(json: Json | undefined): Buffer | null {
  return typeof json === 'string' ? Buffer.from(json, 'base64') : null;
}

function requireObject(json: Json, label: string): JsonObject {
  if (!isObject(json))
    throw new WireError(`Expected a ${label} object, found ${JSON.stringify(json)}`, 0);
  return json;
}

function requireArray(json: Json): readonly Json[] {
  if (!Array.isArray(json))
    throw new WireError(`Expected an array, found ${JSON.stringify(json)}`, 0);
  return json;
}
