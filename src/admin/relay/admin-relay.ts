import type { Clock, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { byCodeUnits, shardOf } from '../../../machines/model/ids.ts';
import type { ShardDirectory } from '../../ha/ownership/shard-directory.ts';
import { PeerError } from '../../ha/peer/peer-error.ts';
import type { Peers } from '../../ha/peer/peers.ts';
import { NO_SHARD, OWNER_WAIT_MS, type ShardOwners } from '../../ha/relay/shard-owners.ts';
import { eventStream, streamIfLarge } from '../api/console-api.ts';
import { bySeverity } from '../api/diagnosis/diagnose.ts';
import { type Fingerprint, LiveUpdates, type Subject } from '../api/live-updates.ts';
import type { GroupListResponse, InstancesResponse } from '../api/types.ts';
import { HttpError } from '../http-error.ts';
import type { HttpResponse } from '../route.ts';
import { json, parseLimit, type Route, type RouteRequest } from '../route.ts';
import { GROUPS_LIMIT } from '../routes.ts';
import type { GroupsResponse, StatusResponse } from '../views.ts';
import {
  type AdminCalls,
  type BufferedResponse,
  NO_ROUTE,
  parseResponse,
  routeName,
  SURVEY_TIMEOUT_MS,
} from './admin-calls.ts';
import { combineInstances, type InstanceReport } from './combine-instances.ts';

export type AdminRelayDependencies = {
  readonly calls: AdminCalls;
  readonly owners: ShardOwners;
  readonly directory: ShardDirectory;
  readonly peers: Pick<Peers, 'channel' | 'error'>;
  readonly clock: Clock;
  readonly log: Log;
};

type GroupList = {
  readonly total: number;
  readonly groups: readonly { readonly groupId: string }[];
};

const ADVICE = 'Try again, or run "headgate instances".';

/** Makes the admin API of one instance show the groups of all instances. */
export class AdminRelay {
  readonly #deps: AdminRelayDependencies;
  readonly #live: LiveUpdates<BufferedResponse>;

  constructor(deps: AdminRelayDependencies) {
    this.#deps = deps;
    this.#live = new LiveUpdates({ ...deps, fingerprint: (subject) => this.#fingerprint(subject) });
  }

  /** Returns undefined for a request that concerns only this instance, such as `/metrics`. */
  handle(route: Route, request: RouteRequest): HttpResponse | Promise<HttpResponse> | undefined {
    switch (routeName(route)) {
      case 'status':
        return this.#status(route, request);
      case 'groups':
        return this.#groups(route, request);
      case 'api/groups':
        return this.#share(null, request, () => this.#consoleGroups(route, request));
      case 'api/classic-groups':
        return this.#share(null, request, () => this.#classicGroups(route, request));
      case 'api/events':
        return eventStream(this.#live.subscribe(request.query.get('group')));
      case 'instances':
      case 'api/instances':
        return this.#instances(route, request);
    }
    const groupId = groupOf(route, request);
    if (!groupId) return undefined;
    const ask = () => this.#askOwner(groupId, route, request);
    const isConsoleView = route.path[0] === 'api' && route.body === undefined;
    return isConsoleView ? this.#share(groupId, request, ask) : ask().then(streamIfLarge);
  }

  close(): void {
    this.#live.close();
  }

  #share(
    subject: Subject,
    { url }: RouteRequest,
    build: () => Promise<BufferedResponse>,
  ): Promise<HttpResponse> {
    return this.#live.share(subject, url, build).then(streamIfLarge);
  }

  async #askOwner(groupId: string, route: Route, request: RouteRequest): Promise<BufferedResponse> {
    const { owners, calls } = this.#deps;
    const shard = shardOf(groupId, owners.allShards.length);
    const unavailable = (reason: string) =>
      new HttpError(
        503,
        `Cannot read group "${groupId}" from the owner of shard ${shard}: ${reason}. ${ADVICE}`,
      );
    const { parts } = await owners
      .gather([shard], (owner, shards) => calls.request(owner, shards, route, request))
      .catch((error: unknown) => {
        if (!(error instanceof PeerError)) throw error;
        if (!error.message.startsWith(NO_ROUTE)) throw unavailable(error.message);
        throw new HttpError(
          501,
          `The instance that coordinates group "${groupId}" (shard ${shard}) runs an older release of Headgate, which does not support this request. Upgrade it first; "headgate instances" lists the instances.`,
        );
      });
    if (parts[0] === undefined) throw unavailable('no reachable instance serves it');
    return parts[0].value;
  }

  async #groups(route: Route, request: RouteRequest): Promise<HttpResponse> {
    const { list, missing } = await this.#mergeLists<GroupsResponse>(route, request, OWNER_WAIT_MS);
    if (missing.length > 0) {
      throw new HttpError(
        503,
        `Cannot list all groups: no reachable instance serves ${missing.length} of the shards. ${ADVICE}`,
      );
    }
    return json({ ...list, groups: list.groups.slice(0, parseLimit(request.query, GROUPS_LIMIT)) });
  }

  /** The console stays usable during a failure, and says how many shards its list omits. */
  async #consoleGroups(route: Route, request: RouteRequest): Promise<BufferedResponse> {
    const { list, missing } = await this.#mergeLists<GroupListResponse>(route, request, 0);
    const groups = [...list.groups]
      .sort(bySeverity)
      .slice(0, parseLimit(request.query, GROUPS_LIMIT));
    const response: GroupListResponse = { ...list, groups, unavailableShards: missing.length };
    return { ...json({}), body: Buffer.from(`${JSON.stringify(response)}\n`) };
  }

  async #classicGroups(route: Route, request: RouteRequest): Promise<BufferedResponse> {
    const { list } = await this.#mergeLists(route, request, 0);
    const groups = list.groups.slice(0, parseLimit(request.query, GROUPS_LIMIT));
    return { ...json({}), body: Buffer.from(`${JSON.stringify({ ...list, groups })}\n`) };
  }

  /** Returns this instance's response with the groups of all owners, sorted by id. */
  async #mergeLists<T extends GroupList>(route: Route, request: RouteRequest, waitMs: number) {
    const { owners, calls } = this.#deps;
    const { parts, missing } = await owners.gather(
      [NO_SHARD, ...owners.allShards],
      (owner, shards) =>
        calls.request(owner, shards, route, request, SURVEY_TIMEOUT_MS).catch(undefinedIfPeerError),
      waitMs,
    );
    const lists = parts.map(({ shards, value }) => ({
      owned: new Set(shards),
      list: parseResponse<T>(value),
    }));
    const own = lists.find(({ owned }) => owned.has(NO_SHARD))?.list;
    if (own === undefined) throw new HttpError(503, `Shards are being handed over. ${ADVICE}`);
    // During a handover, an instance can list shards that it was not asked for.
    const groups = lists.flatMap(({ owned, list }) =>
      list.groups.filter(({ groupId }) => owned.has(shardOf(groupId, owners.allShards.length))),
    );
    const total = lists.reduce(
      (sum, { list }) => sum + list.total - list.groups.length,
      groups.length,
    );
    groups.sort((a, b) => byCodeUnits(a.groupId, b.groupId));
    return { list: { ...own, total, groups } as T, missing };
  }

  /** Lists the addresses of all instances, because this one may advertise any of them. */
  async #status(route: Route, request: RouteRequest): Promise<HttpResponse> {
    const reports = [...(await this.#askAll<StatusResponse>(route, request)).values()];
    const addresses = new Set(reports.flatMap(({ response }) => response?.addresses ?? []));
    return json({ ...reports[0]?.response, addresses: [...addresses] });
  }

  async #instances(route: Route, request: RouteRequest): Promise<HttpResponse> {
    const { directory, owners } = this.#deps;
    return json(
      combineInstances(
        directory,
        owners.allShards,
        await this.#askAll<InstancesResponse>(route, request),
      ),
    );
  }

  /** Returns the report of each instance by id, starting with this one. */
  async #askAll<T>(
    route: Route,
    request: RouteRequest,
  ): Promise<ReadonlyMap<string, InstanceReport<T>>> {
    const { directory, peers, calls } = this.#deps;
    const ask = async (id: string): Promise<InstanceReport<T>> => {
      const owner = id === directory.selfId ? 'self' : peers.channel(id);
      try {
        const response =
          owner && (await calls.request(owner, [], route, request, SURVEY_TIMEOUT_MS));
        return response
          ? { response: parseResponse<T>(response) }
          : { error: peers.error(id)?.message };
      } catch (error) {
        return { error: errorMessage(error) };
      }
    };
    const ids = new Set([directory.selfId, ...directory.instances().map(({ id }) => id)]);
    return new Map(await Promise.all([...ids].map(async (id) => [id, await ask(id)] as const)));
  }

  async #fingerprint(subject: Subject): Promise<Fingerprint> {
    const { owners, calls, directory } = this.#deps;
    const { allShards } = owners;
    const { parts } = await owners.gather(
      subject === null ? allShards : [shardOf(subject, allShards.length)],
      (owner) => calls.revision(owner, subject).catch(undefinedIfPeerError),
      0,
    );
    return [directory.instances(), ...parts.map(({ value }) => value).sort()];
  }
}

/** A route concerns a group if it has the path segment `:groupId` or the parameter `group`. */
function groupOf(route: Route, { path, query }: RouteRequest): string | null | undefined {
  const index = route.path.indexOf(':groupId');
  if (index >= 0) return path[index];
  return route.query?.['group'] === undefined ? undefined : query.get('group');
}

function undefinedIfPeerError(error: unknown): undefined {
  if (error instanceof PeerError) return undefined;
  throw error;
}
