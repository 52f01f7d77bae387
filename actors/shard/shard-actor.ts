import { decideExpiry, decideTopicsDeleted } from '../../machines/admin/offsets.ts';
import { type QualityUpdate, recordQuality } from '../../machines/assignment/record-quality.ts';
import {
  type ShardAction,
  type ShardEvent,
  type ShardState,
  stepShard,
} from '../../machines/charts/shard-machine.ts';
import { decideLoadedMarks } from '../../machines/drain/marks.ts';
import { decideExtendSession } from '../../machines/heartbeat/extend-session.ts';
import { decideConnectionClosed } from '../../machines/membership/closed-connections.ts';
import { copyEntry } from '../../machines/model/copy.ts';
import { ApiError, unreachable } from '../../machines/model/errors.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { DecisionContext, GroupDecision } from '../../machines/state/decision.ts';
import { MemberOverBudgetError } from '../../machines/state/validate-growth.ts';
import { decideSearch, decideSearchFinished } from '../../machines/topology/patterns.ts';
import { topicsChanged } from '../../machines/topology/topics-changed.ts';
import { createDecisionContext, type ShardEnvironment } from '../environment.ts';
import type { ShardStatus } from '../group-coordinator.ts';
import type { DecisionCause, ShardWatcher } from '../ports.ts';
import { Mailbox, type MessageCost } from '../runtime/mailbox.ts';
import type { Schedulable } from '../runtime/scheduler.ts';
import { Timers } from '../runtime/timers.ts';
import { DecisionExecutor } from './decision-executor.ts';
import { DeferredHeartbeats } from './deferred-heartbeats.ts';
import { DeletedTopics } from './deleted-topics.ts';
import { Effects } from './effects.ts';
import { Jobs } from './jobs.ts';
import { LoadRetry } from './load-retry.ts';
import { type LoadedShard, loadShard } from './loader.ts';
import { toClientError } from './log-errors.ts';
import { type AnyCommand, type AnyQuery, costOf, type Message, queueKeyOf } from './messages.ts';
import { countGroups } from './shard-groups.ts';
import { ShardLog } from './shard-log.ts';
import {
  armLoadedTimers,
  postponeAfterLockout,
  reachabilityOf,
  restoreTimers,
} from './shard-timers.ts';
import { commandForTimer } from './timer-expiry.ts';
import type { TimerPurpose } from './timer-purpose.ts';

const TRANSITIONS_KEPT = 20;

type RecordedTransition = {
  readonly atMs: number;
  readonly from: ShardState;
  readonly to: ShardState;
  readonly cause: ShardEvent['type'];
};

/**
 * The actor that owns the groups of one shard, the equivalent of a `__consumer_offsets` partition.
 *
 * It processes one message at a time and never awaits between reading a group and updating it.
 * Decisions are applied in memory immediately. The records of one tick (a round of the scheduler)
 * are appended to the log together, and the responses are sent once that write is durable.
 */
export class ShardActor implements Schedulable {
  readonly shard: number;
  readonly #env: ShardEnvironment;
  readonly #log: ShardLog;
  readonly #mailbox: Mailbox<Message>;
  readonly #timers: Timers<TimerPurpose>;
  readonly #executor: DecisionExecutor;
  readonly #deferred: DeferredHeartbeats;
  readonly #loadRetry: LoadRetry;
  readonly #deletedBeforeLoad = new DeletedTopics();
  #state: ShardState = 'initial';
  /** Counts the loads, so that the result of an abandoned one can be dropped. */
  #loadNumber = 0;
  #transitions: readonly RecordedTransition[] = [];

  constructor(shard: number, env: ShardEnvironment) {
    this.shard = shard;
    this.#env = env;
    this.#loadRetry = new LoadRetry(shard, env);
    this.#log = new ShardLog({
      shard,
      env,
      onCommit: () => this.#schedule(),
      onRollback: (discarded, cause) => this.#onRollback(discarded, cause),
    });
    this.#mailbox = new Mailbox({ limit: env.mailboxMax, queueKeyOf, costOf });
    this.#timers = new Timers(env.clock, (fired) => this.#postInternal({ kind: 'timer', fired }));
    const effects = new Effects({
      timers: this.#timers,
      topicCreator: env.topicCreator,
      changelogs: env.changelogs,
      jobs: new Jobs({
        assignor: env.assignor,
        clock: env.clock,
        deadlineMs: env.assignorRunTimeoutMs,
        metrics: env.metrics,
      }),
      patterns: env.patterns,
      onRunFinished: (groupId, outcome, analysis) =>
        this.#postInternal({ kind: 'runFinished', groupId, outcome, analysis }),
      onSearchFinished: (groupId, outcome) =>
        this.#postInternal({ kind: 'searchFinished', groupId, outcome }),
    });
    this.#executor = new DecisionExecutor({
      env,
      log: this.#log,
      effects,
      recordQuality: (groupId, update) =>
        this.#postInternal({ kind: 'recordQuality', groupId, update }),
    });
    this.#deferred = new DeferredHeartbeats({
      env,
      log: this.#log,
      timers: this.#timers,
      executor: this.#executor,
    });
  }

  get state(): ShardState {
    return this.#state;
  }

  /** The latest transitions of the shard machine, oldest first. */
  get transitions(): readonly RecordedTransition[] {
    return this.#transitions;
  }

  get timers(): Pick<Timers<TimerPurpose>, 'elapsedMs' | 'remainingMs'> {
    return this.#timers;
  }

  /** Makes one attempt to load the shard, and schedules a retry if it fails. Never rejects. */
  async load(): Promise<void> {
    if (!this.#transition('LOAD')) return;
    const startedMs = this.#env.clock.monotonicMs();
    const loadNumber = ++this.#loadNumber;
    const isAbandoned = () => this.#state !== 'loading' || this.#loadNumber !== loadNumber;
    let loaded: LoadedShard;
    try {
      loaded = await loadShard(this.shard, this.#env);
      const { entries } = loaded;
      if (isAbandoned()) return;
      armLoadedTimers(entries, this.#timers, (groupId) =>
        createDecisionContext(groupId, this.#env),
      );
      this.#scheduleSweep();
      // Publish the groups last, so that a failed attempt leaves none behind.
      this.#log.initialize(entries);
      for (const entry of entries.values()) this.#executor.updateTotals(undefined, entry);
    } catch (cause) {
      if (!isAbandoned()) this.#transition('LOAD_FAILED', cause);
      return;
    }
    this.#transition('LOADED');
    for (const [groupId, orphanIds] of loaded.orphanedMarks)
      this.#postInternal({ kind: 'marksLoaded', groupId, orphanIds });
    const topics = this.#deletedBeforeLoad.take();
    if (topics.length > 0) this.#postInternal({ kind: 'topicsDeleted', topics });
    this.#reportLoaded(this.#env.clock.monotonicMs() - startedMs);
  }

  /** Drops the shard's groups from memory. Pending requests get a retriable error. */
  unload(): void {
    this.#transition('UNLOAD');
  }

  /** Queues a client request, or responds with a retriable error if the shard cannot accept it. */
  post(message: AnyCommand | AnyQuery): void {
    if (this.#state === 'active') {
      if (this.#mailbox.offer(message)) this.#schedule();
      else
        message.reply(
          message.errorResponse(
            'COORDINATOR_LOAD_IN_PROGRESS',
            'Too many requests are queued for this shard',
          ),
        );
      return;
    }
    const isDown = this.#state === 'failed' || this.#state === 'closed';
    message.reply(
      message.errorResponse(isDown ? 'NOT_COORDINATOR' : 'COORDINATOR_LOAD_IN_PROGRESS', null),
    );
  }

  /**
   * Queues a notification, even if the mailbox is full. A shard that is not active saves topic
   * deletions until it has loaded, and ignores other changes.
   */
  notify(
    message: Extract<Message, { kind: 'topicsChanged' | 'topicsDeleted' | 'connectionClosed' }>,
  ): void {
    if (this.#state !== 'active' && message.kind === 'topicsDeleted') {
      this.#deletedBeforeLoad.add(message.topics);
    } else this.#postInternal(message);
  }

  /** Stops all timers and fails queued and deferred requests with NOT_COORDINATOR. */
  close(): void {
    this.#transition('CLOSE');
  }

  /** Processing pauses while too many writes are in flight, and resumes when one completes. */
  canProcess(cost: MessageCost): boolean {
    return this.#state === 'active' && !this.#log.isFull && this.#mailbox.has(cost);
  }

  processNext(cost: MessageCost): void {
    // After a pause of the process, a message can get here before the lease's own timer has fired.
    if (this.#env.lease?.isHeld() === false) this.unload();
    const message = this.#mailbox.take(cost);
    if (message !== undefined) this.#dispatch(message);
  }

  endTick(): void {
    this.#log.flush();
  }

  /** Whether the shard has no queued messages and no writes in flight. */
  get idle(): boolean {
    return this.#log.isIdle && this.#mailbox.size === 0;
  }

  /** The groups as of the last commit. */
  get committed() {
    return this.#log.committed;
  }

  /** The number of groups, including those whose first write is still in flight. */
  get groupCount(): number {
    return this.#log.entries.size;
  }

  status(): ShardStatus {
    return {
      shard: this.shard,
      state: this.#state,
      queued: this.#mailbox.size,
      ...countGroups(this.#log.committed),
    };
  }

  /** Sends an event to the shard machine and runs its actions. Returns false if it is unhandled. */
  #transition(type: ShardEvent['type'], cause?: unknown): boolean {
    const transition = stepShard(this.#state, { type });
    if (transition === undefined) return false;
    const recorded = {
      atMs: this.#env.clock.nowMs(),
      from: this.#state,
      to: transition.to,
      cause: type,
    };
    this.#transitions = [...this.#transitions, recorded].slice(-TRANSITIONS_KEPT);
    this.#state = transition.to;
    for (const action of transition.actions) this.#runAction(action, cause);
    return true;
  }

  #runAction(action: ShardAction, cause: unknown): void {
    switch (action) {
      case 'scheduleRetry':
        this.#loadRetry.schedule(cause, () => this.#retryLoad());
        return;
      case 'cancelRetry':
        this.#loadRetry.cancel();
        return;
      case 'clearTimers':
        this.#timers.clear();
        return;
      case 'rejectRequests':
        this.#rejectRequests();
        return;
      case 'dropGroups':
        this.#dropGroups();
        return;
      default:
        unreachable(action);
    }
  }

  /** Loading a shared log fences its writer, so that load waits for the next lease renewal. */
  #retryLoad(): void {
    if (this.#env.lease === undefined) void this.load();
    else this.unload();
  }

  #dropGroups(): void {
    const { entries, committed } = this.#log;
    const groupIds = [...new Set([...entries.keys(), ...committed.keys()])];
    this.#log.clear();
    for (const groupId of groupIds) {
      this.#executor.updateTotals(entries.get(groupId), undefined);
      this.#env.assignor.forget(groupId);
    }
    this.#notifyWatchers('shardUnloaded', groupIds);
  }

  #notifyWatchers(event: keyof ShardWatcher, groupIds: readonly string[]): void {
    for (const watcher of this.#env.shardWatchers) {
      try {
        watcher[event]?.(this.shard, groupIds);
      } catch (cause) {
        this.#env.log.error({ err: cause, shard: this.shard }, 'Shard watcher failed');
      }
    }
  }

  #rejectRequests(): void {
    for (const message of this.#mailbox.drain()) {
      if (message.kind === 'command' || message.kind === 'query') {
        message.reply(message.errorResponse('NOT_COORDINATOR', null));
      }
    }
    this.#deferred.close();
  }

  #reportLoaded(ms: number): void {
    const { watcher, metrics, log } = this.#env;
    this.#notifyWatchers('shardLoaded', [...this.#log.entries.keys()]);
    for (const { groupId, group } of this.#log.entries.values()) {
      try {
        if (group !== undefined) watcher.groupChanged(groupId, group.state);
      } catch (cause) {
        log.error({ err: cause, groupId }, 'Group watcher failed');
      }
    }
    this.#env.groupLimits?.memory.shardLoaded();
    metrics.loaded(ms);
    const fields = { shard: this.shard, groups: this.#log.entries.size, ms };
    const { failures } = this.#loadRetry;
    if (failures === 0) log.debug(fields, 'Shard loaded');
    else log.info({ ...fields, failures }, 'Shard loaded after retrying');
    this.#loadRetry.reset();
  }

  #postInternal(message: Message): void {
    if (this.#state !== 'active') return;
    this.#mailbox.push(message);
    this.#schedule();
  }

  #schedule(): void {
    this.#env.scheduler.schedule(this);
  }

  #dispatch(message: Message): void {
    switch (message.kind) {
      case 'command':
        this.#handleCommand(message);
        return;
      case 'query':
        this.#handleQuery(message);
        return;
      case 'timer':
        if (this.#timers.claim(message.fired)) this.#handleTimer(message.fired.payload);
        return;
      case 'runFinished':
        this.#deferred.onRunFinished(message.groupId, message.outcome, message.analysis);
        return;
      case 'connectionClosed': {
        const { groupId, closed } = message;
        const reachability = reachabilityOf(groupId, this.#timers, this.#env);
        this.#decideInternally(groupId, 'connection closed', closed.memberId, (entry, context) =>
          decideConnectionClosed(entry, closed, reachability, context),
        );
        return;
      }
      case 'recordQuality':
        this.#recordQuality(message.groupId, message.update);
        return;
      case 'searchFinished':
        this.#decideInternally(message.groupId, 'topics searched', null, (entry, context) =>
          decideSearchFinished(entry, message.outcome, context),
        );
        return;
      case 'marksLoaded':
        this.#decideInternally(message.groupId, 'drain', null, (entry, context) =>
          decideLoadedMarks(entry, message, context),
        );
        return;
      case 'topicsChanged':
        this.#handleTopicsChanged(message.names);
        return;
      case 'topicsDeleted':
        for (const entry of this.#log.entries.values()) {
          this.#decideInternally(entry.groupId, 'topics deleted', null, (current) =>
            current === undefined ? undefined : decideTopicsDeleted(current, message.topics),
          );
        }
    }
  }

  #handleCommand(command: AnyCommand): void {
    const { groupId } = command;
    try {
      const decision = command.decide(
        this.#log.get(groupId),
        createDecisionContext(groupId, this.#env),
      );
      if (decision === undefined) return;
      const entry = this.#executor.execute(command, decision);
      const { reply } = decision;
      if (reply.kind === 'deferred') this.#deferred.defer(groupId, reply.deferred, command.reply);
      else this.#executor.respond(groupId, command, reply.value);
      this.#deferred.respondIfMemberLeft(groupId, entry);
    } catch (cause) {
      this.#rejectCommand(command, cause);
    }
  }

  #rejectCommand(command: AnyCommand, cause: unknown): void {
    const { groupId, memberId } = command;
    if (cause instanceof MemberOverBudgetError && memberId !== null) {
      this.#decideInternally(groupId, 'heard', memberId, (entry, context) =>
        decideExtendSession(entry, memberId, context),
      );
    }
    if (cause instanceof ApiError) {
      this.#executor.respond(
        command.groupId,
        command,
        command.errorResponse(cause.error, cause.text),
      );
      return;
    }
    const error = toClientError(cause);
    this.#env.log.error(
      { err: cause, groupId: command.groupId, cause: command.cause },
      'Decision failed',
    );
    command.reply(command.errorResponse(error, null));
  }

  #handleQuery(query: AnyQuery): void {
    try {
      if (query.isolation === 'committed') {
        query.reply(query.read(this.#log.committed));
        return;
      }
      const value = query.read(this.#log.entries);
      this.#log.whenCommitted(query.groupId, {
        send: () => query.reply(value),
        fail: (cause) => query.reply(query.errorResponse(toClientError(cause))),
      });
    } catch (cause) {
      this.#env.log.error({ err: cause, groupId: query.groupId }, 'Query failed');
      query.reply(query.errorResponse('COORDINATOR_NOT_AVAILABLE'));
    }
  }

  #handleTimer(purpose: TimerPurpose): void {
    if (postponeAfterLockout(purpose, this.#timers, this.#env)) return;
    if (purpose.type === 'sweep') this.#sweepExpiredOffsets();
    else if (purpose.type === 'deferral')
      this.#deferred.onDeferralExpired(purpose.groupId, purpose.run);
    else {
      const reachability = reachabilityOf(purpose.groupId, this.#timers, this.#env);
      const { cause, memberId, decide } = commandForTimer(purpose, reachability);
      this.#decideInternally(
        purpose.groupId,
        cause,
        memberId,
        (entry, context) => entry && decide(entry, context),
      );
    }
  }

  /** Makes and executes a decision that has no client to respond to. */
  #decideInternally(
    groupId: string,
    cause: DecisionCause,
    memberId: string | null,
    decide: (
      entry: GroupEntry | undefined,
      context: DecisionContext,
    ) => GroupDecision<unknown> | undefined,
  ): void {
    try {
      const decision = decide(this.#log.get(groupId), createDecisionContext(groupId, this.#env));
      if (decision === undefined) return;
      const entry = this.#executor.execute({ groupId, cause, memberId }, decision);
      this.#deferred.respondIfMemberLeft(groupId, entry);
    } catch (error) {
      this.#env.log.error({ err: error, groupId, memberId, cause }, 'Decision failed');
    }
  }

  #handleTopicsChanged(names: ReadonlySet<string>): void {
    for (const entry of this.#log.entries.values()) {
      const transient = topicsChanged(entry, names);
      if (transient === undefined) continue;
      this.#log.put(copyEntry(entry, { transient }));
      if (!transient.patterns.due) continue;
      this.#decideInternally(entry.groupId, 'topics changed', null, (current, context) =>
        current === undefined ? undefined : decideSearch(current, context),
      );
    }
  }

  #recordQuality(groupId: string, update: QualityUpdate): void {
    const entry = this.#log.get(groupId);
    const transient = recordQuality(entry, update);
    if (entry !== undefined && transient !== undefined)
      this.#log.put(copyEntry(entry, { transient }));
  }

  #scheduleSweep(): void {
    this.#timers.arm('sweep', this.#env.offsetsRetentionCheckMs, { type: 'sweep' });
  }

  #sweepExpiredOffsets(): void {
    for (const entry of this.#log.entries.values()) {
      this.#decideInternally(entry.groupId, 'expired', null, (current, context) => {
        const decision = current && decideExpiry(current, context);
        if (decision?.reply.kind === 'response')
          this.#env.metrics.offsetsExpired(decision.reply.value);
        return decision;
      });
    }
    this.#scheduleSweep();
  }

  /** Updates timers, counters and deferred heartbeats to match the groups after a rollback. */
  #onRollback(discarded: ReadonlyMap<string, GroupEntry | undefined>, cause: unknown): void {
    for (const [groupId, discardedEntry] of discarded) {
      const entry = this.#log.get(groupId);
      this.#executor.updateTotals(discardedEntry, entry);
      restoreTimers(
        groupId,
        entry,
        discardedEntry,
        this.#timers,
        createDecisionContext(groupId, this.#env),
      );
      this.#deferred.onRollback(groupId, cause);
    }
    // A failed write to a shared log may have committed, so only a new load gives the true state.
    if (this.#env.lease !== undefined) this.unload();
    this.#schedule();
  }
}
