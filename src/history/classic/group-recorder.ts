import type { DecisionCause, JournalEntry } from '../../../actors/ports.ts';
import type { MemberIdentity, Trigger } from '../../../machines/explain/events.ts';
import type { GroupState } from '../../../machines/model/group.ts';
import { NOTE } from '../../../machines/model/line-facts.ts';
import { mapInSteps, type Work } from '../../lib/time-slicer.ts';
import { InstanceFailures, type Roster } from '../instance-failures.ts';
import { summarizeTriggers } from '../move-tracker.ts';
import { advanceRebalance, type OpenRebalance } from '../rebalances.ts';
import { type Generation, type GenerationMember, memberKey } from './generation.ts';
import { Handovers } from './handovers.ts';
import { isSameThread, JOINING_MS, type PendingMember, PendingMembers } from './pending-members.ts';
import { RebalanceStorms } from './rebalance-storm.ts';
import {
  changeSection,
  heldOnlyBy,
  holdingSection,
  outlookSection,
  type Section,
  triggerSection,
} from './sections.ts';
import {
  type Contact,
  disappeared,
  HAND_BACK,
  inferTrigger,
  type Join,
  joined,
  type Rejoin,
  type Removal,
  restarted,
  statedTrigger,
} from './triggers.ts';

/** What has been observed since the last recorded generation. */
export type Round = {
  startedAtMs: number;
  /** By member id. */
  readonly joins: Map<string, Join>;
  /** The ids of the members that were told to rejoin. */
  readonly prompted: Set<string>;
  readonly removals: Removal[];
  isHandBack: boolean;
  /**
   * The latest generation with a successful SyncGroup. `atMs` is the time of its first response,
   * and `previousAtMs` is the same time for the generation that was observed before it.
   */
  synced?: {
    readonly generationId: number;
    readonly atMs: number;
    readonly previousAtMs: number | null;
  };
};

/** A large generation is split, so that each entry fits in a record of the journal topic. */
const SECTIONS_PER_ENTRY = 50;

/** Writes a classic group's journal by comparing each generation with the one before it. */
export class GroupRecorder {
  readonly handovers = new Handovers();
  readonly storms = new RebalanceStorms();
  readonly failures = new InstanceFailures();
  readonly pending = new PendingMembers();
  /** The ids of the members whose failure has been counted before their removal. */
  readonly #superseded = new Set<string>();
  readonly #roster: Roster = {
    members: () => this.#members.values(),
    hasProcess: (id) => [...this.#members.values()].some(({ processId }) => processId === id),
  };
  readonly #groupId: string;
  readonly #contacts: ReadonlyMap<string, Contact>;
  readonly #write: (entry: JournalEntry) => void;
  #generation: Pick<Generation, 'generationId' | 'probingAtMs'> | undefined;
  #members = new Map<string, GenerationMember>();
  #open: OpenRebalance | undefined;
  #gainedAtMs = new Map<string, number>();

  constructor(
    groupId: string,
    contacts: ReadonlyMap<string, Contact>,
    write: (entry: JournalEntry) => void,
  ) {
    this.#groupId = groupId;
    this.#contacts = contacts;
    this.#write = write;
  }

  /** Undefined until a generation has been recorded. */
  get generation(): Pick<Generation, 'generationId' | 'probingAtMs'> | undefined {
    return this.#generation;
  }

  /** The members by {@link memberKey}. */
  get members(): ReadonlyMap<string, GenerationMember> {
    return this.#members;
  }

  get awaitsFollowUp(): boolean {
    return this.#open !== undefined;
  }

  /** When the member with this key last got an active task, restarted or was first observed. */
  gainedAtMs(key: string): number | undefined {
    return this.#gainedAtMs.get(key);
  }

  identityOf({
    memberId,
    name,
    instanceId,
    clientId,
    processId,
  }: GenerationMember): MemberIdentity {
    const clientHost = this.#contacts.get(memberId)?.clientHost ?? 'unknown';
    return { memberId, name, instanceId, clientId, clientHost, processId };
  }

  /** Records a generation that was formed before the observation began. */
  *begin(generation: Generation, atMs: number): Work<void> {
    yield* this.handovers.survey(generation, []);
    const holdings = yield* mapInSteps(generation.members, holdingSection);
    this.#install(generation, atMs);
    const because = [
      'The gateway began to observe the group; it did not see how this generation was formed',
    ];
    for (const sections of split([{ because }, ...holdings, outlookSection(generation)]))
      this.#write(this.#entry('observation started', 'Stable', atMs, sections));
  }

  *rebalance(generation: Generation, round: Round, atMs: number): Work<void> {
    const next = byKey(generation.members);
    if (this.#generation === undefined) this.#members = byKey(claimants(generation, round));
    yield* this.removeMissing(next, round, atMs);
    const triggers = this.#triggers(generation, round, atMs);
    const cause = summarizeTriggers([...(this.#open?.rebalance.triggers ?? []), ...triggers]);
    const byId = new Map(generation.members.map((member) => [member.memberId, member]));
    this.#countLostRuns(byId, atMs);
    for (const { kind, memberId, text } of triggers) {
      const member = kind === 'requested' ? byId.get(memberId ?? '') : undefined;
      if (member !== undefined) this.storms.record(member, text, atMs);
    }
    const missed = this.#missedBefore(generation);
    const opening: Section = this.#open
      ? { because: ['This is a follow-up round of the same rebalance'] }
      : { events: [{ type: 'rebalanceStarted' }] };
    const copies = yield* this.handovers.survey(generation, this.#members.values());
    const revocations = yield* mapInSteps(generation.members, (member) =>
      this.#revoke(member, round, { cause, atMs, missed }),
    );
    const grants = yield* mapInSteps(generation.members, (member): Section => {
      const before = this.#members.get(memberKey(member));
      const { because, facts, events } = changeSection('added', member, before);
      if (before?.memberId !== member.memberId) this.#countJoin(member, before, atMs);
      const joins =
        before?.memberId === member.memberId
          ? []
          : [{ type: 'memberJoined', member: this.identityOf(member) } as const];
      return {
        member,
        because,
        facts,
        events: [...joins, ...events, ...this.handovers.assign(member, copies, atMs)],
      };
    });
    this.#install(generation, atMs);
    yield* this.#writeRound(generation, round, atMs, [
      opening,
      ...triggers.map((trigger) => triggerSection(trigger, byId.get(trigger.memberId ?? ''))),
      {
        because:
          missed > 0
            ? [
                `No assignment was observed for the previous ${missed === 1 ? 'generation' : `${missed} generations`}`,
              ]
            : [],
      },
      ...revocations,
      ...grants,
      outlookSection(generation),
    ]);
  }

  /** Removes the members that are gone without having sent LeaveGroup through the gateway. */
  *removeMissing(remaining: ReadonlyMap<string, unknown>, round: Round, atMs: number): Work<void> {
    for (const [key, member] of this.#members) {
      if (remaining.has(key)) continue;
      const removal = disappeared(member, this.#contacts.get(member.memberId), { ...round, atMs });
      round.removals.push(removal);
      this.remove(member, removal, atMs);
      yield;
    }
  }

  remove(member: GenerationMember, removal: Removal, atMs: number): void {
    const { isInferred = false, text: cause } = removal;
    const releasedAtMs = isInferred
      ? (this.#contacts.get(member.memberId)?.seenAtMs ?? null)
      : atMs;
    this.handovers.release(member.active, {
      from: member,
      atMs: releasedAtMs,
      isTimeInferred: isInferred,
      cause,
    });
    this.#members.delete(memberKey(member));
    this.storms.record(member, cause, atMs);
    // The gateway has not seen how such a member went.
    if (isInferred && removal.kind === 'left') this.failures.forget(member.memberId);
    else this.#countRemoval(member, removal.kind, atMs);
    const state = this.#members.size === 0 ? 'Empty' : 'Assigning';
    const entry = this.#entry('member removed', state, atMs, [
      this.#removalSection(member, removal),
    ]);
    if (state !== 'Empty' || this.#open === undefined) this.#write(entry);
    else this.#end(advanceRebalance(this.#open, entry), entry, 'abandoned');
  }

  /** Records that a static member restarted and kept its tasks, which causes no rebalance. */
  replace(member: GenerationMember, memberId: string, atMs: number): void {
    const successor = {
      ...member,
      memberId,
      clientId: this.#contacts.get(memberId)?.clientId ?? member.clientId,
    };
    this.#members.set(memberKey(member), successor);
    this.#countJoin(successor, member, atMs);
    this.#gainedAtMs.set(memberKey(member), atMs);
    for (const task of member.active) this.handovers.noteAssigned(task, atMs);
    this.#write(
      this.#entry('member replaced', 'Stable', atMs, [
        this.#removalSection(member, restarted(member)),
        { events: [{ type: 'memberJoined', member: this.identityOf(successor) }] },
        changeSection('added', successor),
      ]),
    );
  }

  /**
   * Counts the failure of the previous run of a thread that asks for a new id. A crash loop can delay
   * the generation that would show this by minutes.
   */
  countRestart(next: MemberIdentity, atMs: number): void {
    const pending = this.pending.takePredecessor(next, atMs);
    if (pending !== undefined) this.#countLostRun(pending, atMs);
    for (const member of this.#members.values()) {
      if (member.processId !== next.processId || !isSameThread(this.identityOf(member), next))
        continue;
      this.#countRemoval(member, 'replaced', atMs);
      this.#superseded.add(member.memberId);
    }
  }

  /** A generation can include a member that died before it got the response to its JoinGroup. */
  #countLostRuns(byId: ReadonlyMap<string, GenerationMember>, atMs: number): void {
    const hasJoined = (memberId: string) => byId.has(memberId) && this.#contacts.has(memberId);
    for (const pending of this.pending.takeLost(hasJoined, atMs)) this.#countLostRun(pending, atMs);
    for (const memberId of this.#superseded)
      if (!byId.has(memberId)) this.#superseded.delete(memberId);
  }

  #countLostRun({ member, atMs: startMs }: PendingMember, atMs: number): void {
    const times = { atMs, seenAtMs: startMs + JOINING_MS };
    this.failures.joined(member, startMs, this.#roster);
    this.failures.removed(member, 'disconnected', times, this.#roster);
  }

  #countJoin(member: GenerationMember, replaced: GenerationMember | undefined, atMs: number): void {
    if (replaced !== undefined) this.#countRemoval(replaced, 'replaced', atMs);
    this.failures.joined(this.identityOf(member), atMs, this.#roster);
  }

  #countRemoval(member: GenerationMember, reason: Removal['kind'], atMs: number): void {
    if (this.#superseded.has(member.memberId)) return;
    const seenAtMs = this.#contacts.get(member.memberId)?.seenAtMs ?? atMs;
    this.failures.removed(this.identityOf(member), reason, { atMs, seenAtMs }, this.#roster);
  }

  #triggers({ members }: Generation, round: Round, atMs: number): Trigger[] {
    const triggers: Trigger[] = [...(round.isHandBack ? [HAND_BACK] : []), ...round.removals];
    const rejoins: Rejoin[] = [];
    for (const member of members) {
      const before = this.#members.get(memberKey(member));
      const join = round.joins.get(member.memberId);
      if (before === undefined) triggers.push(joined(member));
      else if (hasJustRestarted(before, member)) triggers.push(restarted(member));
      else if (join !== undefined) rejoins.push({ ...join, member });
    }
    const probingAtMs = this.#generation?.probingAtMs ?? null;
    const expectsProbing = probingAtMs !== null && this.#open === undefined;
    const stated = rejoins
      .sort((a, b) => a.atMs - b.atMs)
      .flatMap((rejoin) => statedTrigger(rejoin, expectsProbing) ?? []);
    // A follow-up round continues a rebalance, so it counts as a trigger only if nothing else does.
    triggers.push(...stated.filter(({ kind }) => kind !== 'followUp'));
    if (triggers.length > 0 || this.#open !== undefined) return triggers;
    return [stated[0] ?? inferTrigger(rejoins, atMs >= (probingAtMs ?? Number.POSITIVE_INFINITY))];
  }

  /** Releases the active tasks that a member gave up before this generation or has to give up now. */
  #revoke(
    member: GenerationMember,
    round: Round,
    { cause, atMs, missed }: { cause: string | null; atMs: number; missed: number },
  ): Section {
    const from = this.#members.get(memberKey(member));
    if (from === undefined) return {};
    const release = (
      tasks: readonly string[],
      sinceMs: number | null | undefined,
      isTimeInferred: boolean,
    ) => this.handovers.release(tasks, { from, cause, atMs: sinceMs ?? null, isTimeInferred });
    const lost = heldOnlyBy(from, member).active ?? [];
    if (hasJustRestarted(from, member)) {
      release(from.active, this.#contacts.get(from.memberId)?.seenAtMs, true);
    } else if (missed > 0) {
      // A task that is no longer claimed was revoked in a generation that was not observed.
      const claimed = new Set(member.claimed);
      const unclaimed = lost.filter((task) => !claimed.has(task));
      release(lost, atMs, false);
      release(unclaimed, round.synced?.previousAtMs, true);
    } else if (member.claimed === null) {
      // Under eager rebalancing, a member gives up all of its tasks before it rejoins.
      release(from.active, round.joins.get(member.memberId)?.atMs, false);
    } else release(lost, atMs, false);
    return changeSection('removed', from, member);
  }

  #missedBefore({ generationId }: Generation): number {
    // A group uses up a generation when it becomes empty.
    if (this.#generation === undefined || this.#members.size === 0) return 0;
    return generationId - this.#generation.generationId - 1;
  }

  *#writeRound(
    { needsFollowUp }: Generation,
    round: Round,
    atMs: number,
    sections: readonly Section[],
  ): Work<void> {
    this.#open ??= advanceRebalance(
      undefined,
      this.#entry('rebalance', 'Assigning', round.startedAtMs, []),
    );
    const parts = split(sections);
    for (const part of parts) {
      const entry = this.#entry('rebalance', needsFollowUp ? 'Reconciling' : 'Stable', atMs, part);
      this.#open = advanceRebalance(this.#open, entry);
      if (needsFollowUp || part !== parts.at(-1)) this.#write(entry);
      else this.#end(this.#open, entry, 'completed');
      yield;
    }
  }

  #end(
    { rebalance }: OpenRebalance,
    entry: JournalEntry,
    outcome: 'completed' | 'abandoned',
  ): void {
    this.#open = undefined;
    if (outcome === 'completed') this.handovers.clear();
    this.#write({
      ...entry,
      events: [
        ...(entry.events ?? []),
        { type: 'rebalanceEnded', rebalance: { ...rebalance, outcome } },
      ],
    });
  }

  #install({ generationId, probingAtMs, members }: Generation, atMs: number): void {
    this.#generation = { generationId, probingAtMs };
    this.#gainedAtMs = new Map(
      members.map((member) => {
        const key = memberKey(member);
        const before = this.#members.get(key);
        const hasGained =
          before?.memberId !== member.memberId || heldOnlyBy(member, before).active !== undefined;
        return [key, hasGained ? atMs : (this.#gainedAtMs.get(key) ?? atMs)];
      }),
    );
    const next = byKey(members);
    this.storms.succeed(this.#members, next);
    this.#members = next;
  }

  #removalSection(member: GenerationMember, { kind: reason, text, isInferred }: Removal): Section {
    return {
      member,
      because: [`Member ${text}`],
      events: [
        ...changeSection('removed', member).events,
        {
          type: 'memberRemoved',
          member: this.identityOf(member),
          reason,
          text,
          ...(isInferred && { isInferred }),
        },
      ],
    };
  }

  #entry(
    cause: DecisionCause,
    state: GroupState,
    atMs: number,
    sections: readonly Section[],
  ): JournalEntry {
    const generationId = this.#generation?.generationId ?? 0;
    const mentioned = new Map(
      sections.flatMap(({ member }) => (member ? [[member.memberId, member]] : [])),
    );
    return {
      groupId: this.#groupId,
      protocol: 'classic',
      atMs,
      groupEpoch: generationId,
      assignmentEpoch: generationId,
      state,
      cause,
      memberId: null,
      because: sections.flatMap(({ because = [] }) => because),
      lines: sections.flatMap(({ because = [], facts = NOTE }) => because.map(() => facts)),
      events: sections.flatMap(({ events = [] }) => events),
      // Store full identities, so that a search finds a member whose join is not in the journal.
      names: Array.from(mentioned.values(), (member) => this.identityOf(member)),
    };
  }
}

/** Reconstructs the members of an unobserved generation from what they claimed when they rejoined. */
function claimants({ members }: Generation, { isHandBack }: Round): GenerationMember[] {
  return members
    .filter(({ isFirstJoin }) => isHandBack || !isFirstJoin)
    .map((member) => ({ ...member, active: member.claimed ?? [], standby: [] }));
}

/** A static member that already holds tasks under its new id restarted earlier, unobserved. */
function hasJustRestarted(before: GenerationMember, member: GenerationMember): boolean {
  return before.memberId !== member.memberId && member.isFirstJoin;
}

function byKey(members: readonly GenerationMember[]): Map<string, GenerationMember> {
  return new Map(members.map((member) => [memberKey(member), member]));
}

function split(sections: readonly Section[]): Section[][] {
  const remaining = sections.filter(({ because, events }) => because?.length || events?.length);
  const parts: Section[][] = [];
  while (remaining.length > 0) parts.push(remaining.splice(0, SECTIONS_PER_ENTRY));
  return parts;
}
