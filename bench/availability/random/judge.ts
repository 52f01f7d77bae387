import { type ExceptionId, type Excuses, excuse } from '../../../test/support/exceptions.ts';
import {
  type ApplicationCase,
  hasDefaultTimeout,
  isDeferred,
  type NamedStore,
  PLACEMENT_TIMEOUTS,
  tasksOf,
} from './application-case.ts';
import { findWrongResults } from './deferred-results.ts';
import { GroupView } from './group-view.ts';
import {
  PAUSE_MS_MAX,
  REMOVAL_MS_MAX,
  REQUEST_TIMEOUT_MS,
  SESSION_TIMEOUT_MS,
  STALL_MS,
} from './limits.ts';
import { type History, Move } from './move.ts';
import {
  type Close,
  findAssignment,
  findDisruption,
  formatTime,
  type Observation,
  type Output,
  type SilentRemoval,
  type ThreadFailure,
} from './observation.ts';
import { findOverlappingFaults, type Harm } from './overlapping/find-faults.ts';
import { findUnnoticedRemoval } from './overlapping/live-removals.ts';
import {
  fillsDefaultTimeout,
  findCauseOfSilence,
  findRemovalInFreeze,
  frozenMs,
  isRefutedByOutput,
} from './silent-removals.ts';
import { excuseOfDeath } from './thread-deaths.ts';

const TRANSACTION_TIMEOUT_MS = PLACEMENT_TIMEOUTS['producer.transaction.timeout.ms'];
const LIFECYCLE = ['start', 'stop', 'removeThread', 'threadReplaced'];

export type Verdict = {
  readonly violations: readonly string[];
  /** How often each exception was excused. */
  readonly excused: Readonly<Excuses>;
  /** The number of running tasks that Headgate has moved. */
  readonly moves: number;
  /** Only the fault `overlapping` measures this. */
  readonly harm?: Harm | undefined;
};

/** Checks the output, thread deaths and, in a placement case, the promises of docs/guarantees.md. */
export function judge(spec: ApplicationCase, observations: readonly Observation[]): Verdict {
  return new Judge(spec, observations).verdict();
}

/** Returns the output streams of a task that have a record for every input record, at once. */
export function streamsOf(stores: readonly NamedStore[]): string[] {
  const immediate = stores.filter(
    ({ kind, history }) => !isDeferred(kind) && history !== 'expired',
  );
  return ['input', ...immediate.map(({ name }) => name)];
}

class Judge {
  readonly #spec: ApplicationCase;
  readonly #events: readonly Observation[];
  readonly #outputs: readonly Output[];
  readonly #history: History;
  readonly #violations: string[] = [];
  readonly #excused: Excuses = {};
  /** When each task was first taken from a frozen instance that still had it open. */
  readonly #takenAt = new Map<string, number>();
  readonly #isOverlapping: boolean;
  #moves = 0;

  constructor(spec: ApplicationCase, observations: readonly Observation[]) {
    this.#spec = spec;
    this.#events = observations.filter(({ type }) => type !== 'output').sort((a, b) => a.at - b.at);
    this.#outputs = observations.filter((event) => event.type === 'output');
    const setUpAt = this.#events.find(({ type }) => type === 'settled')?.at ?? 0;
    this.#history = { spec, events: this.#events, outputs: this.#outputs, setUpAt };
    this.#isOverlapping = spec.headgateFault.kind === 'overlapping';
  }

  verdict(): Verdict {
    const view = new GroupView(this.#spec);
    const checksPlacement = this.#spec.checks === 'placement';
    for (const [index, event] of this.#events.entries()) {
      if (event.type === 'exception') this.#checkDeath(event);
      else if (event.type === 'silentRemoval') this.#checkSilence(event, view);
      else if (event.type === 'drained') this.#checkSafety(event, view);
      else if (checksPlacement) this.#check(event, view, () => this.#events.slice(index + 1));
      view.apply(event);
    }
    for (const [task, stores] of tasksOf(this.#spec)) {
      const outputs = this.#outputs.filter((output) => output.task === task);
      if (checksPlacement)
        this.#checkPauses(
          task,
          outputs.filter(({ stream }) => stream === 'input'),
        );
      for (const name of streamsOf(stores)) {
        const kind = stores.find((store) => store.name === name)?.kind;
        const records = outputs.filter(({ stream }) => stream === name);
        // A restored buffer keeps the time of a key's earlier record, which changes the order.
        // Without transactions, a record whose write has failed follows when it is processed again.
        if (kind === 'suppress' || !(checksPlacement || this.#spec.exactlyOnce))
          records.sort((a, b) => a.offset - b.offset);
        // With overlapping events, a stricter check below judges the counts under at-least-once.
        const hasOwnCheck = this.#isOverlapping && !this.#spec.exactlyOnce;
        this.#checkOutput(records, kind !== 'unlogged' && !hasOwnCheck);
      }
    }
    const { faults = [], harm } = this.#isOverlapping
      ? findOverlappingFaults(this.#spec, this.#events, this.#outputs)
      : {};
    for (const fault of faults) this.#violate(fault, fault.text, fault.excuse);
    if (harm?.excusedRows) excuse(this.#excused, 'lateWrite', harm.excusedRows);
    for (const fault of findWrongResults(this.#spec, this.#events, this.#outputs)) {
      if (fault.excuse === undefined) this.#violations.push(fault.text);
      else excuse(this.#excused, fault.excuse);
    }
    return {
      violations: this.#violations,
      excused: this.#excused,
      moves: this.#moves,
      ...(harm && { harm }),
    };
  }

  /** @param view The group just before the event. */
  #check(event: Observation, view: GroupView, later: () => readonly Observation[]): void {
    if (event.type === 'fenced' && this.#isLeaving(event, view))
      excuse(this.#excused, 'repeatedLeave');
    else if (event.type === 'fenced') {
      const text = `Promise 1: ${event.thread} was fenced. ${event.message}`;
      this.#violate(event, text, findRemovalInFreeze(event, this.#events) && 'takeoverTimeout');
    } else if (event.type === 'drain') this.#checkDrain(event, later());
    else if (event.type === 'kill') {
      for (const task of view.tasksOn(event.name)) this.#checkRemoval(event, task, later());
    } else if (event.type === 'open') {
      for (const owner of view.ownersOf(event.task)) {
        const text = `Promise 2: ${owner.thread} and ${event.thread} run task ${event.task}.`;
        const isRemoved = [owner, event].some((each) => this.#isRemoved(each, event.at));
        this.#violate(event, text, isRemoved ? 'removedMemberRuns' : undefined);
      }
    } else if (event.type === 'assignment' && !event.isReady) {
      const kept = view.tasksOn(event.thread).filter((task) => event.active.includes(task));
      if (kept.length > 0)
        this.#violate(event, `Promise 3: a status stops the tasks ${kept} of ${event.thread}.`);
    } else if (event.type === 'close' && this.#isRemoved(event, event.at))
      excuse(this.#excused, 'takeoverTimeout');
    else if (event.type === 'close' && event.cause === 'revoked') this.#checkMove(event);
    else if (event.type === 'close' && event.cause !== 'shutdown') {
      // A commit that a failed gateway holds up makes the client give up its tasks.
      const text = `Promise 3: task ${event.task} was ${event.cause} on ${event.thread}.`;
      const failure = findDisruption(this.#events, event.at - TRANSACTION_TIMEOUT_MS, event.at);
      this.#violate(event, text, failure && 'gatewayFailure');
    }
  }

  /** A safe instance has no task open. A removed one is excused, because Headgate cannot tell that it still runs. */
  #checkSafety(drained: Observation & { readonly name: string }, view: GroupView): void {
    const { name, at } = drained;
    const tasks = view.tasksOn(name);
    if (tasks.length === 0) return;
    const removal = findUnnoticedRemoval(name, at, this.#events);
    const text = `The drain ended while ${name} ran ${tasks}.`;
    this.#violate(drained, text, removal && 'removedMemberRuns');
  }

  #checkSilence(removal: SilentRemoval, view: GroupView): void {
    const { name, at } = removal;
    const cause = findCauseOfSilence(removal, this.#events, this.#isOverlapping);
    const text = `Promise 1: ${name} was removed for a silence that no kill, freeze or cut explains.`;
    const isExplained =
      this.#spec.hasTakeoverTimeout || !this.#isOverlapping
        ? cause !== undefined
        : hasDefaultTimeout(this.#spec) && fillsDefaultTimeout(removal, this.#events);
    this.#violate(removal, text, isExplained ? 'takeoverTimeout' : undefined);
    if (isRefutedByOutput(removal, cause, this.#outputs))
      this.#violate(removal, `Promise 1: ${name} was removed for writing nothing, but had output.`);
    if (cause?.type !== 'freeze') return;
    for (const task of view.tasksOn(name)) this.#takenAt.set(task, this.#takenAt.get(task) ?? at);
  }

  /** Whether a thread was removed during a freeze, and has not begun to rejoin. */
  #isRemoved({ name, thread }: Pick<Close, 'name' | 'thread'>, at: number): boolean {
    const removal = findRemovalInFreeze({ name, at }, this.#events);
    if (removal === undefined) return false;
    return !this.#events.some(
      (event) =>
        event.type === 'membership' &&
        event.thread === thread &&
        event.state === 'JOINING' &&
        event.at > removal.at &&
        event.at < at,
    );
  }

  #checkDeath(death: ThreadFailure): void {
    const exception = excuseOfDeath(this.#spec, death, this.#events);
    this.#violate(death, `${death.thread} failed with ${death.message}`, exception);
  }

  /** A case that another failure has cut short may leave a drain unfinished. */
  #checkDrain(drain: Observation & { readonly name: string }, later: readonly Observation[]): void {
    if (later.some((event) => event.type === 'drained' && event.name === drain.name)) return;
    if (this.#outputs.some(({ at }) => at > drain.at + STALL_MS))
      this.#violate(drain, `The drain of ${drain.name} never ended.`);
  }

  #checkRemoval(kill: Observation, task: string, later: readonly Observation[]): void {
    const assignedAt = (findAssignment(task, later) ?? this.#events.at(-1))?.at ?? 0;
    // A shard that moves restarts the session timers.
    const outage = findDisruption(this.#events, kill.at, assignedAt);
    if (assignedAt - Math.max(kill.at, outage?.to ?? 0) > REMOVAL_MS_MAX)
      this.#violate(kill, `Promise 1: the killed instance kept task ${task} beyond its session.`);
  }

  #checkMove(close: Close): void {
    this.#moves++;
    for (const { text, excuse } of new Move(this.#history, close).findFaults())
      this.#violate(close, text, excuse);
  }

  /**
   * Finds the times for which a task was open without output, from its opening to its revocation. Any
   * other end may abort its last output. During setup, threads are busy with history.
   */
  #checkPauses(task: string, outputs: readonly Output[]): void {
    // The run itself fails a case in which a task has no output at all.
    if (outputs.length === 0) return;
    const changes = this.#events.filter(
      (event) => (event.type === 'open' || event.type === 'close') && event.task === task,
    );
    const steps = [...changes, ...outputs].sort((a, b) => a.at - b.at);
    for (const [index, step] of steps.entries()) {
      const previous = steps[index - 1];
      if (previous === undefined || previous.type === 'close') continue;
      if (step.type !== 'output' && !(step.type === 'close' && step.cause === 'revoked')) continue;
      const pauseMs =
        step.at - previous.at - frozenMs(step.name, previous.at, step.at, this.#events);
      if (previous.at < this.#history.setUpAt || pauseMs <= PAUSE_MS_MAX) continue;
      const failure = findDisruption(this.#events, previous.at, step.at);
      const isExplained =
        findDisruption(this.#events, previous.at, previous.at + PAUSE_MS_MAX) !== undefined &&
        step.at <= (failure?.to ?? 0) + REQUEST_TIMEOUT_MS;
      const text = `Promise 3: task ${task} paused for ${pauseMs} ms on ${step.name}.`;
      this.#violate(step, text, isExplained ? 'gatewayFailure' : undefined);
    }
  }

  /** Reports the first wrong record. At-least-once processing may repeat records and count them twice. */
  #checkOutput(outputs: readonly Output[], checksCounts: boolean): void {
    let next = 0;
    let isOverwritten = false;
    for (const output of outputs) {
      const { task, stream, offset, count } = output;
      const surplus = checksCounts && count !== undefined ? count - (offset + 1) : 0;
      // Without transactions, a removed instance that continues can overwrite a newer count in the changelog.
      const wasTaken = output.at > (this.#takenAt.get(task) ?? Infinity);
      if (surplus < 0 && wasTaken && !this.#spec.exactlyOnce && !isOverwritten) {
        isOverwritten = true;
        excuse(this.#excused, 'takeoverTimeout');
      }
      const isLost = offset > next || (surplus < 0 && !isOverwritten);
      if (isLost || (this.#spec.exactlyOnce && (offset < next || surplus > 0))) {
        const found = `offset ${offset} and count ${count}, where offset ${next} was due`;
        this.#violate(output, `The output "${stream}" of task ${task} has ${found}.`);
        return;
      }
      next = Math.max(next, offset + 1);
    }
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

  #violate({ at }: Pick<Observation, 'at'>, text: string, exception?: ExceptionId): void {
    if (exception === undefined) this.#violations.push(`${formatTime(at)} ${text}`);
    else excuse(this.#excused, exception);
  }
}
