import { errorMessage } from '../../machines/lib/error-message.ts';
import { unreachable } from '../../machines/model/errors.ts';
import type { PatternQuery, PatternSearch, SearchOutcome } from '../../machines/model/patterns.ts';
import type { Effect } from '../../machines/state/decision.ts';
import type { ChangelogsPort, PatternsPort, TopicCreatorPort, TransactionsPort } from '../ports.ts';
import type { Timers } from '../runtime/timers.ts';
import type { Jobs, RunCallback } from './jobs.ts';
import {
  initialDelayKey,
  predecessorKey,
  rebalanceKey,
  sessionKey,
  silenceCheckKey,
  suspectCheckKey,
} from './shard-timers.ts';
import type { TimerPurpose } from './timer-purpose.ts';

/** Executes a decision's effects: timers, assignor runs, pattern searches and cluster requests. */
export class Effects {
  readonly #timers: Timers<TimerPurpose>;
  readonly #jobs: Jobs;
  readonly #topicCreator: TopicCreatorPort;
  readonly #changelogs: ChangelogsPort | undefined;
  readonly #transactions: TransactionsPort | undefined;
  readonly #patterns: PatternsPort;
  readonly #onRunFinished: (groupId: string, ...result: Parameters<RunCallback>) => void;
  readonly #onSearchFinished: (groupId: string, outcome: SearchOutcome) => void;

  constructor(dependencies: {
    timers: Timers<TimerPurpose>;
    jobs: Jobs;
    topicCreator: TopicCreatorPort;
    changelogs: ChangelogsPort | undefined;
    transactions: TransactionsPort | undefined;
    patterns: PatternsPort;
    onRunFinished: (groupId: string, ...result: Parameters<RunCallback>) => void;
    onSearchFinished: (groupId: string, outcome: SearchOutcome) => void;
  }) {
    this.#timers = dependencies.timers;
    this.#jobs = dependencies.jobs;
    this.#topicCreator = dependencies.topicCreator;
    this.#changelogs = dependencies.changelogs;
    this.#transactions = dependencies.transactions;
    this.#patterns = dependencies.patterns;
    this.#onRunFinished = dependencies.onRunFinished;
    this.#onSearchFinished = dependencies.onSearchFinished;
  }

  /** Reads the session timers that these effects will cancel, by member id. */
  silencesOfRemoved(groupId: string, effects: readonly Effect[]): Map<string, number> | undefined {
    let silencesMs: Map<string, number> | undefined;
    for (const effect of effects) {
      if (effect.type !== 'cancelMember') continue;
      const silenceMs = this.#timers.elapsedMs(sessionKey(groupId, effect.memberId));
      silencesMs ??= new Map();
      if (silenceMs !== undefined) silencesMs.set(effect.memberId, silenceMs);
    }
    return silencesMs;
  }

  execute(groupId: string, effect: Effect): void {
    const timers = this.#timers;
    switch (effect.type) {
      case 'armSession': {
        const key = sessionKey(groupId, effect.memberId);
        if (!timers.reschedule(key, effect.delayMs)) timers.arm(key, effect.delayMs, key);
        return;
      }
      case 'armRebalance': {
        const { memberId, memberEpoch } = effect;
        const key = rebalanceKey(groupId, memberId);
        timers.arm(key, effect.delayMs, { type: 'rebalance', groupId, memberId, memberEpoch });
        return;
      }
      case 'cancelRebalance':
        timers.cancel(rebalanceKey(groupId, effect.memberId));
        return;
      case 'cancelMember':
        timers.cancel(sessionKey(groupId, effect.memberId));
        timers.cancel(rebalanceKey(groupId, effect.memberId));
        return;
      case 'armPredecessor': {
        const { memberId, silenceMs, minDelayMs = 0 } = effect;
        const delayMs = silenceMs - (timers.elapsedMs(sessionKey(groupId, memberId)) ?? 0);
        const purpose = { type: 'predecessor', groupId, memberId, silenceMs } as const;
        timers.arm(predecessorKey(groupId, memberId), Math.max(minDelayMs, delayMs), purpose);
        return;
      }
      case 'armSuspectCheck':
        timers.arm(suspectCheckKey(groupId), effect.delayMs, { type: 'suspectCheck', groupId });
        return;
      case 'armSilenceCheck':
        timers.arm(silenceCheckKey(groupId), effect.delayMs, { type: 'silenceCheck', groupId });
        return;
      case 'armInitialDelay':
        timers.arm(initialDelayKey(groupId), effect.delayMs, { type: 'initialDelay', groupId });
        return;
      case 'cancelInitialDelay':
        timers.cancel(initialDelayKey(groupId));
        return;
      case 'startRun':
        this.#jobs.start(effect.run, (...result) => this.#onRunFinished(groupId, ...result));
        return;
      case 'prepareRun':
        this.#jobs.prepare(effect.problem);
        return;
      case 'searchTopics':
        this.#search(groupId, effect.query);
        return;
      case 'measureChangelogs':
        this.#changelogs?.measure(groupId, effect.query);
        return;
      case 'abortTransaction':
        this.#transactions?.abort(groupId, effect.memberId, effect.transactionalId);
        return;
      case 'createTopics':
        this.#topicCreator.create(effect.topics, effect.failureTtlMs);
        return;
      default:
        unreachable(effect);
    }
  }

  /**
   * Searches for the topics that match the patterns and reports exactly one outcome. The outcome
   * repeats the query's incarnation and topology epoch, so that a stale result can be dropped.
   */
  #search(groupId: string, { incarnation, topologyEpoch, patterns }: PatternQuery): void {
    const finish = (search: PatternSearch) =>
      this.#onSearchFinished(groupId, { incarnation, topologyEpoch, search });
    this.#patterns.search(patterns, groupId).then(finish, (cause: unknown) => {
      const reason = errorMessage(cause);
      finish({ kind: 'failed', reason });
    });
  }
}
