import { type ApiName, apis, type ResponseOf } from './apis.ts';

/** An inclusive range of versions. */
export type VersionRange = { readonly min: number; readonly max: number };

/** Returns the versions that a broker advertises, by API key. */
export function advertisedRanges({
  apiKeys,
}: ResponseOf<'ApiVersions'>): ReadonlyMap<number, VersionRange> {
  return new Map(apiKeys.map((api) => [api.apiKey, { min: api.minVersion, max: api.maxVersion }]));
}

/** Returns the overlap of two ranges, or undefined if they are disjoint. */
export function intersect(a: VersionRange, b: VersionRange): VersionRange | undefined {
  const min = Math.max(a.min, b.min);
  const max = Math.min(a.max, b.max);
  return min > max ? undefined : { min, max };
}

/**
 * Returns the highest version of an API, up to `cap`, that a broker and the codec support.
 *
 * @param createError Creates the error that is thrown if there is none.
 */
export function chooseVersion(
  brokerRanges: ReadonlyMap<number, VersionRange>,
  name: ApiName,
  cap: number | undefined,
  createError: (reason: string) => Error,
): number {
  const { key, minVersion, maxVersion } = apis[name];
  const own = { min: minVersion, max: Math.min(maxVersion, cap ?? maxVersion) };
  const broker = brokerRanges.get(key);
  const common = broker && intersect(own, broker);
  if (common !== undefined) return common.max;
  const supported = broker === undefined ? 'none' : `${broker.min} to ${broker.max}`;
  throw createError(`no common version (broker: ${supported}; Headgate: ${own.min} to ${own.max})`);
}
