/** The `Setting` type and a factory for each kind of value. */

import type { Profile } from '../../machines/model/profile.ts';

/** The config types of Kafka's DescribeConfigs. */
export type SettingType = 'boolean' | 'int' | 'long' | 'string' | 'list' | 'class';

/** The definition of a setting whose parsed value has type `T`. */
export type Setting<T> = {
  readonly type: SettingType;
  /** Returns undefined if the text is invalid. */
  readonly parse: (text: string) => { readonly value: T } | undefined;
  /** Identifies the invalid part of a rejected text, where `allowed` is not specific enough. */
  readonly wrongPart: ((text: string) => string | undefined) | undefined;
  /** The inverse of `parse`. Returns null for an unset value. */
  format(value: T): string | null;
  /** Describes the valid values. Completes the phrase "expected ...". */
  readonly allowed: string;
  readonly defaultFor: (profile: Profile) => T;
  readonly unit: string | undefined;
  /** Whether IncrementalAlterConfigs can change the setting at run time. */
  readonly dynamic: boolean;
  /** Whether the setting is accepted only for compatibility with Kafka and has no effect. */
  readonly inert: boolean;
  /** Whether the setting controls an unimplemented feature. A public key of `config --json`. */
  readonly notYet: boolean;
  /** Whether Apache Kafka 4.4.0 omits the setting from DescribeConfigs unless it is set. */
  readonly listedOnlyWhenSet: boolean;
  /** The description, in complete sentences. A public key of `config --json`. */
  readonly about: string;
};

type Extras = {
  readonly unit?: string;
  readonly dynamic?: boolean;
  readonly inert?: boolean;
  readonly notYet?: boolean;
  readonly listedOnlyWhenSet?: boolean;
};

const INT_MAX = 2 ** 31 - 1;
const LONG_MAX = 2n ** 63n - 1n;

/** A default that differs between the profiles. */
export type ByProfile<T> = { readonly kip: T; readonly kafka: T };

function isByProfile<T>(value: T | ByProfile<T>): value is ByProfile<T> {
  return typeof value === 'object' && value !== null && 'kip' in value && 'kafka' in value;
}

function row<T>(
  shape: Pick<Setting<T>, 'type' | 'parse' | 'format' | 'allowed' | 'about'> &
    Partial<Pick<Setting<T>, 'wrongPart'>>,
  fallback: T | ByProfile<T>,
  extras: Extras,
): Setting<T> {
  return {
    wrongPart: undefined,
    ...shape,
    defaultFor: (profile) => (isByProfile(fallback) ? fallback[profile] : fallback),
    unit: extras.unit,
    dynamic: extras.dynamic ?? false,
    inert: extras.inert ?? false,
    notYet: extras.notYet ?? false,
    listedOnlyWhenSet: extras.listedOnlyWhenSet ?? false,
  };
}

type Bounds = Extras & { readonly min?: number; readonly max?: number };

function wholeNumber(
  type: 'int' | 'long',
  fallback: number | ByProfile<number>,
  { min = type === 'int' ? -INT_MAX - 1 : Number.MIN_SAFE_INTEGER, ...bounds }: Bounds,
  about: string,
): Setting<number> {
  const max = bounds.max ?? (type === 'int' ? INT_MAX : Number.MAX_SAFE_INTEGER);
  return row(
    {
      type,
      parse: (text) => {
        if (!/^[+-]?\d{1,18}$/.test(text)) return undefined;
        const value = Number(text);
        return value >= min && value <= max ? { value } : undefined;
      },
      format: String,
      allowed: `an integer from ${min} to ${max}`,
      about,
    },
    fallback,
    bounds,
  );
}

/** Defines a 32-bit integer setting with inclusive bounds. */
export function int(
  fallback: number | ByProfile<number>,
  bounds: Bounds,
  about: string,
): Setting<number> {
  return wholeNumber('int', fallback, bounds, about);
}

/** Defines a setting of Kafka's `long` type, limited to JavaScript's safe integers. */
export function long(fallback: number, bounds: Bounds, about: string): Setting<number> {
  return wholeNumber('long', fallback, bounds, about);
}

/** Defines a non-negative `bigint` setting, for values that are sent as int64. */
export function int64(fallback: bigint, extras: Extras, about: string): Setting<bigint> {
  return row<bigint>(
    {
      type: 'long',
      parse: (text) => {
        if (!/^\+?\d{1,19}$/.test(text)) return undefined;
        const value = BigInt(text.replace('+', ''));
        return value <= LONG_MAX ? { value } : undefined;
      },
      format: String,
      allowed: `an integer from 0 to ${LONG_MAX}`,
      about,
    },
    fallback,
    extras,
  );
}

/** Defines a boolean setting. As in Kafka, the value is case-insensitive. */
export function flag(
  fallback: boolean | ByProfile<boolean>,
  extras: Extras,
  about: string,
): Setting<boolean> {
  return row<boolean>(
    {
      type: 'boolean',
      parse: (text) => {
        const word = text.toLowerCase();
        return word === 'true' || word === 'false' ? { value: word === 'true' } : undefined;
      },
      format: String,
      allowed: 'true or false',
      about,
    },
    fallback,
    extras,
  );
}

/** Defines a case-insensitive enum setting. */
export function choice<const W extends string>(
  words: readonly W[],
  fallback: NoInfer<W> | ByProfile<NoInfer<W>>,
  extras: Extras,
  about: string,
): Setting<W> {
  return row<W>(
    {
      type: 'string',
      parse: (text) => {
        const value = words.find((word) => word === text.toLowerCase());
        return value === undefined ? undefined : { value };
      },
      format: (value) => value,
      allowed: orList(words),
      about,
    },
    fallback,
    extras,
  );
}

type ListRules<W> = Extras & {
  /** The valid entries. If omitted, any entry is valid. */
  readonly words?: readonly W[];
  /** A plural noun phrase that describes the entries in messages. */
  readonly entries?: string;
  readonly notEmpty?: boolean;
};

function twiceIn(text: string): string | undefined {
  const entries = splitList(text);
  const twice = entries.find((entry, at) => entry !== '' && entries.indexOf(entry) !== at);
  return twice === undefined ? undefined : `"${twice}" appears more than once`;
}

/** Defines a comma-separated list setting. Entries are trimmed and must be unique and non-empty. */
export function list<const W extends string>(
  fallback: readonly W[] | ByProfile<readonly W[]>,
  {
    words,
    entries = words === undefined ? `values (${orList(words)})` : `${orList(words)},`,
    notEmpty = false,
    ...extras
  }: ListRules<W>,
  about: string,
): Setting<readonly W[]> {
  return row<readonly W[]>(
    {
      type: 'list',
      parse: (text) => {
        const value = splitList(text);
        if (value.includes('') || new Set(value).size !== value.length) return undefined;
        if (notEmpty && value.length === 0) return undefined;
        const known = (word: string): word is W =>
          words === undefined || (words as readonly string[]).includes(word);
        return value.every(known) ? { value } : undefined;
      },
      wrongPart: twiceIn,
      format: (value) => value.join(','),
      allowed: `a ${notEmpty ? 'non-empty, ' : ''}comma-separated list of unique ${entries}`,
      about,
    },
    fallback,
    extras,
  );
}

type TextRules<T> = Extras & {
  /** Returns undefined if the text is invalid. The text is never empty. */
  readonly read: (text: string) => T | undefined;
  readonly write?: (value: T) => string;
  readonly wrongPart?: Setting<T>['wrongPart'];
  readonly allowed: string;
  readonly type?: SettingType;
};

/** Defines a setting with a custom parser. Its value is undefined if it is unset or empty. */
export function optional<T>(
  { read, write = String, wrongPart, allowed, type = 'string', ...extras }: TextRules<T>,
  about: string,
): Setting<T | undefined> {
  return row<T | undefined>(
    {
      type,
      parse: (text) => {
        if (text === '') return { value: undefined };
        const value = read(text);
        return value === undefined ? undefined : { value };
      },
      wrongPart,
      format: (value) => (value === undefined ? null : write(value)),
      allowed: `${allowed}, or empty`,
      about,
    },
    undefined,
    extras,
  );
}

/** Defines a setting with a custom parser and a default. An empty value is invalid. */
export function required<T>(
  fallback: T,
  { read, write = String, wrongPart, allowed, type = 'string', ...extras }: TextRules<T>,
  about: string,
): Setting<T> {
  return row<T>(
    {
      type,
      parse: (text) => {
        const value = text === '' ? undefined : read(text);
        return value === undefined ? undefined : { value };
      },
      wrongPart,
      format: write,
      allowed,
      about,
    },
    fallback,
    extras,
  );
}

/** Splits at commas and trims each entry. Blank text gives an empty list. */
export function splitList(text: string): readonly string[] {
  return text.trim() === '' ? [] : text.split(',').map((word) => word.trim());
}

/** Formats a list as `a, b or c`. */
export function orList(words: readonly string[]): string {
  if (words.length < 2) return words.join();
  return `${words.slice(0, -1).join(', ')} or ${words.at(-1)}`;
}
