import type { ApiName, ResponseInput } from './apis.ts';
import { apis } from './apis.ts';
import type { Fields } from './schema.ts';

/** The paths in a struct that lead to error codes. Precomputing them lets a scan skip the rest. */
type ErrorPaths = {
  readonly hasErrorCode: boolean;
  readonly children: readonly { readonly field: string; readonly paths: ErrorPaths }[];
};
type Body = Readonly<Record<string, unknown>>;

const ERROR_CODE = 'errorCode';
const NONE: ReadonlySet<number> = new Set();

const pathsByApi: ReadonlyMap<ApiName, ErrorPaths | undefined> = new Map(
  Object.values(apis).map(({ name, response }) => [name, findErrorPaths(response.fields)]),
);

/** Returns the distinct non-zero error codes at any depth in a response. */
export function collectErrorCodes<N extends ApiName>(
  name: N,
  body: ResponseInput<N>,
): ReadonlySet<number> {
  const paths = pathsByApi.get(name);
  return (paths && collect(paths, body as Body, undefined)) ?? NONE;
}

function findErrorPaths(fields: Fields): ErrorPaths | undefined {
  const children = Object.entries(fields).flatMap(([field, { type }]) => {
    const inner = type.kind === 'array' ? type.item.type : type;
    const paths = inner.kind === 'struct' ? findErrorPaths(inner.fields) : undefined;
    return paths === undefined ? [] : [{ field, paths }];
  });
  const hasErrorCode = ERROR_CODE in fields;
  return hasErrorCode || children.length > 0 ? { hasErrorCode, children } : undefined;
}

/**
 * Adds the error codes in `body` to `accumulator` and returns it. The set is allocated only when
 * the first error is found, because most responses have none.
 */
function collect(
  { hasErrorCode, children }: ErrorPaths,
  body: Body,
  accumulator: Set<number> | undefined,
): Set<number> | undefined {
  let codes = accumulator;
  const code = hasErrorCode ? body[ERROR_CODE] : 0;
  if (typeof code === 'number' && code !== 0) codes = (codes ?? new Set()).add(code);
  for (const { field, paths } of children) {
    const value = body[field];
    if (Array.isArray(value)) for (const item of value) codes = collect(paths, item, codes);
    else if (typeof value === 'object' && value !== null) {
      codes = collect(paths, value as Body, codes);
    }
  }
  return codes;
}
