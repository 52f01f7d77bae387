/** Argument checks for JavaScript callers. The codec would encode a missing value as 0 or "". */

import { inspect } from 'node:util';

const INT32_MAX = 2 ** 31 - 1;

export function invalidArgument(name: string, value: unknown, expected: string): TypeError {
  return new TypeError(`Invalid ${name} ${inspect(value)}: expected ${expected}`);
}

export function requireText(name: string, value: string): string {
  if (typeof value === 'string' && value !== '') return value;
  throw invalidArgument(name, value, 'a non-empty string');
}

export function requireInteger(name: string, value: number, min: number, max = INT32_MAX): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw invalidArgument(name, value, `an integer from ${min} to ${max}`);
}

export function requireArray(name: string, value: readonly unknown[], lengthMin: 0 | 1): void {
  if (Array.isArray(value) && value.length >= lengthMin) return;
  throw invalidArgument(name, value, lengthMin === 0 ? 'an array' : 'a non-empty array');
}

export function requireObject(name: string, value: object): void {
  if (typeof value !== 'object' || value === null) throw invalidArgument(name, value, 'an object');
}

/**
 * Throws for an unknown option, so that a caller cannot assume that, say, `ssl` is in effect.
 *
 * @param path The name of the object, if it is nested in the options.
 */
export function rejectUnknownOptions(
  options: object,
  known: readonly string[],
  path?: string,
): void {
  requireObject(path ?? 'options', options);
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const name = path === undefined ? unknown : `${path}.${unknown}`;
  throw invalidArgument('option', name, `one of ${known.join(', ')}`);
}
