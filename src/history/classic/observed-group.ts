import type { JournalEntry } from '../../../actors/ports.ts';
import type { MemberIdentity } from '../../../machines/explain/events.ts';
import { ASSIGNOR_ERRORS } from '../../../machines/model/classic-metadata.ts';
import { byCodeUnits } from '../../../machines/model/ids.ts';
import {
  type ClassicApi,
  type ClassicExchange,
  DEFAULT_TIMEOUTS,
} from '../../gateway/migration/classic-observer.ts';
import type { UpstreamMember } from '../../gateway/placeholder/upstream-group.ts';
import { mapInSteps, type Work } from '../../lib/time-slicer.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import {
  decodeGeneration,
  type EncodedMember,
  type Generation,
  type GenerationMember,
  memberKey,
  subtopologyOf,
} from './generation.ts';
import { GroupRecorder, type Round } from './group-recorder.ts';
import type { TopicProblem } from './topic-problem.ts';
import { type Contact, left, statedReason } from './triggers.ts';

type Exchange<Api extends ClassicApi> = Extract<ClassicExchange, { api: Api }>;
type Sender = { readonly memberId: string; readonly groupInstanceId: string | null };

/** The subscriptions that a leader has received, until it sends the assignments. */
type Proposal = {
  readonly generationId: number;
  readonly leaderId: string;
  readonly members: readonly Omit<EncodedMember, 'assignment' | 'clientId'>[];
  readonly bytes: number;
};

type Leave = { readonly name: string; readonly reason: string; readonly atMs: number };
type Expiry = { readonly member: MemberIdentity; readonly seenAtMs: number };

/** Estimates of memory use, apart from the ids. */
const MEMBER_BYTES = 1_000;
const TASK_BYTES = 64;
/** A coordinator forms a dynamic member's id from its client id and a UUID. */
const MEMBER_ID_SUFFIX = /-[0-9a-f-]{36}$/;

/**
 * Assembles the generations of one classic group from its requests.
 *
 * The leader's JoinGroup response and SyncGroup request cover every member, including those that
 * bypass the gateway. A generation whose leader was not observed has to be described by the cluster.
 */
export class ObservedGroup {
  readonly recorder: GroupRecorder;
  /** What the latest check of the topics has found since the leader failed. */
  topicProblem: TopicProblem | undefined;
  readonly #contacts = new Map<string, Contact>();
  /** The instance id of each member of the recorded generation, by member id. */
  readonly #instanceIds = new Map<string, string | null>();
  #round: Round | undefined;
  #proposal: Proposal | undefined;
  #unrecordedGenerationId: number | undefined;
  #memberBytes = 0;
  #inputs: ReadonlyMap<string, readonly string[]> = new Map();
  #inputBytes = 0;
  #taskCounts: ReadonlyMap<string, number> = new Map();
  #assignorError: number = ASSIGNOR_ERRORS.none;
  #unassignedSinceMs: number | undefined;
  #lastLeave: Leave | undefined;
  #lastExpired: Expiry | undefined;

  constructor(groupId: string, write: (entry: JournalEntry) => void) {
    this.recorder = new GroupRecorder(groupId, this.#contacts, write);
  }

  get contacts(): ReadonlyMap<string, Readonly<Contact>> {
    return this.#contacts;
  }

  /** The source and repartition topics of each subtopology. */
  get inputs(): ReadonlyMap<string, readonly string[]> {
    return this.#inputs;
  }

  /** The number of tasks that each subtopology had when they were last assigned. */
  get taskCounts(): ReadonlyMap<string, number> {
    return this.#taskCounts;
  }

  /** The error code in the assignments of the recorded generation. */
  get assignorError(): number {
    return this.#assignorError;
  }

  /** When a leader first received subscriptions, if no assignment has been recorded since. */
  get unassignedSinceMs(): number | undefined {
    return this.#unassignedSinceMs;
  }

  /** The LeaveGroup request that emptied the group, until the next generation. */
  get lastLeave(): Leave | undefined {
    return this.#lastLeave;
  }

  /** The member that was heard last before all sessions expired, until the next generation. */
  get lastExpired(): Expiry | undefined {
    return this.#lastExpired;
  }

  get isRebalancing(): boolean {
    return this.#round !== undefined || this.recorder.awaitsFollowUp;
  }

  /** The generation in which members send heartbeats, if its assignment has not been seen. */
  get unrecordedGenerationId(): number | undefined {
    return this.#unrecordedGenerationId;
  }

  get estimatedBytes(): number {
    const { handovers, storms, failures, pending } = this.recorder;
    const recordedBytes =
      handovers.size * TASK_BYTES + (storms.size + failures.size + pending.size) * MEMBER_BYTES;
    return this.#memberBytes + this.#inputBytes + (this.#proposal?.bytes ?? 0) + recordedBytes;
  }

  /** Whether all members have been silent for their session timeout. No rebalance reveals that. */
  mayHaveExpired(nowMs: number): boolean {
    for (const { seenAtMs, timeouts = DEFAULT_TIMEOUTS } of this.#contacts.values())
      if (nowMs - seenAtMs < timeouts.sessionTimeoutMs) return false;
    return this.recorder.members.size > 0;
  }

  noteHandBack(atMs: number): void {
    if (this.recorder.generation === undefined) this.#roundSince(atMs).isHandBack = true;
  }

  /** @throws WireError if the exchange completes a generation that cannot be decoded. */
  *observe(exchange: ClassicExchange, atMs: number): Work<void> {
    if (exchange.api === 'JoinGroup') return yield* this.#join(exchange, atMs);
    if (exchange.api === 'LeaveGroup') return yield* this.#leave(exchange, atMs);
    const { request, response } = exchange;
    this.#touch(request.memberId, exchange, atMs);
    const age = this.#ageOf(request.memberId, request.generationId);
    if (response.errorCode === ERROR_CODES.REBALANCE_IN_PROGRESS) {
      if (age !== 'past') this.#roundSince(atMs).prompted.add(request.memberId);
    } else if (age === 'unrecorded') {
      if (exchange.api === 'SyncGroup') yield* this.#sync(exchange, atMs);
      else this.#unrecordedGenerationId = request.generationId;
    }
  }

  /**
   * Records the cluster's description of a Stable group, unless the group has moved on since.
   *
   * @throws WireError
   */
  *described(generationId: number, members: readonly UpstreamMember[], nowMs: number): Work<void> {
    if (generationId !== this.#unrecordedGenerationId) return;
    const encoded = members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.groupInstanceId,
      clientId: member.clientId,
      subscription: member.memberMetadata,
      assignment: member.memberAssignment,
    }));
    // Without an earlier generation, a static member's restart cannot be told from a rebalance.
    if (this.recorder.generation === undefined && !this.#round?.isHandBack) this.#round = undefined;
    const synced = this.#round?.synced;
    yield* this.#record(
      generationId,
      encoded,
      synced?.generationId === generationId ? synced.atMs : nowMs,
    );
  }

  /** Records that the cluster lists no members, unless one has been heard from since. */
  *emptied(atMs: number): Work<void> {
    if (!this.mayHaveExpired(atMs)) return;
    for (const member of this.recorder.members.values()) {
      const seenAtMs = this.#contacts.get(member.memberId)?.seenAtMs ?? 0;
      if (seenAtMs > (this.#lastExpired?.seenAtMs ?? 0))
        this.#lastExpired = { member: this.recorder.identityOf(member), seenAtMs };
    }
    yield* this.recorder.removeMissing(new Map(), this.#roundSince(atMs), atMs);
    this.#endRound();
  }

  *#join(exchange: Exchange<'JoinGroup'>, atMs: number): Work<void> {
    const { request, response, requestedAtMs } = exchange;
    if (response.errorCode === ERROR_CODES.MEMBER_ID_REQUIRED) {
      const member = this.recorder.pending.add(exchange, atMs);
      if (member !== undefined) this.recorder.countRestart(member, atMs);
    }
    if (response.errorCode !== ERROR_CODES.NONE) return;
    const { memberId, generationId } = response;
    const { groupInstanceId, sessionTimeoutMs, rebalanceTimeoutMs } = request;
    this.#touch(memberId, exchange, atMs).timeouts = { sessionTimeoutMs, rebalanceTimeoutMs };
    const known = this.#member({ memberId, groupInstanceId });
    if (known !== undefined && generationId === this.recorder.generation?.generationId) {
      if (known.memberId === memberId) return;
      this.recorder.replace(known, memberId, atMs);
      this.#dropFormerMembers();
      return;
    }
    this.#unrecordedGenerationId = undefined;
    const { joins, prompted } = this.#roundSince(requestedAtMs);
    if (!joins.has(memberId))
      joins.set(memberId, {
        atMs: requestedAtMs,
        reason: statedReason(request.reason),
        wasPrompted: prompted.has(memberId),
      });
    if (response.leader !== memberId || response.skipAssignment) return;
    let bytes = 0;
    const members = yield* mapInSteps(
      response.members,
      ({ memberId, groupInstanceId: instanceId, metadata }) => {
        bytes += memberBytes(memberId, instanceId) + metadata.length;
        return { memberId, instanceId, subscription: Buffer.from(metadata) };
      },
    );
    this.#proposal = { generationId, leaderId: memberId, members, bytes };
    this.#unassignedSinceMs ??= atMs;
  }

  *#sync({ request }: Exchange<'SyncGroup'>, atMs: number): Work<void> {
    const { generationId } = request;
    const round = this.#roundSince(atMs);
    if (round.synced?.generationId !== generationId)
      round.synced = { generationId, atMs, previousAtMs: round.synced?.atMs ?? null };
    const proposal = this.#proposal;
    if (proposal?.generationId !== generationId || proposal.leaderId !== request.memberId) return;
    const assignments = new Map(
      request.assignments.map(({ memberId, assignment }) => [memberId, assignment]),
    );
    const members = yield* mapInSteps(proposal.members, (member) => ({
      ...member,
      clientId:
        this.#contacts.get(member.memberId)?.clientId ??
        member.memberId.replace(MEMBER_ID_SUFFIX, ''),
      assignment: assignments.get(member.memberId) ?? Buffer.alloc(0),
    }));
    yield* this.#record(generationId, members, atMs);
  }

  *#leave({ request, response }: Exchange<'LeaveGroup'>, atMs: number): Work<void> {
    // Before version 3, the request names one member and the response lists none.
    const leavers =
      request.members.length === 0
        ? [{ memberId: request.memberId, groupInstanceId: null, reason: null }]
        : request.members.filter(
            (_, index) => response.members[index]?.errorCode === ERROR_CODES.NONE,
          );
    for (const leaver of leavers) {
      this.recorder.pending.delete(leaver.memberId);
      const member = this.#member(leaver);
      yield;
      if (member === undefined) continue;
      const reason = statedReason(leaver.reason);
      const removal = left(member, reason);
      this.#unrecordedGenerationId = undefined;
      this.#roundSince(atMs).removals.push(removal);
      this.recorder.remove(member, removal, atMs);
      if (this.recorder.members.size > 0) continue;
      this.#lastLeave = { name: member.name, reason, atMs };
      this.#endRound();
    }
  }

  *#record(generationId: number, members: readonly EncodedMember[], atMs: number): Work<void> {
    const generation = yield* decodeGeneration(generationId, members);
    this.#noteInputs(generation);
    yield* this.#noteOutcome(generation);
    if (this.recorder.generation === undefined && this.#round === undefined)
      yield* this.recorder.begin(generation, atMs);
    else yield* this.recorder.rebalance(generation, this.#roundSince(atMs), atMs);
    this.#endRound();
  }

  *#noteOutcome({ members, needsFollowUp, assignorError }: Generation): Work<void> {
    const isPartial = needsFollowUp || assignorError !== ASSIGNOR_ERRORS.none;
    const taskCounts = new Map(isPartial ? this.#taskCounts : []);
    for (const { active } of members) {
      for (const task of active) {
        const id = subtopologyOf(task);
        const count = Number(task.slice(id.length + 1)) + 1;
        taskCounts.set(id, Math.max(count, taskCounts.get(id) ?? 0));
      }
      yield;
    }
    this.#taskCounts = taskCounts;
    // An application that is restarted again and again keeps the names of its missing topics.
    if (assignorError !== this.#assignorError || this.topicProblem?.kind !== 'missing')
      this.topicProblem = undefined;
    this.#assignorError = assignorError;
    this.#unassignedSinceMs = this.#lastLeave = this.#lastExpired = undefined;
  }

  /** A generation that withholds tasks, or whose assignor has failed, may omit their topics. */
  #noteInputs({ subtopologyByTopic, needsFollowUp, assignorError }: Generation): void {
    const isPartial = needsFollowUp || assignorError !== ASSIGNOR_ERRORS.none;
    const earlier = [...(isPartial ? this.#inputs : [])].flatMap(([id, topics]) =>
      topics.map((topic) => [topic, id] as const),
    );
    const all = [...new Map([...earlier, ...subtopologyByTopic])];
    const inputs = new Map<string, string[]>();
    for (const [topic, id] of all.sort(([a], [b]) => byCodeUnits(a, b))) {
      if (!inputs.has(id)) inputs.set(id, []);
      inputs.get(id)?.push(topic);
    }
    this.#inputs = new Map([...inputs].sort(([a], [b]) => Number(a) - Number(b)));
    this.#inputBytes = all.reduce((sum, [topic]) => sum + TASK_BYTES + 2 * topic.length, 0);
  }

  /**
   * Compares a request's generation with the recorded one. Generation ids restart after a group is
   * deleted, so a request from an unknown member always counts as unrecorded.
   */
  #ageOf(memberId: string, generationId: number): 'past' | 'current' | 'unrecorded' {
    const recordedId = this.recorder.generation?.generationId ?? -1;
    if (generationId > recordedId || !this.#instanceIds.has(memberId)) return 'unrecorded';
    return generationId === recordedId ? 'current' : 'past';
  }

  /** A static member may omit its instance id, as the Java client does in LeaveGroup. */
  #member({ memberId, groupInstanceId }: Sender): GenerationMember | undefined {
    const instanceId = groupInstanceId ?? this.#instanceIds.get(memberId) ?? null;
    return this.recorder.members.get(memberKey({ memberId, instanceId }));
  }

  #touch(memberId: string, { clientId, clientHost }: ClassicExchange, seenAtMs: number): Contact {
    const known = this.#contacts.get(memberId);
    if (known === undefined) this.#memberBytes += memberBytes(memberId, clientId);
    const contact = known ?? { clientId, clientHost, seenAtMs };
    contact.seenAtMs = seenAtMs;
    this.#contacts.set(memberId, contact);
    return contact;
  }

  #roundSince(atMs: number): Round {
    this.#round ??= {
      startedAtMs: atMs,
      joins: new Map(),
      prompted: new Set(),
      removals: [],
      isHandBack: false,
    };
    this.#round.startedAtMs = Math.min(this.#round.startedAtMs, atMs);
    return this.#round;
  }

  #endRound(): void {
    this.#round = undefined;
    this.#proposal = undefined;
    this.#unrecordedGenerationId = undefined;
    this.#dropFormerMembers();
  }

  #dropFormerMembers(): void {
    this.#instanceIds.clear();
    this.#memberBytes = 0;
    for (const {
      memberId,
      instanceId,
      clientId,
      active,
      standby,
      stored,
      claimed,
    } of this.recorder.members.values()) {
      this.#instanceIds.set(memberId, instanceId);
      const tasks = active.length + standby.length + stored.length + (claimed?.length ?? 0);
      this.#memberBytes += memberBytes(memberId, instanceId, clientId) + tasks * TASK_BYTES;
    }
    for (const memberId of this.#contacts.keys())
      if (!this.#instanceIds.has(memberId)) this.#contacts.delete(memberId);
  }
}

function memberBytes(...ids: readonly (string | null)[]): number {
  return ids.reduce((sum, id) => sum + 2 * (id?.length ?? 0), MEMBER_BYTES);
}
