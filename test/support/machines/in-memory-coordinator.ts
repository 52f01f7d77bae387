import { expect } from 'chai';
import { COORDINATOR_DEFAULTS } from '../../../bench/coordinator-defaults.ts';
import { decideHeartbeat } from '../../../machines/heartbeat/heartbeat.ts';
import { decideLoaded } from '../../../machines/heartbeat/loaded.ts';
import { decideDeferralExpired, decideRunFinished } from '../../../machines/heartbeat/target.ts';
import {
  decideInitialDelayExpired,
  decideRebalanceExpired,
  decideSessionExpired,
} from '../../../machines/heartbeat/timeouts.ts';
import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import type { ChangelogQuery, ChangelogSizes } from '../../../machines/model/changelog-sizes.ts';
import { emptyGroupEntry, newTransientState } from '../../../machines/model/empty.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import type { GrantObstacle } from '../../../machines/model/handover.ts';
import { textOf } from '../../../machines/model/member-steps.ts';
import type { PatternSearch } from '../../../machines/model/patterns.ts';
import { type Behaviour, resolveBehaviour } from '../../../machines/model/profile.ts';
import type { CoordinatorSettings, GroupSettings } from '../../../machines/model/settings.ts';
import type { TopicMetadata, TopicsView } from '../../../machines/model/topics.ts';
import { apply } from '../../../machines/state/apply.ts';
import {
  type Client,
  type HeartbeatRequest,
  type HeartbeatResponse,
  heartbeatErrorResponse,
} from '../../../machines/state/commands.ts';
import type {
  AssignmentRun,
  DecisionContext,
  DeferredHeartbeat,
  Effect,
  GroupDecision,
} from '../../../machines/state/decision.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { decideSearch, decideSearchFinished } from '../../../machines/topology/patterns.ts';
import { hasPatterns, patternsOf } from '../../../machines/topology/resolve-topology.ts';
import { topicsChanged } from '../../../machines/topology/topics-changed.ts';
import { runAssignor } from '../assignors/run-assignor.ts';
import { plainGroup, plainMap } from './plain-group.ts';
import { searchNames } from './search-names.ts';

export const GROUP_ID = 'g';

/** The simulated duration of a topic pattern search. */
const SEARCH_MS = 1;

/** A synchronous assignor. */
export type TestAssignor = (problem: AssignmentProblem) => AssignmentResult;

/** Baseline test settings: no initial delay, assignment interval, standbys or warm-ups. */
export const GROUP_SETTINGS: GroupSettings = {
  sessionTimeoutMs: 45_000,
  disconnectTimeoutMs: 10_000,
  takeoverTimeoutMs: 0,
  heartbeatIntervalMs: 5_000,
  numStandbyReplicas: 0,
  numWarmupReplicas: 0,
  acceptableRecoveryLag: 10_000n,
  taskOffsetIntervalMs: 60_000,
  initialRebalanceDelayMs: 0,
  assignmentIntervalMs: 0,
  loadWindowMs: 0,
  rackAwareAssignmentTags: [],
  assignorName: 'sticky',
  assignorSelected: false,
};

export const COORDINATOR_SETTINGS: CoordinatorSettings = {
  ...COORDINATOR_DEFAULTS,
  handoverHeartbeatIntervalMs: 0,
};

/** The result of one step of an {@link InMemoryCoordinator}. */
export type Outcome = {
  /** Undefined if the step produced no response or deferred it. */
  readonly response: HeartbeatResponse | undefined;
  readonly records: readonly GroupRecord[];
  readonly because: readonly string[];
};

/**
 * Executes the decisions for one group synchronously, like a shard without a mailbox, store or
 * threads. Time moves only in {@link advance}. Assignor runs finish immediately unless
 * {@link holdRuns} is set.
 */
export class InMemoryCoordinator {
  entry: GroupEntry = emptyGroupEntry(GROUP_ID);
  nowMs = 10_000;
  settings: GroupSettings = GROUP_SETTINGS;
  coordinatorSettings: CoordinatorSettings = COORDINATOR_SETTINGS;
  behaviour: Behaviour = resolveBehaviour('kip');
  assignor: TestAssignor;
  /** If true, new assignor runs stay pending until {@link release} or {@link fail} is called. */
  holdRuns = false;
  creationFailures: string | undefined;
  mayShortenInterval = true;
  grantObstacle: GrantObstacle | undefined;
  changelogSizes: ChangelogSizes | undefined;
  /** The latest request to measure changelogs. */
  changelogQuery: ChangelogQuery | undefined;
  /** If set, pattern searches fail with this reason. */
  searchFailure: string | undefined;
  /** Sees every effect, including those that this class does not perform. */
  onEffect: ((effect: Effect) => void) | undefined;
  /** Is called after each decision has been applied, and before its effects are performed. */
  onDecision: (() => void) | undefined;
  /** Whether to replay the records of each decision and compare the result. That is slow. */
  verifiesRecords = true;
  readonly log: GroupRecord[] = [];
  readonly createdTopics: string[] = [];
  readonly heldRuns: AssignmentRun[] = [];
  readonly #topics = new Map<string, TopicMetadata>();
  readonly #timers = new Map<string, { readonly atMs: number; readonly fire: () => void }>();
  readonly #deferred = new Map<number, DeferredHeartbeat>();
  #incarnation = 0;
  #topicsVersion = 0;
  #outcome: { response: HeartbeatResponse | undefined; records: GroupRecord[]; because: string[] } =
    {
      response: undefined,
      records: [],
      because: [],
    };

  constructor(assignor: TestAssignor) {
    this.assignor = assignor;
  }

  get timers(): readonly string[] {
    return [...this.#timers.keys()].sort();
  }

  heartbeat(request: HeartbeatRequest, client: Client): Outcome {
    return this.#step(() => {
      try {
        const resolvedRequest = this.#withSearch(request);
        const decision = decideHeartbeat(
          this.existingEntry,
          resolvedRequest,
          client,
          this.context(),
        );
        this.#execute(decision);
      } catch (thrown) {
        if (!(thrown instanceof ApiError)) throw thrown;
        this.#outcome.response = heartbeatErrorResponse(thrown.error, thrown.text);
      }
      this.#expireOrphanedDeferrals();
    });
  }

  /** Advances time, firing each due timer at its deadline. */
  advance(ms: number): Outcome {
    return this.#step(() => {
      const untilMs = this.nowMs + ms;
      for (;;) {
        const due = [...this.#timers].sort(([, a], [, b]) => a.atMs - b.atMs)[0];
        if (due === undefined || due[1].atMs > untilMs) break;
        this.nowMs = Math.max(this.nowMs, due[1].atMs);
        this.#timers.delete(due[0]);
        due[1].fire();
      }
      this.nowMs = untilMs;
    });
  }

  setTopic(name: string, partitionCount: number): void {
    if (partitionCount === 0) this.#topics.delete(name);
    else {
      const racks = Array.from({ length: partitionCount }, () => []);
      const topicId = `${name}-id`.padEnd(22, '_').slice(0, 22);
      this.#topics.set(name, { name, topicId, partitionCount, racks });
    }
    this.#topicsVersion++;
    const transient = topicsChanged(this.entry, new Set([name]));
    if (transient === undefined) return;
    this.entry = { ...this.entry, transient };
    const decision = transient.patterns.due ? decideSearch(this.entry, this.context()) : undefined;
    if (decision !== undefined) this.#execute(decision);
  }

  /** Matches the patterns against the current topics, using JavaScript regular expressions. */
  search(patterns: readonly string[]): PatternSearch {
    if (this.searchFailure !== undefined) return { kind: 'failed', reason: this.searchFailure };
    return searchNames(patterns, this.#topics.keys(), this.#topicsVersion);
  }

  /** Attaches the pattern search result to the request, as the heartbeat handler does. */
  #withSearch(request: HeartbeatRequest): HeartbeatRequest {
    const { topology } = request;
    const isSearched = request.patternSearch !== undefined;
    if (topology === null || !hasPatterns(topology) || isSearched) return request;
    if (!this.behaviour.resolveSourceTopicRegex) return request;
    return { ...request, patternSearch: this.search(patternsOf(topology)) };
  }

  /** Fires a timer immediately, regardless of its deadline. */
  fire(key: string): Outcome {
    return this.#step(() => {
      const timer = this.#timers.get(key);
      this.#timers.delete(key);
      timer?.fire();
    });
  }

  /** Completes a held run, by default the oldest, with the assignor's result. */
  release(index = 0): Outcome {
    return this.#step(() => {
      const [run] = this.heldRuns.splice(index, 1);
      if (run !== undefined) this.#completeRun(run);
    });
  }

  /** Fails a held run, by default the oldest. */
  fail(reason: string, index = 0): Outcome {
    return this.#step(() => {
      const [run] = this.heldRuns.splice(index, 1);
      if (run === undefined) return;
      const { incarnation } = run;
      this.#onRunFinished({ kind: 'failed', incarnation, run: run.run, reason });
    });
  }

  /** Times out all deferred heartbeats. */
  expireDeferrals(): Outcome {
    return this.#step(() => {
      for (const deferred of [...this.#deferred.values()]) this.#expireDeferral(deferred);
    });
  }

  /** Simulates a new coordinator that replays the log. Held runs of the old one stay pending. */
  failOver(): Outcome {
    return this.#step(() => {
      this.#timers.clear();
      this.#deferred.clear();
      this.#incarnation++;
      const loaded = this.log.reduce(apply, emptyGroupEntry(GROUP_ID));
      this.entry = { ...loaded, transient: newTransientState(this.#incarnation) };
      for (const effect of decideLoaded(this.entry, this.context())) this.#perform(effect);
    });
  }

  /** Captures the group, log, clock, timers and runs. Returns a reusable restore function. */
  snapshot(): () => void {
    const { entry, nowMs } = this;
    const log = [...this.log];
    const heldRuns = [...this.heldRuns];
    const timers = [...this.#timers];
    const deferredByRun = [...this.#deferred];
    return () => {
      this.entry = entry;
      this.nowMs = nowMs;
      this.log.splice(0, this.log.length, ...log);
      this.heldRuns.splice(0, this.heldRuns.length, ...heldRuns);
      this.#timers.clear();
      for (const [key, timer] of timers) this.#timers.set(key, timer);
      this.#deferred.clear();
      for (const [run, deferred] of deferredByRun) this.#deferred.set(run, deferred);
    };
  }

  /** Executes a decision that the test computed itself, such as an offset commit. */
  execute<T>(decision: GroupDecision<T>): Outcome {
    return this.#step(() => this.#execute(decision as GroupDecision<never>));
  }

  context(): DecisionContext {
    const topics: TopicsView = { topic: (name) => this.#topics.get(name) };
    return {
      nowMs: this.nowMs,
      settings: this.settings,
      coordinator: this.coordinatorSettings,
      behaviour: this.behaviour,
      topics,
      changelogSizes: this.changelogSizes,
      freshIncarnation: this.#incarnation + 1,
      mayShortenInterval: this.mayShortenInterval,
      grantObstacle: () => this.grantObstacle,
      creationFailures: () => this.creationFailures,
    };
  }

  get existingEntry(): GroupEntry | undefined {
    const { group, offsets } = this.entry;
    return group === undefined && offsets.size === 0 ? undefined : this.entry;
  }

  #step(work: () => void): Outcome {
    this.#outcome = { response: undefined, records: [], because: [] };
    work();
    return this.#outcome;
  }

  #execute(decision: GroupDecision<HeartbeatResponse | undefined>): void {
    const { records, nextEntry, transient, reply, effects, because } = decision;
    const after = records.reduce(apply, this.entry);
    // The state that the decision precomputed must equal the result of replaying its records.
    if (this.verifiesRecords && nextEntry !== undefined && records.length > 0) {
      expect(plainGroup(nextEntry.group)).to.deep.equal(plainGroup(after.group));
      expect(plainMap(nextEntry.offsets)).to.deep.equal(plainMap(after.offsets));
    }
    this.entry = { ...after, transient };
    this.#incarnation = Math.max(this.#incarnation, transient.incarnation);
    this.log.push(...records);
    this.#outcome.records.push(...records);
    this.#outcome.because.push(...because.map(textOf));
    if (reply.kind === 'deferred') this.#deferred.set(reply.deferred.run, reply.deferred);
    else if (reply.value !== undefined) this.#outcome.response = reply.value;
    this.onDecision?.();
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: Effect): void {
    this.onEffect?.(effect);
    switch (effect.type) {
      case 'armSession':
        this.#arm(`session ${effect.memberId}`, effect.delayMs, () =>
          decideSessionExpired(this.existingEntry, effect.memberId, this.context()),
        );
        return;
      case 'armRebalance':
        this.#arm(`rebalance ${effect.memberId}`, effect.delayMs, () =>
          decideRebalanceExpired(
            this.existingEntry,
            effect.memberId,
            effect.memberEpoch,
            this.context(),
          ),
        );
        return;
      case 'armInitialDelay':
        this.#arm('initial delay', effect.delayMs, () =>
          decideInitialDelayExpired(this.existingEntry, this.context()),
        );
        return;
      case 'cancelRebalance':
        this.#timers.delete(`rebalance ${effect.memberId}`);
        return;
      case 'cancelMember':
        this.#timers.delete(`rebalance ${effect.memberId}`);
        this.#timers.delete(`session ${effect.memberId}`);
        return;
      case 'cancelInitialDelay':
        this.#timers.delete('initial delay');
        return;
      case 'createTopics':
        this.createdTopics.push(
          ...effect.topics.map(({ name, partitions }) => `${name}:${partitions}`),
        );
        return;
      case 'measureChangelogs':
        this.changelogQuery = effect.query;
        return;
      case 'searchTopics':
        this.#arm('search', SEARCH_MS, () => {
          const { incarnation, topologyEpoch, patterns } = effect.query;
          const outcome = { incarnation, topologyEpoch, search: this.search(patterns) };
          return decideSearchFinished(this.existingEntry, outcome, this.context());
        });
        return;
      case 'startRun':
        if (this.holdRuns) this.heldRuns.push(effect.run);
        else this.#completeRun(effect.run);
        return;
    }
  }

  #arm(key: string, delayMs: number, decide: () => GroupDecision<undefined> | undefined): void {
    const fire = () => {
      const decision = decide();
      if (decision !== undefined) this.#execute(decision);
      this.#expireOrphanedDeferrals();
    };
    this.#timers.set(key, { atMs: this.nowMs + delayMs, fire });
  }

  #completeRun({ incarnation, run, groupEpoch, problem }: AssignmentRun): void {
    const result = runAssignor(this.assignor, problem);
    this.#onRunFinished({ kind: 'assigned', incarnation, run, groupEpoch, problem, result });
  }

  #onRunFinished(outcome: Parameters<typeof decideRunFinished>[1]): void {
    const isCurrent = outcome.incarnation === this.entry.transient.incarnation;
    const deferred = isCurrent ? this.#deferred.get(outcome.run) : undefined;
    if (deferred !== undefined) this.#deferred.delete(outcome.run);
    this.#execute(decideRunFinished(this.existingEntry, outcome, deferred, this.context()));
  }

  #expireDeferral(deferred: DeferredHeartbeat): void {
    this.#deferred.delete(deferred.run);
    this.#execute(decideDeferralExpired(this.existingEntry, deferred, this.context()));
  }

  /**
   * Expires the deferred heartbeats of removed members. Their responses are discarded so that they
   * do not overwrite the response of the current step.
   */
  #expireOrphanedDeferrals(): void {
    for (const deferred of [...this.#deferred.values()]) {
      if (this.entry.group?.members.has(deferred.request.memberId) === true) continue;
      const { response } = this.#outcome;
      this.#expireDeferral(deferred);
      this.#outcome.response = response;
    }
  }
}
