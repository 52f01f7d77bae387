import type { GroupEntry } from '../../machines/model/group.ts';
import type { GroupRecord } from '../../machines/state/records.ts';
import type { ShardEnvironment } from '../environment.ts';
import { type JournalEntry, LogError, type RecordBatch } from '../ports.ts';
import type { GroupEntries } from './messages.ts';
import { OrderedJournal, type PendingEntry } from './ordered-journal.ts';
import { type PendingReply, type PendingWrite, ShardGroups } from './shard-groups.ts';

/** Turns with the log at a time. Beyond it the shard stops deciding, its mailbox fills, and clients are told to retry. */
const WRITES_IN_FLIGHT_MAX = 64;

type ShardLogDependencies = {
  readonly shard: number;
  readonly env: Pick<
    ShardEnvironment,
    | 'assignor'
    | 'clock'
    | 'recordLog'
    | 'journal'
    | 'watcher'
    | 'metrics'
    | 'log'
    | 'commitTimeoutMs'
    | 'nextIncarnation'
  >;
  /** A turn is committed and its answers have left. */
  readonly onCommit: () => void;
  /** Groups went back to what is committed; each as it had been decided. Their answers leave after this. */
  readonly onRollback: (
    discarded: ReadonlyMap<string, GroupEntry | undefined>,
    cause: unknown,
  ) => void;
};

/**
 * A shard's groups and what becomes of their changes: what one turn writes is handed to the log together, answers wait
 * for it, and what cannot be written is taken back.
 *
 * Source: records-and-configs BA-1 to BA-5, BA-9.
 */
export class ShardLog {
  readonly #dependencies: ShardLogDependencies;
  readonly #groups = new ShardGroups();
  readonly #journal: OrderedJournal;
  /** The turn at hand, once something was written in it. */
  #openWrite: PendingWrite | undefined;

  constructor(dependencies: ShardLogDependencies) {
    this.#dependencies = dependencies;
    this.#journal = new OrderedJournal(dependencies.env);
  }

  /** Begins with what was loaded. */
  initialize(entries: GroupEntries): void {
    this.#groups.entries = entries;
    this.#groups.commitIfIdle();
  }

  /** As decided. */
  get entries(): GroupEntries {
    return this.#groups.entries;
  }

  /** As of the last commit. */
  get committed(): GroupEntries {
    return this.#groups.committed;
  }

  get isFull(): boolean {
    return this.#groups.inFlight.length >= WRITES_IN_FLIGHT_MAX;
  }

  /** Whether everything handed over is committed or lost. */
  get isIdle(): boolean {
    return this.#groups.inFlight.length === 0;
  }

  get(groupId: string): GroupEntry | undefined {
    return this.#groups.get(groupId);
  }

  put(entry: GroupEntry): void {
    this.#groups.put(entry);
  }

  /** One operation's records as a batch that the log can take; throws `LogError` when it never could. */
  admit(records: readonly GroupRecord[]): RecordBatch {
    const { shard, env } = this.#dependencies;
    return env.recordLog.admit({ shard, timestampMs: env.clock.nowMs(), records });
  }

  /**
   * Adds a batch, admitted and applied, to the turn.
   *
   * @param before the group as it was before it.
   */
  addBatch(groupId: string, before: GroupEntry | undefined, batch: RecordBatch): void {
    this.#openWrite ??= this.#groups.begin(this.#dependencies.env.clock.monotonicMs());
    this.#openWrite.batches.push(batch);
    if (!this.#openWrite.touched.has(groupId)) this.#openWrite.touched.set(groupId, before);
  }

  /**
   * Tells the journal once the turn is committed; at once if nothing was written in it. An entry that is not made yet is
   * told when it is, and those of its group that follow after it.
   */
  addJournalEntry(entry: JournalEntry | PendingEntry): void {
    if (this.#openWrite === undefined) this.#journal.write(entry);
    else this.#openWrite.journal.push(entry);
  }

  /**
   * Sends at once when nothing that the answer depends on is still with the log (BA-4).
   *
   * @param groupId what it is about; undefined: everything in the shard.
   */
  whenCommitted(groupId: string | undefined, reply: PendingReply): void {
    const write = this.#openWrite;
    const dependsOnOpenWrite =
      write !== undefined && (groupId === undefined || write.touched.has(groupId));
    const dependency = dependsOnOpenWrite ? write : this.#groups.lastWriteTo(groupId);
    if (dependency === undefined) reply.send();
    else dependency.replies.push(reply);
  }

  /** Hands over what the turn wrote. */
  flush(): void {
    const write = this.#openWrite;
    this.#openWrite = undefined;
    if (write === undefined) {
      this.#groups.commitIfIdle();
      return;
    }
    this.#groups.submit(write);
    const { env, shard } = this.#dependencies;
    // Nobody waits for the log without end; what was written may still be committed later (BA-9).
    const cancelDeadline = env.clock.after(env.commitTimeoutMs, () => {
      env.log.error({ shard }, 'Records were not written in time');
      const cause = new LogError('REQUEST_TIMED_OUT', 'Writing records: not durable in time');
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

  #commit(write: PendingWrite): void {
    if (!this.#groups.inFlight.includes(write)) return;
    const { env, onCommit } = this.#dependencies;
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

  /** Everything from the first lost turn on goes back to the last committed state (BA-3). */
  #rollBack(write: PendingWrite, cause: unknown): void {
    if (!this.#groups.inFlight.includes(write)) return;
    const { env, shard, onRollback } = this.#dependencies;
    const discarded = this.#groups.entries;
    const failedWrites = this.#groups.rollBack(env.nextIncarnation);
    env.log.error(
      { err: cause, shard, turns: failedWrites.length },
      'Records could not be written',
    );
    const groupIds = new Set(failedWrites.flatMap((failed) => [...failed.touched.keys()]));
    onRollback(new Map([...groupIds].map((groupId) => [groupId, discarded.get(groupId)])), cause);
    for (const failed of failedWrites) for (const reply of failed.replies) reply.fail(cause);
  }
}
