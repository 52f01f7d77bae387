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
  /** The handler that answers heartbeats here. */
  readonly local: Handler;
};

/** How long a join waits for the placeholder; then the client is told to come again. */
const UPSTREAM_TIMEOUT_MS = 5_000;
const GROUPS_MAX = 1_000_000;

/** What a member that wants to join is told while the group upstream is not held for us. */
const PLACEHOLDER_ERRORS: Readonly<Record<Exclude<PlaceholderStatus, 'joined'>, readonly [WireErrorName, string]>> = {
  conflict: [
    'GROUP_ID_NOT_FOUND',
    'A live group of another kind holds this id upstream: it must be empty first',
  ],
  fenced: ['NOT_COORDINATOR', 'Another gateway coordinates this group now'],
  forbidden: ['GROUP_AUTHORIZATION_FAILED', 'The gateway may not join this group upstream'],
  unavailable: ['COORDINATOR_NOT_AVAILABLE', 'The group upstream cannot be reached now'],
};

/**
 * Stands before the heartbeats that are answered here and lets one through when upstream is ready for it.
 *
 * A join waits, in its connection's order, until the placeholder holds the group's id upstream. After a start, the
 * first heartbeat of a stored group waits until its topics were looked at once: topics that nobody has looked for yet
 * are not missing. Members that are told to come again meanwhile keep their places. All other heartbeats go straight on, whether upstream is there or not.
 *
 * Source: wire.md 4.10, 4.11, 6.4; coordination JOIN-3.
 */
export class HeartbeatGuard {
  private readonly deps: HeartbeatGuardDependencies;
  /** Groups whose topics were looked at. */
  private readonly groupsWithMetadata = new Set<string>();

  constructor(deps: HeartbeatGuardDependencies) {
    this.deps = deps;
  }

  handler(): Handler {
    const { placeholders, local } = this.deps;
    return (request) => {
      const { groupId, memberId, memberEpoch } = readMemberFields(request);
      if (placeholders.isFenced(groupId)) return errorResponse(request, ...PLACEHOLDER_ERRORS.fenced);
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
    /** Undefined: it joins. */
    memberId: string | undefined,
  ): Promise<HandlerResult> {
    const { clock } = this.deps;
    const isJoin = memberId === undefined;
    // The handler is called before the connection's next request is taken; its answer may take longer.
    const placeholderStatus = isJoin ? this.deps.placeholders.ensureJoined(groupId) : Promise.resolve<PlaceholderStatus>('joined');
    const ready = Promise.all([this.loadTopicMetadata(groupId, isJoin ? request : undefined), placeholderStatus]);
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
    // Nobody judges it, so nothing is held against it: a member that keeps beating keeps its place.
    extendSession();
    return errorResponse(request, 'COORDINATOR_LOAD_IN_PROGRESS', 'Upstream has not answered yet');
  }

  /** Sees to it that the topics of the group were looked at, and those that a join names; says whether they were. */
  private async loadTopicMetadata(groupId: string, join: IncomingRequest | undefined): Promise<boolean> {
    const { coordinator, topics } = this.deps;
    const stored = coordinator().view(groupId)?.group.topology;
    const requested = join === undefined ? null : decodeBody('StreamsGroupHeartbeat', join).topology;
    const names = [stored, requested].flatMap((topology) => (topology ? requiredTopics(topology) : []));
    if (!(await topics.ensureCached(names))) return false;
    if (stored === undefined) return true;
    if (this.groupsWithMetadata.size >= GROUPS_MAX) this.groupsWithMetadata.clear();
    this.groupsWithMetadata.add(groupId);
    return true;
  }
}

/** Group, member and epoch, without reading the rest of the request. */
function readMemberFields(request: IncomingRequest) {
  return readPrefix(request, (reader) => {
    const groupId = reader.compactStr();
    const memberId = reader.compactStr();
    return { groupId, memberId, memberEpoch: reader.i32() };
  });
}

function errorResponse(request: IncomingRequest, error: WireErrorName, message: string): HandlerResult {
  return reply('StreamsGroupHeartbeat', request, {
    errorCode: errorCode(error),
    errorMessage: message,
  });
}
