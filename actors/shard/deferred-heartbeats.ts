import { decideDeferralExpired, decideRunFinished } from '../../machines/heartbeat/target.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import { ApiError } from '../../machines/model/errors.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { HeartbeatResponse } from '../../machines/state/commands.ts';
import { heartbeatErrorResponse } from '../../machines/state/commands.ts';
import type { DeferredHeartbeat, RunOutcome } from '../../machines/state/decision.ts';
import { contextOf, type ShardEnvironment } from '../environment.ts';
import type { PendingAnalysis } from '../ports.ts';
import type { Timers } from '../runtime/timers.ts';
import type { DecisionExecutor } from './decision-executor.ts';
import { errorOfLostWrite } from './log-errors.ts';
import { type ParkedHeartbeat, ParkedReplies } from './parked-replies.ts';
import type { ShardLog } from './shard-log.ts';
import { waitKey } from './shard-timers.ts';
import type { TimerPurpose } from './timer-purpose.ts';

type Reply = (answer: HeartbeatResponse) => void;

/**
 * The heartbeats of a shard whose answers wait for the run of the assignor that they started. Each is answered once:
 * when the run is over, when it waited long enough, when its member is gone, or when what it decided was lost (OFF-8).
 */
export class HeldAnswers {
  readonly #env: ShardEnvironment;
  readonly #log: ShardLog;
  readonly #timers: Timers<TimerPurpose>;
  readonly #carrier: DecisionExecutor;
  readonly #parked = new ParkedReplies();

  constructor(parts: {
    env: ShardEnvironment;
    log: ShardLog;
    timers: Timers<TimerPurpose>;
    carrier: DecisionExecutor;
  }) {
    this.#env = parts.env;
    this.#log = parts.log;
    this.#timers = parts.timers;
    this.#carrier = parts.carrier;
  }

  hold(groupId: string, held: DeferredHeartbeat, reply: Reply): void {
    // Whoever waits for an earlier run waits in vain: that run was given up, or this one would not have started.
    const earlier = this.#parked.get(groupId);
    if (earlier !== undefined && earlier.held.run !== held.run) {
      this.#parked.takeAny(groupId);
      this.#answerWithout(earlier);
    }
    this.#parked.park(groupId, held, reply);
    const purpose = { type: 'answerWait', groupId, run: held.run } as const;
    this.#timers.arm(waitKey(groupId), this.#env.coordinator.assignorResponseWaitMs, purpose);
  }

  /** A run ended: its target is installed, and whoever waits for it is answered in the same batch. */
  runOver(groupId: string, outcome: RunOutcome, analysis: PendingAnalysis | undefined): void {
    const entry = this.#log.get(groupId);
    // Runs are numbered anew in each life of a group (OFF-2).
    const isOfThisLife = outcome.incarnation === entry?.transient.incarnation;
    const parked = isOfThisLife ? this.#parked.take(groupId, outcome.run) : undefined;
    if (parked !== undefined) this.#timers.cancel(waitKey(groupId));
    if (entry === undefined) {
      if (parked !== undefined) this.#answerWithout(parked);
      return;
    }
    try {
      this.#conclude(entry, outcome, parked, analysis);
    } catch (cause) {
      const { incarnation, run } = outcome;
      this.#env.log.error({ err: cause, groupId, run }, 'Target could not be installed');
      this.#giveUp(
        entry,
        { kind: 'failed', incarnation, run, reason: errorMessage(cause) },
        parked,
      );
    }
  }

  #conclude(
    entry: GroupEntry,
    outcome: RunOutcome,
    parked: ParkedHeartbeat | undefined,
    analysis?: PendingAnalysis,
  ): void {
    const { groupId } = entry;
    const decision = decideRunFinished(entry, outcome, parked?.held, contextOf(groupId, this.#env));
    const memberId = parked?.held.request.memberId ?? null;
    this.#carrier.execute({ groupId, cause: 'target ready', memberId }, decision, analysis);
    const { reply } = decision;
    if (parked === undefined) return;
    if (reply.kind === 'answer' && reply.value !== undefined) this.#answer(parked, reply.value);
    else this.#answerWithout(parked);
  }

  /** Nobody waits for a target that could not be installed: it is as if its run had failed, and there will be another (OFF-6). */
  #giveUp(
    entry: GroupEntry,
    failed: Extract<RunOutcome, { kind: 'failed' }>,
    parked: ParkedHeartbeat | undefined,
  ): void {
    try {
      this.#conclude(entry, failed, parked);
    } catch (cause) {
      this.#env.log.error({ err: cause, groupId: entry.groupId }, 'Decision failed');
      if (parked !== undefined) {
        this.#answer(parked, heartbeatErrorResponse('COORDINATOR_NOT_AVAILABLE', null));
      }
    }
  }

  /** The wait for this run was long enough. */
  waitOver(groupId: string, run: number): void {
    const parked = this.#parked.take(groupId, run);
    if (parked !== undefined) this.#answerWithout(parked);
  }

  /** A member that left or was fenced while its answer waited gets the answer it would get now. */
  endWaitOfTheGone(groupId: string, entry: GroupEntry | undefined): void {
    const parked = this.#parked.get(groupId);
    if (parked === undefined) return;
    const member = entry?.group?.members.get(parked.held.request.memberId);
    if (member !== undefined && !hasTemporarilyLeft(member)) return;
    this.#parked.takeAny(groupId);
    this.#timers.cancel(waitKey(groupId));
    this.#answerWithout(parked);
  }

  /** What the held heartbeat of this group decided was not written: its sender is told to try again. */
  lose(groupId: string, cause: unknown): void {
    const answer = heartbeatErrorResponse(errorOfLostWrite(cause), null);
    for (const reply of this.#parked.takeAny(groupId)?.replies ?? []) reply(answer);
  }

  /** The shard ends. */
  close(): void {
    for (const { replies } of this.#parked.takeAll()) {
      for (const reply of replies) reply(heartbeatErrorResponse('NOT_COORDINATOR', null));
    }
  }

  /** Answers a parked heartbeat with what its member has, run or no run. */
  #answerWithout(parked: ParkedHeartbeat): void {
    const { groupId, held } = parked;
    try {
      const decision = decideDeferralExpired(
        this.#log.get(groupId),
        held,
        contextOf(groupId, this.#env),
      );
      const { memberId } = held.request;
      this.#carrier.execute({ groupId, cause: 'heartbeat', memberId }, decision);
      if (decision.reply.kind === 'answer') this.#answer(parked, decision.reply.value);
    } catch (cause) {
      if (cause instanceof ApiError) {
        this.#answer(parked, heartbeatErrorResponse(cause.error, cause.text));
        return;
      }
      this.#env.log.error({ err: cause, groupId }, 'Decision failed');
      this.#answer(parked, heartbeatErrorResponse('COORDINATOR_NOT_AVAILABLE', null));
    }
  }

  #answer({ groupId, replies }: ParkedHeartbeat, answer: HeartbeatResponse): void {
    for (const reply of replies) {
      this.#carrier.answer(groupId, { reply, refuse: heartbeatErrorResponse }, answer);
    }
  }
}
