import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { JOIN_EPOCH } from '../../../machines/model/ids.ts';
import type { Right } from '../../security/authorize.ts';
import { decodeBody, reply } from '../../server/api-handler.ts';
import { GROUP_APIS, type GroupApi, requiredRights } from '../../server/api-traits.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import { handlerOf } from '../../server/handler-table.ts';
import { holdConnection } from '../../server/hold-connection.ts';
import type { Stage } from '../../server/pipeline.ts';
import { replyWithError } from '../../server/reply-with-error.ts';
import { apis, type RequestInput, type RequestOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { respondLocally } from '../proxy/local-response.ts';
import { readMemberFields } from '../proxy/request-prefix.ts';
import { ACCESS_RULES } from './access-rules.ts';
import {
  type ClusterAuthorizer,
  type FetchOutcome,
  UNDECIDED_REASONS,
} from './cluster-authorizer.ts';

export type AuthorizationLayerDependencies = {
  readonly authorizer: ClusterAuthorizer;
  readonly coordinator: () => GroupCoordinator;
};

/**
 * Checks the right that an API needs on a group, and resolves to NONE or to the error code for the
 * client. A handler calls this when it finds a streams group, because the group may have been
 * created after the request passed the {@link AuthorizationLayer}.
 */
export type AuthorizeGroup = (
  request: IncomingRequest,
  api: GroupApi,
  groupId: string,
) => Promise<number>;

const NO_GROUPS: ReadonlySet<string> = new Set();

/**
 * Applies the upstream cluster's ACLs to the requests that the gateway answers itself. For each
 * right that a request needs, a harmless upstream request (a probe) obtains the cluster's verdict.
 * If a verdict is unavailable, the request gets a retriable error. See docs/reference/security.md.
 */
export class AuthorizationLayer {
  readonly #deps: AuthorizationLayerDependencies;

  constructor(deps: AuthorizationLayerDependencies) {
    this.#deps = deps;
  }

  readonly stage: Stage = (next) =>
    GROUP_APIS.map((api) => {
      const { authorizer } = this.#deps;
      const handler = handlerOf(next, api);
      const guarded =
        api === 'StreamsGroupHeartbeat'
          ? this.#guardHeartbeats(handler)
          : this.#guard(api, handler);
      return [
        apis[api].key,
        (request) => (authorizer.checks(request.connection) ? guarded(request) : handler(request)),
      ];
    });

  readonly authorizeGroup: AuthorizeGroup = async (request, api, groupId) => {
    const rights = requiredRights(api, 'GROUP', [groupId]);
    const outcome = await this.#deps.authorizer.fetch(request, rights);
    if (outcome !== 'decided') return retriableError(outcome);
    return this.#denied(request, rights).length === 0
      ? ERROR_CODES.NONE
      : ERROR_CODES.GROUP_AUTHORIZATION_FAILED;
  };

  #guardHeartbeats(handler: Handler): Handler {
    const { authorizer } = this.#deps;
    const guarded = this.#guard('StreamsGroupHeartbeat', handler);
    return (request) => {
      const { groupId, memberEpoch } = readMemberFields(request);
      return memberEpoch !== JOIN_EPOCH && authorizer.admitsMember(request, groupId)
        ? handler(request)
        : guarded(request);
    };
  }

  #guard<N extends GroupApi>(api: N, handler: Handler): Handler {
    return async (request) => {
      // A version that is too old to decode is never answered locally.
      if (request.apiVersion < apis[api].minVersion) return handler(request);
      const { connection } = request;
      const body = decodeBody(api, request);
      return holdConnection(connection, async (releaseNext) => {
        const { rights, outcome } = await this.#fetchVerdicts(api, body, request);
        const response =
          outcome === 'decided'
            ? this.#enforce(api, body, request, rights, handler)
            : replyWithError(api, request, retriableError(outcome), UNDECIDED_REASONS[outcome]);
        const cache = this.#deps.authorizer.cacheOf(connection);
        if (cache.isOversized)
          connection.holdUntil(Promise.resolve(response).finally(() => cache.clear()));
        releaseNext();
        return response;
      });
    };
  }

  /**
   * Probes the groups first. A broker logs every denied probe, so the rights that Kafka would not
   * check after it has denied a group are left out.
   */
  async #fetchVerdicts<N extends GroupApi>(api: N, body: RequestOf<N>, request: IncomingRequest) {
    const { authorizer } = this.#deps;
    const first = await this.#neededRights(api, body, request, NO_GROUPS);
    if (api === 'Heartbeat' && authorizer.admits(request, first))
      return { rights: first, outcome: 'decided' as FetchOutcome };
    const onGroups = first.filter(({ type }) => type === 'GROUP');
    let outcome = await authorizer.fetch(request, onGroups);
    if (outcome !== 'decided') return { rights: first, outcome };
    const denied = this.#denied(request, onGroups, 'filter').map(({ name }) => name);
    const rights =
      denied.length > 0 || ACCESS_RULES[api].isRechecked
        ? await this.#neededRights(api, body, request, new Set(denied))
        : first;
    const probed = new Set(onGroups.map(({ name }) => name));
    const others = rights.filter(({ type, name }) => type !== 'GROUP' || !probed.has(name));
    outcome = await authorizer.fetch(request, others);
    if (outcome === 'decided' && wantsOperations(api, body))
      outcome = await authorizer.fetchOperations(request, this.#describedGroups(request, rights));
    return { rights, outcome };
  }

  #neededRights<N extends GroupApi>(
    api: N,
    body: RequestOf<N>,
    { apiVersion, connection }: IncomingRequest,
    deniedGroups: ReadonlySet<string>,
  ) {
    return ACCESS_RULES[api].rights(body, {
      api,
      apiVersion,
      coordinator: this.#deps.coordinator(),
      isBootstrap: connection.listener.nodeId === 'bootstrap',
      deniedGroups,
    });
  }

  /** Returns the streams groups that the client is allowed to describe. */
  #describedGroups(request: IncomingRequest, rights: readonly Right[]): string[] {
    const denied = new Set(this.#denied(request, rights, 'filter'));
    return rights
      .filter((right) => right.type === 'GROUP' && !denied.has(right))
      .map(({ name }) => name)
      .filter((groupId) => this.#deps.coordinator().view(groupId) !== undefined);
  }

  async #enforce<N extends GroupApi>(
    api: N,
    body: RequestOf<N>,
    request: IncomingRequest,
    rights: readonly Right[],
    handler: Handler,
  ): Promise<HandlerResult> {
    const { deny } = ACCESS_RULES[api];
    if (deny === 'in the handler') return handler(request);
    const denied = this.#denied(request, rights);
    if (denied.length === 0) return handler(request);
    const response = await deny(
      body,
      denied,
      (allowed) => respondLocally(handler, api, request, allowed as RequestInput<N>),
      { coordinator: this.#deps.coordinator(), authorizer: this.#deps.authorizer, request },
    );
    return typeof response === 'number'
      ? replyWithError(api, request, response)
      : reply(api, request, response);
  }

  #denied(
    { connection }: IncomingRequest,
    rights: readonly Right[],
    purpose?: 'filter',
  ): readonly Right[] {
    const { authorizer } = this.#deps;
    return rights.filter(
      ({ operation, type, name }) => !authorizer.allows(connection, operation, type, name, purpose),
    );
  }
}

function wantsOperations<N extends GroupApi>(api: N, body: RequestOf<N>): boolean {
  return (
    (api === 'StreamsGroupDescribe' || api === 'DescribeGroups') &&
    (body as RequestOf<'DescribeGroups'>).includeAuthorizedOperations
  );
}

function retriableError(outcome: Exclude<FetchOutcome, 'decided'>): number {
  return outcome === 'misdirected'
    ? ERROR_CODES.NOT_COORDINATOR
    : ERROR_CODES.COORDINATOR_NOT_AVAILABLE;
}
