import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock } from '../../../actors/ports.ts';
import { JOIN_EPOCH } from '../../../machines/model/ids.ts';
import { requiredTopics } from '../../../machines/topology/topology.ts';
import type { UpstreamTopics } from '../../cluster/upstream-topics.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import { decodeBody, reply } from '../../server/api-handler.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import type { WireErrorName } from '../../wire/errors.ts';
import { errorCode } from '../../wire/errors.ts';
import type { PlaceholderStatus, Placeholders } from '../placeholder/placeholders.ts';
import { readPrefix } from '../proxy/request-prefix.ts';

export type HeartbeatGuardDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly placeholders: Placeholders;
  readonly topics: UpstreamTopics;
  readonly clock: Clock;
  /** The standalone StreamsGroupHeartbeat handler. */
  readonly local: Handler;
};

/** How long a heartbeat waits for the cluster before it gets a retriable error. */
const UPSTREAM_TIMEOUT_MS = 5_000;
const GROUPS_MAX = 1_000_000;

/** The error that a joining member gets for each placeholder status other than `joined`. */
const PLACEHOLDER_ERRORS: Readonly<
  Record<Exclude<PlaceholderStatus, 'joined'>, readonly [WireErrorName, string]>
> = {
  conflict: [
    'GROUP_ID_NOT_FOUND',
    'The group id is in use by a group of another type in the upstream cluster',
  ],
  fenced: ['NOT_COORDINATOR', 'Another gateway has taken over this group'],
  forbidden: [
    'GROUP_AUTHORIZATION_FAILED',
    'The gateway is not authorized to join this group upstream',
  ],
  unavailable: ['COORDINATOR_NOT_AVAILABLE', 'The upstream group coordinator is not available'],
};

/**
 * Defers a StreamsGroupHeartbeat until the upstream state that it depends on is ready.
 *
 * A join waits until the group's placeholder has joined. After a restart, a stored group's
 * heartbeats wait for its topic metadata, because unfetched topics would appear to be missing.
 * Other heartbeats go straight to the coordinator, even if the cluster is unreachable. All
 * heartbeats are rejected for a group that another gateway has taken over.
 */
export class HeartbeatGuard {
  private readonly deps: HeartbeatGuardDependencies;
  /** Groups whose topic metadata has been fetched at least once. */
  private readonly groupsWithMetadata = new Set<string>();

  constructor(deps: HeartbeatGuardDependencies) {
    this.deps = deps;
  }

  handler(): Handler {
    const { placeholders, local } = this.deps;
    return (request) => {
      const { groupId, memberId, memberEpoch } = readMemberFields(request);
      if (placeholders.isFenced(groupId)) {
        return errorResponse(request, ...PLACEHOLDER_ERRORS.fenced);
      }
      if (memberEpoch < JOIN_EPOCH) return local(request);
      const isAdmitted = memberEpoch > JOIN_EPOCH || placeholders.identity(groupId) !== undefined;
      if (isAdmitted && this.groupsWithMetadata.has(groupId)) {
        if (memberEpoch === JOIN_EPOCH) void placeholders.ensureJoined(groupId);
        return local(request);
      }
      return this.defer(request, groupId, memberEpoch === JOIN_EPOCH ? undefined : memberId);
    };
  }

  private async defer(
    request: IncomingRequest,
    groupId: string,
    /** Undefined for a join. */
    memberId: string | undefined,
  ): Promise<HandlerResult> {
    const { clock } = this.deps;
    const isJoin = memberId === undefined;
    const placeholderStatus = isJoin
      ? this.deps.placeholders.ensureJoined(groupId)
      : Promise.resolve<PlaceholderStatus>('joined');
    const ready = Promise.all([
      this.loadTopicMetadata(groupId, isJoin ? request : undefined),
      placeholderStatus,
    ]);
    // Later requests wait only for the dispatch. Wrapping the response in an object keeps this
    // promise from waiting for it too.
    const dispatched = withTimeout(clock, UPSTREAM_TIMEOUT_MS, ready).then((outcome) => ({
      response: this.dispatch(request, outcome, () => {
        if (memberId !== undefined) this.deps.coordinator().extendSession(groupId, memberId);
      }),
    }));
    request.connection.holdUntil(dispatched);
    return (await dispatched).response;
  }

  private dispatch(
    request: IncomingRequest,
    outcome: readonly [isPrepared: boolean, hold: PlaceholderStatus] | undefined,
    extendSession: () => void,
  ): HandlerResult | Promise<HandlerResult> {
    const [hasMetadata, status] = outcome ?? [false, 'joined' as const];
    if (status !== 'joined') return errorResponse(request, ...PLACEHOLDER_ERRORS[status]);
    if (hasMetadata) return this.deps.local(request);
    // Keep the member's session alive while it retries.
    extendSession();
    return errorResponse(
      request,
      'COORDINATOR_LOAD_IN_PROGRESS',
      'Waiting for a response from the upstream cluster',
    );
  }

  /** Fetches metadata for the stored topology and the join's topology. Returns true on success. */
  private async loadTopicMetadata(
    groupId: string,
    join: IncomingRequest | undefined,
  ): Promise<boolean> {
    const { coordinator, topics } = this.deps;
    const stored = coordinator().view(groupId)?.group.topology;
    const requested =
      join === undefined ? null : decodeBody('StreamsGroupHeartbeat', join).topology;
    const names = [stored, requested].flatMap((topology) =>
      topology ? requiredTopics(topology) : [],
    );
    if (!(await topics.ensureCached(names))) return false;
    if (stored === undefined) return true;
    if (this.groupsWithMetadata.size >= GROUPS_MAX) this.groupsWithMetadata.clear();
    this.groupsWithMetadata.add(groupId);
    return true;
  }
}

/** Reads the leading fields without decoding the rest of the request. */
function readMemberFields(request: IncomingRequest) {
  return readPrefix(request, (reader) => {
    const groupId = reader.compactStr();
    const memberId = reader.compactStr();
    return { groupId, memberId, memberEpoch: reader.i32() };
  });
}

function errorResponse(
  request: IncomingRequest,
  error: WireErrorName,
  message: string,
): HandlerResult {
  return reply('StreamsGroupHeartbeat', request, {
    errorCode: errorCode(error),
    errorMessage: message,
  });
}
