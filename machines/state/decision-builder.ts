import type { PendingExplanation } from '../model/assignment-analysis.ts';
import { copyEntry, copyMemberTransient, copyTransient } from '../model/copy.ts';
import { emptyGroupEntry, INITIAL_MEMBER_TRANSIENT } from '../model/empty.ts';
import { invariant } from '../model/errors.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import type { Requester } from '../model/group-limits.ts';
import { type LineFacts, NOTE } from '../model/line-facts.ts';
import type { Member } from '../model/member.ts';
import type { Line } from '../model/member-steps.ts';
import type { GroupTransientState, MemberTransientState } from '../model/transient-state.ts';
import { apply, applyTargets } from './apply.ts';
import type { DecisionContext, Effect, GroupDecision, Reply } from './decision.ts';
import type { TargetState } from './off-target.ts';
import type { GroupRecord, TargetValueRecord } from './records.ts';
import { settingsForStores } from './reported-stores.ts';
import { validateGrowth } from './validate-growth.ts';

const NO_RECORDS: readonly GroupRecord[] = [];
const NO_EFFECTS: readonly Effect[] = [];
const NO_JOURNAL_LINES: readonly string[] = [];

type Explanation = {
  readonly because: Line[];
  readonly lines: LineFacts[];
  epochReasons: readonly string[] | undefined;
};

/**
 * Accumulates one {@link GroupDecision}. Each record is applied to the builder's own view of the
 * group as it is written, so later code sees earlier changes. The lists are allocated lazily,
 * because most heartbeats write nothing.
 */
export class DecisionBuilder {
  readonly #givenContext: DecisionContext;
  #context: DecisionContext;
  /** The entry before the decision. Undefined if nothing was stored under the group id. */
  #original: GroupEntry | undefined;
  #entry: GroupEntry;
  #transient: GroupTransientState;
  #records: GroupRecord[] | undefined;
  #effects: Effect[] | undefined;
  #explanation: Explanation | undefined;
  #pendingExplanation: PendingExplanation | undefined;

  constructor(entry: GroupEntry, context: DecisionContext) {
    this.#givenContext = context;
    this.#context = contextFor(entry.group, context);
    this.#original = entry;
    this.#entry = entry;
    this.#transient = entry.transient;
  }

  /** Starts a decision that creates a group. Only the offsets of an existing entry are retained. */
  static forNewGroup(
    entry: GroupEntry | undefined,
    group: Group,
    transient: GroupTransientState,
    context: DecisionContext,
  ): DecisionBuilder {
    const builder = new DecisionBuilder(
      copyEntry(entry ?? emptyGroupEntry(group.groupId), { group, transient }),
      context,
    );
    builder.#original = entry;
    return builder;
  }

  /** Its settings allow for the group's reported stores and application defaults after the records written so far. */
  get context(): DecisionContext {
    return this.#context;
  }

  /** The entry before the decision. */
  get original(): GroupEntry | undefined {
    return this.#original;
  }

  /** The group with all records written so far applied. */
  get group(): Group {
    const { group } = this.#entry;
    invariant(group !== undefined, 'the group must exist');
    return group;
  }

  get transient(): GroupTransientState {
    return this.#transient;
  }

  get hasGroup(): boolean {
    return this.#entry.group !== undefined;
  }

  hasMember(memberId: string): boolean {
    return this.#entry.group?.members.has(memberId) === true;
  }

  member(memberId: string): Member {
    const member = this.group.members.get(memberId);
    invariant(member !== undefined, 'the member must exist');
    return member;
  }

  transientOf(memberId: string): MemberTransientState {
    return this.#transient.members.get(memberId) ?? INITIAL_MEMBER_TRANSIENT;
  }

  write(record: GroupRecord): void {
    this.#records ??= [];
    this.#records.push(record);
    this.#entry = apply(this.#entry, record);
    if (record.type === 'memberMetadata' || record.type === 'groupMetadata')
      this.#context = contextFor(this.#entry.group, this.#givenContext);
  }

  /** Writes many target records at once. `targetState` must be the result of applying them. */
  writeTargets(records: readonly TargetValueRecord[], targetState: TargetState): void {
    this.#records = [...(this.#records ?? NO_RECORDS), ...records];
    this.#entry = applyTargets(this.#entry, targetState);
  }

  /** @throws ApiError if the memory budget has no room for the records written so far. */
  validateGrowth(requester: Requester): void {
    if (this.#records === undefined) return;
    const entry = copyEntry(this.#entry, { transient: this.#transient });
    validateGrowth(this.#original, entry, requester, this.context.limits);
  }

  addEffect(effect: Effect): void {
    // Most decisions have one effect, and a push to an empty array would reserve space for many.
    if (this.#effects === undefined) this.#effects = [effect];
    else this.#effects.push(effect);
  }

  /** Adds a line to the decision's journal entry. For a line that names tasks, see `explainTasks`. */
  explain(line: Line, facts: LineFacts = NOTE): void {
    const { because, lines } = this.#openExplanation();
    because.push(line);
    lines.push(facts);
  }

  /** Journals the group epoch bump that has just been written. */
  explainEpoch(reasons: readonly string[]): void {
    const { groupEpoch } = this.group;
    this.#openExplanation().epochReasons = reasons;
    this.explain(`${reasons.join('; ')}; group epoch ${groupEpoch - 1} -> ${groupEpoch}`);
  }

  /** Reserves a position in the journal entry for an explanation that needs assignment analysis. */
  explainLater(pendingExplanation: Omit<PendingExplanation, 'lineIndex'>): void {
    this.#pendingExplanation = {
      ...pendingExplanation,
      lineIndex: this.#explanation?.because.length ?? 0,
    };
  }

  updateTransient(transient: Partial<GroupTransientState>): void {
    this.#transient = copyTransient(this.#transient, transient);
  }

  updateMemberTransient(memberId: string, transient: Partial<MemberTransientState>): void {
    const next = copyMemberTransient(this.transientOf(memberId), transient);
    this.updateTransient({ members: this.#transient.members.set(memberId, next) });
  }

  build<T>(reply: Reply<T>): GroupDecision<T> {
    return {
      records: this.#records ?? NO_RECORDS,
      nextEntry: this.#entry,
      transient: this.#transient,
      reply,
      effects: this.#effects ?? NO_EFFECTS,
      because: this.#explanation?.because ?? NO_JOURNAL_LINES,
      facts: this.#explanation,
      pendingExplanation: this.#pendingExplanation,
    };
  }

  #openExplanation(): Explanation {
    this.#explanation ??= { because: [], lines: [], epochReasons: undefined };
    return this.#explanation;
  }
}

function contextFor(group: Group | undefined, context: DecisionContext): DecisionContext {
  if (group === undefined) return context;
  const configured = context.settingsWith?.(group.applicationDefaults) ?? context.settings;
  const settings = settingsForStores(group, configured);
  return settings === context.settings ? context : { ...context, settings };
}
