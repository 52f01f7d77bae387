import {
  type ApplicationCase,
  type NamedStore,
  PLACEMENT_TIMEOUTS,
  tasksOf,
} from './application-case.ts';
import { GroupView } from './group-view.ts';
import {
  type Close,
  findDisruption,
  formatTime,
  type Observation,
  type Output,
  restoredTask,
  type ThreadFailure,
} from './observation.ts';
import { excuseOfDeath } from './thread-deaths.ts';

/** Headgate's defaults. */
const ACCEPTABLE_LAG = 10_000;
const HEARTBEAT_INTERVAL_MS = 5000;
const SESSION_TIMEOUT_MS = 45_000;
const TRANSACTION_TIMEOUT_MS = PLACEMENT_TIMEOUTS['producer.transaction.timeout.ms'];
/** The default of Kafka Streams without exactly-once. */
const COMMIT_INTERVAL_MS = 30_000;
/** A live receiver hears of a revoked task within one heartbeat interval. */
const HANDOVER_MS_MAX = 2 * HEARTBEAT_INTERVAL_MS;
/** A restoring member reports every second, and a busy client reads the response a little later. */
const REPORT_AGE_MS_MAX = 2000;
const LIFECYCLE = ['start', 'stop', 'removeThread', 'threadReplaced'];

/** A thread that processes nothing for this long is blocked, however busy the machine is. */
const PAUSE_MS_MAX = 30_000;
/** No timeout of the clients or of Headgate explains such a long wait without any activity. */
export const STALL_MS = 120_000;

export type Verdict = {
  readonly violations: readonly string[];
  /** How often each exception was excused. */
  readonly excused: Readonly<Record<string, number>>;
  /** The number of running tasks that Headgate has moved. */
  readonly moves: number;
};

/** Checks the output and thread deaths, and in a placement case the promises of docs/protocol.md. */
export function judge(spec: ApplicationCase, observations: readonly Observation[]): Verdict {
  return new Judge(spec, observations).verdict();
}

/** Returns the output streams of a task that have a record for every input record. */
export function streamsOf(stores: readonly NamedStore[]): string[] {
  return [
    'input',
    ...stores.filter(({ history }) => history !== 'expired').map(({ name }) => name),
  ];
}

function findAssignment(task: string, events: readonly Observation[]) {
  return events
    .filter((event) => event.type === 'assignment')
    .find(({ active }) => active.includes(task));
}

class Judge {
  readonly #spec: ApplicationCase;
  readonly #events: readonly Observation[];
  readonly #outputs: readonly Output[];
  readonly #violations: string[] = [];
  readonly #excused: Record<string, number> = {};
  #moves = 0;

  constructor(spec: ApplicationCase, observations: readonly Observation[]) {
    this.#spec = spec;
    this.#events = observations.filter(({ type }) => type !== 'output').sort((a, b) => a.at - b.at);
    this.#outputs = observations.filter((event) => event.type === 'output');
  }

  verdict(): Verdict {
    const view = new GroupView(this.#spec);
    const checksPlacement = this.#spec.checks === 'placement';
    for (const [index, event] of this.#events.entries()) {
      if (event.type === 'exception') this.#checkDeath(event);
      else if (checksPlacement) this.#check(event, view, () => this.#events.slice(index + 1));
      view.apply(event);
    }
    for (const [task, stores] of tasksOf(this.#spec)) {
      const outputs = this.#outputs.filter((output) => output.task === task);
      if (checksPlacement) this.#checkPauses(outputs.filter(({ stream }) => stream === 'input'));
      for (const name of streamsOf(stores)) {
        const kind = stores.find((store) => store.name === name)?.kind;
        const records = outputs.filter(({ stream }) => stream === name);
        // A restored buffer keeps the time of a key's earlier record, which changes the order.
        // Without transactions, a record whose write has failed follows when it is processed again.
        if (kind === 'suppress' || !(checksPlacement || this.#spec.exactlyOnce))
          records.sort((a, b) => a.offset - b.offset);
        this.#checkOutput(records, kind !== 'unlogged');
      }
    }
    return { violations: this.#violations, excused: this.#excused, moves: this.#moves };
  }

  /** @param view The group just before the event. */
  #check(event: Observation, view: GroupView, later: () => readonly Observation[]): void {
    if (event.type === 'fenced' && this.#isLeaving(event, view))
      this.#excuse('a thread repeated its leave');
    else if (event.type === 'fenced')
      this.#violate(event, `Promise 1: ${event.thread} was fenced. ${event.message}`);
    else if (event.type === 'drain') this.#checkDrain(event, later());
    else if (event.type === 'kill') {
      for (const task of view.tasksOn(event.name)) this.#checkRemoval(event, task, later());
    } else if (event.type === 'open') {
      for (const { thread } of view.ownersOf(event.task))
        this.#violate(event, `Promise 2: ${thread} and ${event.thread} run task ${event.task}.`);
    } else if (event.type === 'assignment' && !event.isReady) {
      const kept = view.tasksOn(event.thread).filter((task) => event.active.includes(task));
      if (kept.length > 0)
        this.#violate(event, `Promise 3: a status stops the tasks ${kept} of ${event.thread}.`);
    } else if (event.type === 'drained' && view.tasksOn(event.name).length > 0) {
      this.#violate(event, `The drain ended while ${event.name} ran ${view.tasksOn(event.name)}.`);
    } else if (event.type === 'close' && event.cause === 'revoked') this.#checkMove(event, later());
    else if (event.type === 'close' && event.cause !== 'shutdown') {
      // A commit that a failed gateway holds up makes the client give up its tasks.
      const text = `Promise 3: task ${event.task} was ${event.cause} on ${event.thread}.`;
      this.#violateUnlessGatewayFailed(event, event.at - TRANSACTION_TIMEOUT_MS, event.at, text);
    }
  }

  #checkDeath(death: ThreadFailure): void {
    const excuse = excuseOfDeath(this.#spec, death, this.#events);
    if (excuse === undefined) this.#violate(death, `${death.thread} failed with ${death.message}`);
    else this.#excuse(excuse);
  }

  /** A case that another failure has cut short may leave a drain unfinished. */
  #checkDrain(drain: Observation & { readonly name: string }, later: readonly Observation[]): void {
    if (later.some((event) => event.type === 'drained' && event.name === drain.name)) return;
    if (this.#outputs.some(({ at }) => at > drain.at + STALL_MS))
      this.#violate(drain, `The drain of ${drain.name} never ended.`);
  }

  #checkRemoval(kill: Observation, task: string, later: readonly Observation[]): void {
    const assignedAt = this.#assignedAt(task, later);
    // A shard that moves restarts the session timers.
    const outage = findDisruption(this.#events, kill.at, assignedAt);
    if (assignedAt - Math.max(kill.at, outage?.to ?? 0) > SESSION_TIMEOUT_MS + 2 * HANDOVER_MS_MAX)
      this.#violate(kill, `Promise 1: the killed instance kept task ${task} beyond its session.`);
  }

  #checkMove(close: Close, later: readonly Observation[]): void {
    const { task, thread } = close;
    const open = later.find((event) => event.type === 'open' && event.task === task);
    const openedAt = open?.at ?? Infinity;
    const assignedAt = this.#assignedAt(task, later);
    const records = later
      .filter((event) => event.type === 'restoreBatch' && restoredTask(event) === task)
      .reduce(
        (sum, event) => sum + (event.at <= openedAt && 'records' in event ? event.records : 0),
        0,
      );
    const receiver = open !== undefined && 'thread' in open ? open.thread : 'no thread';
    // A dynamic member leaves the group when it stops.
    const isAfterDeath = this.#events.some(
      ({ type, at }) =>
        (type === 'kill' || (type === 'stopped' && this.#spec.isStatic)) &&
        at < close.at &&
        at > close.at - SESSION_TIMEOUT_MS,
    );
    const waitsForDead = isAfterDeath && assignedAt - close.at > HANDOVER_MS_MAX;
    const prefix = `task ${task} was revoked from ${thread}`;
    this.#moves++;
    if (!waitsForDead && records <= ACCEPTABLE_LAG && receiver !== thread) return;
    if (this.#isReceiverDisrupted(close, later, openedAt))
      this.#excuse('a thread stopped after a move was planned');
    else if (!waitsForDead && this.#wasWipedForEmptyStore(close, openedAt))
      this.#excuse('an exactly-once client wiped a task that has an empty store');
    else if (!waitsForDead && this.#hasGrownBeyondLag(close, records))
      this.#excuse('a store grew beyond the acceptable lag after its move was planned');
    else if (!waitsForDead && this.#hasCommittedBacklog(close))
      this.#excuse('a source table committed its history after its move was planned');
    else if (!waitsForDead && this.#wasStillRestoring(close))
      this.#excuse('a task finished restoring after its revocation was sent');
    else if (waitsForDead) {
      const waitS = Math.round((assignedAt - close.at) / 1000);
      const text = `Promise 4: ${prefix} for a dead receiver, and had no owner for ${waitS} s.`;
      this.#violateUnlessGatewayFailed(close, close.at, assignedAt, text);
    } else if (records > ACCEPTABLE_LAG)
      this.#violate(
        close,
        `Promises 4 and 5: ${prefix}, and ${receiver} restored ${records} records.`,
      );
    else {
      // A failover forgets the receiver of a handover, which lasts until the task is assigned again.
      const text = `Promise 3: ${prefix}, and did not move.`;
      this.#violateUnlessGatewayFailed(close, close.at - HANDOVER_MS_MAX, assignedAt, text);
    }
  }

  /**
   * Whether another thread stopped too late for Headgate to know of it when it planned the move. An
   * owner hears of a move within a heartbeat interval, and a drain plans none before it is requested.
   * Once the task has been assigned again, only its receiver's instance matters. A slow shutdown sends
   * heartbeats until it ends.
   */
  #isReceiverDisrupted(close: Close, later: readonly Observation[], openedAt: number): boolean {
    const drain = this.#events.findLast(
      (event) => event.type === 'drain' && event.name === close.name && event.at < close.at,
    );
    const plannedAt = Math.max(close.at - HEARTBEAT_INTERVAL_MS, drain?.at ?? 0);
    const assignment = findAssignment(close.task, later);
    return this.#events.some(
      (event) =>
        event.at > plannedAt &&
        event.at < openedAt &&
        'name' in event &&
        (assignment === undefined || event.at < assignment.at || event.name === assignment.name) &&
        (['kill', 'stop', 'stopped', 'threadReplaced', 'removeThread'].includes(event.type)
          ? !(event.type.startsWith('stop') && this.#wasDrained(event))
          : event.type === 'close' && event.cause === 'lost'),
    );
  }

  /** An owner keeps processing until it hears of a move, and each output record has updated a store. */
  #hasGrownBeyondLag({ task, at }: Close, restored: number): boolean {
    const written = this.#outputs.filter(
      (output) =>
        output.task === task &&
        output.stream !== 'input' &&
        output.at > at - HANDOVER_MS_MAX &&
        output.at <= at,
    );
    return restored > ACCEPTABLE_LAG && restored - written.length <= ACCEPTABLE_LAG;
  }

  /**
   * A table's changelog ends at the committed offset of its source topic, so it grows by the whole
   * history in the task's first commit. No replica can read those records before that commit.
   */
  #hasCommittedBacklog({ task, at }: Close): boolean {
    const stores = tasksOf(this.#spec).get(task) ?? [];
    const firstOpen = this.#events.find((event) => event.type === 'open' && event.task === task);
    return (
      stores.some(({ kind, history }) => kind === 'sourceTable' && history === 'large') &&
      at - (firstOpen?.at ?? Number.NEGATIVE_INFINITY) < COMMIT_INTERVAL_MS + HANDOVER_MS_MAX
    );
  }

  /** Whether a long restoration ended too late for the owner to report that the task was running. */
  #wasStillRestoring({ task, name, at }: Close): boolean {
    let restored = 0;
    let openedAt = Number.NEGATIVE_INFINITY;
    let revokedAt = at;
    for (const event of this.#events) {
      if (event.at >= at || !('name' in event) || event.name !== name) continue;
      if (event.type === 'restoreBatch' && restoredTask(event) === task) restored += event.records;
      else if (event.type === 'open' && event.task === task) openedAt = event.at;
      else if (event.type === 'revocation' && event.tasks.includes(task)) revokedAt = event.at;
      else if (event.type === 'close' && event.task === task) restored = 0;
    }
    return restored > ACCEPTABLE_LAG && revokedAt - openedAt < REPORT_AGE_MS_MAX;
  }

  /**
   * A store that has never applied a record has no offset. An exactly-once client of Kafka 4.4 takes
   * that for a crash, and deletes the state of the whole task when it promotes the replica.
   */
  #wasWipedForEmptyStore({ task, at }: Close, openedAt: number): boolean {
    const stores = tasksOf(this.#spec).get(task) ?? [];
    const isWritten = (name: string): boolean =>
      this.#outputs.some(
        (output) => output.task === task && output.stream === name && output.at <= at,
      );
    const emptied = stores.filter(
      ({ history, name }) => history === 'expired' || (history === 'small' && !isWritten(name)),
    );
    return this.#events.some(
      (event) =>
        event.type === 'wiped' &&
        event.task === task &&
        event.at > at &&
        event.at < openedAt &&
        emptied.some(({ name }) => event.store.startsWith(name)),
    );
  }

  #wasDrained(stop: Observation & { readonly name: string }): boolean {
    const previous = this.#events.findLast(
      (event) =>
        (event.type === 'drained' || event.type === 'start') &&
        event.name === stop.name &&
        event.at <= stop.at,
    );
    return previous?.type === 'drained';
  }

  /** Finds gaps in the output of a task that stayed open. During setup, threads are busy with history. */
  #checkPauses(outputs: readonly Output[]): void {
    const setUpAt = this.#events.find(({ type }) => type === 'settled')?.at ?? 0;
    for (const [index, output] of outputs.entries()) {
      const from = outputs[index - 1]?.at ?? output.at;
      if (from < setUpAt || output.at - from <= PAUSE_MS_MAX) continue;
      const wasReopened = this.#events.some(
        (event) =>
          event.type === 'open' &&
          event.task === output.task &&
          event.at > from &&
          event.at <= output.at,
      );
      const text = `Promise 3: task ${output.task} paused for ${output.at - from} ms on ${output.name}.`;
      if (!wasReopened) this.#violateUnlessGatewayFailed(output, from, output.at, text);
    }
  }

  /** Reports the first wrong record. At-least-once processing may repeat records and count them twice. */
  #checkOutput(outputs: readonly Output[], isLogged: boolean): void {
    let next = 0;
    for (const output of outputs) {
      const { task, stream, offset, count } = output;
      const surplus = isLogged && count !== undefined ? count - (offset + 1) : 0;
      const isLost = offset > next || surplus < 0;
      if (isLost || (this.#spec.exactlyOnce && (offset < next || surplus > 0))) {
        const found = `offset ${offset} and count ${count}, where offset ${next} was due`;
        this.#violate(output, `The output "${stream}" of task ${task} has ${found}.`);
        return;
      }
      next = Math.max(next, offset + 1);
    }
  }

  #assignedAt(task: string, later: readonly Observation[]): number {
    return (findAssignment(task, later) ?? this.#events.at(-1))?.at ?? 0;
  }

  /** A client that closes may send its leave twice, and the second one finds no member. */
  #isLeaving({ name, thread, message, at }: ThreadFailure, view: GroupView): boolean {
    const last = this.#events.findLast(
      (event) =>
        event.at <= at && 'name' in event && event.name === name && LIFECYCLE.includes(event.type),
    );
    const isStopping =
      last !== undefined && last.type !== 'start' && at - last.at < SESSION_TIMEOUT_MS;
    return isStopping && message.includes('is unknown') && view.tasksOn(thread).length === 0;
  }

  #violateUnlessGatewayFailed(event: Observation, from: number, to: number, text: string): void {
    if (findDisruption(this.#events, from, to) === undefined) this.#violate(event, text);
    else this.#excuse('a pause during the failure of a gateway');
  }

  #violate({ at }: Observation, text: string): void {
    this.#violations.push(`${formatTime(at)} ${text}`);
  }

  #excuse(exception: string): void {
    this.#excused[exception] = (this.#excused[exception] ?? 0) + 1;
  }
}
