import type { ApiName, ResponseOf } from '../wire/apis.ts';
import { apis } from '../wire/apis.ts';
import { UpstreamError } from './upstream-error.ts';

/** Both ends included. */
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

/** What a broker said in answer to ApiVersions. */
export type BrokerVersions = {
  readonly ranges: ReadonlyMap<number, VersionRange>;
  readonly supportedFeatures: readonly SupportedFeature[];
  readonly finalizedFeatures: readonly FinalizedFeature[];
  /** -1 = it did not say. */
  readonly finalizedFeaturesEpoch: bigint;
};

/** Before a broker was asked. */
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

/** The versions in both ranges, or undefined where there is none. */
export function intersect(a: VersionRange, b: VersionRange): VersionRange | undefined {
  const min = Math.max(a.min, b.min);
  const max = Math.min(a.max, b.max);
  return min > max ? undefined : { min, max };
}

/**
 * The highest version of an API that the broker and this codec share.
 *
 * @param cap no version above it.
 * @throws UpstreamError (`unsupported`) when there is none.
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
    `Cannot ask upstream for ${name}: it has versions ${supported}, wanted ${codecRange.min} to ${codecRange.max}`,
  );
}
