/**
 * Routes each classic group request and offset commit to the current coordinator of its sender.
 *
 * A migration moves a running group between the upstream cluster and Headgate, unknown to its classic
 * members. A request that reached the wrong coordinator would get an error that makes the client drop its
 * tasks or stop. This stage therefore delays requests during a switch, and replaces such errors.
 *
 * - A *group takeover* moves a group from the cluster to Headgate. A *hand-back* returns it (`hand-back.ts`).
 * - A *hosted member* is a classic member that Headgate coordinates. Its member id is its *hosted id*,
 *   which the cluster does not accept.
 * - The *placeholder* is Headgate's own member in the cluster's group of the same id.
 * - A *hold* makes a group's new requests wait while a migration changes its upstream membership.
 *
 * For example, a hand-back holds a group from 0 s to 3 s. A commit that arrives at 1 s waits for 2 s.
 * Had the hold lasted beyond 9 s, the client would have been told to retry. A hosted member's heartbeat
 * at 2 s succeeds at once. Its heartbeat at 5 s gets REBALANCE_IN_PROGRESS, so the member sends a
 * JoinGroup. The stage forwards the join without the hosted id, the cluster issues a new id, and the
 * member keeps its tasks.
 */

import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock } from '../../../actors/ports.ts';
import { putLast } from '../../../machines/lib/put-last.ts';
import { isFrozen } from '../../../machines/membership/migration-phase.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import { decodeBody } from '../../server/api-handler.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import { type HandlerEntry, type HandlerTable, handlerOf } from '../../server/handler-table.ts';
import type { Stage } from '../../server/pipeline.ts';
import { replyWithError, retryLater } from '../../server/reply-with-error.ts';
import { apis } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { IdentityLoans } from '../direct/identity-loans.ts';
import { FENCED_TEXT } from '../placeholder/failure.ts';
import type { Placeholders } from '../placeholder/placeholders.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { responseBody, withBody } from '../proxy/local-response.ts';
import { readGroupId } from '../proxy/request-prefix.ts';
import type { AuthorizeGroup } from '../security/authorization-layer.ts';
import { GATED_APIS, type GatedApi, isCommit, isDecodable } from './gated-requests.ts';
import type { HandBack } from './hand-back.ts';
import type { Migrations } from './migrations.ts';

export type MigrationStageDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly migrations: Migrations;
  readonly forwarder: Forwarder;
  readonly clock: Clock;
  /** Undefined unless the cluster identifies each client. */
  readonly authorizeGroup?: AuthorizeGroup | undefined;
  readonly placeholders: Pick<Placeholders, 'isFenced' | 'ensureJoined'>;
  readonly loans: Pick<IdentityLoans, 'isRecalling' | 'whileAdmittingClassicMember'>;
};

type Handlers = {
  /** The gateway's handlers for a group that is not migrating. */
  readonly ordinary: HandlerTable;
  /** The handlers that serve the classic members of a streams group. */
  readonly local: HandlerTable;
};
type Call = { readonly api: GatedApi; readonly groupId: string; readonly request: IncomingRequest };
type Response = ReturnType<Handler>;

/**
 * The longest time for which a request waits during a hold. It exceeds the broker's initial
 * rebalance delay (3 s by default), because a hold may wait that long for the placeholder to join.
 * It is below the transaction timeout of Kafka Streams (10 s by default), so that the wait alone
 * does not expire a transaction.
 */
const HOLD_MAX_MS = 8_000;
const HEARTBEAT_WAIT_MS = 500;
const REMEMBERED_HAND_BACKS_MAX = 1_000;

export function migrationStage(deps: MigrationStageDependencies): Stage {
  return (ordinary, local) => new ClassicRouter({ ...deps, ordinary, local }).handlers();
}

class ClassicRouter {
  readonly #deps: MigrationStageDependencies & Handlers;
  /** For each group with static members, the hosted ids that its latest hand-back has replaced. */
  readonly #replacedIds = new Map<string, ReadonlySet<string>>();

  constructor(deps: MigrationStageDependencies & Handlers) {
    this.#deps = deps;
  }

  handlers(): HandlerEntry[] {
    return GATED_APIS.map((api) => [
      apis[api].key,
      (request) => this.#route({ api, request, groupId: readGroupId(request) }),
    ]);
  }

  #route(call: Call): Response {
    const { migrations, forwarder } = this.#deps;
    const { api, groupId, request } = call;
    const isOrdinary = isCommit(api) || migrations.isUpstream(groupId);
    const response =
      isOrdinary && !migrations.isMigrating(groupId)
        ? this.#send(call, 'ordinary')
        : forwarder.inOrder(request, (releaseNext) => this.#routeWhenReady(call, releaseNext));
    return api === 'JoinGroup' ? this.#spareReplacedId(call, response) : response;
  }

  /**
   * Turns FENCED_INSTANCE_ID into UNKNOWN_MEMBER_ID if the join has a hosted id that was replaced.
   *
   * A static member that missed the response with its new id repeats its hosted id, even after the
   * hand-back. The cluster takes the member for a second client with the same instance id.
   * FENCED_INSTANCE_ID would stop the client, whereas UNKNOWN_MEMBER_ID makes it join again.
   */
  async #spareReplacedId({ groupId, request }: Call, pending: Response): Promise<HandlerResult> {
    const response = await pending;
    const replacedIds = this.#replacedIds.get(groupId);
    if (replacedIds === undefined || response === 'close') return response;
    const isSpared =
      isDecodable('JoinGroup', request) &&
      responseBody('JoinGroup', request, response).errorCode === ERROR_CODES.FENCED_INSTANCE_ID &&
      replacedIds.has(decodeBody('JoinGroup', request).memberId);
    return isSpared
      ? replyWithError('JoinGroup', request, ERROR_CODES.UNKNOWN_MEMBER_ID)
      : response;
  }

  async #routeWhenReady(call: Call, releaseNext: () => void): Promise<HandlerResult> {
    const { coordinator, migrations, loans, authorizeGroup } = this.#deps;
    const { api, groupId, request } = call;
    // The authorization layer has checked the request only if the streams group existed when the request
    // arrived. If that is in doubt, authorize it here, because Headgate may answer without the cluster.
    const isCovered = coordinator().view(groupId) !== undefined && !migrations.isMigrating(groupId);
    const denial = isCovered ? undefined : await authorizeGroup?.(request, 'Heartbeat', groupId);
    if (denial) return replyWithError(api, request, denial);
    const dispatch = () => this.#dispatchWhenReleased(call, releaseNext);
    return api === 'JoinGroup' ? loans.whileAdmittingClassicMember(groupId, dispatch) : dispatch();
  }

  async #dispatchWhenReleased(call: Call, releaseNext: () => void): Promise<HandlerResult> {
    const { coordinator, migrations, placeholders, loans, clock } = this.#deps;
    const { api, groupId, request } = call;
    const deadlineMs = clock.monotonicMs() + HOLD_MAX_MS;
    while (clock.monotonicMs() < deadlineMs) {
      // The client must retry while the group's shard is unavailable. Only the shard knows whether the
      // sender is a hosted member, whose id the cluster would reject.
      const { error, state = 'Empty' } = await coordinator().streamsGroup(groupId);
      if (error !== 'NONE') return api === 'JoinGroup' ? 'close' : retryLater(api, request);
      if (api === 'JoinGroup' && state !== 'Empty' && loans.isRecalling(groupId)) {
        const joining = placeholders.ensureJoined(groupId);
        if ((await withTimeout(clock, deadlineMs - clock.monotonicMs(), joining)) !== 'joined')
          break;
        continue;
      }
      // Do not await between this check and the dispatch. A hold that began in between would neither
      // delay the request nor see it in flight.
      const released = migrations.gate.released(groupId);
      if (released === undefined || this.#extendsSession(call)) {
        const response = this.#dispatch(call);
        releaseNext();
        return response;
      }
      if ((await this.#extendUpstreamSession(call)) || this.#isHostedHeartbeat(call))
        return replyWithError(api, request, ERROR_CODES.NONE);
      await withTimeout(clock, deadlineMs - clock.monotonicMs(), released);
    }
    return retryLater(api, request);
  }

  #dispatch(call: Call): Response {
    const { coordinator, migrations, placeholders } = this.#deps;
    const { api, groupId, request } = call;
    if (migrations.isUnloaded(groupId)) return retryLater(api, request);
    const handBack = migrations.handBackOf(groupId);
    if (handBack !== undefined && isDecodable(api, request))
      return this.#duringHandBack(call, handBack);
    const state = coordinator().view(groupId)?.group.state ?? 'Empty';
    if (state === 'Empty' || isCommit(api)) return this.#send(call, 'ordinary');
    if (placeholders.isFenced(groupId)) {
      request.explainRefusal?.(FENCED_TEXT);
      // A member would keep its tasks after NOT_COORDINATOR, while the other gateway assigns them too.
      const error = api === 'Heartbeat' ? 'UNKNOWN_MEMBER_ID' : 'NOT_COORDINATOR';
      return replyWithError(api, request, ERROR_CODES[error]);
    }
    return this.#send(call, 'local');
  }

  #duringHandBack(call: Call, handBack: HandBack): Response {
    const { api, request } = call;
    if (api === 'LeaveGroup') {
      const { memberId, members } = decodeBody(api, request);
      for (const member of [{ memberId, groupInstanceId: null }, ...members])
        handBack.forget(member);
      return this.#send(call, 'cluster');
    }
    const sender = handBack.classify(decodeBody(api, request));
    if (sender === 'upstream')
      return api === 'JoinGroup' ? this.#joinOpenGroup(call) : this.#send(call, 'cluster');
    if (isCommit(api)) return this.#send(call, 'ordinary');
    if (sender === 'newcomer') return retryLater(api, request);
    if (api !== 'JoinGroup') return replyWithError(api, request, ERROR_CODES.REBALANCE_IN_PROGRESS);
    return this.#rejoinUpstream(call, handBack);
  }

  /**
   * Forwards the join of a hosted member without its hosted id. The cluster would answer that id with
   * UNKNOWN_MEMBER_ID, and the client would drop its tasks. If the new id is issued after the placeholder
   * has left, the member does get that error, because other members may have run its tasks since.
   */
  async #rejoinUpstream(call: Call, handBack: HandBack): Promise<HandlerResult> {
    const body = decodeBody('JoinGroup', call.request);
    const memberId = handBack.replaceId(body.memberId);
    if (body.groupInstanceId !== null)
      putLast(this.#replacedIds, call.groupId, handBack.replacedIds, REMEMBERED_HAND_BACKS_MAX);
    const request = withBody('JoinGroup', call.request, { ...body, memberId });
    const response = await this.#joinOpenGroup({ ...call, request });
    if (response === 'close') return response;
    const { errorCode, memberId: newId } = responseBody('JoinGroup', request, response);
    const issuesId = errorCode === ERROR_CODES.NONE || errorCode === ERROR_CODES.MEMBER_ID_REQUIRED;
    if (memberId !== '' || !issuesId) return response;
    const check = handBack.wasIssuedInTime(newId).catch(() => undefined);
    const isInTime = await withTimeout(this.#deps.clock, HOLD_MAX_MS, check);
    // If the check gave no answer, only a dynamic member may retry. A static member would repeat its
    // hosted id, which the cluster would fence now that it has issued a new id.
    if (isInTime === undefined && body.groupInstanceId === null)
      return retryLater('JoinGroup', request);
    return isInTime
      ? response
      : replyWithError('JoinGroup', request, ERROR_CODES.UNKNOWN_MEMBER_ID);
  }

  /**
   * Forwards a join during a hand-back. If the cluster answers INCONSISTENT_GROUP_PROTOCOL, which
   * would stop the client, the client is told to retry instead.
   *
   * The error is temporary. The Headgate instance that previously owned the group's shard may have
   * made the placeholder rejoin with a protocol that the classic members do not support. The
   * hand-back then makes the placeholder rejoin with a protocol that they do support.
   */
  async #joinOpenGroup(call: Call): Promise<HandlerResult> {
    const response = await this.#send(call, 'cluster');
    if (response === 'close') return response;
    const { errorCode } = responseBody('JoinGroup', call.request, response);
    return errorCode === ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL
      ? retryLater('JoinGroup', call.request)
      : response;
  }

  /**
   * Whether the request is a hosted member's heartbeat that must reach the shard despite a hold. Sessions
   * can expire during a hold, unless the group is frozen because it is moving between coordinators.
   */
  #extendsSession(call: Call): boolean {
    const group = this.#deps.coordinator().view(call.groupId)?.group;
    return group !== undefined && !isFrozen(group) && this.#isHostedHeartbeat(call);
  }

  /**
   * Forwards a heartbeat during a group takeover, so that the member does not expire upstream if the
   * takeover is slow. Returns whether the cluster accepted the heartbeat. An error is not passed on to
   * the client, because the takeover itself may have caused it.
   */
  async #extendUpstreamSession({ api, groupId, request }: Call): Promise<boolean> {
    const { migrations, forwarder, clock } = this.#deps;
    if (api !== 'Heartbeat' || migrations.handBackOf(groupId) !== undefined) return false;
    const isAccepted = forwarder
      .forward(request)
      .then((response) => responseBody(api, request, response).errorCode === ERROR_CODES.NONE)
      .catch(() => false);
    return (await withTimeout(clock, HEARTBEAT_WAIT_MS, isAccepted)) === true;
  }

  #isHostedHeartbeat({ api, groupId, request }: Call): boolean {
    if (this.#deps.migrations.handBackOf(groupId)?.hasStoppedWaiting) return false;
    const members = this.#deps.coordinator().view(groupId)?.group.members;
    return api === 'Heartbeat' && members?.has(decodeBody(api, request).memberId) === true;
  }

  #send({ api, groupId, request }: Call, target: 'ordinary' | 'local' | 'cluster'): Response {
    const { forwarder, migrations } = this.#deps;
    const handler =
      target === 'cluster' ? forwarder.opaqueHandler() : handlerOf(this.#deps[target], api);
    const response = isCommit(api)
      ? migrations.observer.observeCommit(api, groupId, request, handler(request))
      : migrations.observer.observe(
          api,
          request,
          handler(request),
          target === 'local' ? 'local' : 'upstream',
        );
    migrations.gate.track(groupId, api, response);
    return response;
  }
}
