import type { ShardDirectory } from '../../ha/ownership/shard-directory.ts';
import { formatHostPort } from '../../lib/host-port.ts';
import type { InstanceRow, InstancesResponse, ShardRow } from '../api/types.ts';

/** An instance's response to an admin request, or the reason why there is none, if it is known. */
export type InstanceReport<T> = { readonly response?: T; readonly error?: string | undefined };

/** Combines the shard assignment with what each instance reports about itself. */
export function combineInstances(
  directory: ShardDirectory,
  allShards: readonly number[],
  reports: ReadonlyMap<string, InstanceReport<InstancesResponse>>,
): InstancesResponse {
  const shards = allShards.map((shard): ShardRow => {
    const owner = directory.ownerOf(shard)?.id;
    const unknown = { shard, groups: null, members: null };
    if (owner === undefined) return { ...unknown, owner: null, state: 'unassigned' };
    return {
      ...unknown,
      state: 'unreachable',
      ...reports.get(owner)?.response?.shards[shard],
      owner,
    };
  });
  const instances = directory.instances().map(({ id, advertised, peer }): InstanceRow => {
    const { response, error = 'The instance is not connected' } = reports.get(id) ?? {};
    const { version = null, groups = null, members = null } = response?.instances[0] ?? {};
    return {
      id,
      address: formatHostPort(advertised),
      peerAddress: formatHostPort(peer),
      version,
      shards: shards.filter(({ owner }) => owner === id).map(({ shard }) => shard),
      groups,
      members,
      error: response === undefined ? error : null,
    };
  });
  return { selfId: directory.selfId, instances, shards };
}
