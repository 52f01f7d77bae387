import { type ApiName, apis, type ResponseOf } from '../wire/apis.ts';
import { advertisedRanges, chooseVersion, type VersionRange } from '../wire/versions.ts';
import { UpstreamError } from './upstream-error.ts';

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
    ranges: advertisedRanges(response),
    supportedFeatures: response.supportedFeatures,
    finalizedFeatures: response.finalizedFeatures,
    finalizedFeaturesEpoch: response.finalizedFeaturesEpoch,
  };
}

/**
 * Returns the highest version of an API, up to `cap`, that the broker and the codec support.
 *
 * @throws UpstreamError (`unsupported`) if there is none.
 */
export function highestCommonVersion(
  versions: BrokerVersions,
  name: ApiName,
  cap?: number,
): number {
  return chooseVersion(versions.ranges, name, cap, (reason) => {
    const hint = versions.ranges.has(apis.Metadata.key)
      ? ''
      : ". This looks like a controller. Use the address of a broker's listener";
    return new UpstreamError('unsupported', `Cannot send ${name} upstream: ${reason}${hint}`);
  });
}
