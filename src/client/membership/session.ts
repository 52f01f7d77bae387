import { backOffMs } from '../../../machines/lib/back-off.ts';
import type { systemClock } from '../../lib/clock.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { RequestInput, ResponseOf } from '../../wire/apis.ts';
import type { EndpointPartitions, MemberTask, ReplicaTask } from '../client-api.js';
import { ClientError, isRetriable } from '../client-error.ts';
import {
  type Claims,
  fromWireAssignment,
  intersect,
  isSubset,
  toWireAssignment,
} from './claims.ts';
import type { CoordinatorLink, DescribedMember } from './coordinator-link.ts';
import type { MemberTopology } from './member-topology.ts';
import type { OffsetReporter } from './offset-reporter.ts';
import { type TaskCallbacks, TaskReconciler } from './task-reconciler.ts';

export type SessionOptions = TaskCallbacks & {
  readonly clock: typeof systemClock;
  readonly link: CoordinatorLink;
  readonly topology: MemberTopology;
  /** Undefined if the topology is stateless. */
  readonly reporter: OffsetReporter | undefined;
  /** The fields that only a join carries. */
  readonly join: RequestInput<'StreamsGroupHeartbeat'> & { readonly rebalanceTimeoutMs: number };
  /** If undefined, the session timeout is read from the group's configuration. */
  readonly sessionTimeoutMs: number | undefined;
  /** If undefined, the join is retried until the session is closed. */
  readonly joinTimeoutMs: number | undefined;
  onJoined(): void;
  onDescriptionRequired(): void;
  onShutdownRequested(): void;
  onWarning(message: string): void;
};

type Deadline = 'session' | 'revocation' | 'close';

const JOIN_EPOCH = 0;
export const STATIC_LEAVE_EPOCH = -2;
const NO_ENDPOINT_EPOCH = -1;
/** A member waits this many session timeouts for the holder of its instance id to expire. */
const INSTANCE_WAIT_SHARE = 1.25;
/**
 * The member gives up its tasks after this fraction of a session or rebalance timeout, which leaves
 * time for `onLost` to run before the coordinator reassigns them.
 */
const TIMEOUT_SHARE = 0.8;
const HEARTBEATS_PER_TIMEOUT_MIN = 3;
const HEARTBEAT_TIMEOUT_MS = 10_000;
const HEARTBEAT_TIMEOUT_MIN_MS = 2_000;
const BACK_OFF = { firstMs: 100, maxMs: 1_000 };
const STATUS_SHUTDOWN_APPLICATION = 4;
const STATUS_ASSIGNMENT_DELAYED = 5;
const REMOVAL_ERRORS = ['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID', 'GROUP_ID_NOT_FOUND'];
const DEADLINE_REASONS: Readonly<Record<Deadline, string>> = {
  session: 'no heartbeat succeeded in time',
  revocation: 'a revocation was not acknowledged in time',
  close: 'the tasks were not revoked in time',
};

/**
 * One period of group membership, from a join until the tasks have been released or lost.
 *
 * The coordinator starts its timers when it receives a heartbeat. The member's deadlines count from
 * when that heartbeat was sent, so they expire before the coordinator's regardless of latency.
 */
export class Session {
  readonly #options: SessionOptions;
  readonly #tasks: TaskReconciler;
  readonly #deadlines = new Map<Deadline, { readonly atMs: number; cancel(): void }>();
  #state: 'open' | 'closing' | 'ended' = 'open';
  #memberEpoch = JOIN_EPOCH;
  #sessionTimeoutMs: number | undefined;
  #hasJoined = false;
  #assigned: Claims = new Map();
  #endpoints: readonly EndpointPartitions[] = [];
  #endpointEpoch = NO_ENDPOINT_EPOCH;
  /** When the current run of UNRELEASED_INSTANCE_ID responses began. */
  #unreleasedSinceMs: number | undefined;
  #statusDetails: readonly string[] = [];
  /** When the first heartbeat since the last one with a certain assignment was sent. */
  #unconfirmedSinceMs: number | undefined;
  /** Whether the assignment comes from a description that may hide a revocation. */
  #mayMissRevocation = false;
  #failure: { readonly error: unknown } | undefined;
  #callbacksFinished: Promise<void> = Promise.resolve();
  #wake = () => {};

  constructor(options: SessionOptions) {
    this.#options = options;
    this.#sessionTimeoutMs = options.sessionTimeoutMs;
    this.#tasks = new TaskReconciler(options, {
      onChanged: () => this.#wake(),
      onFailure: (error) => this.fail(error),
    });
  }

  get memberEpoch(): number {
    return this.#memberEpoch;
  }

  get tasks(): readonly MemberTask[] {
    return this.#tasks.active;
  }

  get replicas(): readonly ReplicaTask[] {
    return this.#tasks.replicas;
  }

  get endpoints(): readonly EndpointPartitions[] {
    return this.#endpoints;
  }

  /**
   * Sends heartbeats until the session ends, then waits for the callbacks. Resolves to the
   * permanent failure, if any. Rejects if a callback is stuck, in which case the caller must
   * neither rejoin nor leave, because both release the tasks.
   */
  async run(): Promise<{ readonly error: unknown } | undefined> {
    const { clock, join } = this.#options;
    await this.#sendHeartbeats().catch((error: unknown) => this.fail(error));
    this.#end();
    const finished = this.#callbacksFinished.then(() => true);
    if (await withTimeout(clock, join.rebalanceTimeoutMs, finished)) return this.#failure;
    throw new Error(
      `A task callback was still running ${join.rebalanceTimeoutMs} ms after the tasks were lost`,
      { cause: this.#failure?.error },
    );
  }

  /** Revokes all tasks and then ends the session. Heartbeats continue meanwhile. */
  close(): void {
    if (this.#state !== 'open') return;
    const { clock, join } = this.#options;
    this.#state = 'closing';
    this.#tasks.setTarget([]);
    this.#setDeadline('close', clock.monotonicMs(), join.rebalanceTimeoutMs);
    if (this.#tasks.isEmpty) this.#wake();
  }

  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#end();
  }

  async #sendHeartbeats(): Promise<void> {
    const { clock, joinTimeoutMs = Number.POSITIVE_INFINITY } = this.#options;
    const joinDeadlineMs = clock.monotonicMs() + joinTimeoutMs;
    let failures = 0;
    while (this.#state === 'open' || (this.#state === 'closing' && !this.#tasks.isEmpty)) {
      const woken = new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      let delayMs: number;
      try {
        delayMs = await this.#heartbeat();
        failures = 0;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        const isJoining = this.#memberEpoch === JOIN_EPOCH;
        if (!isJoining && REMOVAL_ERRORS.includes(error.error ?? ''))
          return this.#lose(error.message);
        const isOverdue = !this.#hasJoined && clock.monotonicMs() >= joinDeadlineMs;
        const isUnreleased = error.error === 'UNRELEASED_INSTANCE_ID';
        // A coordinator that restarts renews the holder's session, so the wait starts again.
        if (!isUnreleased) this.#unreleasedSinceMs = undefined;
        else if (this.#unreleasedSinceMs === undefined) failures = 0;
        const canRetry = isUnreleased
          ? await this.#awaitInstanceId()
          : isRetriable(error) && !isOverdue;
        if (!canRetry) throw error;
        this.#options.reporter?.reset();
        this.#endpointEpoch = NO_ENDPOINT_EPOCH;
        if (failures === 0) this.#options.onWarning(`${error.message}; retrying`);
        delayMs = backOffMs(BACK_OFF, failures++);
      }
      await withTimeout(clock, delayMs, woken);
    }
  }

  /**
   * Returns whether a join should keep waiting for its instance id. The holder may be a predecessor
   * that has crashed, or this member, whose second join Kafka accepts only after a leave. The
   * coordinator rejects that leave if another member holds the id.
   */
  async #awaitInstanceId(): Promise<boolean> {
    const { clock, link } = this.#options;
    if (this.#unreleasedSinceMs === undefined) {
      this.#unreleasedSinceMs = clock.monotonicMs();
      await link
        .heartbeat({ memberEpoch: STATIC_LEAVE_EPOCH }, HEARTBEAT_TIMEOUT_MS)
        .catch(() => {});
    }
    const waitedMs = clock.monotonicMs() - this.#unreleasedSinceMs;
    return waitedMs < INSTANCE_WAIT_SHARE * (this.#sessionTimeoutMs ?? 0);
  }

  /** Sends one heartbeat, applies its response and returns the delay until the next. */
  async #heartbeat(): Promise<number> {
    const { clock, link, join, topology, reporter } = this.#options;
    this.#sessionTimeoutMs ??= await link.sessionTimeoutMs();
    // A lost response may have requested a revocation, so the rebalance timeout also limits how
    // long the member may go without a response.
    const silenceMaxMs = Math.min(this.#sessionTimeoutMs, join.rebalanceTimeoutMs);
    const isJoining = this.#memberEpoch === JOIN_EPOCH;
    const isRetry = this.#unconfirmedSinceMs !== undefined;
    const sentMs = clock.monotonicMs();
    const firstSentMs = this.#unconfirmedSinceMs ?? sentMs;
    this.#unconfirmedSinceMs = firstSentMs;
    const reported = this.#tasks.claimed;
    const request = {
      ...(isJoining && join),
      memberEpoch: this.#memberEpoch,
      endpointInformationEpoch: this.#endpointEpoch,
      ...toWireAssignment(reported),
      ...reporter?.next(this.#tasks.roles, sentMs),
    };
    // A first attempt leaves time for another before the tasks are lost. A retry waits for longer,
    // in case the coordinator is merely slow.
    const shareMs = Math.max(HEARTBEAT_TIMEOUT_MIN_MS, silenceMaxMs / 4);
    const timeoutMs = Math.min(HEARTBEAT_TIMEOUT_MS, isJoining || isRetry ? Infinity : shareMs);
    const response = await link.heartbeat(request, timeoutMs);
    this.#memberEpoch = response.memberEpoch;
    reporter?.configure(response);
    this.#applyEndpoints(response);
    if (response.topologyDescriptionRequired) this.#options.onDescriptionRequired();
    let assigned = response.activeTasks === null ? this.#assigned : fromWireAssignment(response);
    // Kafka 4.4.0 sends an assignment only once, so it may have been in a response that was lost.
    const mayBeLost = response.activeTasks === null && isRetry && !isJoining;
    if (!mayBeLost) this.#mayMissRevocation = false;
    if (mayBeLost || topology.needsMatches(assigned, response.memberEpoch)) {
      const described = await link.describe(HEARTBEAT_TIMEOUT_MS);
      topology.setMatches(described.topology, response.memberEpoch);
      if (mayBeLost) assigned = this.#recoverAssignment(described);
    }
    if (!this.#mayMissRevocation) this.#unconfirmedSinceMs = undefined;
    if (this.#state === 'ended') return 0;
    if (!this.#hasJoined) this.#options.onJoined();
    this.#hasJoined = true;
    this.#setDeadline('session', sentMs, silenceMaxMs);
    this.#applyAssignment(assigned, reported, firstSentMs);
    this.#applyStatus(response.status);
    const intervalMs = Math.min(
      response.heartbeatIntervalMs,
      silenceMaxMs / HEARTBEATS_PER_TIMEOUT_MIN,
    );
    return Math.max(0, sentMs + intervalMs - clock.monotonicMs());
  }

  /**
   * Takes the assignment from a description, which does not mark the tasks that must be revoked.
   * While the member is behind the target's epoch, every heartbeat is therefore followed by a
   * description, and the deadline of a revocation runs.
   *
   * The first time, the target may just have changed. A member that is still behind after another
   * heartbeat gives up the tasks outside its target, because only a revocation holds its epoch back.
   */
  #recoverAssignment({ assignment, targetAssignment, isBehind }: DescribedMember): Claims {
    const isStillBehind = isBehind && this.#mayMissRevocation;
    this.#mayMissRevocation = isBehind;
    const held = fromWireAssignment(assignment);
    return isStillBehind ? intersect(held, fromWireAssignment(targetAssignment)) : held;
  }

  #applyAssignment(assigned: Claims, reported: Claims, sentMs: number): void {
    const { clock, join, topology } = this.#options;
    const wasAcknowledged = isSubset(reported, this.#assigned);
    if (wasAcknowledged) this.#clearDeadline('revocation');
    const mayRevoke = this.#mayMissRevocation || !isSubset(reported, assigned);
    if (mayRevoke && !this.#deadlines.has('revocation')) {
      this.#setDeadline('revocation', sentMs, join.rebalanceTimeoutMs);
    }
    this.#assigned = assigned;
    // Do not start tasks if a deadline has passed, for example during a long process pause. The
    // coordinator may have reassigned them since it sent this response.
    const isOverdue = [...this.#deadlines.values()].some(({ atMs }) => atMs <= clock.monotonicMs());
    if (this.#state === 'open' && !isOverdue) this.#tasks.setTarget(topology.withTopics(assigned));
  }

  #applyEndpoints(response: ResponseOf<'StreamsGroupHeartbeat'>): void {
    const flatten = (topics: readonly { topic: string; partitions: readonly number[] }[]) =>
      topics.flatMap(({ topic, partitions }) =>
        partitions.map((partition) => ({ topic, partition })),
      );
    this.#endpointEpoch = response.endpointInformationEpoch;
    this.#endpoints =
      response.partitionsByUserEndpoint?.map((entry) => ({
        ...entry.userEndpoint,
        active: flatten(entry.activePartitions),
        standby: flatten(entry.standbyPartitions),
      })) ?? this.#endpoints;
  }

  #applyStatus(statuses: ResponseOf<'StreamsGroupHeartbeat'>['status']): void {
    if (statuses === null) return;
    for (const { statusCode, statusDetail } of statuses) {
      const isNew = !this.#statusDetails.includes(statusDetail);
      if (isNew && statusCode !== STATUS_ASSIGNMENT_DELAYED) this.#options.onWarning(statusDetail);
      if (statusCode === STATUS_SHUTDOWN_APPLICATION) this.#options.onShutdownRequested();
    }
    this.#statusDetails = statuses.map(({ statusDetail }) => statusDetail);
  }

  #setDeadline(name: Deadline, startMs: number, timeoutMs: number): void {
    const { clock } = this.#options;
    this.#clearDeadline(name);
    const atMs = startMs + TIMEOUT_SHARE * timeoutMs;
    const delayMs = Math.max(0, atMs - clock.monotonicMs());
    const cancel = clock.after(delayMs, () => this.#lose(DEADLINE_REASONS[name]));
    this.#deadlines.set(name, { atMs, cancel });
  }

  #clearDeadline(name: Deadline): void {
    this.#deadlines.get(name)?.cancel();
    this.#deadlines.delete(name);
  }

  #lose(reason: string): void {
    if (this.#state === 'ended') return;
    this.#end();
    this.#options.onWarning(`Lost the group membership: ${reason}`);
  }

  #end(): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    for (const name of this.#deadlines.keys()) this.#clearDeadline(name);
    this.#callbacksFinished = this.#tasks.loseAll();
    this.#wake();
  }
}
