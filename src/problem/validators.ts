/** Composable validators for parsed JSON, from which the problem file schema is built. */

/**
 * Reports an invalid problem file. The one-line message gives the JSON path and the value found
 * there, but not the file name.
 */
export class ProblemFileError extends Error {
  override readonly name = 'ProblemFileError';
}

/** A location in a JSON document, as a linked list towards the root. The root is undefined. */
export type JsonPath = { readonly key: string | number; readonly parent: JsonPath } | undefined;

/**
 * Returns its input if it is a valid `T`, and otherwise throws {@link ProblemFileError}. The input
 * is not copied, because rebuilding an object with sparse numeric keys can take a thousand times
 * more memory.
 */
export type Validator<T> = (value: unknown, path: JsonPath) => T;

const VALUE_LENGTH_MAX = 60;
export const INT64_MAX = 2n ** 63n - 1n;
const IDENTIFIER = /^[A-Za-z_]\w{0,59}$/;

/** Formats a path in JavaScript notation, such as `members[3].offsets["0"]`. */
export function formatPath(path: JsonPath): string {
  if (path === undefined) return '';
  const { key } = path;
  const prefix = formatPath(path.parent);
  if (typeof key === 'number') return `${prefix}[${key}]`;
  if (!IDENTIFIER.test(key)) return `${prefix}[${formatValue(key)}]`;
  return prefix === '' ? key : `${prefix}.${key}`;
}

export const anyString: Validator<string> = (value, path) =>
  typeof value === 'string' ? value : reject(value, path, 'a string');

export const nonEmptyString: Validator<string> = (value, path) =>
  typeof value === 'string' && value !== '' ? value : reject(value, path, 'a non-empty string');

export const boolean: Validator<boolean> = (value, path) =>
  typeof value === 'boolean' ? value : reject(value, path, 'true or false');

/** Accepts an integer from `min` to `max`, inclusive. */
export function integer(min: number, max: number): Validator<number> {
  return (value, path) =>
    typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max
      ? value
      : reject(value, path, `an integer from ${min} to ${max}`);
}

/** Accepts a non-negative int64, as a safe integer or a decimal string. */
export const int64: Validator<number | string> = (value, path) => {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  if (typeof value === 'string' && /^\d{1,19}$/.test(value) && BigInt(value) <= INT64_MAX) {
    return value;
  }
  const expected = `an integer from 0 to ${INT64_MAX} (as a string if above ${Number.MAX_SAFE_INTEGER})`;
  return reject(value, path, expected);
};

/** Accepts an array of at most `max` valid entries. */
export function arrayOf<T>(validate: Validator<T>, max: number): Validator<readonly T[]> {
  return (value, path) => {
    if (!Array.isArray(value)) return reject(value, path, 'an array');
    if (value.length > max) {
      throw new ProblemFileError(
        `${formatPath(path)} has ${value.length} entries, expected at most ${max}`,
      );
    }
    for (let key = 0; key < value.length; key++) validate(value[key], { key, parent: path });
    return value as T[];
  };
}

/** Accepts an object with arbitrary keys and valid values. */
export function recordOf<T>(validate: Validator<T>): Validator<Readonly<Record<string, T>>> {
  return (value, path) => {
    const object = asObject(value, path);
    for (const key of Object.keys(object)) validate(object[key], { key, parent: path });
    return object as Readonly<Record<string, T>>;
  };
}

type OptionalValidator<T> = Validator<T> & { readonly optional: true };

/** Marks a field of {@link objectOf} as optional. */
export function optional<T>(validate: Validator<T>): OptionalValidator<T> {
  return Object.assign((value: unknown, path: JsonPath) => validate(value, path), {
    optional: true as const,
  });
}

/** A validator for each field of `T`. Optional fields must use {@link optional}. */
type Fields<T> = {
  readonly [K in keyof T]-?: undefined extends T[K]
    ? OptionalValidator<Exclude<T[K], undefined>>
    : Validator<T[K]>;
};

/** Accepts an object with the given fields and no others. */
export function objectOf<T extends object>(fields: Fields<T>): Validator<T> {
  const known = new Map(Object.entries<Validator<unknown>>(fields));
  return (value, path) => {
    const object = asObject(value, path);
    for (const key of Object.keys(object)) {
      if (known.has(key)) continue;
      const fieldNames = [...known.keys()].join(', ');
      throw new ProblemFileError(
        `${formatPath({ key, parent: path })} is an unknown field, expected one of: ${fieldNames}`,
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
  const where = path === undefined ? 'The input' : formatPath(path);
  throw new ProblemFileError(`${where} is ${formatValue(value)}, expected ${expected}`);
}

/** Describes a value briefly for an error message. */
export function formatValue(value: unknown): string {
  if (Array.isArray(value)) return 'an array';
  if (typeof value === 'object' && value !== null) return 'an object';
  if (typeof value !== 'string') return String(value);
  return value.length <= VALUE_LENGTH_MAX
    ? JSON.stringify(value)
    : `${JSON.stringify(value.slice(0, VALUE_LENGTH_MAX))}…`;
}
