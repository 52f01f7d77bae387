import type { Clock, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { sleep } from '../../lib/clock.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import type { BrokerRequester, UpstreamClient } from '../../upstream/client.ts';
import { formatErrorCode, UpstreamError } from '../../upstream/upstream-error.ts';
import { ERROR_CODES } from '../../wire/errors.ts';

export type GroupMember = { readonly memberId: string; readonly metadata: Buffer };
export type MemberAssignment = { readonly memberId: string; readonly assignment: Buffer };

/** Supplies the contents of the group's messages and reacts to changes of the membership. */
export interface MembershipListener {
  subscription(memberId: string): Buffer;
  /** Whether the leader needs a new subscription. It is asked after each heartbeat. */
  isOutdated(): boolean;
  /**
   * Computes each member's assignment. Only the group's leader calls it. If it returns undefined,
   * the instance joins as a new member, so that another one becomes the leader.
   */
  assign(members: readonly GroupMember[], generationId: number): MemberAssignment[] | undefined;
  /** Applies an assignment. The instance does not rejoin before this has finished. */
  assigned(
    assignment: MemberAssignment,
    generationId: number,
  ): Promise<'stable' | 'rejoin' | 'remove leader'>;
  /** Reports that the coordinator cannot remove this instance before the given monotonic time. */
  renewed(untilMs: number): void;
  /** Reports that the coordinator has removed this instance, which now joins as a new member. */
  removed(): void;
  /** Reports a rejected join that only an operator can correct. The join is still retried. */
  rejected(error: UpstreamError): void;
}

export type InstanceGroupOptions = {
  readonly upstream: Pick<UpstreamClient, 'withCoordinator'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly groupId: string;
  readonly protocolName: string;
  /** `ha.session.timeout.ms` */
  readonly sessionTimeoutMs: number;
  /** `ha.heartbeat.interval.ms` */
  readonly heartbeatIntervalMs: number;
};

/** One membership, from its first JoinGroup until the instance leaves or is removed. */
type Membership = {
  state: 'joining' | 'stable' | 'ended';
  memberId: string;
  generationId: number | undefined;
  /** When the group was last known to be stable. Any later rebalance started after this time. */
  stableAtMs: number;
};

const PROTOCOL_TYPE = 'headgate';
/** Allows for the broker's response after the rebalance timeout has passed. */
const JOIN_MARGIN_MS = 2_000;

/** Keeps this process in the classic Kafka group through which the instances find each other. */
export class InstanceGroup {
  readonly #options: InstanceGroupOptions;
  readonly #listener: MembershipListener;
  readonly #warnings: Pick<Log, 'warn'>;
  /**
   * A rebalance can wait one session timeout for a dead instance. The rebalance timeout is longer,
   * so that the other instances keep their leases meanwhile.
   */
  readonly #rebalanceTimeoutMs: number;
  #membership: Membership | undefined;

  constructor(options: InstanceGroupOptions, listener: MembershipListener) {
    this.#options = options;
    this.#listener = listener;
    this.#warnings = rateLimitedWarnings(options.log, options.clock);
    this.#rebalanceTimeoutMs = 2 * options.sessionTimeoutMs;
  }

  /** Joins as a new member, and stays in the group until {@link leave} is called. */
  join(): void {
    const membership: Membership = {
      state: 'joining',
      memberId: '',
      generationId: undefined,
      stableAtMs: Number.NEGATIVE_INFINITY,
    };
    this.#membership = membership;
    this.#rejoin(membership);
    void this.#repeatWhile(
      () => membership.state !== 'ended',
      async (coordinator) => {
        await this.#heartbeat(coordinator, membership);
        await this.#pause();
      },
    );
  }

  /** Never rejects. If the request fails, the coordinator waits for the session to expire. */
  async leave(): Promise<void> {
    const { upstream, groupId, log } = this.#options;
    if (this.#membership === undefined) return;
    this.#membership.state = 'ended';
    const { memberId } = this.#membership;
    if (memberId === '') return;
    try {
      await upstream.withCoordinator(groupId, (coordinator) => this.#remove(coordinator, memberId));
    } catch (error) {
      log.warn({ groupId, reason: errorMessage(error) }, 'Cannot leave the instance group');
    }
  }

  async #remove(coordinator: BrokerRequester, memberId: string): Promise<void> {
    const { groupId } = this.#options;
    const members = [{ memberId }];
    const { errorCode } = await coordinator.request('LeaveGroup', { groupId, members });
    if (errorCode !== ERROR_CODES.NONE) throw this.#toError('LeaveGroup', errorCode);
  }

  #rejoin(membership: Membership): void {
    membership.state = 'joining';
    void this.#repeatWhile(
      () => membership.state === 'joining',
      (coordinator) => this.#joinAndSync(coordinator, membership),
    );
  }

  /**
   * Repeats `step` on a connection of its own, and reconnects after a failure. A pending JoinGroup
   * blocks its connection, and heartbeats must continue meanwhile.
   */
  async #repeatWhile(
    condition: () => boolean,
    step: (coordinator: BrokerRequester) => Promise<void>,
  ): Promise<void> {
    const { upstream, groupId, clock, sessionTimeoutMs } = this.#options;
    let succeededAtMs = clock.monotonicMs();
    let isRunning = true;
    // This loop never resumes. If the condition becomes true again, the caller starts a new loop.
    const shouldContinue = () => (isRunning &&= condition());
    const repeat = async (coordinator: BrokerRequester) => {
      while (shouldContinue()) {
        await step(coordinator);
        succeededAtMs = clock.monotonicMs();
      }
    };
    while (shouldContinue()) {
      try {
        await upstream.withCoordinator(groupId, repeat, { dedicated: true });
      } catch (error) {
        if (!shouldContinue()) return;
        this.#reportFailure(error, clock.monotonicMs() - succeededAtMs > sessionTimeoutMs / 2);
        await this.#pause();
      }
    }
  }

  async #joinAndSync(coordinator: BrokerRequester, membership: Membership): Promise<void> {
    const { groupId, protocolName, sessionTimeoutMs, clock } = this.#options;
    const timeout = { timeoutMs: this.#rebalanceTimeoutMs + JOIN_MARGIN_MS };
    const joined = await coordinator.request(
      'JoinGroup',
      {
        groupId,
        sessionTimeoutMs,
        rebalanceTimeoutMs: this.#rebalanceTimeoutMs,
        memberId: membership.memberId,
        protocolType: PROTOCOL_TYPE,
        protocols: [
          { name: protocolName, metadata: this.#listener.subscription(membership.memberId) },
        ],
      },
      timeout,
    );
    const { memberId, generationId, members } = joined;
    if (joined.errorCode === ERROR_CODES.MEMBER_ID_REQUIRED) {
      membership.memberId = memberId;
      return;
    }
    if (!this.#accept(membership, 'JoinGroup', joined.errorCode)) return;
    const isIdNew = membership.memberId !== memberId;
    membership.memberId = memberId;
    // A subscription is valid only for the member id that it was written for.
    if (isIdNew) return;
    membership.generationId = generationId;

    const isLeader = joined.leader === memberId;
    const assignments = isLeader ? this.#listener.assign(members, generationId) : [];
    if (assignments === undefined) {
      await this.#remove(coordinator, memberId);
      if (membership.state !== 'ended') this.#restart(membership);
      return;
    }
    const sentAtMs = clock.monotonicMs();
    const synced = await coordinator.request(
      'SyncGroup',
      { groupId, generationId, memberId, protocolType: PROTOCOL_TYPE, protocolName, assignments },
      timeout,
    );
    if (!this.#accept(membership, 'SyncGroup', synced.errorCode)) return;
    membership.stableAtMs = sentAtMs;
    const { assignment } = synced;
    const next = await this.#listener.assigned({ memberId, assignment }, generationId);
    if (next === 'remove leader' && !isLeader) await this.#remove(coordinator, joined.leader);
    if (next === 'stable' && membership.state === 'joining') membership.state = 'stable';
  }

  async #heartbeat(coordinator: BrokerRequester, membership: Membership): Promise<void> {
    const { groupId, sessionTimeoutMs, clock } = this.#options;
    const { memberId, generationId, state: stateWhenSent } = membership;
    if (generationId === undefined) return;
    const sentAtMs = clock.monotonicMs();
    const { errorCode } = await coordinator.request(
      'Heartbeat',
      { groupId, generationId, memberId },
      { timeoutMs: sessionTimeoutMs / 3 },
    );
    const isCurrent = this.#accept(membership, 'Heartbeat', errorCode);
    if (membership.state === 'ended') return;
    if (stateWhenSent === 'stable') {
      if (isCurrent) membership.stableAtMs = sentAtMs;
      if (!isCurrent || this.#listener.isOutdated()) this.#rejoin(membership);
    }
    if (errorCode === ERROR_CODES.ILLEGAL_GENERATION) return;
    // A heartbeat during a rebalance extends the session, but the coordinator still removes a member
    // that has not rejoined within the rebalance timeout.
    this.#listener.renewed(
      Math.min(sentAtMs + sessionTimeoutMs, membership.stableAtMs + this.#rebalanceTimeoutMs),
    );
  }

  /**
   * Handles a response's error code. Returns false if the generation or the membership is over.
   *
   * @throws UpstreamError for an error that a rejoin does not correct.
   */
  #accept(membership: Membership, api: string, code: number): boolean {
    if (membership.state === 'ended') return false;
    switch (code) {
      case ERROR_CODES.NONE:
        return true;
      case ERROR_CODES.REBALANCE_IN_PROGRESS:
      case ERROR_CODES.ILLEGAL_GENERATION:
        return false;
      case ERROR_CODES.UNKNOWN_MEMBER_ID:
        this.#restart(membership);
        return false;
      default:
        throw this.#toError(api, code);
    }
  }

  #restart(membership: Membership): void {
    membership.state = 'ended';
    this.#listener.removed();
    this.join();
  }

  #toError(api: string, code: number): UpstreamError {
    const { groupId, sessionTimeoutMs } = this.#options;
    const text = `The upstream broker rejected ${api} for group "${groupId}" with ${formatErrorCode(code)}`;
    switch (code) {
      case ERROR_CODES.GROUP_AUTHORIZATION_FAILED:
        return new UpstreamError('forbidden', text);
      case ERROR_CODES.INVALID_SESSION_TIMEOUT:
        return new UpstreamError(
          'unsupported',
          `${text}. Set ha.session.timeout.ms (${sessionTimeoutMs}) between the broker's group.min.session.timeout.ms and group.max.session.timeout.ms.`,
        );
      case ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL:
        return new UpstreamError(
          'unsupported',
          `${text}. Its members are not compatible Headgate instances with the same offsets.topic.num.partitions. Correct that setting, or choose another ha.name.`,
        );
      default:
        return new UpstreamError('rejected', text);
    }
  }

  /** Brief failures are not logged, because they are normal while the coordinator moves. */
  #reportFailure(error: unknown, isPersistent: boolean): void {
    const { groupId } = this.#options;
    const fault = error instanceof UpstreamError ? error.fault : undefined;
    const advice = fault === 'forbidden' ? `. Grant Headgate READ on group "${groupId}".` : '';
    const reason = errorMessage(error) + advice;
    if (fault === 'forbidden' || fault === 'unsupported') {
      this.#listener.rejected(new UpstreamError(fault, reason, { cause: error }));
    }
    if (isPersistent)
      this.#warnings.warn({ groupId, reason }, 'Requests to the instance group are failing');
  }

  #pause(): Promise<void> {
    const { clock, heartbeatIntervalMs } = this.#options;
    return sleep(clock, heartbeatIntervalMs);
  }
}
