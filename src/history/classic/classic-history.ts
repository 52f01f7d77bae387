import type { MemoryBudget } from '../../../actors/memory-budget.ts';
import type { Clock, JournalEntry, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import {
  CLASSIC_PROTOCOL_NAME,
  CLASSIC_PROTOCOL_TYPE,
} from '../../../machines/model/classic-metadata.ts';
import type { GroupDescription } from '../../gateway/group-describer.ts';
import type { ClassicExchange } from '../../gateway/migration/classic-observer.ts';
import type { ClassicSubject } from '../../lag/ports.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { TimeSlicer, type Work } from '../../lib/time-slicer.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { ObservedGroup } from './observed-group.ts';
import { type ClassicTopics, findTopicProblem } from './topic-problem.ts';

export type ClassicHistoryDependencies = {
  readonly journal: { write(entry: JournalEntry): void };
  /** Uses the gateway's own credentials, batches concurrent calls, and settles in bounded time. */
  readonly describe: (groupId: string) => Promise<GroupDescription>;
  readonly isHandingBack: (groupId: string) => boolean;
  readonly topics: ClassicTopics;
  readonly budget?: Pick<MemoryBudget, 'reserveObserved'>;
  readonly clock: Clock;
  readonly log: Log;
};

type Slot = {
  readonly groupId: string;
  /** Undefined while the group is skipped, which lasts until a Streams client joins it. */
  group: ObservedGroup | undefined;
  /** Why a Streams group is skipped. Undefined for other groups. */
  problem: string | undefined;
  isStreams: boolean;
  bytes: number;
  /** All times are monotonic. */
  watchAtMs: number;
  seenAtMs: number;
  describeAtMs: number;
};

type Job = {
  readonly slot: Slot;
  readonly group: ObservedGroup;
  readonly work: Work<void>;
  readonly bytes: number;
};

const LIMITS = { memoryBytes: 64 * 1024 * 1024, queueBytes: 64 * 1024 * 1024 };
/** Estimates of memory use. */
const SLOT_BYTES = 2_000;
const JOB_BYTES = 4_000;
/** Limits only the descriptions of running groups, which contain the metadata of every member. */
const DESCRIBES_MAX = 4;
const DESCRIBE_INTERVAL_MS = { ordinary: 2_000, silent: 30_000, stopped: 60_000, denied: 600_000 };
const SWEEP_INTERVAL_MS = 5_000;
const WATCH_INTERVAL_MS = 60_000;
const IDLE_MS_MAX = 3_600_000;

/**
 * Records the history of the Streams groups that the cluster coordinates. See docs/reference/history.md.
 *
 * Exchanges are queued and processed in short time slices, in the order of their responses. When a
 * limit is reached, history is lost and requests are unaffected.
 */
export class ClassicHistory {
  readonly #deps: ClassicHistoryDependencies;
  readonly #warnings: Pick<Log, 'warn'>;
  readonly #slicer: TimeSlicer;
  readonly #slots = new Map<string, Slot>();
  readonly #queue = new Set<Job>();
  readonly #free: typeof LIMITS;
  #describes = 0;
  #cancelSweep: () => void;

  constructor(deps: ClassicHistoryDependencies, limits: Partial<typeof LIMITS> = {}) {
    this.#deps = deps;
    this.#warnings = rateLimitedWarnings(deps.log, deps.clock);
    this.#slicer = new TimeSlicer(deps.clock);
    this.#free = { ...LIMITS, ...limits };
    this.#cancelSweep = deps.clock.after(SWEEP_INTERVAL_MS, () => this.#sweep());
  }

  /** Includes the groups that are skipped. */
  groupIds(): string[] {
    return [...this.#slots.keys()];
  }

  /** Returns undefined unless a generation of the group has been recorded. */
  group(groupId: string): ObservedGroup | undefined {
    const group = this.#slots.get(groupId)?.group;
    return group?.recorder.generation && group;
  }

  /** The Streams groups, including those that cannot be recorded. */
  subjectIds(): string[] {
    return this.groupIds().filter((groupId) => this.subject(groupId) !== undefined);
  }

  subject(groupId: string): ClassicSubject | undefined {
    const group = this.group(groupId);
    if (group === undefined) {
      const reason = this.#slots.get(groupId)?.problem;
      return reason === undefined
        ? undefined
        : { groupId, state: 'NotReady', groupEpoch: 0, inputs: { reason } };
    }
    const { recorder, isRebalancing, inputs } = group;
    const busy = isRebalancing ? 'Reconciling' : 'Stable';
    return {
      groupId,
      state: recorder.members.size === 0 ? 'Empty' : busy,
      groupEpoch: recorder.generation?.generationId ?? 0,
      inputs: inputs.size === 0 ? { reason: 'the group has assigned no partitions' } : inputs,
      members: recorder.members,
    };
  }

  observe(exchange: ClassicExchange): void {
    const { clock, isHandingBack } = this.#deps;
    const { groupId } = exchange.request;
    const slot = this.#slots.get(groupId) ?? this.#open(groupId);
    if (slot === undefined) return;
    slot.seenAtMs = clock.monotonicMs();
    if (exchange.api === 'JoinGroup') {
      const { protocolType, protocols } = exchange.request;
      if (protocols.some(({ name }) => isStreams(protocolType, name))) {
        slot.group ??= this.#newGroup(slot);
        slot.isStreams = true;
      } else if (exchange.response.errorCode === ERROR_CODES.NONE) this.#skip(slot);
      if (isHandingBack(groupId)) slot.group?.noteHandBack(exchange.requestedAtMs);
    }
    const { group } = slot;
    if (group === undefined) return;
    this.#enqueue({
      slot,
      group,
      work: group.observe(exchange, clock.nowMs()),
      bytes: jobBytes(buffersOf(exchange)),
    });
  }

  /** Drops a group's state and its queued work. Its journal remains. */
  forget(groupId: string): void {
    const slot = this.#slots.get(groupId);
    if (slot === undefined) return;
    this.#slots.delete(groupId);
    this.#free.memoryBytes += slot.bytes;
    this.#deps.budget?.reserveObserved(-slot.bytes);
    slot.group = undefined;
  }

  close(): void {
    this.#cancelSweep();
    for (const groupId of this.groupIds()) this.forget(groupId);
  }

  #open(groupId: string): Slot | undefined {
    const times = { watchAtMs: 0, seenAtMs: 0, describeAtMs: 0 };
    const slot: Slot = {
      groupId,
      group: undefined,
      problem: undefined,
      isStreams: false,
      bytes: 0,
      ...times,
    };
    if (!this.#reserve(slot)) return undefined;
    slot.group = this.#newGroup(slot);
    this.#slots.set(groupId, slot);
    return slot;
  }

  #newGroup({ groupId }: Slot): ObservedGroup {
    return new ObservedGroup(groupId, (entry) => this.#deps.journal.write(entry));
  }

  #skip(slot: Slot, problem?: string): void {
    slot.group = undefined;
    slot.problem = slot.isStreams ? problem : undefined;
    this.#reserve(slot);
  }

  /** Accounts for the slot's current size. Returns false if it does not fit. */
  #reserve(slot: Slot): boolean {
    const { groupId, group } = slot;
    const bytes = SLOT_BYTES + 2 * groupId.length + (group?.estimatedBytes ?? 0);
    const addedBytes = bytes - slot.bytes;
    if (
      addedBytes > this.#free.memoryBytes ||
      this.#deps.budget?.reserveObserved(addedBytes) === false
    ) {
      this.#warnings.warn(
        { groupId },
        'Cannot record the history of a classic group: the memory limit is reached',
      );
      return false;
    }
    this.#free.memoryBytes -= addedBytes;
    slot.bytes = bytes;
    return true;
  }

  #enqueue(job: Job): void {
    if (job.bytes > this.#free.queueBytes) {
      this.#warnings.warn(
        { groupId: job.slot.groupId },
        'Cannot record the history of a classic group: the queue is full',
      );
      // With a request missing, later explanations could be wrong.
      this.#skip(job.slot, 'Headgate could not keep up with its requests');
      return;
    }
    this.#free.queueBytes -= job.bytes;
    if (this.#queue.add(job).size === 1) void this.#slicer.run(this.#drain());
  }

  *#drain(): Work<void> {
    for (const job of this.#queue) {
      yield* this.#run(job);
      yield;
      this.#queue.delete(job);
      this.#free.queueBytes += job.bytes;
    }
  }

  *#run({ slot, group, work }: Job): Work<void> {
    const { inputs } = group;
    try {
      while (slot.group === group && !work.next().done) yield;
    } catch (err) {
      this.#warnings.warn(
        { groupId: slot.groupId, err },
        'Skipping a generation of a classic group that cannot be decoded',
      );
      this.#skip(slot, `its classic metadata cannot be decoded (${errorMessage(err)})`);
    }
    if (slot.group !== group) return;
    if (!this.#reserve(slot)) {
      this.#skip(slot, 'the memory limit for classic groups is reached');
      return;
    }
    if (group.inputs !== inputs) this.#watchTopics(slot, group);
    if (group.unrecordedGenerationId !== undefined) void this.#describe(slot, group, 'ordinary');
  }

  /** The metadata of a topic is dropped unless it is asked for repeatedly. */
  #watchTopics(slot: Slot, { inputs }: ObservedGroup): void {
    slot.watchAtMs = this.#deps.clock.monotonicMs() + WATCH_INTERVAL_MS;
    if (inputs.size > 0) void this.#deps.topics.ensureKnown([...inputs.values()].flat());
  }

  async #checkTopics({ groupId }: Slot, group: ObservedGroup): Promise<void> {
    const { topics, clock } = this.#deps;
    const { generation } = group.recorder;
    try {
      const problem = await findTopicProblem(groupId, group, topics, clock.nowMs());
      if (group.recorder.generation === generation) group.topicProblem = problem;
    } catch (err) {
      this.#warnings.warn({ groupId, err }, 'Cannot check the topics of a classic group');
    }
  }

  /** Asks the cluster about a group. If that is not possible now, a heartbeat or sweep asks again. */
  async #describe(
    slot: Slot,
    group: ObservedGroup,
    pace: keyof typeof DESCRIBE_INTERVAL_MS,
  ): Promise<void> {
    const { clock, describe } = this.#deps;
    const { groupId } = slot;
    const weight = pace === 'ordinary' ? 1 : 0;
    if (this.#describes + weight > DESCRIBES_MAX || clock.monotonicMs() < slot.describeAtMs) return;
    const generationId = group.unrecordedGenerationId;
    this.#describes += weight;
    slot.describeAtMs = Number.POSITIVE_INFINITY;
    const description = await describe(groupId).catch((err: unknown) => {
      if (slot.group === group)
        this.#warnings.warn({ groupId, err }, 'Cannot describe a classic group for its history');
      return undefined;
    });
    this.#describes -= weight;
    const isDenied = description?.errorCode === ERROR_CODES.GROUP_AUTHORIZATION_FAILED;
    slot.describeAtMs = clock.monotonicMs() + DESCRIBE_INTERVAL_MS[isDenied ? 'denied' : pace];
    if (isDenied)
      this.#warnings.warn(
        { groupId },
        "Cannot describe a classic group for its history. If it is a Streams application, grant DESCRIBE on it to the gateway's principal.",
      );
    else if (description !== undefined && slot.group === group)
      this.#accept(slot, group, description, generationId);
  }

  #accept(
    slot: Slot,
    group: ObservedGroup,
    description: GroupDescription,
    generationId: number | undefined,
  ): void {
    const { errorCode, groupState, protocolType, protocolData, members } = description;
    if (errorCode !== ERROR_CODES.NONE && errorCode !== ERROR_CODES.GROUP_ID_NOT_FOUND) return;
    const nowMs = this.#deps.clock.nowMs();
    const bytes = jobBytes(
      members.flatMap((member) => [member.memberMetadata, member.memberAssignment]),
    );
    if (isStopped(group) && generationId === undefined) {
      const isDeleted = errorCode !== ERROR_CODES.NONE || groupState === 'Dead';
      const isIdle = this.#deps.clock.monotonicMs() - slot.seenAtMs > IDLE_MS_MAX;
      // Members that the gateway has not heard from bypass it.
      if (isDeleted || (isIdle && members.length > 0)) this.forget(slot.groupId);
    } else if (members.length === 0) {
      // A group of another type is reported as missing, although its classic members send heartbeats.
      if (group.recorder.generation === undefined) this.#skip(slot);
      else this.#enqueue({ slot, group, bytes, work: group.emptied(nowMs) });
    } else if (groupState === 'Stable' && generationId !== undefined) {
      slot.isStreams = isStreams(protocolType, protocolData);
      if (!slot.isStreams) this.#skip(slot);
      else
        this.#enqueue({ slot, group, bytes, work: group.described(generationId, members, nowMs) });
    }
  }

  #sweep(): void {
    const { clock } = this.#deps;
    this.#cancelSweep = clock.after(SWEEP_INTERVAL_MS, () => this.#sweep());
    const [monotonicMs, nowMs] = [clock.monotonicMs(), clock.nowMs()];
    for (const slot of this.#slots.values()) {
      const { group } = slot;
      if (group !== undefined && monotonicMs >= slot.watchAtMs) this.#watchTopics(slot, group);
      if (group?.assignorError || group?.unassignedSinceMs !== undefined)
        void this.#checkTopics(slot, group);
      // A stopped application stays until its group is deleted, because records may arrive for it.
      if (group !== undefined && isStopped(group)) void this.#describe(slot, group, 'stopped');
      else if (monotonicMs - slot.seenAtMs > IDLE_MS_MAX) this.forget(slot.groupId);
      else if (group?.mayHaveExpired(nowMs)) void this.#describe(slot, group, 'silent');
    }
  }
}

function isStopped({ recorder }: ObservedGroup): boolean {
  return recorder.generation !== undefined && recorder.members.size === 0;
}

function isStreams(protocolType: string, protocolName: string): boolean {
  return protocolType === CLASSIC_PROTOCOL_TYPE && protocolName === CLASSIC_PROTOCOL_NAME;
}

function buffersOf({ api, request, response }: ClassicExchange): Buffer[] {
  if (api === 'JoinGroup')
    return [...request.protocols, ...response.members].map(({ metadata }) => metadata);
  return api === 'SyncGroup'
    ? [response, ...request.assignments].map(({ assignment }) => assignment)
    : [];
}

function jobBytes(buffers: readonly Buffer[]): number {
  return buffers.reduce((sum, { length }) => sum + length, JOB_BYTES);
}
