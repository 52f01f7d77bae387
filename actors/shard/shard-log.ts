import type { GroupEntry } from '../../machines/model/group.ts';
import type { GroupRecord } from '../../machines/state/records.ts';
import type { ShardEnvironment } from '../environment.ts';
import { type JournalDraft, LogError, type RecordBatch } from '../ports.ts';
import { Stalls } from '../runtime/stalls.ts';
import type { GroupEntries } from './messages.ts';
import { OrderedJournal, type PendingEntry } from './ordered-journal.ts';
import { type PendingReply, type PendingWrite, ShardGroups } from './shard-groups.ts';

/**
 * The backpressure limit. At this many in-flight writes the shard stops processing messages, and
 * once its mailbox is full, clients get a retriable error.
 */
export const WRITES_IN_FLIGHT_MAX = 64;

const FAILURE_LOG_INTERVAL_MS = 60_000;

type ShardLogDependencies = {
  readonly shard: number;
  readonly env: Pick<
    ShardEnvironment,
    | 'assignor'
    | 'backlog'
    | 'clock'
    | 'recordLog'
    | 'journal'
    | 'watcher'
    | 'metrics'
    | 'log'
    | 'commitTimeoutMs'
    | 'nextIncarnation'
  >;
  /** Called after a write is committed and its responses are sent. */
  readonly onCommit: () => void;
  /** Called with the discarded entries after a rollback, before the error responses are sent. */
  readonly onRollback: (
    discarded: ReadonlyMap<string, GroupEntry | undefined>,
    cause: unknown,
  ) => void;
};

/**
 * The write path of a shard. It appends the records of each tick (a round of the scheduler) to the
 * log together, holds responses until the records are durable, and rolls the groups back if the
 * append fails.
 */
export class ShardLog {
  readonly #dependencies: ShardLogDependencies;
  readonly #groups = new ShardGroups();
  readonly #journal: OrderedJournal;
  readonly #slowWrites: Stalls;
  /** The writes that have missed their deadline, with the error for their responses. */
  readonly #timedOut = new WeakMap<PendingWrite, LogError>();
  /** When each failure message was last logged. */
  readonly #loggedAtMs = new Map<string, number>();
  /** The current tick's write, created by its first batch. */
  #openWrite: PendingWrite | undefined;

  constructor(dependencies: ShardLogDependencies) {
    this.#dependencies = dependencies;
    this.#journal = new OrderedJournal(dependencies.env);
    this.#slowWrites = new Stalls(dependencies.env.clock);
  }

  /** Sets both the applied and the committed state. No write may be in flight. */
  initialize(entries: GroupEntries): void {
    this.#groups.entries = entries;
    this.#groups.commitIfIdle();
  }

  /** Forgets all groups and fails the pending responses. Writes in flight may still commit. */
  clear(): void {
    const writes = [...this.#groups.inFlight, ...(this.#openWrite ? [this.#openWrite] : [])];
    this.#openWrite = undefined;
    this.#groups.clear();
    const cause = new LogError('NOT_LEADER_OR_FOLLOWER', 'The shard was unloaded');
    for (const write of writes) for (const reply of write.replies.splice(0)) reply.fail(cause);
  }

  /** The groups including uncommitted changes. */
  get entries(): GroupEntries {
    return this.#groups.entries;
  }

  /** The groups as of the last commit. */
  get committed(): GroupEntries {
    return this.#groups.committed;
  }

  /**
   * Returns the groups to read for a query of committed state. A group without a pending write is read
   * as applied, so that another group's write does not hide its members' latest reports.
   */
  committedFor(groupId: string | undefined): GroupEntries {
    const isDurable =
      groupId !== undefined &&
      this.#openWrite?.touched.has(groupId) !== true &&
      this.#groups.lastWriteTo(groupId) === undefined;
    return isDurable ? this.entries : this.committed;
  }

  get isFull(): boolean {
    return this.#groups.inFlight.length >= WRITES_IN_FLIGHT_MAX;
  }

  get isIdle(): boolean {
    return this.#groups.inFlight.length === 0;
  }

  /** Returns the time that members still get because a slow write has held their responses. */
  remainingGraceMs(maxMs: number): number {
    this.recordWriteDelay();
    return this.#slowWrites.remainingGraceMs(maxMs);
  }

  get(groupId: string): GroupEntry | undefined {
    return this.#groups.get(groupId);
  }

  put(entry: GroupEntry): void {
    this.#groups.put(entry);
  }

  /** Turns one operation's records into a batch. Throws `LogError` if it can never be written. */
  admit(records: readonly GroupRecord[]): RecordBatch {
    const { shard, env } = this.#dependencies;
    return env.recordLog.admit({ shard, timestampMs: env.clock.nowMs(), records });
  }

  /**
   * Adds a batch to the current tick's write. The batch must come from {@link admit}, and its
   * records must already have been applied to the group.
   *
   * @param before the group's entry before the batch was applied, for rollback.
   */
  addBatch(groupId: string, before: GroupEntry | undefined, batch: RecordBatch): void {
    this.#openWrite ??= this.#groups.begin(this.#dependencies.env.clock.monotonicMs());
    this.#openWrite.batches.push(batch);
    if (!this.#openWrite.touched.has(groupId)) this.#openWrite.touched.set(groupId, before);
  }

  /** Writes a journal entry when this tick's write commits, or else the group's last pending one, if any. */
  addJournalEntry(entry: JournalDraft | PendingEntry): void {
    const write = this.#openWrite ?? this.#groups.lastWriteTo(entry.groupId);
    if (write === undefined) this.#journal.write(entry);
    else write.journal.push(entry);
  }

  /**
   * Sends a reply once the group's pending writes are committed, or immediately if it has none.
   * The reply fails immediately if those writes have already timed out.
   *
   * @param groupId undefined to wait for the pending writes of all groups.
   */
  whenCommitted(groupId: string | undefined, reply: PendingReply): void {
    const write = this.#openWrite;
    const dependsOnOpenWrite =
      write !== undefined && (groupId === undefined || write.touched.has(groupId));
    const dependency = dependsOnOpenWrite ? write : this.#groups.lastWriteTo(groupId);
    if (dependency === undefined) reply.send();
    else if (this.#timedOut.has(dependency)) reply.fail(this.#timedOut.get(dependency));
    else dependency.replies.push(reply);
  }

  /** Appends the current tick's write to the log. */
  flush(): void {
    const write = this.#openWrite;
    this.#openWrite = undefined;
    if (write === undefined) {
      this.#groups.commitIfIdle();
      return;
    }
    this.#groups.submit(write);
    const { env, shard } = this.#dependencies;
    // A timeout fails the responses but does not roll back, because the write may still commit.
    const cancelDeadline = env.clock.after(env.commitTimeoutMs, () => {
      this.#logFailure({ shard }, 'Timed out writing records');
      const cause = new LogError('REQUEST_TIMED_OUT', 'The write timed out');
      this.#timedOut.set(write, cause);
      for (const reply of write.replies.splice(0)) reply.fail(cause);
    });
    env.recordLog.append(write.batches).then(
      () => {
        cancelDeadline();
        this.#commit(write);
      },
      (cause: unknown) => {
        cancelDeadline();
        this.#rollBack(write, cause);
      },
    );
  }

  /** Notes how long the oldest write in flight has held its responses. */
  recordWriteDelay(): void {
    const [oldest] = this.#groups.inFlight;
    if (oldest === undefined) return;
    const { clock, backlog } = this.#dependencies.env;
    const delayMs = clock.monotonicMs() - oldest.startedAtMs;
    this.#slowWrites.record(delayMs);
    backlog.record(delayMs);
  }

  #logFailure(fields: Record<string, unknown>, message: string): void {
    const { clock, log } = this.#dependencies.env;
    const lastMs = this.#loggedAtMs.get(message) ?? Number.NEGATIVE_INFINITY;
    if (clock.monotonicMs() - lastMs < FAILURE_LOG_INTERVAL_MS) return;
    this.#loggedAtMs.set(message, clock.monotonicMs());
    log.error(fields, message);
  }

  #commit(write: PendingWrite): void {
    if (!this.#groups.inFlight.includes(write)) return;
    const { env, onCommit } = this.#dependencies;
    this.recordWriteDelay();
    this.#groups.commit(write);
    env.metrics.committed(env.clock.monotonicMs() - write.startedAtMs);
    for (const entry of write.journal) this.#journal.write(entry);
    for (const groupId of write.touched.keys()) {
      const group = write.after.get(groupId)?.group;
      env.watcher.groupChanged(groupId, group?.state ?? 'Dead');
      if (group === undefined) env.assignor.forget(groupId);
    }
    for (const reply of write.replies) reply.send();
    onCommit();
  }

  /** Rolls back the failed write and all later ones, which may depend on it. */
  #rollBack(write: PendingWrite, cause: unknown): void {
    if (!this.#groups.inFlight.includes(write)) return;
    const { env, shard, onRollback } = this.#dependencies;
    this.recordWriteDelay();
    const discarded = this.#groups.entries;
    const failedWrites = this.#groups.rollBack(env.nextIncarnation);
    this.#logFailure({ err: cause, shard, writes: failedWrites.length }, 'Failed to write records');
    const groupIds = new Set(failedWrites.flatMap((failed) => [...failed.touched.keys()]));
    onRollback(new Map([...groupIds].map((groupId) => [groupId, discarded.get(groupId)])), cause);
    for (const failed of failedWrites) for (const reply of failed.replies) reply.fail(cause);
  }
}
