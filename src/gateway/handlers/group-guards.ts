import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock } from '../../../actors/ports.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import { reply } from '../../server/api-handler.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import { apis, isFlexibleApi } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { Reader } from '../../wire/reader.ts';
import { groupErrorCode } from '../placeholder/failure.ts';
import type { Placeholders } from '../placeholder/placeholders.ts';
import { describeMembership } from '../placeholder/upstream-group.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { responseBody } from '../proxy/local-response.ts';
import { readGroupId, readPrefix } from '../proxy/request-prefix.ts';

export type GroupGuardDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly forwarder: Forwarder;
  readonly placeholders: Placeholders;
  readonly upstream: Pick<UpstreamClient, 'withCoordinator'>;
  readonly clock: Clock;
  /** The standalone handlers by API key, which build the error responses. */
  readonly local: ReadonlyMap<number, Handler>;
};

/** `close` disconnects the client so that it retries when the group's state is known. */
type GuardAction = 'forward' | 'reject' | 'close' | { readonly response: HandlerResult };

const REBALANCE_TIMEOUT_SINCE = 1;
/**
 * The time limit for converting an empty group. The conversion may have to wait while the gateway's
 * own member joins the upstream group (see docs/gateway.md#placeholders).
 */
const CONVERSION_TIMEOUT_MS = 10_000;

/**
 * Keeps members of other protocols out of streams groups, and forwards requests for other groups.
 *
 * ConsumerGroupHeartbeat and ShareGroupHeartbeat get GROUP_ID_NOT_FOUND. JoinGroup gets
 * INCONSISTENT_GROUP_PROTOCOL unless the group is empty. As in Kafka, a new classic member converts
 * an empty streams group to a classic group, which keeps the committed offsets.
 */
export class GroupGuards {
  private readonly deps: GroupGuardDependencies;

  constructor(deps: GroupGuardDependencies) {
    this.deps = deps;
  }

  /** Returns the handlers by API key. */
  handlers(): ReadonlyMap<number, Handler> {
    const { JoinGroup, ConsumerGroupHeartbeat, ShareGroupHeartbeat } = apis;
    return new Map([
      this.guard(JoinGroup.key, (request, groupId) => this.convertToClassic(request, groupId)),
      this.guard(ConsumerGroupHeartbeat.key, () => 'reject'),
      this.guard(ShareGroupHeartbeat.key, () => 'reject'),
    ]);
  }

  /**
   * Handles a JoinGroup for an empty streams group. The conversion fails if a streams member joins
   * first. A request with a member id gets UNKNOWN_MEMBER_ID, because that id belongs to a classic
   * group that no longer exists.
   */
  private async convertToClassic(request: IncomingRequest, groupId: string): Promise<GuardAction> {
    if (!isNewMember(request)) return 'reject';
    const { coordinator, placeholders, clock } = this.deps;
    const conversion = placeholders.withoutPlaceholder(groupId, () =>
      coordinator().convertToClassic(groupId),
    );
    const error = await withTimeout(clock, CONVERSION_TIMEOUT_MS, conversion).catch(groupErrorCode);
    if (typeof error === 'number' || error === 'GROUP_DELETION_FAILED') {
      const errorCode = typeof error === 'number' ? error : ERROR_CODES.REBALANCE_IN_PROGRESS;
      return { response: rejectJoin(request, errorCode) };
    }
    if (error === 'NONE' || error === 'GROUP_ID_NOT_FOUND') return 'forward';
    return error === 'INCONSISTENT_GROUP_PROTOCOL' ? 'reject' : 'close';
  }

  /** Builds a handler. `onEmptyGroup` chooses the action if the streams group has no members. */
  private guard(
    key: number,
    onEmptyGroup: (request: IncomingRequest, groupId: string) => GuardAction | Promise<GuardAction>,
  ): readonly [number, Handler] {
    const { coordinator, forwarder } = this.deps;
    const reject = this.deps.local.get(key);
    if (reject === undefined) throw new Error(`Missing local handler for API key ${key}`);
    const handler: Handler = (request) =>
      forwarder.inOrder(request, async (releaseNext) => {
        const groupId = readGroupId(request);
        const { error, state } = await coordinator().streamsGroup(groupId);
        // The shard is unavailable, so the group's type is unknown.
        if (error !== 'NONE') return 'close';
        const isEmpty = state === 'Empty';
        const action =
          state === undefined
            ? 'forward'
            : isEmpty
              ? await onEmptyGroup(request, groupId)
              : 'reject';
        if (typeof action === 'object') return action.response;
        if (action === 'close') return 'close';
        if (action === 'reject') return reject(request);
        const forwarded = forwarder.forward(request);
        releaseNext();
        if (key !== apis.JoinGroup.key) return forwarded;
        return this.hidePlaceholder(request, groupId, await forwarded);
      });
    return [key, handler];
  }

  /**
   * Makes a classic member retry if this gateway's placeholder is in its upstream group. The cluster
   * then rejects the member or shows the placeholder to the leader, and either would stop the client.
   *
   * A placeholder joins before its streams group is stored, so it is left behind if the first member
   * or the gateway stops in between. The join of a paused instance can also arrive at any time.
   */
  private async hidePlaceholder(
    request: IncomingRequest,
    groupId: string,
    response: HandlerResult,
  ): Promise<HandlerResult> {
    const { upstream, placeholders, forwarder } = this.deps;
    const { errorCode, members } = responseBody('JoinGroup', request, response);
    const owner = placeholders.joiner.owner(groupId);
    if (members.some(({ groupInstanceId }) => groupInstanceId === owner.instanceId)) {
      placeholders.reportListed(groupId);
      return rejectJoin(request, ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS);
    }
    if (errorCode !== ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL) return response;
    const group = await upstream
      .withCoordinator(groupId, (coordinator) => describeMembership(coordinator, owner))
      .catch(groupErrorCode);
    if (group === ERROR_CODES.GROUP_AUTHORIZATION_FAILED) return response;
    if (typeof group === 'number') return rejectJoin(request, group);
    if (group.placeholder?.isForeign) return response;
    // The placeholder may have left since the rejection.
    if (group.placeholder === undefined) return forwarder.forward(request);
    placeholders.reportListed(groupId);
    return rejectJoin(request, ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS);
  }
}

function rejectJoin(request: IncomingRequest, errorCode: number): HandlerResult {
  return reply('JoinGroup', request, { errorCode, protocolName: '' });
}

/** Whether a JoinGroup request has an empty member id. */
function isNewMember(request: IncomingRequest): boolean {
  return readPrefix(request, (reader) => {
    // Skip the group id, session timeout and rebalance timeout.
    readString(request, reader);
    reader.i32();
    if (request.apiVersion >= REBALANCE_TIMEOUT_SINCE) reader.i32();
    return readString(request, reader) === '';
  });
}

function readString({ apiKey, apiVersion }: IncomingRequest, reader: Reader): string {
  return isFlexibleApi(apiKey, apiVersion) ? reader.compactStr() : reader.str();
}
