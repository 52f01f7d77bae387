/**
 * Query parameters. One declaration validates a parameter, types its value and describes it in
 * `/openapi.json`. Fastify cannot do the validation, because a request that another instance relays
 * does not pass through it.
 */

import { HttpError } from './http-error.ts';

export type Parameter<T> = {
  readonly description: string;
  readonly schema: object;
  readonly isRequired?: boolean;
  /** `text` is null if the parameter is absent. @throws {HttpError} 400 if it is invalid. */
  readonly parse: (name: string, text: string | null) => T;
};

export type QueryParameters = Readonly<Record<string, Parameter<unknown>>>;

export type QueryValues<Q extends QueryParameters> = {
  readonly [Name in keyof Q]: ReturnType<Q[Name]['parse']>;
};

/** Ignores unknown parameters. Of a repeated parameter, the first value counts. */
export function parseQuery(
  parameters: QueryParameters,
  query: URLSearchParams,
): QueryValues<QueryParameters> {
  return Object.fromEntries(
    Object.entries(parameters).map(([name, { parse }]) => [name, parse(name, query.get(name))]),
  );
}

export function text(description: string): Parameter<string | undefined> {
  return { description, schema: { type: 'string' }, parse: (_, value) => value ?? undefined };
}

export function integer(
  description: string,
  expected = 'a non-negative integer',
  { minimum, maximum } = { minimum: 0, maximum: 9_999_999_999 },
): Parameter<number | undefined> {
  return {
    description,
    schema: { type: 'integer', minimum, maximum },
    parse(name, value) {
      if (value === null) return undefined;
      const number = /^\d+$/.test(value) ? Number(value) : Number.NaN;
      if (number >= minimum && number <= maximum) return number;
      throw invalid(name, value, expected);
    },
  };
}

export function limit(defaultLimit: number, maximum: number): Parameter<number> {
  const expected = `an integer from 1 to ${maximum}`;
  const parameter = integer('The maximum number of results', expected, { minimum: 1, maximum });
  return withDefault(parameter, defaultLimit);
}

export function choice<const T extends string>(
  description: string,
  choices: readonly T[],
): Parameter<T | undefined> {
  return {
    description,
    schema: { type: 'string', enum: choices },
    parse(name, value) {
      const chosen = choices.find((candidate) => candidate === value);
      if (value === null || chosen !== undefined) return chosen;
      throw invalid(name, value, `one of ${choices.join(', ')}`);
    },
  };
}

/** A string that `read` converts. It returns undefined for an invalid one. */
export function parsed<T>(
  description: string,
  expected: string,
  read: (value: string) => T | undefined,
): Parameter<T | undefined> {
  return {
    description,
    schema: { type: 'string' },
    parse(name, value) {
      const result = value === null ? undefined : read(value);
      if (value === null || result !== undefined) return result;
      throw invalid(name, value, expected);
    },
  };
}

export function withDefault<T>(
  parameter: Parameter<T | undefined>,
  defaultValue: NoInfer<T>,
): Parameter<T> {
  return {
    ...parameter,
    schema: { ...parameter.schema, default: defaultValue },
    parse: (name, value) => parameter.parse(name, value) ?? defaultValue,
  };
}

/** An empty value counts as missing. */
export function required<T>(parameter: Parameter<T | undefined>): Parameter<T> {
  return {
    ...parameter,
    isRequired: true,
    parse(name, value) {
      const result = parameter.parse(name, value || null);
      if (result === undefined) throw new HttpError(400, `Missing query parameter "${name}"`);
      return result;
    },
  };
}

/** The `limit` of every list of groups. */
export const GROUPS_LIMIT = limit(1_000, 10_000);

function invalid(name: string, value: string, expected: string): HttpError {
  return new HttpError(400, `Invalid ${name} "${value}": expected ${expected}`);
}
