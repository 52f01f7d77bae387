import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock } from '../../../actors/ports.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { Handler, IncomingRequest } from '../../server/dispatch.ts';
import { apis, isFlexibleApi } from '../../wire/apis.ts';
import type { Reader } from '../../wire/reader.ts';
import type { Placeholders } from '../placeholder/placeholders.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { readPrefix } from '../proxy/request-prefix.ts';

export type GroupGuardDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly forwarder: Forwarder;
  readonly placeholders: Placeholders;
  readonly clock: Clock;
  /** The handlers that refuse for a streams group, by API key. */
  readonly local: ReadonlyMap<number, Handler>;
};

/** `close`: nobody can say now, so the client has to come again. */
type GuardAction = 'pass' | 'refuse' | 'close';

const REBALANCE_TIMEOUT_SINCE = 1;
/** How long a newcomer waits for an empty streams group to be ended; a join upstream may stand before it. */
const CONVERSION_TIMEOUT_MS = 10_000;

/**
 * Keeps members of other protocols out of streams groups: JoinGroup is answered 23 while the group has members, the
 * heartbeats of consumer and share groups 69 in any case. For other ids the request passes untouched.
 *
 * A JoinGroup of a newcomer to an empty streams group ends that group, as in a broker; its offsets stay upstream and
 * the classic group goes on from there.
 *
 * Source: wire.md 4.4; topology-and-admin 13, O-3; coordination MEM-2.
 */
export class GroupGuards {
  private readonly deps: GroupGuardDependencies;

  constructor(deps: GroupGuardDependencies) {
    this.deps = deps;
  }

  /** By API key. */
  handlers(): ReadonlyMap<number, Handler> {
    const { JoinGroup, ConsumerGroupHeartbeat, ShareGroupHeartbeat } = apis;
    return new Map([
      this.guard(JoinGroup.key, (request, groupId) => this.convertToClassic(request, groupId)),
      this.guard(ConsumerGroupHeartbeat.key, () => 'refuse'),
      this.guard(ShareGroupHeartbeat.key, () => 'refuse'),
    ]);
  }

  /**
   * A JoinGroup to an empty streams group. A member of that may be quicker, and then it stays. Whoever brings a member id
   * is nobody's member (25): its classic group was gone before the streams group came, so it has to begin anew.
   */
  private async convertToClassic(request: IncomingRequest, groupId: string): Promise<GuardAction> {
    if (!isNewMember(request)) return 'refuse';
    const { coordinator, placeholders, clock } = this.deps;
    const conversion = placeholders.withoutPlaceholder(groupId, () => coordinator().convertToClassic(groupId));
    const error = await withTimeout(clock, CONVERSION_TIMEOUT_MS, conversion);
    if (error === 'NONE' || error === 'GROUP_ID_NOT_FOUND') return 'pass';
    return error === 'INCONSISTENT_GROUP_PROTOCOL' ? 'refuse' : 'close';
  }

  /** `ofEmpty` says what becomes of the request when the streams group has no members. */
  private guard(
    key: number,
    onEmptyGroup: (request: IncomingRequest, groupId: string) => GuardAction | Promise<GuardAction>,
  ): readonly [number, Handler] {
    const { coordinator, forwarder } = this.deps;
    const reject = this.deps.local.get(key);
    if (reject === undefined) throw new Error(`No handler here for API key ${key}`);
    const handler: Handler = (request) =>
      forwarder.inOrder(request, async (releaseNext) => {
        const groupId = readGroupId(request);
        const { error, state } = await coordinator().streamsGroup(groupId);
        // While the shard cannot say, the client's connection is all there is to answer with.
        if (error !== 'NONE') return 'close';
        const isEmpty = state === 'Empty';
        const action =
          state === undefined ? 'pass' : isEmpty ? await onEmptyGroup(request, groupId) : 'refuse';
        if (action === 'close') return 'close';
        if (action === 'refuse') return reject(request);
        const forwarded = forwarder.forward(request);
        releaseNext();
        return forwarded;
      });
    return [key, handler];
  }
}

/** These requests begin with the group's id. */
function readGroupId(request: IncomingRequest): string {
  return readPrefix(request, (reader) => readString(request, reader));
}

/** A JoinGroup without a member id of its own yet. */
function isNewMember(request: IncomingRequest): boolean {
  return readPrefix(request, (reader) => {
    readString(request, reader);
    reader.i32();
    if (request.apiVersion >= REBALANCE_TIMEOUT_SINCE) reader.i32();
    return readString(request, reader) === '';
  });
}

function readString({ apiKey, apiVersion }: IncomingRequest, reader: Reader): string {
  return isFlexibleApi(apiKey, apiVersion) ? reader.compactStr() : reader.str();
}
