import type { Clock, GroupWatcher, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { GroupState } from '../../../machines/model/group.ts';
import type { UpstreamPool } from '../../upstream/pool.ts';
import { formatErrorCode, UpstreamError } from '../../upstream/upstream-error.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { JoinOutcome } from './joiner.ts';
import { COORDINATOR_ERRORS, PlaceholderJoiner } from './joiner.ts';
import type { KeyedLocks } from './keyed-locks.ts';
import type { PlaceholderIdentity } from './requests.ts';
import { removePlaceholder, sendPlaceholderHeartbeat } from './requests.ts';

/** A {@link JoinOutcome} status, or `fenced` if another gateway has taken over the group. */
export type PlaceholderStatus = JoinOutcome['status'] | 'fenced';

export type PlaceholdersDependencies = {
  readonly pool: UpstreamPool;
  readonly locks: KeyedLocks;
  readonly clock: Clock;
  readonly log: Log;
  readonly shardCount: number;
  /** Returns a streams group's committed state, or undefined if the group does not exist. */
  readonly stateOf: (groupId: string) => GroupState | undefined;
};

type Placeholder = {
  readonly groupId: string;
  identity: PlaceholderIdentity | undefined;
  joining: Promise<PlaceholderStatus> | undefined;
  /** Undefined until the first join completes, and after leaving. */
  status: PlaceholderStatus | undefined;
  /** Set when the placeholder is fenced, and cleared only by a successful join. */
  isTakenOver: boolean;
  /** Consecutive failed joins. */
  joinFailures: number;
  /** Suppresses repeated warnings about the same join failure. */
  lastWarnedStatus: PlaceholderStatus | undefined;
  /** How many times another gateway has taken over the group. */
  takeoverCount: number;
  /**
   * The end of the back-off, in monotonic time. It delays background joins, and after a takeover
   * also the joins triggered by new members.
   */
  retryAtMs: number;
  /** Consecutive heartbeats that failed with a connection or coordinator error. */
  missedHeartbeats: number;
  /** Until this monotonic time a member may be joining, so sweeps keep the placeholder. */
  neededUntilMs: number;
  cancelHeartbeat: () => void;
};

const HEARTBEAT_RETRY_FIRST_MS = 500;
const PENDING_MEMBER_GRACE_MS = 10_000;
const REJOIN_FIRST_MS = 1_000;
/** Back-off limits for background joins. Outages tend to end sooner than rejections. */
const REJOIN_MAX_MS: Readonly<Record<'conflict' | 'forbidden' | 'unavailable', number>> = {
  conflict: 60_000,
  forbidden: 60_000,
  unavailable: 5_000,
};
const FENCE_FIRST_MS = 60_000;
const FENCE_MAX_MS = 900_000;

const REBALANCING = ERROR_CODES.REBALANCE_IN_PROGRESS;
const FENCED = ERROR_CODES.FENCED_INSTANCE_ID;

/**
 * Keeps one static classic member, the placeholder, in the upstream group of each non-empty streams
 * group. It prevents offset expiry and keeps other consumers out. Commits carry its identity, so
 * the broker rejects commits from a gateway that has been replaced.
 *
 * A placeholder joins before the first member and leaves when the group becomes empty. If its
 * session expires, it rejoins with exponential back-off.
 *
 * FENCED_INSTANCE_ID means that another gateway has taken over. This gateway then stops serving the
 * group until all member sessions have expired and a back-off has elapsed. Later members therefore
 * start from the offsets that the other gateway committed.
 */
export class Placeholders implements GroupWatcher {
  private readonly deps: PlaceholdersDependencies;
  private readonly joiner: PlaceholderJoiner;
  private readonly byGroup = new Map<string, Placeholder>();
  /** Groups known to have no placeholder. Others may have one left by an earlier process. */
  private readonly confirmedAbsent = new Set<string>();
  private isClosed = false;

  constructor(deps: PlaceholdersDependencies) {
    this.deps = deps;
    this.joiner = new PlaceholderJoiner(deps);
  }

  /** Returns the identity to send with commits, or undefined while not joined. */
  identity(groupId: string): PlaceholderIdentity | undefined {
    return this.byGroup.get(groupId)?.identity;
  }

  /** Whether requests for the group must be rejected because another gateway has taken over. */
  isFenced(groupId: string): boolean {
    const placeholder = this.byGroup.get(groupId);
    if (placeholder?.isTakenOver !== true) return false;
    return this.hasMembers(groupId) || this.isBackingOff(placeholder);
  }

  /** Counts placeholders by status, omitting those that have none yet. */
  counts(): ReadonlyMap<PlaceholderStatus, number> {
    const counts = new Map<PlaceholderStatus, number>();
    for (const { status } of this.byGroup.values()) {
      if (status !== undefined) counts.set(status, (counts.get(status) ?? 0) + 1);
    }
    return counts;
  }

  /** Joins for an arriving member. Concurrent calls share one join. Never rejects. */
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

  /** Starts {@link ensureJoined} unless the placeholder is backing off. */
  joinInBackground(groupId: string): void {
    const placeholder = this.byGroup.get(groupId);
    if (placeholder === undefined || !this.isBackingOff(placeholder)) {
      void this.ensureJoined(groupId);
    }
  }

  /**
   * Removes the placeholder, runs `work` while joins are locked out, then rejoins if the group has
   * members.
   *
   * @throws UpstreamError if the placeholder cannot leave or another gateway has taken over.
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

  /** Reports that the broker rejected `identity` in a commit. Outdated identities are ignored. */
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

  /**
   * Retries joins and leaves that failed or were missed, for example across a restart.
   *
   * @param groupIds All streams groups.
   */
  sweep(groupIds: readonly string[]): void {
    if (this.isClosed) return;
    const nowMs = this.nowMs();
    const mayLeave = (groupId: string): boolean =>
      !this.hasMembers(groupId) && nowMs >= (this.byGroup.get(groupId)?.neededUntilMs ?? 0);
    for (const groupId of groupIds) {
      if (this.hasMembers(groupId)) this.joinInBackground(groupId);
      else if (!this.confirmedAbsent.has(groupId) && mayLeave(groupId)) {
        this.leaveInBackground(groupId);
      }
    }
    const live = new Set(groupIds);
    for (const groupId of this.confirmedAbsent) {
      if (!live.has(groupId)) this.confirmedAbsent.delete(groupId);
    }
    for (const placeholder of this.byGroup.values()) {
      const { groupId } = placeholder;
      if (!mayLeave(groupId)) continue;
      if (!placeholder.isTakenOver) this.leaveInBackground(groupId);
      else if (!live.has(groupId) && !this.isBackingOff(placeholder)) this.byGroup.delete(groupId);
    }
  }

  /** Stops heartbeats without leaving, so that the next process can take over the placeholders. */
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
    // Even a failed join may have added the member, if only the response was lost.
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

  /** Starts the back-off. Warns once about a conflict or an authorization failure. */
  private recordJoinFailure(
    placeholder: Placeholder,
    { status, reason }: Exclude<JoinOutcome, { readonly status: 'joined' }>,
  ): void {
    const backOffMs = Math.min(
      REJOIN_FIRST_MS * 2 ** placeholder.joinFailures,
      REJOIN_MAX_MS[status],
    );
    const shouldWarn = placeholder.lastWarnedStatus !== status && status !== 'unavailable';
    placeholder.joinFailures = Math.min(placeholder.joinFailures + 1, 16);
    placeholder.retryAtMs = this.nowMs() + backOffMs;
    placeholder.status = status;
    const { log } = this.deps;
    // The status is logged as `hold`, which is a public field name.
    const fields = { groupId: placeholder.groupId, hold: status, reason, backOffMs };
    if (!shouldWarn) log.debug(fields, 'Placeholder could not join');
    else {
      placeholder.lastWarnedStatus = status;
      log.warn(fields, 'The upstream cluster rejected the placeholder');
    }
  }

  private scheduleHeartbeat(placeholder: Placeholder, delayMs: number): void {
    placeholder.cancelHeartbeat();
    if (this.isClosed) return;
    placeholder.cancelHeartbeat = this.deps.clock.after(
      delayMs,
      () => void this.heartbeat(placeholder),
    );
  }

  /** Never rejects. */
  private async heartbeat(placeholder: Placeholder): Promise<void> {
    const { groupId, identity } = placeholder;
    if (identity === undefined) return;
    const code = await this.trySendHeartbeat(groupId, identity);
    if (placeholder.identity !== identity) return;
    if (code === ERROR_CODES.NONE) {
      placeholder.missedHeartbeats = 0;
      this.scheduleHeartbeat(placeholder, this.joiner.heartbeatIntervalMs());
    } else if (code === undefined || COORDINATOR_ERRORS.includes(code)) {
      this.deps.pool.forgetCoordinator(groupId);
      const backOffMs = HEARTBEAT_RETRY_FIRST_MS * 2 ** Math.min(placeholder.missedHeartbeats, 10);
      placeholder.missedHeartbeats += 1;
      this.scheduleHeartbeat(placeholder, Math.min(backOffMs, this.joiner.heartbeatIntervalMs()));
    } else this.handleLostMembership(placeholder, code);
  }

  /** Returns the heartbeat's error code, or undefined if there was no response. */
  private async trySendHeartbeat(
    groupId: string,
    identity: PlaceholderIdentity,
  ): Promise<number | undefined> {
    const { pool, log } = this.deps;
    try {
      const connection = await pool.node(await pool.coordinatorId(groupId));
      return await sendPlaceholderHeartbeat(connection, groupId, identity);
    } catch (error) {
      log.debug({ groupId, reason: errorMessage(error) }, 'Placeholder heartbeat failed');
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
        'Another gateway has taken over the group; this gateway will not serve it until it is empty',
      );
      return;
    }
    placeholder.status = 'unavailable';
    if (code === REBALANCING) log.debug({ groupId }, 'Placeholder is rejoining after a rebalance');
    else log.warn({ groupId, code }, 'Placeholder lost its upstream membership and is rejoining');
    if (this.hasMembers(groupId)) this.joinInBackground(groupId);
  }

  private leaveInBackground(groupId: string): void {
    if (this.byGroup.get(groupId)?.isTakenOver === true || this.confirmedAbsent.has(groupId)) {
      return;
    }
    const leaving = this.withLock(groupId, async () => {
      // A member may have joined while this call waited for the lock.
      if (!this.hasMembers(groupId)) await this.leave(groupId);
    });
    leaving.catch((error: unknown) => {
      // The next sweep retries.
      const reason = errorMessage(error);
      this.deps.log.debug({ groupId, reason }, 'Placeholder could not leave');
    });
  }

  /** The caller must hold the group's lock. */
  private async leave(groupId: string): Promise<void> {
    const { pool } = this.deps;
    const placeholder = this.byGroup.get(groupId);
    // Both gateways use the same instance id, so leaving would remove the other's placeholder.
    if (placeholder?.isTakenOver === true) {
      throw new UpstreamError('rejected', `Another gateway has taken over group "${groupId}"`);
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
      throw new UpstreamError(
        'rejected',
        `Cannot leave upstream group "${groupId}": ${formatErrorCode(code)}`,
      );
    }
    this.confirmedAbsent.add(groupId);
    if (placeholder?.joining === undefined) this.byGroup.delete(groupId);
  }
}
