/** What the gateway requires of a broker, and how it adapts to an old one. */

import type { BrokerVersions } from '../upstream/broker-versions.ts';
import { UpstreamError } from '../upstream/upstream-error.ts';
import { type ApiName, apis } from '../wire/apis.ts';
import type { VersionRange } from '../wire/versions.ts';

const OLDEST_SUPPORTED_RELEASE = '2.8';
/**
 * Streams group members must use OffsetCommit version 9. Its encoding is identical to that of
 * version 8, so the gateway can relabel the request for an older broker.
 */
const MEMBER_COMMIT_VERSION = 9;
const EQUIVALENT_COMMIT_VERSION = 8;

/** A broker must support these versions or later ones. */
const REQUIRED_VERSIONS: readonly (readonly [ApiName, number])[] = [
  // Topics are looked up without creating them, and created with the default replication factor.
  ['Metadata', 4],
  ['CreateTopics', 4],
  // The gateway joins each upstream group as a static member (KIP-345), called the placeholder.
  ['JoinGroup', 5],
  ['SyncGroup', 3],
  ['Heartbeat', 3],
  ['LeaveGroup', 3],
  ['DescribeGroups', 4],
  ['OffsetCommit', EQUIVALENT_COMMIT_VERSION],
  // Exactly-once processing needs fenced commits and stable offsets (KIP-447).
  ['TxnOffsetCommit', 3],
  ['OffsetFetch', 7],
];

/** Returns an error if the broker lacks a version that the gateway needs. */
export function unsupportedBrokerError(
  nodeId: number,
  { ranges }: BrokerVersions,
): UpstreamError | undefined {
  const missing = REQUIRED_VERSIONS.flatMap(([name, required]) => {
    const max = ranges.get(apis[name].key)?.max;
    // A cluster without transactions can still run at-least-once applications.
    const isSufficient = max === undefined ? name === 'TxnOffsetCommit' : max >= required;
    return isSufficient ? [] : [`${name} version ${required} (found ${max ?? 'none'})`];
  });
  if (missing.length === 0) return undefined;
  return new UpstreamError(
    'unsupported',
    `Upstream broker ${nodeId} is not supported: Headgate needs ${missing.join(', ')}. Use Apache Kafka ${OLDEST_SUPPORTED_RELEASE} or later.`,
  );
}

/**
 * Returns the versions that clients can use with a broker, including those that
 * {@link versionForBroker} converts. A member thus commits with the same version before, during and
 * after an upgrade of the cluster.
 */
export function usableVersions(broker: BrokerVersions, apiKey: number): VersionRange | undefined {
  const range = broker.ranges.get(apiKey);
  return range !== undefined && needsCommitConversion(broker, apiKey)
    ? { ...range, max: MEMBER_COMMIT_VERSION }
    : range;
}

/** Returns the version to put in the header of a client's request. The body needs no change. */
export function versionForBroker(broker: BrokerVersions, apiKey: number, version: number): number {
  return version === MEMBER_COMMIT_VERSION && needsCommitConversion(broker, apiKey)
    ? EQUIVALENT_COMMIT_VERSION
    : version;
}

function needsCommitConversion({ ranges }: BrokerVersions, apiKey: number): boolean {
  return apiKey === apis.OffsetCommit.key && ranges.get(apiKey)?.max === EQUIVALENT_COMMIT_VERSION;
}
