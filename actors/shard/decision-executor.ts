import type { QualityUpdate } from '../../machines/assignment/record-quality.ts';
import { explainTarget } from '../../machines/explain/explain-moves.ts';
import type { PendingExplanation } from '../../machines/model/assignment-analysis.ts';
import { emptyGroupEntry } from '../../machines/model/empty.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import { apply } from '../../machines/state/apply.ts';
import type { Effect, GroupDecision } from '../../machines/state/decision.ts';
import type { ShardEnvironment } from '../environment.ts';
import type { JournalEntry, PendingAnalysis } from '../ports.ts';
import { runCooperatively } from '../runtime/run-cooperatively.ts';
import type { Effects } from './effects.ts';
import type { GroupCommand } from './messages.ts';
import type { ShardLog } from './shard-log.ts';
import { createJournalEntry } from './journal-entry.ts';
import { toClientError } from './log-errors.ts';

/** What a decision is about, as the journal names it. */
export type DecisionOrigin = {
  readonly groupId: string;
  readonly cause: string;
  readonly memberId: string | null;
};

/** Carries decisions out: applies them, hands what they write to the turn, and takes their effects in hand (ORD-1, ORD-2). */
export class DecisionExecutor {
  readonly #env: ShardEnvironment;
  readonly #log: ShardLog;
  readonly #effects: Effects;
  readonly #recordQuality: (groupId: string, update: QualityUpdate) => void;

  constructor(dependencies: {
    env: ShardEnvironment;
    log: ShardLog;
    effects: Effects;
    /** Is told how good a target is that a decision installed, some time after it. */
    recordQuality: (groupId: string, update: QualityUpdate) => void;
  }) {
    this.#recordQuality = dependencies.recordQuality;
    this.#env = dependencies.env;
    this.#log = dependencies.log;
    this.#effects = dependencies.effects;
  }

  /**
   * Applies a decision and takes its effects in hand. What it writes joins the turn.
   *
   * @param analysis of the run of whose target is to be told.
   * @returns the slot as it is now.
   * @throws LogError the log would not take what it writes; nothing is applied.
   */
  execute(
    origin: DecisionOrigin,
    decision: GroupDecision<unknown>,
    analysis?: PendingAnalysis,
  ): GroupEntry | undefined {
    const { groupId, cause, memberId } = origin;
    const {
      records,
      nextEntry: folded,
      transient,
      effects,
      because,
      pendingExplanation,
    } = decision;
    const before = this.#log.get(groupId);
    if (records.length > 0 || before?.transient !== transient) {
      // What the log would never take must not join a turn: it would take the others of the turn with it.
      const batch = records.length > 0 ? this.#log.admit(records) : undefined;
      let entry = folded ?? records.reduce(apply, before ?? emptyGroupEntry(groupId));
      if (entry.transient !== transient) entry = { ...entry, transient };
      this.#log.put(entry);
      this.countShortIntervalMembers(before, entry);
      if (batch !== undefined) this.#log.addBatch(groupId, before, batch);
      if (isRebalance(cause, before, entry)) this.#env.metrics.rebalanced();
    }
    const entry = this.#log.get(groupId);
    if (because.length > 0 || pendingExplanation !== undefined) {
      const nowMs = this.#env.clock.nowMs();
      const summary = { groupId, entry, cause, memberId, because, report: undefined, nowMs };
      this.#log.addJournalEntry(
        pendingExplanation === undefined
          ? createJournalEntry(summary)
          : { groupId, promise: this.#buildTargetEntry(summary, pendingExplanation, analysis) },
      );
    }
    for (const effect of effects) this.#executeEffect(groupId, effect);
    return entry;
  }

  /** Sends an answer when all that was decided in its group so far is committed. */
  respond<T>(
    groupId: string,
    command: Pick<GroupCommand<T>, 'errorResponse' | 'reply'>,
    value: T,
  ): void {
    this.#log.whenCommitted(groupId, {
      send: () => command.reply(value),
      fail: (cause) => command.reply(command.errorResponse(toClientError(cause), null)),
    });
  }

  /** Keeps the count of hurried members of the process right when a group goes from one state to another (RSP-8). */
  countShortIntervalMembers(before: GroupEntry | undefined, after: GroupEntry | undefined): void {
    this.#env.shortIntervalMembers.count +=
      (after?.transient.shortIntervalMembers ?? 0) - (before?.transient.shortIntervalMembers ?? 0);
  }

  /** The journal entry of a target, once its run has been looked back on. */
  async #buildTargetEntry(
    summary: Parameters<typeof createJournalEntry>[0],
    pendingExplanation: PendingExplanation,
    analysis: PendingAnalysis | undefined,
  ): Promise<JournalEntry> {
    const analysisResult = await analysis;
    if (analysisResult !== undefined) {
      const { quality: figures } = analysisResult;
      const { incarnation, group } = pendingExplanation;
      this.#env.metrics.targetInstalled(figures);
      this.#recordQuality(summary.groupId, { incarnation, group, figures });
    }
    const { because, report } = await runCooperatively(
      explainTarget(pendingExplanation, analysisResult),
      this.#env.clock,
    );
    const lines = summary.because.toSpliced(pendingExplanation.lineIndex, 0, ...because);
    return createJournalEntry({ ...summary, because: lines, report });
  }

  #executeEffect(groupId: string, effect: Effect): void {
    const send = () => this.#effects.execute(groupId, effect);
    // A timer and a run go back with their batch; a topic that was asked for stays (C-2).
    if (effect.type === 'createTopics') this.#log.whenCommitted(groupId, { send, fail: () => {} });
    else send();
  }
}

/** Epochs raised by heartbeats count, those of leaves and time-outs do not (GE-9, MT-5). */
function isRebalance(cause: string, before: GroupEntry | undefined, after: GroupEntry): boolean {
  if (cause !== 'heartbeat' && cause !== 'join') return false;
  return (after.group?.groupEpoch ?? 0) > (before?.group?.groupEpoch ?? 0);
}
