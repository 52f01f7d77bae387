import { decideExpiry, decideTopicsDeleted } from '../../machines/admin/offsets.ts';
import { type QualityUpdate, recordQuality } from '../../machines/assignment/record-quality.ts';
import type {
  LoadResult,
  LoadSignal,
  LoadSuccess,
  ShardState,
} from '../../machines/charts/shard-machine.ts';
import { decideLoadedMarks } from '../../machines/drain/marks.ts';
import { decideExtendSession } from '../../machines/heartbeat/extend-session.ts';
import { mayAwaitRun } from '../../machines/heartbeat/target.ts';
import { type AcceptedCommit, recordKindOfCommit } from '../../machines/membership/late-writes.ts';
import { copyEntry } from '../../machines/model/copy.ts';
import { ApiError } from '../../machines/model/errors.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { DecisionContext, GroupDecision } from '../../machines/state/decision.ts';
import { MemberOverBudgetError } from '../../machines/state/validate-growth.ts';
import { decideConnectionClosed } from '../../machines/takeover/closed-connections.ts';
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
import { HeldHeartbeats } from './held-heartbeats.ts';
import { Jobs } from './jobs.ts';
import { loadShard } from './loader.ts';
import { toClientError } from './log-errors.ts';
import {
  type AnyCommand,
  type AnyQuery,
  costOf,
  type Message,
  memberIdOf,
  queueKeyOf,
} from './messages.ts';
import { countGroups } from './shard-groups.ts';
import { type RecordedTransition, ShardLifecycle } from './shard-lifecycle.ts';
import { ShardLog } from './shard-log.ts';
import {
  armLoadedTimers,
  deferAfterOutage,
  deferAfterStall,
  reachabilityOf,
  restoreTimers,
} from './shard-timers.ts';
import { commandForTimer } from './timer-expiry.ts';
import type { TimerPurpose } from './timer-purpose.ts';

/**
 * The actor that owns the groups of one shard, the equivalent of a `__consumer_offsets` partition.
 *
 * It processes one message at a time and never awaits between reading a group and updating it.
 * Decisions are applied in memory immediately. The records of one tick (a round of the scheduler)
 * are appended to the log together, and the responses are sent once that write is durable.
 *
 * {@link ShardLifecycle} decides when the shard loads and serves. Requests never pass through it.
 */
export class ShardActor implements Schedulable {
  readonly shard: number;
  readonly #env: ShardEnvironment;
  readonly #log: ShardLog;
  readonly #mailbox: Mailbox<Message>;
  readonly #timers: Timers<TimerPurpose>;
  readonly #executor: DecisionExecutor;
  readonly #deferred: DeferredHeartbeats;
  readonly #held = new HeldHeartbeats();
  readonly #lifecycle: ShardLifecycle;
  readonly #deletedBeforeLoad = new DeletedTopics();

  constructor(shard: number, env: ShardEnvironment) {
    this.shard = shard;
    this.#env = env;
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
      transactions: env.transactions,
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
      onEnded: (groupId) => {
        for (const memberId of this.#held.memberIds(groupId))
          this.#postInternal({ kind: 'heartbeatReleased', groupId, memberId });
      },
    });
    this.#lifecycle = new ShardLifecycle(shard, env, {
      load: (signal) => this.#loadGroups(signal),
      startServing: (success) => this.#startServing(success),
      clearTimers: () => this.#timers.clear(),
      rejectRequests: () => this.#rejectRequests(),
      dropGroups: () => this.#dropGroups(),
    });
  }

  get state(): ShardState {
    return this.#lifecycle.state;
  }

  /** The latest transitions of the shard machine, oldest first. */
  get transitions(): readonly RecordedTransition[] {
    return this.#lifecycle.history;
  }

  get timers(): Pick<Timers<TimerPurpose>, 'elapsedMs' | 'remainingMs'> {
    return this.#timers;
  }

  get limits(): ShardEnvironment['limits'] {
    return this.#env.limits;
  }

  /** Resolves after the first attempt to load the shard, which is retried if it fails. Never rejects. */
  load(): Promise<void> {
    this.#lifecycle.send({ type: 'LOAD' });
    return this.#lifecycle.loadEnded();
  }

  /** Drops the shard's groups from memory. Pending requests get a retriable error. */
  unload(): void {
    this.#lifecycle.send({ type: 'UNLOAD' });
  }

  /** Queues a client request, or responds with a retriable error if the shard cannot accept it. */
  post(message: AnyCommand | AnyQuery): void {
    if (this.state === 'active') {
      if (this.#mailbox.offer(message)) this.#schedule();
      else this.#rejectOverflow(message);
      return;
    }
    const isDown = this.state === 'failed' || this.state === 'closed';
    message.reply(
      message.errorResponse(isDown ? 'NOT_COORDINATOR' : 'COORDINATOR_LOAD_IN_PROGRESS', null),
    );
  }

  /**
   * Queues a notification, even if the mailbox is full. A shard that is not active saves topic
   * deletions until it has loaded, and ignores other changes.
   */
  notify(
    message: Extract<
      Message,
      { kind: 'topicsChanged' | 'topicsDeleted' | 'connectionClosed' | 'commitAccepted' }
    >,
  ): void {
    if (this.state !== 'active' && message.kind === 'topicsDeleted') {
      this.#deletedBeforeLoad.add(message.topics);
    } else this.#postInternal(message);
  }

  /** Stops all timers and fails queued and deferred requests with NOT_COORDINATOR. */
  close(): void {
    this.#lifecycle.send({ type: 'CLOSE' });
  }

  get queuedMessages(): number {
    return this.#mailbox.size;
  }

  /** Processing pauses while too many writes are in flight, and resumes when one completes. */
  canProcess(cost: MessageCost): boolean {
    return this.state === 'active' && !this.#log.isFull && this.#mailbox.has(cost);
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

  /** Returns a group as of its own last commit, with what heartbeats have reported since. */
  committedEntry(groupId: string): GroupEntry | undefined {
    return this.#log.committedFor(groupId).get(groupId);
  }

  /** The number of groups, including those whose first write is still in flight. */
  get groupCount(): number {
    return this.#log.entries.size;
  }

  status(): ShardStatus {
    return {
      shard: this.shard,
      state: this.state,
      queued: this.#mailbox.size,
      ...countGroups(this.#log.committed),
    };
  }

  async #loadGroups(signal: LoadSignal): Promise<LoadResult> {
    const { clock } = this.#env;
    const startedMs = clock.monotonicMs();
    const { entries, orphanedMarks } = await loadShard(this.shard, this.#env, signal);
    signal.throwIfAborted();
    armLoadedTimers(entries, this.#timers, (groupId) =>
      createDecisionContext(groupId, this.#env, entries.get(groupId)?.group?.applicationDefaults),
    );
    this.#scheduleSweep();
    // Publish the groups last, so that a failed attempt leaves none behind.
    this.#log.initialize(entries);
    for (const entry of entries.values()) this.#executor.updateTotals(undefined, entry);
    return { orphanedMarks, durationMs: clock.monotonicMs() - startedMs };
  }

  #startServing({ orphanedMarks, durationMs, failures }: LoadSuccess): void {
    for (const [groupId, orphanIds] of orphanedMarks)
      this.#postInternal({ kind: 'marksLoaded', groupId, orphanIds });
    const topics = this.#deletedBeforeLoad.take();
    if (topics.length > 0) this.#postInternal({ kind: 'topicsDeleted', topics });
    this.#reportLoaded(durationMs, failures);
  }

  #dropGroups(): void {
    const { entries, committed } = this.#log;
    const groupIds = [...new Set([...entries.keys(), ...committed.keys()])];
    try {
      this.#log.clear();
      for (const groupId of groupIds) {
        this.#executor.updateTotals(entries.get(groupId), undefined);
        this.#env.assignor.forget(groupId);
      }
    } finally {
      // The watchers release the shard's claim and stop its placeholders.
      this.#notifyWatchers('shardUnloaded', groupIds);
    }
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
    for (const message of [...this.#held.takeAll(), ...this.#mailbox.drain()]) {
      if (message.kind === 'command' || message.kind === 'query') {
        message.reply(message.errorResponse('NOT_COORDINATOR', null));
      }
    }
    this.#deferred.close();
  }

  #reportLoaded(ms: number, failures: number): void {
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
    if (failures === 0) log.debug(fields, 'Shard loaded');
    else log.info({ ...fields, failures }, 'Shard loaded after retrying');
  }

  #postInternal(message: Message): void {
    if (this.state !== 'active') return;
    this.#mailbox.push(message);
    this.#schedule();
  }

  #schedule(): void {
    this.#env.scheduler.schedule(this);
  }

  #dispatch(message: Message): void {
    if (!this.#held.isEmpty) this.#decideHeldHeartbeat(message);
    switch (message.kind) {
      case 'command':
        if (!this.#hold(message)) this.#handleCommand(message);
        return;
      case 'heartbeatReleased':
        return;
      case 'query':
        this.#handleQuery(message);
        return;
      case 'timer':
        if (deferAfterOutage(message.fired, this.#timers, this.#env)) return;
        if (deferAfterStall(message.fired, this.#timers, this.#log, this.#env)) return;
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
      case 'commitAccepted':
        this.#recordKindOfCommit(message.groupId, message.commit);
        return;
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
      case 'topicsDeleted': {
        const deleted = new Map(message.topics.map(({ name, topicId }) => [name, topicId]));
        for (const entry of this.#log.entries.values()) {
          this.#decideInternally(entry.groupId, 'topics deleted', null, (current) =>
            current === undefined ? undefined : decideTopicsDeleted(current, deleted),
          );
        }
      }
    }
  }

  #hold(command: AnyCommand): boolean {
    const { groupId, heartbeat } = command;
    const entry = heartbeat && this.#deferred.has(groupId) ? this.#log.get(groupId) : undefined;
    if (!entry || !heartbeat || !mayAwaitRun(entry, heartbeat.request, this.#env.behaviour))
      return false;
    this.#held.add(heartbeat.request.memberId, command);
    return true;
  }

  /** No message may overtake the heartbeat of the member that it concerns. */
  #decideHeldHeartbeat(message: Message): void {
    const [groupId, memberId] = [queueKeyOf(message), memberIdOf(message)];
    if (typeof groupId !== 'string' || memberId === null) return;
    const command = this.#held.take(groupId, memberId);
    if (command !== undefined) this.#handleCommand(command);
  }

  #handleCommand(command: AnyCommand): void {
    const { groupId, heartbeat } = command;
    if (heartbeat !== undefined) {
      this.#env.backlog.record(this.#env.clock.monotonicMs() - heartbeat.receivedAtMs);
      this.#log.recordWriteDelay();
    }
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

  #rejectOverflow(message: AnyCommand | AnyQuery): void {
    if (message.kind === 'command' && (message.cause === 'heartbeat' || message.cause === 'heard'))
      this.#extendSession(message);
    const text = 'Too many requests are queued for this shard';
    message.reply(message.errorResponse('COORDINATOR_LOAD_IN_PROGRESS', text));
  }

  /** A member that is told to retry has shown that it is alive. */
  #extendSession({ groupId, memberId }: AnyCommand): void {
    if (memberId === null) return;
    this.#decideInternally(groupId, 'heard', memberId, (entry, context) =>
      decideExtendSession(entry, memberId, context),
    );
  }

  #rejectCommand(command: AnyCommand, cause: unknown): void {
    if (cause instanceof MemberOverBudgetError) this.#extendSession(command);
    if (cause instanceof ApiError) {
      this.#executor.respond(
        command.groupId,
        command,
        command.errorResponse(cause.error, cause.text),
      );
      return;
    }
    if (command.cause === 'heartbeat') this.#extendSession(command);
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
        query.reply(query.read(this.#log.committedFor(query.groupId)));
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

  #recordKindOfCommit(groupId: string, commit: AcceptedCommit): void {
    const entry = this.#log.get(groupId);
    const transient = entry && recordKindOfCommit(entry, commit);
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
