import { emptyGroupEntry, newTransientState } from '../../machines/model/empty.ts';
import { ApiError } from '../../machines/model/errors.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { PatternSearch } from '../../machines/model/patterns.ts';
import { resolveBehaviour } from '../../machines/model/profile.ts';
import type { Reachability } from '../../machines/model/reachability.ts';
import { type TopicsView, UNKNOWN_TOPIC_ID } from '../../machines/model/topics.ts';
import { apply } from '../../machines/state/apply.ts';
import {
  type HeartbeatRequest,
  type HeartbeatResponse,
  heartbeatErrorResponse,
  type Client as RequestClient,
} from '../../machines/state/commands.ts';
import type {
  DecisionContext,
  DeferredHeartbeat,
  Effect,
  GroupDecision,
  RunOutcome,
} from '../../machines/state/decision.ts';
import type { GroupRecord } from '../../machines/state/records.ts';
import {
  decideConnectionClosed,
  decideSuspectCheck,
} from '../../machines/takeover/closed-connections.ts';
import { decideSearchFinished } from '../../machines/topology/patterns.ts';
import { patternsOf } from '../../machines/topology/resolve-topology.ts';
import { runAssignor } from '../support/assignors/run-assignor.ts';
import {
  COORDINATOR_SETTINGS,
  GROUP_ID,
  GROUP_SETTINGS,
} from '../support/machines/in-memory-coordinator.ts';
import { searchNames } from '../support/machines/search-names.ts';
import { topicsOf } from '../support/machines/topology-samples.ts';
import { recordKey } from '../support/store/group-records.ts';
import { hasJavaClients, MEMBERS, partitionCounts, type Setup } from './setup.ts';
import type { Coordinator, PendingRun } from './state.ts';

/** The assignment interval, and the amount by which one clock step advances time. */
export const INTERVAL_MS = 1000;
/** Just exceeds the disconnect timeout and two heartbeat intervals. */
export const SILENCE_MS = 11_000;
const SUSPECT_CHECK_MS = 500;
/** Allows the current run plus one that was abandoned or belongs to an earlier incarnation. */
export const PENDING_RUNS_MAX = 2;

/** A response to the request of this step or to an earlier, deferred request. */
export type SentResponse = {
  readonly memberId: string;
  readonly response: HeartbeatResponse;
  readonly to: 'current' | 'deferred';
};

/** The result of one coordinator step. */
export type Outcome = {
  readonly coordinator: Coordinator;
  readonly sent: readonly SentResponse[];
  readonly records: readonly GroupRecord[];
  /** The assignor runs that completed or failed. */
  readonly finishedRuns: readonly PendingRun[];
  /** Whether the response to this step's request was deferred. */
  readonly isDeferred: boolean;
};

/** Executes one step for the group, as its shard would. Create a new instance for each step. */
export class CoordinatorStep {
  #state: Coordinator;
  readonly #setup: Setup;
  readonly #sent: SentResponse[] = [];
  readonly #records: GroupRecord[] = [];
  readonly #finishedRuns: PendingRun[] = [];
  #isDeferred = false;

  constructor(setup: Setup, coordinator: Coordinator) {
    this.#setup = setup;
    this.#state = coordinator;
  }

  outcome(): Outcome {
    return {
      coordinator: this.#state,
      sent: this.#sent,
      records: this.#records,
      finishedRuns: this.#finishedRuns,
      isDeferred: this.#isDeferred,
    };
  }

  heartbeat(request: HeartbeatRequest, connectionId?: number): Outcome {
    const { memberId } = request;
    const client: RequestClient = {
      clientId: this.#setup.budget?.threads[MEMBERS.indexOf(memberId)] ?? memberId,
      clientHost: '/127.0.0.1',
      apiVersion: 1,
      connectionId: hasJavaClients(this.#setup) ? connectionId : undefined,
    };
    if (hasJavaClients(this.#setup)) this.#endPromotion(memberId);
    try {
      const { heartbeat } = this.#setup.decisions;
      const patterns = request.topology === null ? [] : patternsOf(request.topology);
      const searched =
        patterns.length === 0 ? request : { ...request, patternSearch: this.#search(patterns) };
      const guarded = this.#setup.rollout ? { ...searched, evidence: { commits: [] } } : searched;
      const decision = heartbeat(this.#existingEntry, guarded, client, this.#context());
      this.#execute(decision);
      const { reply } = decision;
      if (reply.kind === 'response') this.#send(memberId, reply.value, 'current');
      else this.#defer(reply.deferred);
      this.#expireOrphanedDeferral();
    } catch (cause) {
      if (!(cause instanceof ApiError)) throw cause;
      this.#send(memberId, heartbeatErrorResponse(cause.error, cause.text), 'current');
    }
    return this.outcome();
  }

  sessionExpired(memberId: string): Outcome {
    this.#change({ sessions: this.#state.sessions.filter((id) => id !== memberId) });
    const { sessionExpired } = this.#setup.decisions;
    return this.#executeTimer(sessionExpired(this.#existingEntry, memberId, this.#context()));
  }

  connectionClosed(memberId: string, connectionId: number, isClosedByClient: boolean): Outcome {
    const closed = { memberId, connectionId, isClosedByClient };
    return this.#executeTimer(
      decideConnectionClosed(this.#existingEntry, closed, reachability([], 0), this.#context()),
    );
  }

  /** Lets {@link SILENCE_MS} pass. All members but the silent ones count as punctual. */
  silence(silentIds: readonly string[]): Outcome {
    for (let ms = SUSPECT_CHECK_MS; ms <= SILENCE_MS; ms += SUSPECT_CHECK_MS) {
      this.#change({ nowMs: this.#state.nowMs + SUSPECT_CHECK_MS });
      this.#executeTimer(
        decideSuspectCheck(this.#existingEntry, reachability(silentIds, ms), this.#context()),
      );
    }
    const { predecessors } = this.#state;
    this.#change({ predecessors: [] });
    for (const memberId of predecessors)
      if (silentIds.includes(memberId)) this.sessionExpired(memberId);
    return this.outcome();
  }

  rebalanceExpired(memberId: string): Outcome {
    const armedEpoch = this.#state.rebalances.get(memberId) ?? 0;
    this.#cancelRebalance(memberId);
    const { rebalanceExpired } = this.#setup.decisions;
    return this.#executeTimer(
      rebalanceExpired(this.#existingEntry, memberId, armedEpoch, this.#context()),
    );
  }

  initialDelayExpired(): Outcome {
    this.#change({ initialDelayArmed: false });
    const { initialDelayExpired } = this.#setup.decisions;
    return this.#executeTimer(initialDelayExpired(this.#existingEntry, this.#context()));
  }

  /** Completes or fails a pending assignor run. */
  runFinished(index: number, kind: RunOutcome['kind']): Outcome {
    const pending = this.#state.runs[index];
    if (pending === undefined) return this.outcome();
    this.#finishedRuns.push(pending);
    this.#change({ runs: this.#state.runs.toSpliced(index, 1) });
    const { run, result } = pending;
    const outcome: RunOutcome =
      kind === 'assigned'
        ? { kind, ...run, result }
        : { kind, incarnation: run.incarnation, run: run.run, reason: 'injected failure' };
    const { deferred, entry } = this.#state;
    const isCurrent = run.incarnation === entry.transient.incarnation;
    const waiter = isCurrent && deferred?.run === run.run ? deferred : undefined;
    if (waiter !== undefined) this.#change({ deferred: undefined });
    const { runFinished } = this.#setup.decisions;
    const decision = runFinished(this.#existingEntry, outcome, waiter, this.#context());
    this.#execute(decision);
    if (waiter !== undefined && decision.reply.kind === 'response') {
      this.#respondToDeferred(waiter, decision.reply.value);
    }
    return this.outcome();
  }

  /** Completes the oldest pattern search. */
  searchFinished(): Outcome {
    const [query, ...searches] = this.#state.searches;
    if (query === undefined) return this.outcome();
    this.#change({ searches });
    const outcome = { ...query, search: this.#search(query.patterns) };
    return this.#executeTimer(decideSearchFinished(this.#existingEntry, outcome, this.#context()));
  }

  deferralExpired(): Outcome {
    const { deferred } = this.#state;
    if (deferred !== undefined) this.#expireDeferral(deferred);
    return this.outcome();
  }

  /** Executes any other decision, and returns its response or the error that rejected it. */
  decide<T>(
    decide: (entry: GroupEntry | undefined, context: DecisionContext) => GroupDecision<T>,
  ): T | ApiError {
    try {
      const decision = decide(this.#existingEntry, this.#context());
      if (decision.reply.kind === 'deferred') throw new Error('Only a heartbeat can be deferred');
      this.#execute(decision);
      return decision.reply.value;
    } catch (cause) {
      if (cause instanceof ApiError) return cause;
      throw cause;
    }
  }

  delete(): Outcome {
    this.#execute(this.#setup.decisions.delete(this.#existingEntry));
    return this.outcome();
  }

  /** Discards the in-memory state and replays the log. Pending assignor runs can still finish. */
  restart(): Outcome {
    const incarnation = this.#state.incarnation + 1;
    const loaded = replayLog(this.#state.log);
    const exists = loaded.group !== undefined;
    this.#change({
      entry: exists ? { ...loaded, transient: newTransientState(incarnation) } : loaded,
      incarnation,
      deferred: undefined,
      sessions: [],
      rebalances: new Map(),
      predecessors: [],
      initialDelayArmed: false,
    });
    for (const effect of this.#setup.decisions.loaded(this.#state.entry, this.#context())) {
      this.#perform(effect);
    }
    return this.outcome();
  }

  /** Deletes or recreates the source topic. */
  toggleSourceTopic(): Outcome {
    this.#change({ sourceExists: !this.#state.sourceExists });
    const { entry } = this.#state;
    const transient = this.#setup.decisions.topicsChanged(entry, new Set(['in']));
    if (transient !== undefined) this.#change({ entry: { ...entry, transient } });
    return this.outcome();
  }

  advanceTime(): Outcome {
    this.#change({ nowMs: this.#state.nowMs + INTERVAL_MS });
    return this.outcome();
  }

  get #existingEntry(): GroupEntry | undefined {
    const { entry } = this.#state;
    return entry.group === undefined ? undefined : entry;
  }

  #context(): DecisionContext {
    return contextOf(this.#setup, this.#state);
  }

  /** No pattern matches the topic that can be deleted, so the result never changes. */
  #search(patterns: readonly string[]): PatternSearch {
    return searchNames(patterns, Object.keys(partitionCounts(this.#setup)), 0);
  }

  /** A member gets no new replica for a second after a promotion. The model skips that wait. */
  #endPromotion(memberId: string): void {
    const { entry, nowMs } = this.#state;
    const member = entry.transient.members.get(memberId);
    if (member?.tasksChangedAtMs !== nowMs) return;
    const aged = { ...member, tasksChangedAtMs: nowMs - INTERVAL_MS };
    const members = entry.transient.members.set(memberId, aged);
    this.#change({ entry: { ...entry, transient: { ...entry.transient, members } } });
  }

  #change(part: Partial<Coordinator>): void {
    this.#state = { ...this.#state, ...part };
  }

  #send(memberId: string, response: HeartbeatResponse, to: SentResponse['to']): void {
    this.#sent.push({ memberId, response, to });
  }

  #respondToDeferred(
    { request }: DeferredHeartbeat,
    response: HeartbeatResponse | undefined,
  ): void {
    if (response !== undefined) this.#send(request.memberId, response, 'deferred');
  }

  #executeTimer(decision: GroupDecision<unknown> | undefined): Outcome {
    if (decision !== undefined) {
      this.#execute(decision);
      this.#expireOrphanedDeferral();
    }
    return this.outcome();
  }

  #execute({ records, transient, effects }: GroupDecision<unknown>): void {
    const before = this.#state;
    this.#records.push(...records);
    let log = before.log;
    if (records.length > 0) {
      const next = new Map(log);
      for (const record of records) {
        if (record.value === null) next.delete(recordKey(record));
        else next.set(recordKey(record), record);
      }
      log = next;
    }
    this.#change({
      entry: { ...records.reduce(apply, before.entry), transient },
      log,
      incarnation: Math.max(before.incarnation, transient.incarnation),
    });
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: Effect): void {
    const { sessions, rebalances, runs } = this.#state;
    switch (effect.type) {
      case 'armSession':
        if (sessions.includes(effect.memberId)) return;
        this.#change({ sessions: [...sessions, effect.memberId] });
        return;
      case 'armRebalance':
        this.#change({
          rebalances: new Map(rebalances).set(effect.memberId, effect.memberEpoch),
        });
        return;
      case 'cancelRebalance':
        this.#cancelRebalance(effect.memberId);
        return;
      case 'cancelMember':
        this.#cancelRebalance(effect.memberId);
        this.#change({ sessions: sessions.filter((id) => id !== effect.memberId) });
        return;
      case 'armPredecessor':
        this.#change({ predecessors: [...this.#state.predecessors, effect.memberId] });
        return;
      case 'armInitialDelay':
        this.#change({ initialDelayArmed: true });
        return;
      case 'cancelInitialDelay':
        this.#change({ initialDelayArmed: false });
        return;
      case 'startRun': {
        const { run } = effect;
        const pending = { run, result: runAssignor(this.#setup.assignor, run.problem) };
        this.#change({ runs: [...runs, pending].slice(-PENDING_RUNS_MAX) });
        return;
      }
      case 'searchTopics':
        this.#change({ searches: [...this.#state.searches, effect.query] });
        return;
      case 'measureChangelogs':
        this.#change({ isMeasuring: true });
        return;
      case 'prepareRun':
      case 'createTopics':
        return;
    }
  }

  #cancelRebalance(memberId: string): void {
    const { rebalances } = this.#state;
    if (!rebalances.has(memberId)) return;
    const next = new Map(rebalances);
    next.delete(memberId);
    this.#change({ rebalances: next });
  }

  #defer(heartbeat: DeferredHeartbeat): void {
    this.#isDeferred = true;
    const earlier = this.#state.deferred;
    if (earlier !== undefined && earlier.run !== heartbeat.run) this.#expireDeferral(earlier);
    const existing = this.#state.deferred;
    this.#change({
      deferred: {
        ...heartbeat,
        joined: heartbeat.joined || (existing?.joined ?? false),
        created: heartbeat.created || (existing?.created ?? false),
      },
    });
  }

  #expireDeferral(heartbeat: DeferredHeartbeat): void {
    this.#change({ deferred: undefined });
    const { deferralExpired } = this.#setup.decisions;
    const decision = deferralExpired(this.#existingEntry, heartbeat, this.#context());
    this.#execute(decision);
    if (decision.reply.kind === 'response')
      this.#respondToDeferred(heartbeat, decision.reply.value);
  }

  #expireOrphanedDeferral(): void {
    const { deferred, entry } = this.#state;
    if (deferred === undefined || entry.group?.members.has(deferred.request.memberId)) return;
    this.#expireDeferral(deferred);
  }
}

export function contextOf(setup: Setup, coordinator: Coordinator): DecisionContext {
  const { incarnation, nowMs, sourceExists, changelogSizes } = coordinator;
  return {
    ...fixedContext(setup, sourceExists),
    nowMs,
    changelogSizes,
    freshIncarnation: incarnation + 1,
  };
}

function reachability(silentIds: readonly string[], silenceMs: number): Reachability {
  return {
    silenceMs: (memberId) => (silentIds.includes(memberId) ? silenceMs : 0),
    msSinceAnyBrokerDown: Number.POSITIVE_INFINITY,
  };
}

/** Rebuilds the group from a compacted log. */
export function replayLog(log: Coordinator['log']): GroupEntry {
  return inKeyOrder(log).reduce(apply, emptyGroupEntry(GROUP_ID));
}

/** Returns the records in the order in which a key-value store would load them. */
export function inKeyOrder(log: Coordinator['log']): readonly GroupRecord[] {
  return [...log].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, record]) => record);
}

type FixedContext = Omit<DecisionContext, 'nowMs' | 'freshIncarnation'>;
const contexts = new WeakMap<Setup, Map<boolean, FixedContext>>();

/** Makes the coordinator guard the state against a new topology. Without ids, no topic is ever lost. */
function asInGateway(topics: TopicsView): TopicsView {
  const topic = (name: string) => {
    const metadata = topics.topic(name);
    return metadata && { ...metadata, topicId: UNKNOWN_TOPIC_ID };
  };
  return { topic, isGone: () => false };
}

/** The context is cached per setup because heartbeat handling compares settings by identity. */
function fixedContext(setup: Setup, sourceExists: boolean): FixedContext {
  const cached = contexts.get(setup)?.get(sourceExists);
  if (cached !== undefined) return cached;
  const counts = partitionCounts(setup);
  if (!sourceExists) delete counts['in'];
  const topics = setup.rollout ? asInGateway(topicsOf(counts)) : topicsOf(counts);
  const context: FixedContext = {
    settings: {
      ...GROUP_SETTINGS,
      isDisconnectTimeoutSet: true,
      numStandbyReplicas: setup.standbys,
      numWarmupReplicas: setup.warmups,
      initialRebalanceDelayMs: setup.initialDelay ? 3000 : 0,
      assignmentIntervalMs: setup.assignmentInterval ? INTERVAL_MS : 0,
    },
    coordinator: {
      ...COORDINATOR_SETTINGS,
      assignorResponseWaitMs: setup.defersResponses ? 100 : 0,
      handoverHeartbeatIntervalMs: setup.profile === 'kip' ? 300 : 0,
    },
    behaviour: resolveBehaviour(setup.profile),
    topics,
    mayShortenInterval: true,
    creationFailures: () => undefined,
  };
  const bySource = contexts.get(setup) ?? new Map<boolean, FixedContext>();
  contexts.set(setup, bySource.set(sourceExists, context));
  return context;
}
