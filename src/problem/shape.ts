/** Why a cell cannot be used: one clear line that names the place and the value, without the file's name. */
export class ProblemFileError extends Error {
  override readonly name = 'ProblemFileError';
}

/** Where a value is, from the inside out; undefined is the whole. */
export type JsonPath = { readonly key: string | number; readonly parent: JsonPath } | undefined;

/**
 * Says that what JSON holds is a value of a type: the very value comes back. Nothing is copied: objects with numbers for
 * keys, built key by key, take a thousand times the memory they need. Throws {@link ProblemFileError}.
 */
export type Validator<T> = (value: unknown, path: JsonPath) => T;

const VALUE_LENGTH_MAX = 60;
/** The largest int64. */
export const INT64_MAX = 2n ** 63n - 1n;
const IDENTIFIER = /^[A-Za-z_]\w{0,59}$/;

/** A place as programs write it: `members[3].offsets["0"]`. */
export function formatPath(path: JsonPath): string {
  if (path === undefined) return '';
  const { key } = path;
  const prefix = formatPath(path.parent);
  if (typeof key === 'number') return `${prefix}[${key}]`;
  if (!IDENTIFIER.test(key)) return `${prefix}[${formatValue(key)}]`;
  return prefix === '' ? key : `${prefix}.${key}`;
}

/** Any text. */
export const anyString: Validator<string> = (value, path) =>
  typeof value === 'string' ? value : reject(value, path, 'text');

/** Text that is not empty. */
export const nonEmptyString: Validator<string> = (value, path) =>
  typeof value === 'string' && value !== '' ? value : reject(value, path, 'text, not empty');

export const boolean: Validator<boolean> = (value, path) =>
  typeof value === 'boolean' ? value : reject(value, path, 'true or false');

/** Both ends included. */
export function integer(min: number, max: number): Validator<number> {
  return (value, path) =>
    typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max
      ? value
      : reject(value, path, `a whole number from ${min} to ${max}`);
}

/** An int64 from 0 on: a number that is exact, or digits in a string. */
export const int64: Validator<number | string> = (value, path) => {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  if (typeof value === 'string' && /^\d{1,19}$/.test(value) && BigInt(value) <= INT64_MAX) {
    return value;
  }
  const expected = `a whole number from 0 to ${INT64_MAX}, above ${Number.MAX_SAFE_INTEGER} as digits in a string`;
  return reject(value, path, expected);
};

/** At most `max` entries. */
export function arrayOf<T>(validate: Validator<T>, max: number): Validator<readonly T[]> {
  return (value, path) => {
    if (!Array.isArray(value)) return reject(value, path, 'a list');
    if (value.length > max) {
      throw new ProblemFileError(
        `${formatPath(path)} has ${value.length} entries: wanted at most ${max}`,
      );
    }
    for (let key = 0; key < value.length; key++) validate(value[key], { key, parent: path });
    return value as T[];
  };
}

/** Values by whatever keys there are. */
export function recordOf<T>(validate: Validator<T>): Validator<Readonly<Record<string, T>>> {
  return (value, path) => {
    const object = asObject(value, path);
    for (const key of Object.keys(object)) validate(object[key], { key, parent: path });
    return object as Readonly<Record<string, T>>;
  };
}

type OptionalValidator<T> = Validator<T> & { readonly optional: true };

/** For a field that may be left out. */
export function optional<T>(validate: Validator<T>): OptionalValidator<T> {
  return Object.assign((value: unknown, path: JsonPath) => validate(value, path), {
    optional: true as const,
  });
}

/** A reader of each field; of those that may be left out, one that says so. */
type Fields<T> = {
  readonly [K in keyof T]-?: undefined extends T[K]
    ? OptionalValidator<Exclude<T[K], undefined>>
    : Validator<T[K]>;
};

/** An object with these fields and no others. */
export function objectOf<T extends object>(fields: Fields<T>): Validator<T> {
  const known = new Map(Object.entries<Validator<unknown>>(fields));
  return (value, path) => {
    const object = asObject(value, path);
    for (const key of Object.keys(object)) {
      if (known.has(key)) continue;
      const fieldNames = [...known.keys()].join(', ');
      throw new ProblemFileError(
        `${formatPath({ key, parent: path })} is not known: wanted only ${fieldNames}`,
      );
    }
    for (const [key, field] of known) {
      if (Object.hasOwn(object, key)) field(object[key], { key, parent: path });
      else if (!('optional' in field)) {
        throw new ProblemFileError(`${formatPath({ key, parent: path })} is missing`);
      }
    }
    return object as T;
  };
}

function asObject(value: unknown, path: JsonPath): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Record<string, unknown>)
    : reject(value, path, 'an object');
}

function reject(value: unknown, path: JsonPath, expected: string): never {
  const where = path === undefined ? 'It' : formatPath(path);
  throw new ProblemFileError(`${where} is ${formatValue(value)}: wanted ${expected}`);
}

/** A value in a few characters: what kind of thing it is, where it holds others. */
export function formatValue(value: unknown): string {
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'object' && value !== null) return 'an object';
  if (typeof value !== 'string') return String(value);
  return value.length <= VALUE_LENGTH_MAX
    ? JSON.stringify(value)
    : `${JSON.stringify(value.slice(0, VALUE_LENGTH_MAX))}…`;
}
