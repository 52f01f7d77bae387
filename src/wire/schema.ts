/** A builder for Kafka message schemas. `compile.ts` turns the schemas into codecs. */

import { ZERO_UUID } from './reader.ts';

export type Primitive =
  'bool' | 'i8' | 'i16' | 'u16' | 'i32' | 'i64' | 'f64' | 'uuid' | 'str' | 'bytes' | 'records';

export type FieldType =
  | { readonly kind: Primitive }
  | { readonly kind: 'array'; readonly item: AnyField }
  | { readonly kind: 'struct'; readonly fields: Fields };

/** Fields by name, in wire order. */
export type Fields = Readonly<Record<string, AnyField>>;
export type AnyField = Field<unknown>;

/** An inclusive version range. It is open-ended if `until` is {@link NEWEST}. */
type Range = { readonly since: number; readonly until: number };
export const NEWEST = 0x7fff;
const ALWAYS: Range = { since: 0, until: NEWEST };

type Traits = {
  readonly versions: Range;
  readonly nullable: Range | undefined;
  readonly tag: number | undefined;
  readonly ignorable: boolean;
  readonly default: unknown;
  readonly isRepeated?: true;
  readonly isShared?: true;
};

/**
 * A message field: its type, version range and default.
 *
 * Fields are immutable, so each method returns a new one. `T` is the type of the decoded value and
 * exists only at compile time.
 */
export class Field<out T> {
  declare readonly value: T;
  readonly type: FieldType;
  readonly traits: Traits;

  constructor(type: FieldType, traits: Traits) {
    this.type = type;
    this.traits = traits;
  }

  private with<U = T>(change: Partial<Traits>): Field<U> {
    return new Field<U>(this.type, { ...this.traits, ...change });
  }

  /** Sets the first version that has the field. */
  since(since: number): Field<T> {
    return this.with({ versions: { since, until: this.traits.versions.until } });
  }

  /** Sets the last version that has the field. */
  until(until: number): Field<T> {
    return this.with({ versions: { since: this.traits.versions.since, until } });
  }

  /** Allows null in all versions and makes it the default. */
  nullable(): Field<T | null> {
    return this.with<T | null>({ nullable: ALWAYS, default: null });
  }

  /** Allows null in the given versions without changing the default. */
  orNull(since = 0, until: number = NEWEST): Field<T | null> {
    return this.with<T | null>({ nullable: { since, until } });
  }

  /** Sets the value used when a version lacks the field or the caller omits it. */
  default(value: T): Field<T> {
    return this.with({ default: value });
  }

  /** Makes this a tagged field, which is written only if it differs from its default. */
  tagged(tag: number): Field<T> {
    return this.with({ tag });
  }

  /**
   * Makes the encoder omit the field silently in versions that lack it. Otherwise, setting the
   * field to a non-default value in such a version is an error.
   */
  ignorable(): Field<T> {
    return this.with({ ignorable: true });
  }

  /**
   * Marks a nullable struct that is usually the same in all messages whose first field, a string, is
   * the same. A reader may then return an earlier value.
   */
  repeated(): Field<T> {
    return this.with({ isRepeated: true });
  }

  /**
   * Marks an array that many messages share. An encoder keeps the bytes of each such array for as
   * long as that array lives, so the array must not change once it has been encoded.
   */
  shared(): Field<T> {
    return this.with({ isShared: true });
  }
}

/** The decoded type of a struct. Fields that a version lacks have their defaults. */
export type ValueOf<F> = { readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never };

/** The type that an encoder accepts: the decoded type with every field optional. */
export type InputOf<T> = T extends Uint8Array
  ? Uint8Array
  : T extends readonly (infer I)[]
    ? readonly InputOf<I>[]
    : T extends object
      ? { readonly [K in keyof T]?: InputOf<T[K]> | undefined }
      : T;

function primitive<T>(kind: Primitive, defaultValue: unknown): Field<T> {
  const traits = { versions: ALWAYS, nullable: undefined, tag: undefined, ignorable: false };
  return new Field<T>({ kind }, { ...traits, default: defaultValue });
}

const NO_BYTES = Buffer.alloc(0);

export const bool = primitive<boolean>('bool', false);
export const i8 = primitive<number>('i8', 0);
export const i16 = primitive<number>('i16', 0);
export const u16 = primitive<number>('u16', 0);
export const i32 = primitive<number>('i32', 0);
export const i64 = primitive<bigint>('i64', 0n);
export const f64 = primitive<number>('f64', 0);
/** Represented as 22 characters of URL-safe base64. */
export const uuid = primitive<string>('uuid', ZERO_UUID);
export const str = primitive<string>('str', '');
export const bytes = primitive<Buffer>('bytes', NO_BYTES);
/** Unparsed record batches. The default is null, so a non-nullable field must always be set. */
export const records = primitive<Buffer>('records', null);

/** Defines an array. The version range and default of `item` are ignored. */
export function array<T>(item: Field<T>): Field<readonly T[]> {
  return new Field<readonly T[]>({ kind: 'array', item }, { ...i32.traits, default: [] });
}

/** Defines a nested struct, whose default consists of the defaults of its fields. */
export function struct<const F extends Fields>(fields: F): Field<ValueOf<F>> {
  return new Field<ValueOf<F>>({ kind: 'struct', fields }, { ...i32.traits, default: {} });
}

/** The schema of a request, a response, or the key or value of a record. */
export type Message<T> = {
  /** A phantom property that carries the decoded type. */
  readonly value?: T;
  readonly minVersion: number;
  readonly maxVersion: number;
  /** The first version with compact lengths and tagged fields, or undefined if there is none. */
  readonly flexibleSince: number | undefined;
  readonly fields: Fields;
  /** Whether the fields are only the first of a message, so that a decoder must stop after them. */
  readonly isPrefix?: true;
};
export type AnyMessage = Message<unknown>;

type Versions = {
  readonly versions: readonly [min: number, max: number];
  readonly flexibleSince?: number;
};

/** Defines a message. Its decoded type is inferred from the fields. */
export function message<const F extends Fields>(
  versions: Versions,
  fields: F,
): Message<ValueOf<F>> {
  const [minVersion, maxVersion] = versions.versions;
  return { minVersion, maxVersion, flexibleSince: versions.flexibleSince, fields };
}

export function hasField(field: AnyField, version: number): boolean {
  return version >= field.traits.versions.since && version <= field.traits.versions.until;
}

export function isNullable(field: AnyField, version: number): boolean {
  const { nullable } = field.traits;
  return nullable !== undefined && version >= nullable.since && version <= nullable.until;
}

export function isFlexible(schema: AnyMessage, version: number): boolean {
  return schema.flexibleSince !== undefined && version >= schema.flexibleSince;
}
