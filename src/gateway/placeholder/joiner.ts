import type { Clock, Log } from '../../../actors/ports.ts';
import { shardOf } from '../../../machines/model/ids.ts';
import type { UpstreamPool } from '../../upstream/pool.ts';
import { formatErrorCode, UpstreamError } from '../../upstream/upstream-error.ts';
import { errorCode } from '../../wire/errors.ts';
import type { JoinResult, PlaceholderIdentity } from './requests.ts';
import { joinAsPlaceholder } from './requests.ts';

/**
 * The outcome of a join, after retries. The failure statuses are:
 *
 * - `conflict`: a group of another type uses the id.
 * - `forbidden`: the gateway is not authorized to join.
 * - `unavailable`: the upstream coordinator is unreachable or returned another error.
 */
export type JoinOutcome =
  | { readonly status: 'joined'; readonly identity: PlaceholderIdentity }
  | { readonly status: 'conflict' | 'forbidden' | 'unavailable'; readonly reason: string };

export type PlaceholderJoinerDependencies = {
  readonly pool: UpstreamPool;
  readonly clock: Clock;
  readonly log: Log;
  readonly shardCount: number;
};

/** Tried in order after INVALID_SESSION_TIMEOUT. The first is the broker's default maximum. */
const SESSION_TIMEOUTS_MS = [1_800_000, 300_000, 45_000, 10_000] as const;
const HEARTBEATS_PER_SESSION = 10;
const HEARTBEAT_INTERVAL_MAX_MS = 30_000;
const ATTEMPTS_MAX = 8;
const BACK_OFF_FIRST_MS = 50;
const BACK_OFF_MAX_MS = 2_000;
/**
 * A join blocks for the broker's `group.initial.rebalance.delay.ms` (3 s by default), so joins run
 * concurrently. Each one uses a dedicated connection.
 */
const CONCURRENT_JOINS_MAX = 128;

/** Retriable errors: the upstream coordinator has moved or is not ready. */
export const COORDINATOR_ERRORS: readonly number[] = [
  errorCode('COORDINATOR_LOAD_IN_PROGRESS'),
  errorCode('COORDINATOR_NOT_AVAILABLE'),
  errorCode('NOT_COORDINATOR'),
];
const CONFLICT_ERRORS: readonly number[] = [
  errorCode('INCONSISTENT_GROUP_PROTOCOL'),
  errorCode('GROUP_ID_NOT_FOUND'),
  errorCode('GROUP_MAX_SIZE_REACHED'),
];

/** Joins placeholders to their upstream groups, with bounded concurrency and retries. */
export class PlaceholderJoiner {
  private readonly deps: PlaceholderJoinerDependencies;
  private readonly waiting: (() => void)[] = [];
  private activeJoins = 0;
  private sessionTimeoutIndex = 0;
  private isClosed = false;

  constructor(deps: PlaceholderJoinerDependencies) {
    this.deps = deps;
  }

  /** Joins the group, waiting first if the concurrency limit is reached. Never rejects. */
  async join(groupId: string): Promise<JoinOutcome> {
    await this.acquirePermit();
    try {
      return await this.joinWithRetries(groupId);
    } finally {
      this.activeJoins -= 1;
      this.waiting.shift()?.();
    }
  }

  /** The instance id depends only on the shard, so a new gateway fences the previous one. */
  instanceId(groupId: string): string {
    return `headgate-shard-${shardOf(groupId, this.deps.shardCount)}`;
  }

  heartbeatIntervalMs(): number {
    return Math.min(this.sessionTimeoutMs() / HEARTBEATS_PER_SESSION, HEARTBEAT_INTERVAL_MAX_MS);
  }

  /** Stops further attempts. */
  close(): void {
    this.isClosed = true;
  }

  private async acquirePermit(): Promise<void> {
    while (this.activeJoins >= CONCURRENT_JOINS_MAX) {
      await new Promise<void>((resolve) => {
        this.waiting.push(resolve);
      });
    }
    this.activeJoins += 1;
  }

  private async joinWithRetries(groupId: string): Promise<JoinOutcome> {
    let last: JoinOutcome = { status: 'unavailable', reason: 'The gateway is shutting down' };
    for (let attempt = 0; attempt < ATTEMPTS_MAX && !this.isClosed; attempt++) {
      const { outcome, isFinal } = await this.attempt(groupId);
      if (outcome.status !== 'joined') this.deps.pool.forgetCoordinator(groupId);
      if (isFinal) return outcome;
      last = outcome;
      await this.sleep(Math.min(BACK_OFF_FIRST_MS * 2 ** attempt, BACK_OFF_MAX_MS));
    }
    return last;
  }

  private async attempt(groupId: string): Promise<Attempt> {
    try {
      return this.interpretResult(await this.tryJoin(groupId));
    } catch (error) {
      const isUpstreamError = error instanceof UpstreamError;
      if (!isUpstreamError) {
        this.deps.log.error({ groupId, err: error }, 'Placeholder could not join');
      }
      const outcome = unavailable(isUpstreamError ? error.message : 'Internal error');
      // Retry rejections: a new cluster has no coordinator until it creates `__consumer_offsets`.
      return { outcome, isFinal: !isUpstreamError || error.fault !== 'rejected' };
    }
  }

  /** Decides whether to retry, and selects a shorter session timeout if the broker requires it. */
  private interpretResult(result: JoinResult): Attempt {
    if (result.kind === 'joined') {
      return { outcome: { status: 'joined', identity: result.identity }, isFinal: true };
    }
    if (result.kind === 'taken') {
      const reason = `The group id is in use by a ${result.type} group`;
      return { outcome: { status: 'conflict', reason }, isFinal: true };
    }
    const { step, code } = result;
    const reason = `The upstream broker rejected the ${step} with ${formatErrorCode(code)}`;
    if (
      code === errorCode('INVALID_SESSION_TIMEOUT') &&
      this.sessionTimeoutIndex < SESSION_TIMEOUTS_MS.length - 1
    ) {
      this.sessionTimeoutIndex += 1;
      return { outcome: unavailable(reason), isFinal: false };
    }
    if (COORDINATOR_ERRORS.includes(code) || step === 'sync') {
      return { outcome: unavailable(reason), isFinal: false };
    }
    if (code === errorCode('GROUP_AUTHORIZATION_FAILED')) {
      return { outcome: { status: 'forbidden', reason }, isFinal: true };
    }
    const status = CONFLICT_ERRORS.includes(code) ? 'conflict' : 'unavailable';
    return { outcome: { status, reason }, isFinal: true };
  }

  private async tryJoin(groupId: string): Promise<JoinResult> {
    const { pool } = this.deps;
    const connection = await pool.open(await pool.coordinatorId(groupId));
    try {
      return await joinAsPlaceholder(connection, {
        groupId,
        instanceId: this.instanceId(groupId),
        sessionTimeoutMs: this.sessionTimeoutMs(),
      });
    } finally {
      connection.close();
    }
  }

  private sessionTimeoutMs(): number {
    return SESSION_TIMEOUTS_MS[this.sessionTimeoutIndex] ?? SESSION_TIMEOUTS_MS[0];
  }

  private async sleep(delayMs: number): Promise<void> {
    await new Promise<void>((resolve) => {
      this.deps.clock.after(delayMs, resolve);
    });
  }
}

type Attempt = { readonly outcome: JoinOutcome; readonly isFinal: boolean };

function unavailable(reason: string): JoinOutcome {
  return { status: 'unavailable', reason };
}
