/** Which instances serve an admin route. `relay/admin-relay.ts` routes a request by its scope. */

import type { ShardDirectory } from '../ha/ownership/shard-directory.ts';
import { type AdminDependencies, shardFor } from './dependencies.ts';
import { HttpError } from './http-error.ts';

export type Scope<Query = unknown> =
  { readonly kind: 'thisInstance' } | GroupOwnerScope | AllShardsScope<Query> | AllInstancesScope;

/** The owner of the request's `groupId` serves it. A request that names no group stays here. */
type GroupOwnerScope = {
  readonly kind: 'groupOwner';
  /** If true, a single instance serves the request even while the group's shard is not loaded. */
  readonly isIndependentOfShard?: boolean;
};

/** Every owner of shards returns a {@link GroupList}. A single instance does not call `merge`. */
export type AllShardsScope<Query = unknown> = {
  readonly kind: 'allShards';
  /** If true, the groups of unavailable shards are omitted. Otherwise the status is 503. */
  readonly allowsPartial?: boolean;
  /** How much longer than usual an owner may take to respond. */
  extraTimeMs?(query: Query): number;
  /** `list` is this instance's response, with the total and the groups of all owners, by id. */
  merge(list: GroupList, query: Query, unavailableShards: number): object;
};

/** Every instance describes itself. A single instance does not call `merge`. */
export type AllInstancesScope = {
  readonly kind: 'allInstances';
  merge(survey: Survey<unknown>): object;
};

export type GroupList = {
  /** The number of matching groups, including those that a limit excludes. */
  readonly total: number;
  readonly groups: readonly { readonly groupId: string }[];
};

/** An instance's response, or the reason why there is none, if it is known. */
export type InstanceReport<T> = { readonly response?: T; readonly error?: string | undefined };

export type Survey<T> = {
  /** The report of each instance by id, starting with this one. */
  readonly reports: ReadonlyMap<string, InstanceReport<T>>;
  readonly directory: ShardDirectory;
  readonly allShards: readonly number[];
};

export const THIS_INSTANCE = { kind: 'thisInstance' } as const;
export const GROUP_OWNER = { kind: 'groupOwner' } as const;

/**
 * Rejects a request to a single instance that lacks the shards of the route's scope, whose groups
 * would otherwise be reported as missing. With several instances, the relay looks for their owners.
 */
export function requireLoaded(
  scope: Scope,
  groupId: string,
  { shards }: Pick<AdminDependencies, 'shards'>,
): void {
  if (scope.kind === 'groupOwner' && !scope.isIndependentOfShard) {
    const { shard, state } = shardFor(groupId, shards);
    if (state === 'active') return;
    throw new HttpError(
      503,
      `Cannot read group "${groupId}": shard ${shard} is not loaded (${state})`,
      { code: 'unavailable' },
    );
  }
  if (scope.kind !== 'allShards' || scope.allowsPartial) return;
  // A shard that has failed to load does not keep the other groups from being listed.
  if (shards.some(({ state }) => state === 'initial' || state === 'loading')) {
    throw new HttpError(
      503,
      'Cannot list all groups: the store has not been loaded yet. Try again.',
    );
  }
}
