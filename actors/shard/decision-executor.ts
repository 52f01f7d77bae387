import type { QualityUpdate } from '../../machines/assignment/record-quality.ts';
import { explainTarget } from '../../machines/explain/explain-moves.ts';
import { NO_HOLDS } from '../../machines/handover/holds.ts';
import type { PendingExplanation } from '../../machines/model/assignment-analysis.ts';
import { copyEntry } from '../../machines/model/copy.ts';
import { emptyGroupEntry } from '../../machines/model/empty.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import { NOTE } from '../../machines/model/line-facts.ts';
import { apply } from '../../machines/state/apply.ts';
import type { Effect, GroupDecision } from '../../machines/state/decision.ts';
import type { ShardEnvironment } from '../environment.ts';
import type { DecisionCause, JournalDraft, PendingAnalysis } from '../ports.ts';
import { runCooperatively } from '../runtime/run-cooperatively.ts';
import type { Effects } from './effects.ts';
import { createJournalEntry } from './journal-entry.ts';
import { toClientError } from './log-errors.ts';
import type { GroupCommand } from './messages.ts';
import type { ShardLog } from './shard-log.ts';

/** The group, event and member that a decision is recorded under in the journal. */
export type DecisionOrigin = {
  readonly groupId: string;
  readonly cause: DecisionCause;
  readonly memberId: string | null;
};

/** Applies decisions to groups, adds their records to the current write and runs their effects. */
export class DecisionExecutor {
  readonly #env: ShardEnvironment;
  readonly #log: ShardLog;
  readonly #effects: Effects;
  readonly #recordQuality: (groupId: string, update: QualityUpdate) => void;

  constructor(dependencies: {
    env: ShardEnvironment;
    log: ShardLog;
    effects: Effects;
    /** Receives the quality metrics of an installed target when its analysis finishes. */
    recordQuality: (groupId: string, update: QualityUpdate) => void;
  }) {
    this.#recordQuality = dependencies.recordQuality;
    this.#env = dependencies.env;
    this.#log = dependencies.log;
    this.#effects = dependencies.effects;
  }

  /**
   * Executes a decision and returns the updated group entry.
   *
   * @param analysis the analysis of the target that the decision installs, for the journal.
   * @throws LogError if the log rejects the records. Nothing is applied in that case.
   */
  execute(
    origin: DecisionOrigin,
    decision: GroupDecision<unknown>,
    analysis?: PendingAnalysis,
  ): GroupEntry | undefined {
    const { groupId, cause, memberId } = origin;
    const { records, nextEntry, transient, effects, because, pendingExplanation } = decision;
    const before = this.#log.get(groupId);
    if (records.length > 0 || before?.transient !== transient) {
      // Validate the batch before applying it. Batches are appended together, so one that cannot be
      // written would fail the others.
      const batch = records.length > 0 ? this.#log.admit(records) : undefined;
      let entry = nextEntry ?? records.reduce(apply, before ?? emptyGroupEntry(groupId));
      if (entry.transient !== transient) entry = copyEntry(entry, { transient });
      this.#log.put(entry);
      this.updateTotals(before, entry);
      if (batch !== undefined) this.#log.addBatch(groupId, before, batch);
      if (isRebalance(cause, before, entry)) this.#env.metrics.rebalanced();
      if (memberId !== null) this.#publishReport(memberId, before, entry);
    }
    const entry = this.#log.get(groupId);
    const isExplained = because.length > 0 || pendingExplanation !== undefined;
    if (isExplained || (cause === 'heartbeat' && mayChangeWaits(memberId, before, entry))) {
      const nowMs = this.#env.clock.nowMs();
      const { lines = because.map(() => NOTE), epochReasons } = decision.facts ?? {};
      const change = {
        before: before?.group,
        after: entry?.group,
        epochReasons,
        transientBefore: before?.transient,
        transientAfter: entry?.transient,
        silencesMs: this.#effects.silencesOfRemoved(groupId, effects),
      };
      const summary = {
        groupId,
        change,
        cause: isExplained ? cause : 'waits changed',
        memberId: isExplained ? memberId : null,
        because,
        lines,
        report: undefined,
        nowMs,
      } as const;
      this.#log.addJournalEntry(
        pendingExplanation === undefined
          ? createJournalEntry(summary)
          : { groupId, promise: this.#buildTargetEntry(summary, pendingExplanation, analysis) },
      );
    }
    // Timers retain the group id, so give them the entry's string rather than each request's copy.
    for (const effect of effects) this.#executeEffect(entry?.groupId ?? groupId, effect);
    return entry;
  }

  /** Sends a response once all of the group's pending writes are committed. */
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

  /**
   * Updates the process-wide totals when a group entry is replaced: the memory in use, and the
   * members on the short heartbeat interval (`handover.heartbeat.interval.ms`).
   */
  updateTotals(before: GroupEntry | undefined, after: GroupEntry | undefined): void {
    this.#env.groupLimits?.memory.groupChanged(before, after);
    this.#env.shortIntervalMembers.count +=
      (after?.transient.shortIntervalMembers ?? 0) - (before?.transient.shortIntervalMembers ?? 0);
  }

  /** Passes on a report that can show a restoration. A member whose tasks all run has no end offsets. */
  #publishReport(memberId: string, before: GroupEntry | undefined, after: GroupEntry): void {
    const state = after.transient.members.get(memberId);
    if (state === undefined || state.taskEndOffsets.length === 0) return;
    const previous = before?.transient.members.get(memberId);
    const isUnchanged =
      previous?.taskOffsets === state.taskOffsets &&
      previous.taskEndOffsets === state.taskEndOffsets;
    const member = isUnchanged ? undefined : after.group?.members.get(memberId);
    if (member !== undefined) this.#env.journal.reported?.(after.groupId, member, state);
  }

  /** Waits for a target's analysis, reports its quality metrics and builds its journal entry. */
  async #buildTargetEntry(
    summary: Parameters<typeof createJournalEntry>[0],
    pendingExplanation: PendingExplanation,
    analysis: PendingAnalysis | undefined,
  ): Promise<JournalDraft> {
    const analysisResult = await analysis;
    if (analysisResult !== undefined) {
      const { quality } = analysisResult;
      const { incarnation, group } = pendingExplanation;
      this.#env.metrics.targetInstalled(quality);
      this.#recordQuality(summary.groupId, { incarnation, group, quality });
    }
    const { because, lines, report } = await runCooperatively(
      explainTarget(pendingExplanation, analysisResult),
      this.#env.clock,
    );
    const { lineIndex } = pendingExplanation;
    return createJournalEntry({
      ...summary,
      because: summary.because.toSpliced(lineIndex, 0, ...because),
      lines: summary.lines.toSpliced(lineIndex, 0, ...lines),
      report,
    });
  }

  #executeEffect(groupId: string, effect: Effect): void {
    const send = () => this.#effects.execute(groupId, effect);
    // Timers and runs can be rolled back. Changes to the cluster cannot, so they wait for the commit.
    if (effect.type === 'createTopics' || effect.type === 'abortTransaction')
      this.#log.whenCommitted(groupId, { send, fail: () => {} });
    else send();
  }
}

/** Whether a heartbeat has met other holds than the previous one, or has moved its member to the new epoch. */
function mayChangeWaits(
  memberId: string | null,
  before: GroupEntry | undefined,
  after: GroupEntry | undefined,
): boolean {
  if (memberId === null || before === after || after?.group?.state === 'Stable') return false;
  const holdsIn = (entry: GroupEntry | undefined) =>
    entry?.transient.members.get(memberId)?.heard?.holds ?? NO_HOLDS;
  return before?.group !== after?.group || holdsIn(before) !== holdsIn(after);
}

/** The rebalance metric counts epoch bumps from heartbeats and joins, not leaves or timeouts. */
function isRebalance(
  cause: DecisionCause,
  before: GroupEntry | undefined,
  after: GroupEntry,
): boolean {
  if (cause !== 'heartbeat' && cause !== 'join') return false;
  return (after.group?.groupEpoch ?? 0) > (before?.group?.groupEpoch ?? 0);
}
