import { formatHostPort } from '../lib/host-port.ts';
import { VERSION } from '../lib/version.ts';
import type { InstancesResponse } from './api/types.ts';
import type { AdminDependencies } from './dependencies.ts';
import { json, type Route } from './route.ts';

/** These routes describe one process. With a Kafka store, the relay combines all instances. */
export const instanceRoutes: readonly Route[] = [['instances'], ['api', 'instances']].map(
  (path) => ({
    path,
    description: 'instances and the owners of the shards',
    handle: (_, dependencies) => json(describeInstance(dependencies)),
  }),
);

function describeInstance({ coordinator, addresses }: AdminDependencies): InstancesResponse {
  const id = 'local';
  const [address = ''] = addresses().map(formatHostPort);
  const shards = coordinator.shards();
  const sum = (field: 'groups' | 'members') =>
    shards.reduce((total, shard) => total + shard[field], 0);
  return {
    selfId: id,
    instances: [
      {
        id,
        address,
        peerAddress: null,
        version: VERSION,
        shards: shards.map(({ shard }) => shard),
        groups: sum('groups'),
        members: sum('members'),
        error: null,
      },
    ],
    shards: shards.map(({ shard, state, groups, members }) => ({
      shard,
      owner: id,
      state,
      groups,
      members,
    })),
  };
}
