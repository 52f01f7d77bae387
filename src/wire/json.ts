import type { AnyField, Fields, FieldType, Primitive } from './schema.ts';
import { hasField } from './schema.ts';
import { WireError, withPathPrefix } from './wire-error.ts';

export type Json = null | boolean | number | string | readonly Json[] | JsonObject;
export type JsonObject = { readonly [name: string]: Json };

/**
 * Converts a decoded message to JSON, keeping the fields of the given version in schema order.
 * Bytes become base64, and an int64 becomes a decimal string to preserve its precision.
 */
export function toJson(fields: Fields, version: number, value: object): JsonObject {
  const source = value as Readonly<Record<string, unknown>>;
  const entries = Object.entries(fields)
    .filter(([, field]) => hasField(field, version))
    .map(([name, field]): [string, Json] => [name, jsonOf(field.type, version, source[name])]);
  return Object.fromEntries(entries);
}

function jsonOf(type: FieldType, version: number, value: unknown): Json {
  if (value === null) return null;
  if (type.kind === 'array') {
    return (value as readonly unknown[]).map((item) => jsonOf(type.item.type, version, item));
  }
  if (type.kind === 'struct') return toJson(type.fields, version, value as object);
  if (typeof value === 'bigint') return value.toString();
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  return value as Json;
}

/**
 * The inverse of {@link toJson}. An int64 may also be given as a safe integer. Filling in defaults
 * and checking versions are left to the encoder.
 *
 * @throws WireError if a field is unknown or its value has the wrong type.
 */
export function fromJson(fields: Fields, json: Json | undefined): object {
  if (!isObject(json)) throw new WireError(`Expected an object, found ${JSON.stringify(json)}`, 0);
  const value: Record<string, unknown> = {};
  for (const [name, fieldJson] of Object.entries(json)) {
    const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
    if (field === undefined) throw new WireError(`Unknown field ${JSON.stringify(name)}`, 0);
    try {
      value[name] = inputOf(field, fieldJson);
    } catch (error) {
      throw withPathPrefix(error, name);
    }
  }
  return value;
}

function inputOf(field: AnyField, json: Json): unknown {
  const { type } = field;
  if (json === null) return null;
  if (type.kind === 'struct') return fromJson(type.fields, json);
  if (type.kind !== 'array') return primitiveOf(type.kind, json);
  if (!Array.isArray(json))
    throw new WireError(`Expected an array, found ${JSON.stringify(json)}`, 0);
  return json.map((item, index) => {
    try {
      return inputOf(type.item, item);
    } catch (error) {
      throw withPathPrefix(error, `[${index}]`);
    }
  });
}

const JSON_TYPES: Readonly<Record<Primitive, 'boolean' | 'number' | 'string'>> = {
  bool: 'boolean',
  i8: 'number',
  i16: 'number',
  u16: 'number',
  i32: 'number',
  i64: 'string',
  f64: 'number',
  uuid: 'string',
  str: 'string',
  bytes: 'string',
  records: 'string',
};

function primitiveOf(kind: Primitive, json: Json): unknown {
  if (kind === 'i64') return bigintOf(json);
  const expected = JSON_TYPES[kind];
  if (typeof json !== expected)
    throw new WireError(`Expected a ${expected}, found ${JSON.stringify(json)}`, 0);
  return kind === 'bytes' || kind === 'records' ? Buffer.from(String(json), 'base64') : json;
}

/** Converts a decimal string or a safe integer to a bigint. */
export function bigintOf(json: Json | undefined): bigint {
  const isInteger =
    typeof json === 'string' ? /^-?\d{1,20}$/.test(json) : Number.isSafeInteger(json);
  if (!isInteger) throw new WireError(`Expected an integer, found ${JSON.stringify(json)}`, 0);
  return BigInt(json as string | number);
}

export function isObject(json: Json | undefined): json is JsonObject {
  return typeof json === 'object' && json !== null && !Array.isArray(json);
}
