import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock } from '../../../actors/ports.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import {
  type HandlerEntry,
  type HandlerTable,
  handlerEntries,
  handlerOf,
} from '../../server/handler-table.ts';
import { replyWithError } from '../../server/reply-with-error.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import { isFlexibleApi } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { Reader } from '../../wire/reader.ts';
import { groupErrorCode } from '../placeholder/failure.ts';
import type { Placeholders } from '../placeholder/placeholders.ts';
import { StrayPlaceholders } from '../placeholder/stray-placeholders.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { readGroupId, readPrefix } from '../proxy/request-prefix.ts';
import type { ApiHandledAs } from '../routing.ts';

export type GroupGuardDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly forwarder: Forwarder;
  readonly placeholders: Placeholders;
  readonly upstream: Pick<UpstreamClient, 'withCoordinator'>;
  readonly clock: Clock;
  /** The local handlers build the error responses. */
  readonly local: HandlerTable;
};

/** `close` disconnects the client so that it retries when the group's state is known. */
type GuardAction = 'forward' | 'reject' | 'close' | { readonly response: HandlerResult };

const REBALANCE_TIMEOUT_SINCE = 1;
/**
 * The time limit for converting an empty group. The conversion may have to wait while the gateway's
 * own member joins the upstream group (see docs/internals/gateway.md#placeholders).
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
  private readonly strays: StrayPlaceholders;

  constructor(deps: GroupGuardDependencies) {
    this.deps = deps;
    this.strays = new StrayPlaceholders(deps);
  }

  handlers(): HandlerEntry[] {
    return handlerEntries<ApiHandledAs<'guard'>>({
      JoinGroup: this.guard('JoinGroup', (request, groupId) =>
        this.convertToClassic(request, groupId),
      ),
      ConsumerGroupHeartbeat: this.guard('ConsumerGroupHeartbeat', () => 'reject'),
      ShareGroupHeartbeat: this.guard('ShareGroupHeartbeat', () => 'reject'),
    });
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
      return { response: replyWithError('JoinGroup', request, errorCode) };
    }
    if (error === 'NONE' || error === 'GROUP_ID_NOT_FOUND') return 'forward';
    return error === 'INCONSISTENT_GROUP_PROTOCOL' ? 'reject' : 'close';
  }

  /** Builds a handler. `onEmptyGroup` chooses the action if the streams group has no members. */
  private guard(
    api: ApiHandledAs<'guard'>,
    onEmptyGroup: (request: IncomingRequest, groupId: string) => GuardAction | Promise<GuardAction>,
  ): Handler {
    const { coordinator, forwarder } = this.deps;
    const reject = handlerOf(this.deps.local, api);
    return (request) =>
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
        return api === 'JoinGroup' ? this.strays.watchJoin(request, groupId, forwarded) : forwarded;
      });
  }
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
