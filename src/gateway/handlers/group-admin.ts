import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { CLUSTER_RESOURCE } from '../../security/authorize.ts';
import { decodeBody } from '../../server/api-handler.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import {
  type HandlerEntry,
  type HandlerTable,
  handlerEntries,
  handlerOf,
} from '../../server/handler-table.ts';
import { type Authorizer, isChecked } from '../../server/security/authorizer.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import type {
  ApiName,
  RequestInput,
  RequestOf,
  ResponseInput,
  ResponseOf,
} from '../../wire/apis.ts';
import { apis } from '../../wire/apis.ts';
import { ERROR_CODES, errorCode } from '../../wire/errors.ts';
import { encodeResponseFrame } from '../../wire/headers.ts';
import type { BrokerListeners } from '../broker-listeners.ts';
import { groupErrorCode } from '../placeholder/failure.ts';
import type { Placeholders } from '../placeholder/placeholders.ts';
import { describeUpstreamGroup, hasNoApplication } from '../placeholder/upstream-group.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { respondLocally } from '../proxy/local-response.ts';
import type { ApiHandledAs } from '../routing.ts';

export type GroupAdminDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly forwarder: Forwarder;
  readonly upstream: UpstreamClient;
  readonly listeners: BrokerListeners;
  readonly placeholders: Placeholders;
  readonly authorizer: Authorizer;
  readonly local: HandlerTable;
};

/** Describes how to split a batched API: the list to divide and the result list to merge. */
type Split<N extends ApiName, Q extends keyof RequestOf<N>, A extends keyof ResponseOf<N>> = {
  readonly requestField: Q;
  readonly responseField: A;
  readonly areLocal: (
    items: readonly ItemOf<RequestOf<N>[Q]>[],
    request: IncomingRequest,
  ) => Promise<readonly boolean[]>;
};
type ItemOf<L> = L extends readonly (infer I)[] ? I : never;
type Listing = Pick<ResponseOf<'ListGroups'>, 'errorCode' | 'groups'>;

const STREAMS_TYPE = 'streams';
const CLASSIC_TYPE = 'classic';
/** The first ListGroups versions that can filter by group type and by group state. */
const TYPES_SINCE = 5;
const STATES_SINCE = 4;
/** The first DescribeGroups version that shows instance ids, which identify placeholders. */
const INSTANCE_IDS_SINCE = 4;
const DELETED_CODES: readonly number[] = [ERROR_CODES.NONE, ERROR_CODES.GROUP_ID_NOT_FOUND];

const isClassic = ({ groupType }: Listing['groups'][number]): boolean =>
  groupType.toLowerCase() === CLASSIC_TYPE;

/**
 * Handles the APIs that list, describe and delete groups. Streams groups are handled locally and
 * other groups upstream, and the results are merged.
 */
export class GroupAdminHandlers {
  private readonly deps: GroupAdminDependencies;

  constructor(deps: GroupAdminDependencies) {
    this.deps = deps;
  }

  handlers(): HandlerEntry[] {
    return handlerEntries<ApiHandledAs<'groups'>>({
      DescribeGroups: this.splitRoute('DescribeGroups', {
        requestField: 'groups',
        responseField: 'groups',
        areLocal: (ids, request) => this.areDescribedLocally(ids, request),
      }),
      ConsumerGroupDescribe: this.splitRoute('ConsumerGroupDescribe', {
        requestField: 'groupIds',
        responseField: 'groups',
        areLocal: (ids) => Promise.all(ids.map((id) => this.isStreamsGroup(id))),
      }),
      ListGroups: this.route('ListGroups', (request, body) => this.listGroups(request, body)),
      DeleteGroups: this.route('DeleteGroups', (request, body) => this.deleteGroups(request, body)),
    });
  }

  /**
   * Whether the id names a streams group. Also returns true while the group's shard is unavailable,
   * so that the local handler responds with the shard's error.
   */
  private async isStreamsGroup(groupId: string): Promise<boolean> {
    const { error, state } = await this.deps.coordinator().streamsGroup(groupId);
    return error !== 'NONE' || state !== undefined;
  }

  private async areDescribedLocally(
    ids: readonly string[],
    request: IncomingRequest,
  ): Promise<readonly boolean[]> {
    const found = await Promise.all(ids.map((id) => this.deps.coordinator().streamsGroup(id)));
    const emptyIds = ids.filter((_, index) => found[index]?.state === 'Empty');
    const running = await this.runningUpstream(emptyIds, request, request.apiVersion);
    return found.map(
      ({ error, state }, index) =>
        error !== 'NONE' || (state !== undefined && !running.has(ids[index] ?? '')),
    );
  }

  /**
   * Returns the ids of those empty streams groups under which a classic application may be running on
   * the brokers. The cluster describes and lists them, so that tools do not take them for stopped.
   *
   * The check is one request on the client's own connection. A request per group could fill
   * Headgate's shared connections, which running groups depend on.
   */
  private async runningUpstream(
    emptyIds: readonly string[],
    request: IncomingRequest,
    describeVersion = INSTANCE_IDS_SINCE,
  ): Promise<ReadonlySet<string>> {
    const running = new Set(emptyIds);
    if (running.size === 0) return running;
    const body = { groups: [...running] };
    const version = Math.max(describeVersion, INSTANCE_IDS_SINCE);
    const { groups } = await this.deps.forwarder.request(request, 'DescribeGroups', body, version);
    for (const { groupId } of groups.filter(hasNoApplication)) running.delete(groupId);
    return running;
  }

  private splitRoute<
    N extends ApiName,
    Q extends keyof RequestOf<N> & string,
    A extends keyof ResponseOf<N> & string,
  >(name: N, split: Split<N, Q, A>): Handler {
    const { forwarder } = this.deps;
    const local = handlerOf(this.deps.local, name);
    const handle = async (
      request: IncomingRequest,
      releaseNext: () => void,
    ): Promise<HandlerResult> => {
      const { apiVersion, correlationId } = request;
      const body = decodeBody(name, request);
      const items = body[split.requestField] as readonly ItemOf<RequestOf<N>[Q]>[];
      const isLocal = await split.areLocal(items, request);
      const subRequest = (forLocal: boolean) => {
        const chosen = items.filter((_, index) => isLocal[index] === forLocal);
        return { ...body, [split.requestField]: chosen } as RequestInput<N>;
      };
      if (!isLocal.includes(true)) {
        const forwarded = forwarder.forward(request);
        releaseNext();
        return forwarded;
      }
      if (!isLocal.includes(false)) return local(request);
      const pendingUpstream = forwarder.request(request, name, subRequest(false));
      releaseNext();
      const [localResponse, upstreamResponse] = await Promise.all([
        respondLocally(local, name, request, subRequest(true)),
        pendingUpstream,
      ]);
      const results = [localResponse, upstreamResponse].flatMap(
        (response) => response[split.responseField] as unknown[],
      );
      const merged = { ...upstreamResponse, [split.responseField]: results } as ResponseInput<N>;
      return encodeResponseFrame(name, apiVersion, correlationId, merged);
    };
    return (request) => forwarder.inOrder(request, (releaseNext) => handle(request, releaseNext));
  }

  private route<N extends ApiName>(
    name: N,
    respond: (request: IncomingRequest, body: RequestOf<N>) => Promise<ResponseInput<N>>,
  ): Handler {
    const handle = async (request: IncomingRequest): Promise<HandlerResult> => {
      const { apiVersion, correlationId } = request;
      const body = decodeBody(name, request);
      const response = await respond(request, body);
      const throttleTimeMs = this.deps.forwarder.throttleTimeMs(request);
      return encodeResponseFrame(name, apiVersion, correlationId, { ...response, throttleTimeMs });
    };
    return (request) => this.deps.forwarder.inOrder(request, () => handle(request));
  }

  /**
   * Merges the local and upstream group lists. An upstream group that only holds the offsets of a
   * streams group is hidden. One with members of its own belongs to an application that connects to
   * the brokers directly, so it is listed beside the streams group with the same id.
   */
  private async listGroups(
    request: IncomingRequest,
    body: RequestOf<'ListGroups'>,
  ): Promise<ResponseInput<'ListGroups'>> {
    const pendingUpstream = this.listUpstreamGroups(request, body);
    const [localResponse, upstreamResponse] = await Promise.all([
      this.listStreamsGroups(request, body, pendingUpstream),
      pendingUpstream,
    ]);
    const coordinator = this.deps.coordinator();
    const streams = new Set(coordinator.groupIds());
    const occupied = upstreamResponse.groups.filter(
      ({ groupId, groupState }) => streams.has(groupId) && groupState !== 'Empty',
    );
    const emptyIds = occupied
      .filter(
        (group) => isClassic(group) && coordinator.view(group.groupId)?.group.state === 'Empty',
      )
      .map(({ groupId }) => groupId);
    const running = await this.runningUpstream(emptyIds, request);
    const otherGroups = [
      ...upstreamResponse.groups.filter(({ groupId }) => !streams.has(groupId)),
      ...occupied.filter((group) => !isClassic(group) || running.has(group.groupId)),
    ];
    return {
      errorCode:
        localResponse.errorCode === ERROR_CODES.NONE
          ? upstreamResponse.errorCode
          : localResponse.errorCode,
      groups: [...otherGroups, ...localResponse.groups],
    };
  }

  /**
   * Clients query every broker, so each streams group must appear on only one.
   *
   * If the client's rights are checked, that is the broker whose own listing shows the client the
   * group's offsets. The broker filters that listing silently, whereas it would log a denial for each
   * probe. Otherwise, it is the advertised broker with the lowest id. The bootstrap listener has the
   * whole list for a client that may see all groups.
   */
  private async listStreamsGroups(
    request: IncomingRequest,
    body: RequestOf<'ListGroups'>,
    pendingUpstream: Promise<Listing>,
  ): Promise<Listing> {
    const { coordinator, listeners, authorizer } = this.deps;
    const { connection } = request;
    const { nodeId } = connection.listener;
    const { statesFilter: states, typesFilter: types } = body;
    const seesAll =
      nodeId === 'bootstrap'
        ? authorizer.allows(connection, 'DESCRIBE', 'CLUSTER', CLUSTER_RESOURCE, 'filter')
        : !isChecked(authorizer, connection);
    if (seesAll) {
      const all = await respondLocally(
        handlerOf(this.deps.local, 'ListGroups'),
        'ListGroups',
        request,
        body,
      );
      const isListedHere =
        nodeId === 'bootstrap' || nodeId === (listeners.firstAdvertisedId ?? nodeId);
      return isListedHere ? all : { ...all, groups: [] };
    }
    const { error, groups } = await coordinator().list({ states, types });
    if (error !== 'NONE' || groups.length === 0) return { errorCode: errorCode(error), groups: [] };
    // The filters describe the streams group, whose upstream group has another type and state.
    const upstream = await (states.length + types.length === 0
      ? pendingUpstream
      : this.listUpstreamGroups(request, { statesFilter: [], typesFilter: [] }));
    const visible = new Set(upstream.groups.map(({ groupId }) => groupId));
    return { ...upstream, groups: groups.filter(({ groupId }) => visible.has(groupId)) };
  }

  /**
   * Lists the broker's groups. If its ListGroups version has no group types, all groups count as
   * classic. If it cannot apply a requested state filter, no groups are returned.
   */
  private async listUpstreamGroups(
    request: IncomingRequest,
    { statesFilter, typesFilter }: RequestOf<'ListGroups'>,
  ): Promise<Listing> {
    const { forwarder } = this.deps;
    const { ranges } = await forwarder.link(request.connection).versions();
    const version = Math.min(ranges.get(apis.ListGroups.key)?.max ?? 0, apis.ListGroups.maxVersion);
    const types = typesFilter.filter((type) => type.toLowerCase() !== STREAMS_TYPE);
    const wantsOnlyStreams = typesFilter.length > 0 && types.length === 0;
    const cannotFilterTypes = version < TYPES_SINCE && types.length > 0;
    const hasClassic = types.some((type) => type.toLowerCase() === CLASSIC_TYPE);
    const cannotFilterStates = statesFilter.length > 0 && version < STATES_SINCE;
    if (wantsOnlyStreams || cannotFilterStates || (cannotFilterTypes && !hasClassic)) {
      return { errorCode: ERROR_CODES.NONE, groups: [] };
    }
    const response = await forwarder.request(
      request,
      'ListGroups',
      {
        ...(version >= STATES_SINCE ? { statesFilter } : {}),
        ...(version >= TYPES_SINCE ? { typesFilter: types } : {}),
      },
      version,
    );
    if (version >= TYPES_SINCE) return response;
    return {
      ...response,
      groups: response.groups.map((group) => ({ ...group, groupType: CLASSIC_TYPE })),
    };
  }

  private async deleteGroups(
    request: IncomingRequest,
    { groupsNames }: RequestOf<'DeleteGroups'>,
  ): Promise<ResponseInput<'DeleteGroups'>> {
    const { forwarder } = this.deps;
    const ids = [...new Set(groupsNames)];
    const isLocal = await Promise.all(ids.map((id) => this.isStreamsGroup(id)));
    const upstreamIds = ids.filter((_, index) => !isLocal[index]);
    const upstreamResults =
      upstreamIds.length === 0
        ? []
        : await forwarder
            .request(request, 'DeleteGroups', { groupsNames: upstreamIds })
            .then(({ results }) => results);
    const localResults = await Promise.all(
      ids.filter((_, index) => isLocal[index]).map((id) => this.deleteStreamsGroup(request, id)),
    );
    return { results: [...upstreamResults, ...localResults.flat()] };
  }

  /**
   * Checks that the cluster would allow the deletion, then deletes the local group and the upstream
   * group that holds its offsets. This order keeps the offsets if a member joins. If the last step
   * fails, the client's retry is forwarded, because the id no longer names a streams group.
   */
  private async deleteStreamsGroup(
    request: IncomingRequest,
    groupId: string,
  ): Promise<ResponseOf<'DeleteGroups'>['results']> {
    const { coordinator, placeholders, upstream, forwarder, authorizer } = this.deps;
    // For a client with its own upstream identity, Headgate needs no DELETE right.
    const deletesAsClient = isChecked(authorizer, request.connection);
    const deleteLocally = async () =>
      respondLocally(handlerOf(this.deps.local, 'DeleteGroups'), 'DeleteGroups', request, {
        groupsNames: [groupId],
      });
    const { state } = await coordinator().streamsGroup(groupId);
    if (state !== 'Empty') return (await deleteLocally()).results;
    const fail = (code: number) => [{ groupId, errorCode: code, errorMessage: null }];
    const deletion = placeholders.withoutPlaceholder(groupId, async () => {
      const group = await describeUpstreamGroup(upstream, groupId);
      if (!deletesAsClient && group?.mayDelete === false)
        return fail(ERROR_CODES.GROUP_AUTHORIZATION_FAILED);
      if (group?.hasMembers === true) return fail(ERROR_CODES.NON_EMPTY_GROUP);
      const { results } = await deleteLocally();
      if (results.some((result) => result.errorCode !== ERROR_CODES.NONE)) return results;
      const body = { groupsNames: [groupId] };
      const response = await (deletesAsClient
        ? forwarder.request(request, 'DeleteGroups', body)
        : upstream.requestCoordinator(groupId, 'DeleteGroups', body));
      return response.results.map((result) =>
        DELETED_CODES.includes(result.errorCode)
          ? { ...result, errorCode: ERROR_CODES.NONE, errorMessage: null }
          : result,
      );
    });
    return deletion.catch((error: unknown) => fail(groupErrorCode(error)));
  }
}
