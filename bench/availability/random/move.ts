import type { ExceptionId } from '../../../test/support/exceptions.ts';
import {
  type ApplicationCase,
  type NamedStore,
  SEGMENTED_KINDS,
  tasksOf,
} from './application-case.ts';
import {
  ACCEPTABLE_LAG,
  HANDOVER_MS_MAX,
  HEARTBEAT_INTERVAL_MS,
  REMOVAL_MS_MAX,
  SESSION_TIMEOUT_MS,
  SETUP_STEP_MS_MAX,
} from './limits.ts';
import {
  type Close,
  findAssignment,
  findDisruption,
  type Observation,
  type Output,
  type Restoration,
  restoredTask,
} from './observation.ts';

/** The default of Kafka Streams without exactly-once. */
const COMMIT_INTERVAL_MS = 30_000;
/** A restoring member reports every second, and a busy client reads the response a little later. */
const REPORT_AGE_MS_MAX = 2000;
const STOPS = ['kill', 'freeze', 'stop', 'stopped', 'threadReplaced', 'removeThread'];

type OfInstance = Extract<Observation, { readonly name: string }>;

/** What a case has observed. */
export type History = {
  readonly spec: ApplicationCase;
  /** Everything but the output, in order. */
  readonly events: readonly Observation[];
  readonly outputs: readonly Output[];
  /** When the first instances had settled. */
  readonly setUpAt: number;
};

/** A broken promise, and the exception that covers it, if there is one. */
export type Fault = { readonly text: string; readonly excuse?: ExceptionId | undefined };

/** Follows a running task from its revocation until a thread has opened it again. */
export class Move {
  readonly #history: History;
  readonly #close: Close;
  readonly #stores: readonly NamedStore[];
  readonly #limitMs: number;
  /** The instance that the task was assigned to, and the thread that opened it. */
  readonly #assignee: string | undefined;
  readonly #opener: string;
  /** A step that never happened counts until the last observation. */
  readonly #assignedAt: number;
  readonly #openedAt: number;
  readonly #restorations: readonly Restoration[];
  /** An owner hears of a move within a heartbeat interval, and a drain plans none before it is requested. */
  readonly #plannedAt: number;

  constructor(history: History, close: Close) {
    const { spec, events, outputs, setUpAt } = history;
    const { task, name, at } = close;
    const later = events.slice(events.indexOf(close) + 1);
    const endsAt = Math.max(events.at(-1)?.at ?? 0, outputs.at(-1)?.at ?? 0);
    const assignment = findAssignment(task, later);
    const open = later.filter((event) => event.type === 'open').find((e) => e.task === task);
    const drain = events.findLast(
      (event) => event.type === 'drain' && event.name === name && event.at < at,
    );
    this.#history = history;
    this.#close = close;
    this.#stores = tasksOf(spec).get(task) ?? [];
    this.#limitMs = at < setUpAt ? SETUP_STEP_MS_MAX : HANDOVER_MS_MAX;
    this.#assignee = assignment?.name;
    this.#opener = open?.thread ?? 'no thread';
    this.#openedAt = open?.at ?? endsAt;
    this.#assignedAt = assignment?.at ?? this.#openedAt;
    this.#restorations = later.filter(
      (event): event is Restoration =>
        event.type === 'restoreBatch' && restoredTask(event) === task && event.at <= this.#openedAt,
    );
    this.#plannedAt = Math.max(at - HEARTBEAT_INTERVAL_MS, drain?.at ?? 0);
  }

  findFaults(): Fault[] {
    const faults = [this.#checkWait(), this.#checkRestoration() ?? this.#checkOpening()];
    return [...faults, this.#checkReturn()].filter((fault) => fault !== undefined);
  }

  get #subject(): string {
    return `task ${this.#close.task} was revoked from ${this.#close.thread}`;
  }

  #checkWait(): Fault | undefined {
    const { at, name } = this.#close;
    if (this.#assignedAt - at <= this.#limitMs) return undefined;
    const wait = `had no owner for ${Math.round((this.#assignedAt - at) / 1000)} s`;
    // A task without a large store moves without a replica, so any instance may be its receiver. A
    // holder that fails before it has confirmed the revocation delays the task like a receiver.
    const isSmall = this.#stores.every(({ history }) => history !== 'large');
    const stops = this.#stopsBefore(this.#assignedAt).filter(
      (stop) => isSmall || stop.name === name || this.#isOfReceiver(stop),
    );
    const text = `Promise 4: ${this.#subject}, and ${wait}.`;
    if (this.#explains(at, this.#assignedAt, stops)) return { text, excuse: 'receiverFailed' };
    const followsDeath = this.#history.events.some(
      (event) =>
        this.#keepsMember(event) &&
        event.at <= this.#plannedAt &&
        event.at > at - SESSION_TIMEOUT_MS,
    );
    if (followsDeath)
      return { text: `Promise 4: ${this.#subject} for a dead receiver, and ${wait}.` };
    return {
      text,
      excuse: this.#awaitsGateway(at, this.#assignedAt) ? 'gatewayFailure' : undefined,
    };
  }

  #checkOpening(): Fault | undefined {
    const [from, to] = [this.#assignedAt, this.#openedAt];
    if (to - from <= this.#limitMs) return undefined;
    const delayS = Math.round((to - from) / 1000);
    const text = `Promise 4: ${this.#subject}, and was not open for ${delayS} s after its assignment.`;
    const stops = this.#stopsBefore(to).filter(({ name }) => name === this.#assignee);
    if (this.#explains(from, to, stops)) return { text, excuse: 'receiverFailed' };
    return { text, excuse: this.#awaitsGateway(from, to) ? 'gatewayFailure' : undefined };
  }

  #checkRestoration(): Fault | undefined {
    const records = sumOf(this.#restorations);
    if (records <= ACCEPTABLE_LAG) return undefined;
    const text = `Promises 4 and 5: ${this.#subject}, and ${this.#opener} restored ${records} records.`;
    return { text, excuse: this.#excuseOfRestoration(records) };
  }

  #excuseOfRestoration(records: number): ExceptionId | undefined {
    if (this.#stopsBefore(this.#openedAt).some((stop) => this.#isOfReceiver(stop)))
      return 'receiverFailed';
    if (this.#wasWipedForEmptyStore()) return 'emptyChangelogWipe';
    const older = records - this.#countRecentWrites();
    if (older <= ACCEPTABLE_LAG) return 'grownStore';
    if (older - this.#countUncommittedInput() <= ACCEPTABLE_LAG) return 'uncommittedTableInput';
    return this.#wasStillRestoring() ? 'unreportedRestorationEnd' : undefined;
  }

  #checkReturn(): Fault | undefined {
    const { thread, at } = this.#close;
    if (this.#opener !== thread) return undefined;
    const text = `Promise 3: ${this.#subject}, and did not move.`;
    const stops = this.#stopsBefore(this.#openedAt);
    if (stops.some((stop) => this.#isOfReceiver(stop))) return { text, excuse: 'receiverFailed' };
    // The target that follows any member's leave may return a task that has no owner.
    if (stops.some((stop) => stop.at > this.#revokedAt() && stop.at < this.#assignedAt))
      return { text, excuse: 'membershipChangeDuringHandover' };
    // A failover forgets the receiver of a handover, which lasts until the task is assigned again.
    const failover = findDisruption(this.#history.events, at - HANDOVER_MS_MAX, this.#assignedAt);
    return { text, excuse: failover && 'failoverDuringHandover' };
  }

  /**
   * Returns the stops of threads that came too late for Headgate to know of them when it planned the
   * move. A slow shutdown sends heartbeats until it ends.
   */
  #stopsBefore(end: number): OfInstance[] {
    return this.#history.events.filter(
      (event): event is OfInstance =>
        event.at > this.#plannedAt &&
        event.at < end &&
        'name' in event &&
        (STOPS.includes(event.type)
          ? !(event.type.startsWith('stop') && this.#wasDrained(event))
          : event.type === 'close' && event.cause === 'lost'),
    );
  }

  /**
   * Whether a stop is on the instance that the task was assigned to, or before that assignment on a
   * planned receiver. That is an instance with a replica, or else the holder's, whose threads share a disk.
   */
  #isOfReceiver({ name, at }: OfInstance): boolean {
    if (name === this.#assignee) return true;
    if (at >= this.#assignedAt) return false;
    const replicas = this.#instancesWithReplica();
    return replicas.size > 0 ? replicas.has(name) : name === this.#close.name;
  }

  /** Returns the instances that had a replica of the task at some time since the move was planned. */
  #instancesWithReplica(): Set<string> {
    const threads = new Map<string, string>();
    for (const event of this.#history.events) {
      if (event === this.#close) break;
      if (event.type === 'assignment' && event.replicas.includes(this.#close.task))
        threads.set(event.thread, event.name);
      else if (event.at > this.#plannedAt) continue;
      else if (event.type === 'assignment') threads.delete(event.thread);
      else if (event.type === 'kill' || event.type === 'stopped')
        for (const [thread, name] of threads) if (name === event.name) threads.delete(thread);
    }
    return new Set(threads.values());
  }

  /** Whether a stop came before a step was overdue, and the step ended once its member was gone. */
  #explains(from: number, to: number, stops: readonly OfInstance[]): boolean {
    let deadline = from + this.#limitMs;
    for (const stop of stops) {
      if (stop.at > deadline) break;
      const frozenMs = stop.type === 'freeze' ? stop.lengthMs : 0;
      const delayMs = this.#keepsMember(stop) ? REMOVAL_MS_MAX : frozenMs + HANDOVER_MS_MAX;
      // A shard that moves restarts the session timers.
      const outage = findDisruption(this.#history.events, stop.at, to);
      deadline = Math.max(deadline, Math.max(stop.at, outage?.to ?? 0) + delayMs);
    }
    return to <= deadline;
  }

  /** Whether a gateway failed before a step was overdue, and the step ended once it had recovered. */
  #awaitsGateway(from: number, to: number): boolean {
    const { events } = this.#history;
    const last = findDisruption(events, from, to);
    const cause = findDisruption(events, from, from + this.#limitMs);
    return cause !== undefined && last !== undefined && to <= last.to + HANDOVER_MS_MAX;
  }

  /** A dynamic member leaves the group when it stops. */
  #keepsMember({ type }: Observation): boolean {
    return type === 'kill' || (type === 'stopped' && this.#history.spec.isStatic);
  }

  #wasDrained(stop: OfInstance): boolean {
    const previous = this.#history.events.findLast(
      (event) =>
        (event.type === 'drained' || event.type === 'start') &&
        event.name === stop.name &&
        event.at <= stop.at,
    );
    return previous?.type === 'drained';
  }

  /** Returns when the revocation reached the client. A busy thread closes the task later. */
  #revokedAt(): number {
    const { task, name, at } = this.#close;
    const revocation = this.#history.events.findLast(
      (event) =>
        event.at < at &&
        (event.type === 'revocation'
          ? event.name === name && event.tasks.includes(task)
          : event.type === 'close' && event.task === task),
    );
    return revocation?.type === 'revocation' ? revocation.at : at;
  }

  /** An owner keeps processing until it hears of a move, and each output record has updated a store. */
  #countRecentWrites(): number {
    const { task, at } = this.#close;
    return this.#history.outputs.filter(
      (output) =>
        output.task === task &&
        output.stream !== 'input' &&
        output.at > at - HANDOVER_MS_MAX &&
        output.at <= at,
    ).length;
  }

  /**
   * A table's changelog ends at the committed offset of its source topic, so it grows by the whole
   * history in the task's first commit. No replica can read those records before that commit.
   */
  #countUncommittedInput(): number {
    const { task, at } = this.#close;
    const first = this.#history.events.find((e) => e.type === 'open' && e.task === task);
    if (first === undefined || at - first.at >= COMMIT_INTERVAL_MS + HANDOVER_MS_MAX) return 0;
    const tables = this.#stores.filter(({ kind }) => kind === 'sourceTable');
    return sumOf(
      this.#restorations.filter((batch) =>
        tables.some(({ name }) => batch.task.startsWith(`${name}_`)),
      ),
    );
  }

  /** Whether a long restoration ended too late for the owner to report that the task was running. */
  #wasStillRestoring(): boolean {
    const { task, name, at } = this.#close;
    let restored = 0;
    let openedAt = Number.NEGATIVE_INFINITY;
    for (const event of this.#history.events) {
      if (event.at >= at || !('name' in event) || event.name !== name) continue;
      if (event.type === 'restoreBatch' && restoredTask(event) === task) restored += event.records;
      else if (event.type === 'open' && event.task === task) openedAt = event.at;
      else if (event.type === 'close' && event.task === task) restored = 0;
    }
    return restored > ACCEPTABLE_LAG && this.#revokedAt() - openedAt < REPORT_AGE_MS_MAX;
  }

  /**
   * A window or session store that has never applied a record has no segment, and so no offset. An
   * exactly-once client of Kafka 4.4 takes that for a crash, and deletes the state of the whole task
   * when it promotes the replica. An empty key-value store records that its offset is unknown.
   */
  #wasWipedForEmptyStore(): boolean {
    const { task, at } = this.#close;
    const { events, outputs } = this.#history;
    const isWritten = (name: string): boolean =>
      outputs.some((output) => output.task === task && output.stream === name && output.at <= at);
    const emptied = this.#stores.filter(
      ({ kind, history, name }) =>
        SEGMENTED_KINDS.includes(kind) &&
        (history === 'expired' || (history === 'small' && !isWritten(name))),
    );
    return events.some(
      (event) =>
        event.type === 'wiped' &&
        event.task === task &&
        event.at > at &&
        event.at < this.#openedAt &&
        emptied.some(({ name }) => event.store.startsWith(name)),
    );
  }
}

function sumOf(batches: readonly Restoration[]): number {
  return batches.reduce((sum, { records }) => sum + records, 0);
}
