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
import { journalEntry } from './journal-entry.ts';
import { errorOfLostWrite } from './log-errors.ts';
import type { GroupCommand } from './messages.ts';
import type { ShardLog } from './shard-log.ts';

/** What a decision is about, as the journal names it. */
export type About = {
  readonly groupId: string;
  readonly cause: string;
  readonly memberId: string | null;
};

/** Carries decisions out: applies them, hands what they write to the turn, and takes their effects in hand (ORD-1, ORD-2). */
export class DecisionExecutor {
  readonly #env: ShardEnvironment;
  readonly #log: ShardLog;
  readonly #effects: Effects;
  readonly #recordQuality: (groupId: string, found: QualityUpdate) => void;

  constructor(parts: {
    env: ShardEnvironment;
    log: ShardLog;
    effects: Effects;
    /** Is told how good a target is that a decision installed, some time after it. */
    recordQuality: (groupId: string, found: QualityUpdate) => void;
  }) {
    this.#recordQuality = parts.recordQuality;
    this.#env = parts.env;
    this.#log = parts.log;
    this.#effects = parts.effects;
  }

  /**
   * Applies a decision and takes its effects in hand. What it writes joins the turn.
   *
   * @param analysis of the run of whose target is to be told.
   * @returns the slot as it is now.
   * @throws LogError the log would not take what it writes; nothing is applied.
   */
  execute(
    about: About,
    decision: GroupDecision<unknown>,
    analysis?: PendingAnalysis,
  ): GroupEntry | undefined {
    const { groupId, cause, memberId } = about;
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
      if (batch !== undefined) this.#log.write(groupId, before, batch);
      if (isRebalance(cause, before, entry)) this.#env.metrics.rebalanced();
    }
    const entry = this.#log.get(groupId);
    if (because.length > 0 || pendingExplanation !== undefined) {
      const nowMs = this.#env.clock.nowMs();
      const what = { groupId, slot: entry, cause, memberId, because, report: undefined, nowMs };
      this.#log.remember(
        pendingExplanation === undefined
          ? journalEntry(what)
          : { groupId, made: this.#tellOf(what, pendingExplanation, analysis) },
      );
    }
    for (const effect of effects) this.#takeInHand(groupId, effect);
    return entry;
  }

  /** Sends an answer when all that was decided in its group so far is committed. */
  answer<T>(groupId: string, to: Pick<GroupCommand<T>, 'refuse' | 'reply'>, value: T): void {
    this.#log.whenCommitted(groupId, {
      send: () => to.reply(value),
      lose: (cause) => to.reply(to.refuse(errorOfLostWrite(cause), null)),
    });
  }

  /** Keeps the count of hurried members of the process right when a group goes from one state to another (RSP-8). */
  countShortIntervalMembers(before: GroupEntry | undefined, after: GroupEntry | undefined): void {
    this.#env.hurried.count +=
      (after?.transient.shortIntervalMembers ?? 0) - (before?.transient.shortIntervalMembers ?? 0);
  }

  /** The journal entry of a target, once its run has been looked back on. */
  async #tellOf(
    what: Parameters<typeof journalEntry>[0],
    pendingExplanation: PendingExplanation,
    analysis: PendingAnalysis | undefined,
  ): Promise<JournalEntry> {
    const found = await analysis;
    if (found !== undefined) {
      const { quality: figures } = found;
      const { incarnation, group } = pendingExplanation;
      this.#env.metrics.targetInstalled(figures);
      this.#recordQuality(what.groupId, { incarnation, group, figures });
    }
    const { because, report } = await runCooperatively(
      explainTarget(pendingExplanation, found),
      this.#env.clock,
    );
    const lines = what.because.toSpliced(pendingExplanation.lineIndex, 0, ...because);
    return journalEntry({ ...what, because: lines, report });
  }

  #takeInHand(groupId: string, effect: Effect): void {
    const send = () => this.#effects.execute(groupId, effect);
    // A timer and a run go back with their batch; a topic that was asked for stays (C-2).
    if (effect.type === 'createTopics') this.#log.whenCommitted(groupId, { send, lose: () => {} });
    else send();
  }
}

/** Epochs raised by heartbeats count, those of leaves and time-outs do not (GE-9, MT-5). */
function isRebalance(cause: string, before: GroupEntry | undefined, after: GroupEntry): boolean {
  if (cause !== 'heartbeat' && cause !== 'join') return false;
  return (after.group?.groupEpoch ?? 0) > (before?.group?.groupEpoch ?? 0);
}
