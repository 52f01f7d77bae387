import type { Clock, GroupWatcher, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { GroupState } from '../../../machines/model/group.ts';
import type { UpstreamPool } from '../../upstream/pool.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import { errorCode } from '../../wire/errors.ts';
import type { JoinOutcome } from './joins.ts';
import { COORDINATOR_ERRORS, PlaceholderJoiner } from './joins.ts';
import type { KeyedLocks } from './keyed-locks.ts';
import type { PlaceholderIdentity } from './requests.ts';
import { sendPlaceholderHeartbeat, removePlaceholder } from './requests.ts';

/** Whether a group upstream is held for us, see {@link JoinOutcome}; `fenced`: another gateway has taken it. */
export type PlaceholderStatus = JoinOutcome['status'] | 'fenced';

export type PlaceholdersDependencies = {
  readonly pool: UpstreamPool;
  readonly locks: KeyedLocks;
  readonly clock: Clock;
  readonly log: Log;
  readonly shardCount: number;
  /** The state of a streams group as of the last commit; undefined: there is none. */
  readonly stateOf: (groupId: string) => GroupState | undefined;
};

type Placeholder = {
  readonly groupId: string;
  identity: PlaceholderIdentity | undefined;
  joining: Promise<PlaceholderStatus> | undefined;
  /** What the last join came to, or that another gateway has the place; undefined before the first. */
  status: PlaceholderStatus | undefined;
  /** Another gateway has the place, as far as is known: a leave would turn it out. */
  isTakenOver: boolean;
  /** Joins that came to nothing, in a row. */
  joinFailures: number;
  /** What the operator was told last of such a join. */
  lastWarnedStatus: PlaceholderStatus | undefined;
  /** How often another gateway has taken the group. */
  takeoverCount: number;
  /** On the monotonic clock: until then it joins for nobody (fenced), or for members alone. */
  retryAtMs: number;
  /** Beats without an answer in a row. */
  missedHeartbeats: number;
  /** On the monotonic clock: until then a member may be on its way in. */
  neededUntilMs: number;
  cancelHeartbeat: () => void;
};

const HEARTBEAT_RETRY_FIRST_MS = 500;
const PENDING_MEMBER_GRACE_MS = 10_000;
const REJOIN_FIRST_MS = 1_000;
/** Between joins that nobody asked for. What upstream refuses seldom changes; that it is away does. */
const REJOIN_MAX_MS: Readonly<Record<'conflict' | 'forbidden' | 'unavailable', number>> = {
  conflict: 60_000,
  forbidden: 60_000,
  unavailable: 5_000,
};
const FENCE_FIRST_MS = 60_000;
const FENCE_MAX_MS = 900_000;

const REBALANCING = errorCode('REBALANCE_IN_PROGRESS');
const FENCED = errorCode('FENCED_INSTANCE_ID');

/**
 * One placeholder member upstream for each streams group with members: it keeps offsets from expiring and strangers
 * out, and its identity on every commit is the fence between gateways.
 *
 * It joins with the first member and leaves when the group is empty; {@link sweep} puts right what was missed, after
 * a restart too. Losing the membership (the session ran out) means joining again, at intervals that double while
 * upstream says no. Losing it to another under the same instance id means that the group is another gateway's: nothing
 * is answered for it here until its members' sessions have ended and a while has passed, which doubles with each time.
 * So whoever comes then begins anew and reads the offsets that the other has committed.
 *
 * Source: wire.md 4.9, 4.10; coordination JOIN-3.
 */
export class Placeholders implements GroupWatcher {
  private readonly deps: PlaceholdersDependencies;
  private readonly joiner: PlaceholderJoiner;
  private readonly byGroup = new Map<string, Placeholder>();
  /** Groups that have no placeholder for sure. Of other empty groups one of an earlier process may still be there. */
  private readonly confirmedAbsent = new Set<string>();
  private isClosed = false;

  constructor(deps: PlaceholdersDependencies) {
    this.deps = deps;
    this.joiner = new PlaceholderJoiner(deps);
  }

  /** The identity that commits carry now; undefined while not joined. */
  identity(groupId: string): PlaceholderIdentity | undefined {
    return this.byGroup.get(groupId)?.identity;
  }

  /** Whether another gateway has the group, so that nothing may be answered for it here. */
  isFenced(groupId: string): boolean {
    const placeholder = this.byGroup.get(groupId);
    if (placeholder?.isTakenOver !== true) return false;
    return this.hasMembers(groupId) || this.isBackingOff(placeholder);
  }

  /** How many placeholders there are, by what became of them; one that joins for the first time counts as nothing yet. */
  counts(): ReadonlyMap<PlaceholderStatus, number> {
    const counts = new Map<PlaceholderStatus, number>();
    for (const { status } of this.byGroup.values()) {
      if (status !== undefined) counts.set(status, (counts.get(status) ?? 0) + 1);
    }
    return counts;
  }

  /** For a member that comes: joins unless that is done or under way. Never rejects. */
  async ensureJoined(groupId: string): Promise<PlaceholderStatus> {
    const placeholder = this.getOrCreate(groupId);
    placeholder.neededUntilMs = this.nowMs() + PENDING_MEMBER_GRACE_MS;
    if (this.isFenced(groupId)) return 'fenced';
    if (placeholder.identity !== undefined) return 'joined';
    placeholder.joining ??= this.withLock(groupId, () => this.join(placeholder)).finally(() => {
      placeholder.joining = undefined;
    });
    return placeholder.joining;
  }

  /** As {@link ensureJoined}, but for no member in particular: after a join that came to nothing it waits a while. */
  joinInBackground(groupId: string): void {
    const placeholder = this.byGroup.get(groupId);
    if (placeholder === undefined || !this.isBackingOff(placeholder)) void this.ensureJoined(groupId);
  }

  /**
   * Runs work on the group upstream while the placeholder is away and no join can come in between; afterwards it joins
   * again if the group has members.
   *
   * @throws what `work` throws, and UpstreamError when the placeholder cannot leave or another gateway has the group.
   */
  async withoutPlaceholder<T>(groupId: string, work: () => Promise<T>): Promise<T> {
    try {
      return await this.withLock(groupId, async () => {
        await this.leave(groupId);
        return work();
      });
    } finally {
      if (this.hasMembers(groupId)) this.joinInBackground(groupId);
    }
  }

  /**
   * Upstream turned the identity away on a commit: with 82 the group is lost, otherwise the placeholder joins again.
   * Says nothing if the identity is no longer the one in use.
   */
  invalidateIdentity(groupId: string, identity: PlaceholderIdentity, code: number): void {
    const placeholder = this.byGroup.get(groupId);
    if (placeholder === undefined || placeholder.identity !== identity) return;
    this.handleLostMembership(placeholder, code);
  }

  groupChanged(groupId: string, state: GroupState): void {
    if (this.isClosed) return;
    if (state === 'Empty' || state === 'Dead') this.leaveInBackground(groupId);
    else if (this.identity(groupId) === undefined) this.joinInBackground(groupId);
  }

  /** Brings placeholders and groups together again. @param groupIds all streams groups. */
  sweep(groupIds: readonly string[]): void {
    if (this.isClosed) return;
    const nowMs = this.nowMs();
    const mayLeave = (groupId: string): boolean =>
      !this.hasMembers(groupId) && nowMs >= (this.byGroup.get(groupId)?.neededUntilMs ?? 0);
    for (const groupId of groupIds) {
      if (this.hasMembers(groupId)) this.joinInBackground(groupId);
      else if (!this.confirmedAbsent.has(groupId) && mayLeave(groupId)) this.leaveInBackground(groupId);
    }
    const live = new Set(groupIds);
    for (const groupId of this.confirmedAbsent) if (!live.has(groupId)) this.confirmedAbsent.delete(groupId);
    for (const placeholder of this.byGroup.values()) {
      const { groupId } = placeholder;
      if (!mayLeave(groupId)) continue;
      if (!placeholder.isTakenOver) this.leaveInBackground(groupId);
      else if (!live.has(groupId) && !this.isBackingOff(placeholder)) this.byGroup.delete(groupId);
    }
  }

  /** Stops the beats. The placeholders stay: whoever comes next takes over. */
  close(): void {
    this.isClosed = true;
    this.joiner.close();
    for (const { cancelHeartbeat } of this.byGroup.values()) cancelHeartbeat();
  }

  private nowMs(): number {
    return this.deps.clock.monotonicMs();
  }

  private isBackingOff({ retryAtMs }: Placeholder): boolean {
    return this.nowMs() < retryAtMs;
  }

  private hasMembers(groupId: string): boolean {
    const state = this.deps.stateOf(groupId);
    return state !== undefined && state !== 'Empty' && state !== 'Dead';
  }

  private getOrCreate(groupId: string): Placeholder {
    const existing = this.byGroup.get(groupId);
    if (existing !== undefined) return existing;
    const created: Placeholder = {
      groupId,
      identity: undefined,
      joining: undefined,
      status: undefined,
      isTakenOver: false,
      joinFailures: 0,
      lastWarnedStatus: undefined,
      takeoverCount: 0,
      retryAtMs: 0,
      missedHeartbeats: 0,
      neededUntilMs: 0,
      cancelHeartbeat: () => undefined,
    };
    this.byGroup.set(groupId, created);
    return created;
  }

  private async withLock<T>(groupId: string, work: () => Promise<T>): Promise<T> {
    return this.deps.locks.run(groupId, ['placeholder'], work);
  }

  private async join(placeholder: Placeholder): Promise<PlaceholderStatus> {
    const { groupId } = placeholder;
    // Whatever it comes to: a join that nobody heard the answer to may have taken the place.
    this.confirmedAbsent.delete(groupId);
    const outcome = await this.joiner.join(groupId);
    if (outcome.status !== 'joined') {
      this.recordJoinFailure(placeholder, outcome);
      return outcome.status;
    }
    placeholder.identity = outcome.identity;
    placeholder.status = 'joined';
    placeholder.isTakenOver = false;
    placeholder.joinFailures = 0;
    placeholder.lastWarnedStatus = undefined;
    placeholder.retryAtMs = 0;
    placeholder.missedHeartbeats = 0;
    this.scheduleHeartbeat(placeholder, this.joiner.heartbeatIntervalMs());
    this.deps.log.info({ groupId, ...outcome.identity }, 'Placeholder has joined upstream');
    return 'joined';
  }

  /** The operator is told once of what stays as it is. */
  private recordJoinFailure(
    placeholder: Placeholder,
    { status, reason }: Exclude<JoinOutcome, { readonly status: 'joined' }>,
  ): void {
    const backOffMs = Math.min(REJOIN_FIRST_MS * 2 ** placeholder.joinFailures, REJOIN_MAX_MS[status]);
    const shouldWarn = placeholder.lastWarnedStatus !== status && status !== 'unavailable';
    placeholder.joinFailures = Math.min(placeholder.joinFailures + 1, 16);
    placeholder.retryAtMs = this.nowMs() + backOffMs;
    placeholder.status = status;
    const { log } = this.deps;
    const fields = { groupId: placeholder.groupId, hold: status, reason, backOffMs };
    if (!shouldWarn) log.debug(fields, 'Placeholder could not join');
    else {
      placeholder.lastWarnedStatus = status;
      log.warn(fields, 'Placeholder was refused upstream');
    }
  }

  private scheduleHeartbeat(placeholder: Placeholder, delayMs: number): void {
    placeholder.cancelHeartbeat();
    if (this.isClosed) return;
    placeholder.cancelHeartbeat = this.deps.clock.after(delayMs, () => void this.heartbeat(placeholder));
  }

  /** Never rejects. */
  private async heartbeat(placeholder: Placeholder): Promise<void> {
    const { groupId, identity } = placeholder;
    if (identity === undefined) return;
    const code = await this.trySendHeartbeat(groupId, identity);
    if (placeholder.identity !== identity) return;
    if (code === 0) {
      placeholder.missedHeartbeats = 0;
      this.scheduleHeartbeat(placeholder, this.joiner.heartbeatIntervalMs());
    } else if (code === undefined || COORDINATOR_ERRORS.includes(code)) {
      this.deps.pool.forgetCoordinator(groupId);
      const backOffMs = HEARTBEAT_RETRY_FIRST_MS * 2 ** Math.min(placeholder.missedHeartbeats, 10);
      placeholder.missedHeartbeats += 1;
      this.scheduleHeartbeat(placeholder, Math.min(backOffMs, this.joiner.heartbeatIntervalMs()));
    } else this.handleLostMembership(placeholder, code);
  }

  /** Undefined: upstream could not be asked. */
  private async trySendHeartbeat(groupId: string, identity: PlaceholderIdentity): Promise<number | undefined> {
    const { pool, log } = this.deps;
    try {
      const connection = await pool.node(await pool.coordinatorId(groupId));
      return await sendPlaceholderHeartbeat(connection, groupId, identity);
    } catch (error) {
      log.debug({ groupId, reason: errorMessage(error) }, 'Placeholder could not beat');
      return undefined;
    }
  }

  private handleLostMembership(placeholder: Placeholder, code: number): void {
    const { groupId } = placeholder;
    const { log } = this.deps;
    placeholder.identity = undefined;
    placeholder.cancelHeartbeat();
    if (code === FENCED) {
      const backOffMs = Math.min(FENCE_FIRST_MS * 2 ** placeholder.takeoverCount, FENCE_MAX_MS);
      placeholder.takeoverCount = Math.min(placeholder.takeoverCount + 1, 16);
      placeholder.status = 'fenced';
      placeholder.isTakenOver = true;
      placeholder.retryAtMs = this.nowMs() + backOffMs;
      log.error(
        { groupId, backOffMs },
        'Another gateway has taken the group over, it is not served here until it is empty',
      );
      return;
    }
    placeholder.status = 'unavailable';
    if (code === REBALANCING) log.debug({ groupId }, 'Placeholder joins again');
    else log.warn({ groupId, code }, 'Placeholder lost its place upstream, joins again');
    if (this.hasMembers(groupId)) this.joinInBackground(groupId);
  }

  private leaveInBackground(groupId: string): void {
    if (this.byGroup.get(groupId)?.isTakenOver === true || this.confirmedAbsent.has(groupId)) return;
    const leaving = this.withLock(groupId, async () => {
      // A member may have come while this waited.
      if (!this.hasMembers(groupId)) await this.leave(groupId);
    });
    leaving.catch((error: unknown) => {
      // The sweep comes by again.
      const reason = errorMessage(error);
      this.deps.log.debug({ groupId, reason }, 'Placeholder could not leave');
    });
  }

  /** @throws UpstreamError */
  private async leave(groupId: string): Promise<void> {
    const { pool } = this.deps;
    const placeholder = this.byGroup.get(groupId);
    // A leave goes by the shard's name: it would turn out whoever has it now.
    if (placeholder?.isTakenOver === true) {
      throw new UpstreamError('refused', `Another gateway coordinates "${groupId}" now`);
    }
    if (placeholder !== undefined) {
      placeholder.identity = undefined;
      placeholder.status = undefined;
      placeholder.cancelHeartbeat();
    }
    const connection = await pool.node(await pool.coordinatorId(groupId));
    const code = await removePlaceholder(connection, groupId, this.joiner.instanceId(groupId));
    if (COORDINATOR_ERRORS.includes(code)) {
      pool.forgetCoordinator(groupId);
      throw new UpstreamError('refused', `Cannot leave "${groupId}" upstream: error ${code}`);
    }
    this.confirmedAbsent.add(groupId);
    if (placeholder?.joining === undefined) this.byGroup.delete(groupId);
  }
}
