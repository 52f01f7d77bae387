/**
 * The JSON documents that instances exchange through their Kafka group. Unknown fields are ignored,
 * so that a later release can add some during a rolling upgrade.
 */

import type { HostPort } from '../../config/host-port.ts';
import type { Instance } from './shard-directory.ts';

export type InstanceMetadata = Instance & {
  /** A digest of the settings that must be equal on all instances. */
  readonly settingsDigest: string;
  /** True once the instance has checked that the others accept it, until it stops. */
  readonly isAdmitted?: boolean;
};

/** What an instance sends in JoinGroup. */
export type Subscription = {
  readonly instance: InstanceMetadata;
  readonly shards: readonly number[];
};

/** What every instance receives in SyncGroup. */
export type ShardMap = {
  readonly instances: readonly InstanceMetadata[];
  /** The id of each shard's owner. */
  readonly owners: readonly (string | null)[];
};

/** The broker rejects an instance whose protocol name differs from that of the group. */
export function protocolName(shardCount: number): string {
  return `v1-${shardCount}-shards`;
}

export function encode(document: Subscription | ShardMap): Buffer {
  return Buffer.from(JSON.stringify(document));
}

/** Returns undefined if the bytes are not a valid subscription. */
export function decodeSubscription(bytes: Buffer, shardCount: number): Subscription | undefined {
  const { instance, shards } = parse(bytes);
  const isValid =
    isInstance(instance) &&
    Array.isArray(shards) &&
    shards.every((shard) => Number.isInteger(shard) && shard >= 0 && shard < shardCount);
  return isValid ? { instance, shards } : undefined;
}

/** Returns undefined if the bytes are not a valid shard map. */
export function decodeShardMap(bytes: Buffer, shardCount: number): ShardMap | undefined {
  const { instances, owners } = parse(bytes);
  const isValid =
    Array.isArray(instances) &&
    instances.every(isInstance) &&
    Array.isArray(owners) &&
    owners.length === shardCount &&
    owners.every((owner) => owner === null || instances.some(({ id }) => id === owner));
  return isValid ? { instances, owners } : undefined;
}

function parse(bytes: Buffer): Record<string, unknown> {
  try {
    return fieldsOf(JSON.parse(bytes.toString()));
  } catch {
    return {};
  }
}

function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === 'object' ? { ...value } : {};
}

function isInstance(value: unknown): value is InstanceMetadata {
  const { id, settingsDigest, peer, advertised } = fieldsOf(value);
  return (
    typeof id === 'string' &&
    typeof settingsDigest === 'string' &&
    isAddress(peer) &&
    isAddress(advertised)
  );
}

function isAddress(value: unknown): value is HostPort {
  const { host, port } = fieldsOf(value);
  return typeof host === 'string' && Number.isInteger(port);
}
