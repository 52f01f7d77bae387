/**
 * Compiles message schemas to JavaScript decoders and encoders.
 *
 * For a steady-state heartbeat, the generated straight-line code is several times faster than
 * interpreting the schema or chaining closures. The source text comes only from the schemas in this
 * repository, never from network input.
 *
 * In generated code, `r` is the reader, `w` the writer, `m` the struct being written, `v` a field
 * value, and `field` the name of the current field, for error paths.
 */

import type { Reader } from './reader.ts';
import type { AnyField, AnyMessage, Fields, Message, Primitive } from './schema.ts';
import { hasField, isFlexible, isNullable } from './schema.ts';
import { WireError, withPathPrefix } from './wire-error.ts';
import type { Writer } from './writer.ts';

export type Decoder<T> = (reader: Reader) => T;
/** `value` must be an `InputOf` of the message. The callers' signatures enforce this. */
export type Encoder = (writer: Writer, value: object) => void;

/**
 * Compiles the decoder for one version of a message. Decoded objects have every field of the
 * schema, in schema order, so that all versions share one object shape.
 */
export function compileDecoder<T>(schema: Message<T>, version: number): Decoder<T> {
  const source = new DecoderSource(version, isFlexible(schema, version));
  const main = source.struct(schema.fields, schema.isPrefix);
  return assemble(source.lines, main) as Decoder<T>;
}

/**
 * Compiles the encoder for one version of a message. The encoder rejects null in a non-nullable
 * field, and a non-default value in a non-ignorable field that the version lacks.
 */
export function compileEncoder(schema: AnyMessage, version: number): Encoder {
  const source = new EncoderSource(version, isFlexible(schema, version));
  const main = source.struct(schema.fields);
  return assemble(source.lines, main) as Encoder;
}

const NO_BYTES = Buffer.alloc(0);

function assemble(lines: readonly string[], main: string): unknown {
  const body = `'use strict';\n${lines.join('\n')}\nreturn ${main};`;
  return new Function('withPathPrefix', 'WireError', 'NO_BYTES', body)(
    withPathPrefix,
    WireError,
    NO_BYTES,
  );
}

/** The state and helpers shared by the decoder and encoder generators. */
abstract class Source {
  readonly lines: string[] = [];
  protected readonly version: number;
  protected readonly flexible: boolean;
  private nameCount = 0;

  constructor(version: number, flexible: boolean) {
    this.version = version;
    this.flexible = flexible;
  }

  protected uniqueName(prefix: string): string {
    this.nameCount += 1;
    return `${prefix}${this.nameCount}`;
  }

  protected isTagged(field: AnyField): boolean {
    return this.flexible && field.traits.tag !== undefined;
  }

  /** Returns the name of the Reader or Writer method for a primitive type. */
  protected method(kind: Primitive, nullable: boolean): string {
    const base = kind === 'records' ? 'bytes' : kind;
    if (base !== 'str' && base !== 'bytes') return base;
    return lowerFirst(
      `${this.flexible ? 'Compact' : ''}${nullable ? 'Nullable' : ''}${upperFirst(base)}`,
    );
  }

  protected countMethod(nullable: boolean): string {
    return lowerFirst(`${this.flexible ? 'Compact' : ''}${nullable ? 'Nullable' : ''}Count`);
  }

  protected presentFields(fields: Fields): [name: string, field: AnyField][] {
    return Object.entries(fields).filter(([, field]) => hasField(field, this.version));
  }

  /** Returns the tagged fields in ascending tag order, as they are written. */
  protected taggedFields(fields: Fields): [name: string, field: AnyField, tag: number][] {
    return this.presentFields(fields)
      .filter(([, field]) => this.isTagged(field))
      .map(([name, field]): [string, AnyField, number] => [name, field, field.traits.tag ?? 0])
      .sort(([, , a], [, , b]) => a - b);
  }
}

class DecoderSource extends Source {
  /** Generates a function that reads a struct, and returns the function's name. */
  struct(fields: Fields, isPrefix = false): string {
    const name = this.uniqueName('readStruct');
    const lines: string[] = [];
    const values: string[] = [];
    for (const [key, field] of Object.entries(fields)) {
      const value = `v${values.length}`;
      values.push(`${key}: ${value}`);
      if (hasField(field, this.version) && !this.isTagged(field)) {
        lines.push(`field = '${key}'; ${value} = ${this.read(field)};`);
      } else {
        lines.push(`${value} = ${defaultOf(field)};`);
      }
    }
    if (this.flexible && !isPrefix) lines.push(this.tagSection(fields));
    const locals = values.map((_, index) => `v${index}`);
    this.lines.push(
      `function ${name}(r) {`,
      `let ${['field', ...locals].join(', ')};`,
      `try {`,
      ...lines,
      `} catch (error) { throw withPathPrefix(error, field); }`,
      `return { ${values.join(', ')} };`,
      `}`,
    );
    return name;
  }

  private tagSection(fields: Fields): string {
    const tagged = this.taggedFields(fields);
    if (tagged.length === 0) return `field = '(tags)'; r.skipTags();`;
    const order = Object.keys(fields);
    const cases = tagged.map(([key, field, tag]) => {
      const value = `v${order.indexOf(key)}`;
      return `case ${tag}: field = '${key}'; ${value} = ${this.read(field)}; r.closeTag(end); break;`;
    });
    return [
      `field = '(tags)';`,
      `for (let left = r.tagCount(); left > 0; left--) {`,
      `const tag = r.uvarint(), end = r.tagEnd();`,
      `switch (tag) { ${cases.join('\n')} default: r.skipTo(end); }`,
      `field = '(tags)';`,
      `}`,
    ].join('\n');
  }

  private read(field: AnyField): string {
    const nullable = isNullable(field, this.version);
    const { type } = field;
    if (type.kind === 'array') return `${this.array(type.item, nullable)}(r)`;
    if (type.kind !== 'struct') return `r.${this.method(type.kind, nullable)}()`;
    const name = this.struct(type.fields);
    if (!nullable) return `${name}(r)`;
    // A null struct is marked by a varint 0 in a tagged field, and by a negative int8 elsewhere.
    const isNull = this.isTagged(field) ? 'r.uvarint() === 0' : 'r.i8() < 0';
    return `(${isNull} ? null : ${field.traits.isRepeated ? `r.repeated(v0, ${name})` : `${name}(r)`})`;
  }

  private array(item: AnyField, nullable: boolean): string {
    const read = this.read(item);
    const name = this.uniqueName('readArray');
    this.lines.push(
      `function ${name}(r) {`,
      `const count = r.${this.countMethod(nullable)}();`,
      `if (count < 0) return null;`,
      `const items = [];`,
      `try { while (items.length < count) items.push(${read}); }`,
      `catch (error) { throw withPathPrefix(error, '[' + items.length + ']'); }`,
      `return items;`,
      `}`,
    );
    return name;
  }
}

class EncoderSource extends Source {
  /** Generates a function that writes a struct, and returns the function's name. */
  struct(fields: Fields): string {
    const name = this.uniqueName('writeStruct');
    const lines: string[] = [];
    for (const [key, field] of Object.entries(fields)) {
      if (hasField(field, this.version)) {
        if (this.isTagged(field)) continue;
        lines.push(`field = '${key}'; { ${this.declareValue(key, field)} ${this.write(field)} }`);
      } else if (!field.traits.ignorable) {
        lines.push(
          `field = '${key}'; if (m.${key} !== undefined && ${this.differs(field, `m.${key}`)})`,
          `throw w.error('Version ${this.version} has no such field');`,
        );
      }
    }
    if (this.flexible) lines.push(this.tagSection(fields));
    this.lines.push(
      `function ${name}(w, m) {`,
      `let field = '';`,
      `try {`,
      `if (m === null) throw w.error('A struct is null where null is not allowed');`,
      ...lines,
      `} catch (error) { throw withPathPrefix(error, field); }`,
      `}`,
    );
    return name;
  }

  private tagSection(fields: Fields): string {
    const tagged = this.taggedFields(fields);
    if (tagged.length === 0) return `w.uvarint(0);`;
    const declarations = tagged.map(([key, field], index) => {
      return `field = '${key}'; ${this.declareValue(key, field, `t${index}`)} const has${index} = ${this.differs(field, `t${index}`)};`;
    });
    const writes = tagged.map(([key, field, tag], index) => {
      return `if (has${index}) { field = '${key}'; const v = t${index}, size = w.openTag(${tag}); ${this.write(field)} w.closeTag(size); }`;
    });
    const count = tagged.map((_, index) => `has${index}`).join(' + ');
    // The unary plus converts the boolean to a number when there is only one tagged field.
    return [...declarations, `w.uvarint(+(${count}));`, ...writes].join('\n');
  }

  /** Generates a declaration of `local` that holds the field's value, or its default if omitted. */
  private declareValue(key: string, field: AnyField, local = 'v'): string {
    return `let ${local} = m.${key}; if (${local} === undefined) ${local} = ${defaultInput(field)};`;
  }

  /** Generates the statements that write `v`. */
  private write(field: AnyField): string {
    const nullable = isNullable(field, this.version);
    const { type } = field;
    if (type.kind === 'array') {
      const write = this.writeArray(type.item, nullable);
      return field.traits.isShared ? this.writeOnce(write) : write;
    }
    if (type.kind !== 'struct') return `w.${this.method(type.kind, nullable)}(v);`;
    const name = this.struct(type.fields);
    if (!nullable) return `${name}(w, v);`;
    const nullMarker = this.isTagged(field) ? 0 : -1;
    return `if (v === null) w.i8(${nullMarker}); else { w.i8(1); ${name}(w, v); }`;
  }

  private writeArray(item: AnyField, nullable: boolean): string {
    const name = this.uniqueName('writeArray');
    const write = this.write(item);
    const nullMarker = this.flexible ? 'w.uvarint(0)' : 'w.i32(-1)';
    this.lines.push(
      `function ${name}(w, items) {`,
      nullable ? `if (items === null) { ${nullMarker}; return; }` : '',
      `w.${this.countMethod(false)}(items);`,
      `let index = 0;`,
      `try { for (; index < items.length; index++) { const v = items[index]; ${write} } }`,
      `catch (error) { throw withPathPrefix(error, '[' + index + ']'); }`,
      `}`,
    );
    return `${name}(w, v);`;
  }

  /** Wraps the statements that write the array `v`, so that they run once for each array. */
  private writeOnce(write: string): string {
    const cache = this.uniqueName('encodedArrays');
    this.lines.push(`const ${cache} = new WeakMap();`);
    return [
      `const known = ${cache}.get(v), start = w.offset;`,
      `if (known !== undefined) w.raw(known);`,
      `else { ${write} if (v?.length > 0) ${cache}.set(v, new Uint8Array(w.finish().subarray(start))); }`,
    ].join('\n');
  }

  /** Generates an expression that is true if `value` differs from the field's default. */
  private differs(field: AnyField, value: string): string {
    const { type } = field;
    if (field.traits.default === null) return `${value} !== null`;
    if (type.kind === 'array' || type.kind === 'bytes' || type.kind === 'records') {
      return `(${value} === null || ${value}.length > 0)`;
    }
    if (type.kind !== 'struct') return `${value} !== ${defaultOf(field)}`;
    const name = this.uniqueName('differs');
    const conditions = Object.entries(type.fields).map(([key, inner]) => {
      return `(m.${key} !== undefined && ${this.differs(inner, `m.${key}`)})`;
    });
    this.lines.push(`function ${name}(m) { return m === null || ${conditions.join(' || ')}; }`);
    return `${name}(${value})`;
  }
}

/** Generates an expression for a field's default, with structs fully expanded. */
function defaultOf(field: AnyField): string {
  const value = field.traits.default;
  if (value === null) return 'null';
  if (field.type.kind === 'array') return '[]';
  if (field.type.kind === 'struct') {
    const inner = Object.entries(field.type.fields).map(
      ([key, child]) => `${key}: ${defaultOf(child)}`,
    );
    return `{ ${inner.join(', ')} }`;
  }
  if (value instanceof Uint8Array) return 'NO_BYTES';
  return typeof value === 'bigint' ? `${value}n` : JSON.stringify(value);
}

/** Like {@link defaultOf}, for encoders, which treat `{}` as a struct of defaults. */
function defaultInput(field: AnyField): string {
  return field.type.kind === 'struct' && field.traits.default !== null ? '{}' : defaultOf(field);
}

function upperFirst(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

function lowerFirst(word: string): string {
  return word.charAt(0).toLowerCase() + word.slice(1);
}
