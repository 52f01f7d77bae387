import type { PendingExplanation } from '../model/assignment-analysis.ts';
import { emptyGroupEntry, INITIAL_MEMBER_TRANSIENT } from '../model/empty.ts';
import { invariant } from '../model/errors.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import type { GroupTransientState, MemberTransientState } from '../model/transient-state.ts';
import { apply, applyTargets } from './apply.ts';
import type { DecisionContext, Effect, GroupDecision, Reply } from './decision.ts';
import type { TargetsOfGroup } from './off-target.ts';
import type { GroupRecord, MadeTarget } from './records.ts';

const NO_RECORDS: readonly GroupRecord[] = [];
const NO_EFFECTS: readonly Effect[] = [];
const NO_WORDS: readonly string[] = [];

/**
 * A decision in the making. Each record is folded in as it is written, so that every later step sees what the
 * earlier ones decided; nothing leaves it but the finished {@link GroupDecision}. It lives inside one decision
 * only, and one that writes nothing allocates nothing for it.
 */
export class DecisionBuilder {
  readonly context: DecisionContext;
  #entry: GroupEntry;
  #transient: GroupTransientState;
  #records: GroupRecord[] | undefined;
  #effects: Effect[] | undefined;
  #because: string[] | undefined;
  #pendingExplanation: PendingExplanation | undefined;

  constructor(entry: GroupEntry, context: DecisionContext) {
    this.context = context;
    this.#entry = entry;
    this.#transient = entry.transient;
  }

  /** A draft over a group that this very decision makes: nothing of an earlier life under its id is left (OFF-2). */
  static ofNewGroup(
    entry: GroupEntry | undefined,
    group: Group,
    transient: GroupTransientState,
    context: DecisionContext,
  ): DecisionBuilder {
    return new DecisionBuilder(
      { ...(entry ?? emptyGroupEntry(group.groupId)), group, transient },
      context,
    );
  }

  /** The group with all that was written so far. */
  get group(): Group {
    const { group } = this.#entry;
    invariant(group !== undefined, 'a decision about a group has one');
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
    invariant(member !== undefined, 'a decision about a member has one');
    return member;
  }

  transientOf(memberId: string): MemberTransientState {
    return this.#transient.members.get(memberId) ?? INITIAL_MEMBER_TRANSIENT;
  }

  write(record: GroupRecord): void {
    this.#records ??= [];
    this.#records.push(record);
    this.#entry = apply(this.#entry, record);
  }

  /** As {@link write} one by one; a large group gets a target for each member. @param made the group's targets with them. */
  writeTargets(records: readonly MadeTarget[], made: TargetsOfGroup): void {
    this.#records = [...(this.#records ?? NO_RECORDS), ...records];
    this.#entry = applyTargets(this.#entry, made);
  }

  addEffect(effect: Effect): void {
    this.#effects ??= [];
    this.#effects.push(effect);
  }

  explain(words: string): void {
    this.#because ??= [];
    this.#because.push(words);
  }

  /** Leaves a target to be told of when its run has been looked back on. */
  explainLater(pendingExplanation: Omit<PendingExplanation, 'place'>): void {
    this.#pendingExplanation = { ...pendingExplanation, place: this.#because?.length ?? 0 };
  }

  updateTransient(transient: Partial<GroupTransientState>): void {
    this.#transient = { ...this.#transient, ...transient };
  }

  updateMemberTransient(memberId: string, transient: Partial<MemberTransientState>): void {
    const next = { ...this.transientOf(memberId), ...transient };
    this.updateTransient({ members: this.#transient.members.set(memberId, next) });
  }

  build<T>(reply: Reply<T>): GroupDecision<T> {
    return {
      records: this.#records ?? NO_RECORDS,
      folded: this.#entry,
      transient: this.#transient,
      reply,
      effects: this.#effects ?? NO_EFFECTS,
      because: this.#because ?? NO_WORDS,
      pendingExplanation: this.#pendingExplanation,
    };
  }
}
