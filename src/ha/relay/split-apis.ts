/** The APIs whose requests can involve several shards: how to divide them and merge the results. */

import { byCodeUnits, shardOf } from '../../../machines/model/ids.ts';
import { isLocalConfig } from '../../gateway/handlers/configs.ts';
import {
  type GroupApi,
  type GroupApiWith,
  groupTraitsByApiKey,
  groupTraitsOf,
} from '../../server/api-traits.ts';
import { RESOURCE_TYPES } from '../../server/handlers/config-resources.ts';
import { apis, type RequestOf, type ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { OFFSET_FETCH_GROUPS_SINCE } from '../../wire/messages/offset-fetch.ts';
import { type Gathered, NO_SHARD } from './shard-owners.ts';

/** The plan for one request. */
export type Split = {
  readonly shards: readonly number[];
  /** Returns the request body for the owner of these shards. */
  bodyFor(shards: readonly number[]): object;
  /** Returns the response body, or `close` if a shard is missing and that makes the client retry. */
  merge(responses: Gathered<object>): object | 'close';
};

export type SplitApi<N extends GroupApi = GroupApi> = {
  readonly name: N;
  /** Earlier versions name a single group or are forwarded unchanged. */
  readonly sinceVersion: number;
  plan(body: object, allShards: readonly number[]): Split;
};

type Resource = { readonly resourceType: number; readonly resourceName: string };
/** An entry of a request or response: a group id, or a structure that names a group or resource. */
type Entry = string | { readonly groupId: string } | Resource;
type ResultEntry = Exclude<Entry, string> & { readonly errorCode: number };

/** Dynamic broker configs are stored with this shard. */
const BROKER_CONFIG_SHARD = 0;

const SPLIT_APIS: {
  readonly [N in GroupApiWith<'list' | 'first field or list' | 'all'>]: SplitApi<N>;
} = {
  StreamsGroupDescribe: batched('StreamsGroupDescribe', 'groupIds', 'groups', { denied: 'first' }),
  ConsumerGroupDescribe: batched('ConsumerGroupDescribe', 'groupIds', 'groups', {
    denied: 'first',
  }),
  DescribeGroups: batched('DescribeGroups', 'groups', 'groups', { denied: 'first' }),
  DeleteGroups: batched('DeleteGroups', 'groupsNames', 'results', {
    denied: 'last',
    distinct: true,
  }),
  OffsetFetch: {
    ...batched('OffsetFetch', 'groups', 'groups'),
    sinceVersion: OFFSET_FETCH_GROUPS_SINCE,
  },
  DescribeConfigs: batched('DescribeConfigs', 'resources', 'results'),
  AlterConfigs: batched('AlterConfigs', 'resources', 'responses'),
  IncrementalAlterConfigs: batched('IncrementalAlterConfigs', 'resources', 'responses', {
    // An operator must be able to repair the brokers' own configs while no shard can load.
    needsNoShard: ({ resources }) =>
      resources.every(
        (resource) =>
          resource.resourceType !== RESOURCE_TYPES.group &&
          !resource.configs.some(({ name }) => isLocalConfig(resource, name)),
      ),
  }),
  ListGroups: listing('ListGroups', 'groups'),
  ListConfigResources: listing('ListConfigResources', 'configResources'),
};

/** Returns undefined if every request of the API names a single group. */
export function splitApiOf(api: GroupApi): SplitApi | undefined {
  const splitApis: { readonly [N in GroupApi]?: SplitApi } = SPLIT_APIS;
  return splitApis[api];
}

/** Whether the API lists all groups. Such a response omits an unloaded shard without an error. */
export function isListing(apiKey: number): boolean {
  return groupTraitsByApiKey(apiKey)?.groupIds === 'all';
}

/** Defines an API that has one result per requested entry. Results keep the request's order. */
function batched<N extends GroupApi>(
  name: N,
  requestField: keyof RequestOf<N> & string,
  responseField: keyof ResponseOf<N> & string,
  options: {
    /** Where Kafka puts the groups that the client may not access, if it moves them. */
    readonly denied?: 'first' | 'last';
    readonly distinct?: boolean;
    readonly needsNoShard?: (body: RequestOf<N>) => boolean;
  } = {},
): SplitApi<N> {
  const retry = retryResponse(name);
  function plan(body: object, allShards: readonly number[]): Split {
    const requested = listIn<Entry>(body, requestField);
    const entries = options.distinct ? [...new Set(requested)] : requested;
    const shards = entries.map((entry) => shardOfEntry(entry, allShards.length));
    const entriesIn = (wanted: readonly number[]) => {
      const set = new Set<number | undefined>(wanted);
      return entries.filter((_, index) => set.has(shards[index]));
    };
    return {
      shards: options.needsNoShard?.(body as RequestOf<N>) ? [] : [...new Set(shards)],
      bodyFor: (owned) => ({ ...body, [requestField]: entriesIn(owned) }),
      merge({ parts, missing }) {
        const unserved: ResultEntry[] = [];
        for (const entry of entriesIn(missing)) {
          if (retry === 'close') return 'close';
          unserved.push({ groupId: keyOf(entry), ...retry });
        }
        const results = inRequestOrder(entries, [
          ...parts.flatMap(({ value }) => listIn<ResultEntry>(value, responseField)),
          ...unserved,
        ]);
        const rank = (result: ResultEntry) =>
          Number(isDenied(result) === (options.denied === 'last'));
        if (options.denied !== undefined) results.sort((a, b) => rank(a) - rank(b));
        return { [responseField]: results };
      },
    };
  }
  return { name, sinceVersion: apis[name].minVersion, plan };
}

/**
 * Defines an API that lists all groups. Each instance's response also includes the upstream
 * cluster's groups, but an instance knows which of them to hide only for its own shards. The merged
 * list therefore takes each group from the owner of the group's shard.
 */
function listing<N extends GroupApi>(name: N, field: keyof ResponseOf<N> & string): SplitApi<N> {
  const retry = retryResponse(name);
  const plan = (body: object, allShards: readonly number[]): Split => ({
    shards: allShards,
    bodyFor: () => body,
    merge({ parts, missing }) {
      if (missing.length > 0) return retry;
      const codes = parts.map(({ value }) => (value as { errorCode: number }).errorCode);
      const errorCode = codes.find((code) => code !== ERROR_CODES.NONE);
      if (errorCode !== undefined) return { errorCode };
      const entries = parts.flatMap(({ shards, value }) => {
        const owned = new Set(
          shards.includes(BROKER_CONFIG_SHARD) ? [...shards, NO_SHARD] : shards,
        );
        return listIn<Entry>(value, field).filter((entry) =>
          owned.has(shardOfEntry(entry, allShards.length)),
        );
      });
      return { [field]: entries.sort((a, b) => byCodeUnits(keyOf(a), keyOf(b))) };
    },
  });
  return { name, sinceVersion: apis[name].minVersion, plan };
}

function retryResponse(api: GroupApi): { readonly errorCode: number } | 'close' {
  const { retriableError } = groupTraitsOf(api);
  return retriableError === 'close' ? 'close' : { errorCode: ERROR_CODES[retriableError] };
}

/** Sorts results by the position of their entries. A request may repeat an entry. */
function inRequestOrder(entries: readonly Entry[], results: readonly ResultEntry[]): ResultEntry[] {
  const positions = new Map<string, number[]>(entries.map((entry) => [keyOf(entry), []]));
  for (const [index, entry] of entries.entries()) positions.get(keyOf(entry))?.push(index);
  return results
    .map((result) => ({
      result,
      position: positions.get(keyOf(result))?.shift() ?? entries.length,
    }))
    .sort((a, b) => a.position - b.position)
    .map(({ result }) => result);
}

function shardOfEntry(entry: Entry, shardCount: number): number {
  if (!isResource(entry)) return shardOf(keyOf(entry), shardCount);
  if (entry.resourceType === RESOURCE_TYPES.group) return shardOf(entry.resourceName, shardCount);
  return entry.resourceType === RESOURCE_TYPES.broker ? BROKER_CONFIG_SHARD : NO_SHARD;
}

function keyOf(entry: Entry): string {
  if (isResource(entry)) return `${entry.resourceType} ${entry.resourceName}`;
  return typeof entry === 'string' ? entry : entry.groupId;
}

function isResource(entry: Entry): entry is Resource {
  return typeof entry === 'object' && 'resourceType' in entry;
}

function isDenied({ errorCode }: ResultEntry): boolean {
  return errorCode === ERROR_CODES.GROUP_AUTHORIZATION_FAILED;
}

function listIn<T>(body: object, field: string): readonly T[] {
  return (body as Readonly<Record<string, readonly T[]>>)[field] ?? [];
}
