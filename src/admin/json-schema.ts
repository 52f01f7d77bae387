/** Building blocks for the JSON Schemas of request and response bodies. */

export const STRING = { type: 'string' };
export const INTEGER = { type: 'integer' };
export const BOOLEAN = { type: 'boolean' };

export function orNull({ type }: { readonly type: string }): object {
  return { type: [type, 'null'] };
}

export function arrayOf(items: object): object {
  return { type: 'array', items };
}

type RequiredKey<T> = { [K in keyof T]-?: object extends Pick<T, K> ? never : K }[keyof T];

/**
 * Describes a response of type `T`. The compiler requires a schema for every field. Other fields
 * are allowed, because a later release may add some.
 */
export function objectOf<T>(
  required: Record<RequiredKey<T>, object>,
  ...[optional]: keyof T extends RequiredKey<T>
    ? []
    : [Record<Exclude<keyof T, RequiredKey<T>>, object>]
): object {
  return {
    type: 'object',
    properties: { ...required, ...optional },
    required: Object.keys(required),
  };
}
