import { disconnectTimeoutOf } from '../../../machines/model/timing.ts';
import type { CurrentAssignmentRecord } from '../../../machines/state/records.ts';
import type { IncomingConnection } from '../../../src/server/dispatch.ts';
import { isAbandoned } from '../../../src/server/heartbeat-connections.ts';
import type { ExceptionId } from '../exceptions.ts';
import { MEMBER_HEARTBEAT_MS, REBALANCE_TIMEOUT_MS } from './parameters.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import type { StreamsMember } from './streams-member.ts';
import type { World } from './world.ts';

/** What one instance has seen of a member. */
type Contact = {
  arrivedAtMs: number;
  previousAtMs: number;
  answeredAtMs: number;
  unanswered: number;
  joins: number;
  /** The connection of the latest heartbeat or join. */
  connectionId: number;
  /** When the member last had a connection. The first heartbeat on a new one must be repeated, so it does not count. */
  connectedAtMs: number;
};
type History = {
  readonly member: StreamsMember;
  readonly contacts: Map<SimulatedInstance, Contact>;
  /** When a leave or a heartbeat with an outdated epoch last arrived. Neither needs to extend the session. */
  outdatedAtMs?: number;
  /** When a late leave arrived that nothing distinguishes from one sent after a reconnection. */
  ambiguousLeaveAtMs?: number;
  revocation?: { readonly memberEpoch: number; readonly sinceMs: number } | undefined;
};

/** Covers the resolution of timers, and the time between a request's arrival and its decision. */
const TOLERANCE_MS = 50;
/** A stall can delay a removal until this long after its end. */
const GRACE_MS_MAX = 3_000;

/** Judges every removal of a streams member by the heartbeats that have reached the removing instance. */
export class MembershipChecker {
  readonly #world: World;
  readonly #histories = new Map<string, History>();

  constructor(world: World) {
    this.#world = world;
  }

  add(member: StreamsMember): void {
    this.#histories.set(member.memberId, { member, contacts: new Map() });
  }

  /** Notes that a heartbeat has reached its shard's owner. Returns the function that notes its response. */
  arrived(
    memberId: string,
    epoch: number,
    instance: SimulatedInstance,
    connection: IncomingConnection,
  ): () => void {
    const { time } = this.#world;
    const history = this.#histories.get(memberId);
    if (history === undefined) return () => {};
    const { member, contacts } = history;
    if (epoch < 0 || (epoch > 0 && epoch < member.memberEpoch)) {
      if (epoch < 0 && !isAbandoned(connection) && mayHaveReconnected(history, instance))
        history.ambiguousLeaveAtMs = time.nowMs;
      history.outdatedAtMs = time.nowMs;
      return () => {};
    }
    const contact = contacts.get(instance) ?? {
      arrivedAtMs: 0,
      previousAtMs: 0,
      answeredAtMs: 0,
      unanswered: 0,
      joins: 0,
      connectionId: connection.id,
      connectedAtMs: 0,
    };
    contacts.set(instance, contact);
    if (contact.connectionId === connection.id) contact.connectedAtMs = time.nowMs;
    contact.connectionId = connection.id;
    if (contact.arrivedAtMs < time.nowMs - TOLERANCE_MS) contact.previousAtMs = contact.arrivedAtMs;
    contact.arrivedAtMs = time.nowMs;
    contact.unanswered++;
    if (epoch === 0) contact.joins++;
    return () => {
      contact.answeredAtMs = time.nowMs;
      contact.unanswered--;
    };
  }

  writing(
    { groupId, memberId, value }: CurrentAssignmentRecord,
    instance: SimulatedInstance,
  ): void {
    const history = this.#histories.get(memberId);
    if (history === undefined) return;
    const { invariants, time } = this.#world;
    if (value !== null) {
      const { memberEpoch, state } = value;
      if (state !== 'unrevokedTasks') history.revocation = undefined;
      else if (history.revocation?.memberEpoch !== memberEpoch)
        history.revocation = { memberEpoch, sinceMs: time.nowMs };
      return;
    }
    const { member } = history;
    const isLive = member.process.isAlive && !member.hasLeft;
    const excuse = isLive ? this.#findExcuse(history, instance) : undefined;
    const isEarly = excuse !== 'sessionTimeout';
    member.removal = { atMs: time.nowMs, isEarly };
    history.revocation = undefined;
    if (excuse !== undefined) invariants.excuse(excuse);
    else if (isLive)
      invariants.report('removed member', `${instance.id} removed ${member.name}`, groupId);
    else if (this.#isOverdue(history, instance, instance.extendedAtMs.get(memberId)))
      invariants.report('late removal', `${instance.id} removed ${member.name}`, groupId);
    else if (this.#isOverdue(history, instance)) invariants.excuse('silentDirectGroup');
  }

  #findExcuse(
    { member, contacts, revocation, ambiguousLeaveAtMs }: History,
    instance: SimulatedInstance,
  ): ExceptionId | undefined {
    const { settings, time } = this.#world;
    const { nowMs } = time;
    const contact = contacts.get(instance);
    // A member is not silent while its heartbeat lies in a socket, or while it awaits a response.
    const isUnheard =
      instance.process.hasJustResumed(MEMBER_HEARTBEAT_MS) ||
      (contact !== undefined &&
        member.memberEpoch > 0 &&
        contact.arrivedAtMs < nowMs - TOLERANCE_MS &&
        (contact.unanswered > 0 || nowMs - contact.answeredAtMs < MEMBER_HEARTBEAT_MS / 2));
    if (revocation !== undefined && nowMs - revocation.sinceMs >= REBALANCE_TIMEOUT_MS)
      return 'revocationTimeout';
    if (ambiguousLeaveAtMs !== undefined && nowMs - ambiguousLeaveAtMs <= TOLERANCE_MS)
      return 'lateLeave';
    if (isUnheard) return undefined;
    const { arrivedAtMs = 0, previousAtMs = 0 } = contact ?? {};
    // A heartbeat that has only just arrived may be queued behind the removal.
    const heardAtMs = arrivedAtMs < nowMs - TOLERANCE_MS ? arrivedAtMs : previousAtMs;
    const silenceMs = nowMs - Math.max(heardAtMs, instance.loadedAtMs(member.groupId));
    if (silenceMs >= settings.sessionTimeoutMs) return 'sessionTimeout';
    const timeoutMs = disconnectTimeoutOf(settings);
    // The last heartbeat may have been late, and so have arrived after its connection was closed.
    const sentAfterMs = Math.min(previousAtMs, nowMs - silenceMs) - TOLERANCE_MS;
    return silenceMs >= timeoutMs && member.client.hasClosedSince(sentAfterMs)
      ? 'disconnectTimeout'
      : undefined;
  }

  #isOverdue(
    { member, contacts, outdatedAtMs = 0 }: History,
    instance: SimulatedInstance,
    extendedAtMs = 0,
  ): boolean {
    const { settings, time } = this.#world;
    const heardAtMs = Math.max(
      contacts.get(instance)?.arrivedAtMs ?? 0,
      contacts.get(instance)?.answeredAtMs ?? 0,
      instance.loadedAtMs(member.groupId),
      instance.frozenAtMs,
      outdatedAtMs,
      extendedAtMs,
    );
    const dueMs = Math.max(
      heardAtMs + settings.sessionTimeoutMs,
      instance.stalledAtMs + GRACE_MS_MAX,
    );
    return time.nowMs > dueMs + TOLERANCE_MS;
  }
}

/** Whether the instance knows no open connection of the member, and has not seen it join twice. A load forgets both. */
function mayHaveReconnected({ member, contacts }: History, instance: SimulatedInstance): boolean {
  const contact = contacts.get(instance);
  if (contact === undefined || contact.connectedAtMs < instance.loadedAtMs(member.groupId))
    return true;
  return contact.joins < 2 && member.client.hasClosedSince(contact.connectedAtMs - TOLERANCE_MS);
}
