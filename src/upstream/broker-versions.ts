import type { ApiName, ResponseOf } from '../wire/apis.ts';
import { apis } from '../wire/apis.ts';
import { UpstreamError } from './upstream-error.ts';

/** An inclusive range. */
export type VersionRange = { readonly min: number; readonly max: number };

export type SupportedFeature = {
  readonly name: string;
  readonly minVersion: number;
  readonly maxVersion: number;
};

export type FinalizedFeature = {
  readonly name: string;
  readonly minVersionLevel: number;
  readonly maxVersionLevel: number;
};

/** The API versions and features from a broker's ApiVersions response. */
export type BrokerVersions = {
  readonly ranges: ReadonlyMap<number, VersionRange>;
  readonly supportedFeatures: readonly SupportedFeature[];
  readonly finalizedFeatures: readonly FinalizedFeature[];
  /** -1 if the broker did not report one. */
  readonly finalizedFeaturesEpoch: bigint;
};

/** The initial value before version negotiation. */
export const NO_VERSIONS: BrokerVersions = {
  ranges: new Map(),
  supportedFeatures: [],
  finalizedFeatures: [],
  finalizedFeaturesEpoch: -1n,
};

export function brokerVersions(response: ResponseOf<'ApiVersions'>): BrokerVersions {
  return {
    ranges: new Map(
      response.apiKeys.map((api) => [api.apiKey, { min: api.minVersion, max: api.maxVersion }]),
    ),
    supportedFeatures: response.supportedFeatures,
    finalizedFeatures: response.finalizedFeatures,
    finalizedFeaturesEpoch: response.finalizedFeaturesEpoch,
  };
}

/** Returns the overlap of two ranges, or undefined if they are disjoint. */
export function intersect(a: VersionRange, b: VersionRange): VersionRange | undefined {
  const min = Math.max(a.min, b.min);
  const max = Math.min(a.max, b.max);
  return min > max ? undefined : { min, max };
}

/**
 * Returns the highest version of an API, up to `cap`, that the broker and the codec support.
 *
 * @throws UpstreamError (`unsupported`) if there is none.
 */
export function highestCommonVersion(
  versions: BrokerVersions,
  name: ApiName,
  cap: number = Number.MAX_SAFE_INTEGER,
): number {
  const api = apis[name];
  const brokerRange = versions.ranges.get(api.key);
  const codecRange = { min: api.minVersion, max: Math.min(api.maxVersion, cap) };
  const common = brokerRange === undefined ? undefined : intersect(codecRange, brokerRange);
  if (common !== undefined) return common.max;
  const supported = brokerRange === undefined ? 'none' : `${brokerRange.min} to ${brokerRange.max}`;
  throw new UpstreamError(
    'unsupported',
    `Cannot send ${name} upstream: no common version (broker: ${supported}; Headgate: ${codecRange.min} to ${codecRange.max})`,
  );
}
