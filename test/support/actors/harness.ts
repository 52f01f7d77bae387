import type { ShardOptions } from '../../../actors/environment.ts';
import type {
  AssignedRun,
  AssignorPort,
  GroupWatcher,
  JournalDraft,
  JournalEntry,
  JournalPort,
  PatternsPort,
  PendingAnalysis,
  RecordLog,
  RuntimeMetrics,
  TopicsPort,
} from '../../../actors/ports.ts';
import { Router, type RouterOptions } from '../../../actors/router.ts';
import { ShardRegistry } from '../../../actors/shard-registry.ts';
import { COORDINATOR_DEFAULTS } from '../../../bench/coordinator-defaults.ts';
import type {
  AssignmentProblem,
  AssignmentResult,
  GroupProblem,
} from '../../../machines/model/assignment.ts';
import type { PatternSearch } from '../../../machines/model/patterns.ts';
import { type Profile, resolveBehaviour } from '../../../machines/model/profile.ts';
import type { CoordinatorSettings, GroupSettings } from '../../../machines/model/settings.ts';
import type { TopicMetadata } from '../../../machines/model/topics.ts';
import type { CreatableTopic, Topology } from '../../../machines/model/topology.ts';
import type {
  Client,
  HeartbeatRequest,
  HeartbeatResponse,
} from '../../../machines/state/commands.ts';
import { wordEntry } from '../../../src/store/journal/packed-entries.ts';
import { runAssignor } from '../assignors/run-assignor.ts';
import { idleHeartbeat } from '../machines/idle-heartbeat.ts';
import { GROUP_SETTINGS } from '../machines/in-memory-coordinator.ts';
import { searchNames } from '../machines/search-names.ts';
import { subtopology, topology } from '../machines/topology-samples.ts';
import { ManualClock } from '../manual-clock.ts';
import { RecordingLogger } from '../recording-logger.ts';

/** Topic metadata that the test controls. */
export class FakeTopics implements TopicsPort {
  #topics = new Map<string, TopicMetadata>();
  #listeners: ((names: readonly string[]) => void)[] = [];
  #createdCount = 0;
  #version = 0;

  view() {
    const topics = this.#topics;
    return { topic: (name: string) => topics.get(name) };
  }

  onChange(listener: (names: readonly string[]) => void): void {
    this.#listeners.push(listener);
  }

  async ensureKnown(): Promise<boolean> {
    return true;
  }

  async listAll() {
    return this.list();
  }

  list() {
    return { version: this.#version, names: [...this.#topics.keys()].sort() };
  }

  /** Creates or resizes a topic. A partition count of 0 deletes it. */
  set(name: string, partitionCount: number): void {
    const next = new Map(this.#topics);
    if (partitionCount === 0) next.delete(name);
    else {
      const topicId =
        next.get(name)?.topicId ?? `${String(++this.#createdCount).padStart(21, '0')}A`;
      const racks = Array.from({ length: partitionCount }, () => []);
      next.set(name, { name, topicId, partitionCount, racks });
    }
    this.#topics = next;
    this.#version += 1;
    for (const listener of this.#listeners) listener([name]);
  }
}

/** An assignor whose runs the test can pause, resume or fail. */
export class ManualAssignor implements AssignorPort {
  readonly #compute: (problem: AssignmentProblem) => AssignmentResult;
  #held = false;
  #failNext: Error | undefined;
  #waiting: (() => void)[] = [];
  runs = 0;
  /** The group ids passed to `forget`. */
  readonly forgotten: string[] = [];
  /** The analysis to attach to each result. */
  analysis: PendingAnalysis | undefined;

  constructor(compute: (problem: AssignmentProblem) => AssignmentResult) {
    this.#compute = compute;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  hold(): void {
    this.#held = true;
  }

  /** Completes the paused runs and stops pausing new ones. */
  release(): void {
    this.#held = false;
    for (const resume of this.#waiting.splice(0)) resume();
  }

  failNext(error: Error): void {
    this.#failNext = error;
  }

  prepare(): void {}

  forget(groupId: string): void {
    this.forgotten.push(groupId);
  }

  async assign(problem: GroupProblem): Promise<AssignedRun> {
    this.runs++;
    const failure = this.#failNext;
    this.#failNext = undefined;
    if (this.#held) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    if (failure !== undefined) throw failure;
    const result = runAssignor(this.#compute, problem);
    return this.analysis === undefined ? result : { ...result, analysis: this.analysis };
  }
}

/** A pattern search over {@link FakeTopics} that the test can pause or fail. */
export class FakePatterns implements PatternsPort {
  readonly #topics: FakeTopics;
  #waiting: (() => void)[] | undefined;
  /** The patterns of each search so far. */
  readonly searches: (readonly string[])[] = [];
  failure: string | undefined;

  constructor(topics: FakeTopics) {
    this.#topics = topics;
  }

  hold(): void {
    this.#waiting = [];
  }

  /** Completes the paused searches and stops pausing new ones. */
  release(): void {
    for (const resume of this.#waiting ?? []) resume();
    this.#waiting = undefined;
  }

  async search(patterns: readonly string[]): Promise<PatternSearch> {
    this.searches.push(patterns);
    const result = this.find(patterns);
    if (this.#waiting !== undefined) {
      await new Promise<void>((resolve) => this.#waiting?.push(resolve));
    }
    return result;
  }

  /** Searches synchronously, without recording the search. */
  find(patterns: readonly string[]): PatternSearch {
    if (this.failure !== undefined) return { kind: 'failed', reason: this.failure };
    const { version, names } = this.#topics.list();
    return searchNames(patterns, names, version);
  }
}

const noMetrics: RuntimeMetrics = {
  rebalanced() {},
  offsetsCommitted() {},
  offsetsDeleted() {},
  offsetsExpired() {},
  processed() {},
  committed() {},
  loaded() {},
  assignmentRun() {},
  targetInstalled() {},
  fallbackUsed() {},
};

export type HarnessOptions = {
  readonly recordLog: RecordLog;
  readonly compute: (problem: AssignmentProblem) => AssignmentResult;
  readonly profile?: Profile;
  readonly settings?: Partial<GroupSettings>;
  readonly coordinator?: Partial<CoordinatorSettings>;
  readonly shardCount?: number;
  readonly mailboxMax?: number;
  readonly shortIntervalMembersMax?: number;
  readonly clock?: ManualClock;
  readonly topics?: FakeTopics;
  /** Replaces any of the shards' dependencies. */
  readonly overrides?: Partial<ShardOptions>;
  /** Called for each group in a commit or a load. */
  readonly onCommit?: (groupId: string) => void;
};

/** Runs the real shards and router with test doubles for all of their ports. */
export class Harness {
  readonly clock: ManualClock;
  readonly topics: FakeTopics;
  readonly patterns: FakePatterns;
  readonly assignor: ManualAssignor;
  readonly log = new RecordingLogger();
  readonly journal: JournalEntry[] = [];
  /** The same entries as the shard wrote them. */
  readonly drafts: JournalDraft[] = [];
  readonly createdTopics: (readonly CreatableTopic[])[] = [];
  readonly states: [string, string][] = [];
  readonly shards: ShardRegistry;
  readonly router: Router;
  readonly routerOptions: RouterOptions;
  settings: GroupSettings;
  /** Receives the reports that the shards pass to the journal. */
  onReport: JournalPort['reported'];
  /** Receives the heartbeats without an entry that the shards pass to the journal. */
  onCheck: JournalPort['checkWaits'];

  constructor(options: HarnessOptions) {
    this.clock = options.clock ?? new ManualClock();
    this.topics = options.topics ?? new FakeTopics();
    this.patterns = new FakePatterns(this.topics);
    this.assignor = new ManualAssignor(options.compute);
    this.settings = { ...GROUP_SETTINGS, ...options.settings };
    const profile = options.profile ?? 'kip';
    const watcher: GroupWatcher = {
      groupChanged: (groupId, state) => {
        this.states.push([groupId, state]);
        options.onCommit?.(groupId);
      },
    };
    const shared = {
      behaviour: resolveBehaviour(profile),
      coordinator: {
        ...COORDINATOR_DEFAULTS,
        maxGroupSize: 1000,
        assignorResponseWaitMs: profile === 'kip' ? 100 : 10_000,
        handoverHeartbeatIntervalMs: profile === 'kip' ? 300 : 0,
        ...options.coordinator,
      },
      settings: { group: () => this.settings },
      topics: options.overrides?.topics ?? this.topics,
      metrics: noMetrics,
      clock: this.clock,
    };
    this.shards = new ShardRegistry({
      ...shared,
      recordLog: options.recordLog,
      assignor: this.assignor,
      patterns: this.patterns,
      topicCreator: {
        create: (topics) => this.createdTopics.push(topics),
        failures: () => undefined,
      },
      journal: {
        write: (draft) => {
          this.drafts.push(draft);
          this.journal.push(wordEntry(draft));
        },
        checkWaits: (draft) => this.onCheck?.(draft),
        reported: (...report) => this.onReport?.(...report),
      },
      watcher,
      log: this.log,
      shardCount: options.shardCount ?? 2,
      mailboxMax: options.mailboxMax ?? 10_000,
      assignorRunTimeoutMs: 30_000,
      commitTimeoutMs: 5000,
      shortIntervalMembersMax: options.shortIntervalMembersMax ?? 1000,
      offsetsRetentionCheckMs: 600_000,
      ...options.overrides,
    });
    this.routerOptions = shared;
    this.router = new Router(this.shards, shared);
  }

  async start(): Promise<this> {
    await this.shards.load();
    return this;
  }

  /** Runs all scheduled ticks without advancing time, and returns the promise's result. */
  async settle<T>(pending: Promise<T>): Promise<T> {
    const unsettled = Symbol('unsettled');
    await this.clock.settle();
    const first = await Promise.race([pending, Promise.resolve(unsettled)]);
    if (first === unsettled)
      throw new Error('The promise is still pending after all scheduled work has run');
    return first as T;
  }

  heartbeat(request: HeartbeatRequest, client = someClient): Promise<HeartbeatResponse> {
    return this.settle(this.router.heartbeat(request, client));
  }
}

export const someClient: Client = { clientId: 'c', clientHost: '/127.0.0.1', apiVersion: 1 };

/** One subtopology that reads `in`. */
const SIMPLE_TOPOLOGY = topology(subtopology('0', { sourceTopics: ['in'] }));

/** Builds a join request. Each member gets its own process id. */
export function joinHeartbeat(
  groupId: string,
  memberId: string,
  joined: Topology = SIMPLE_TOPOLOGY,
): HeartbeatRequest {
  return {
    ...idleHeartbeat(groupId, memberId, 0),
    rebalanceTimeoutMs: 60_000,
    topology: joined,
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    processId: `p${memberId}`,
    clientTags: [],
  };
}
