export const TASKS = 12;
const PAUSE_MIN_MS = 1000;
/** A task that stays on its thread has no reason to pause, so shorter pauses are reported for it. */
const UNMOVED_PAUSE_MIN_MS = 250;
const FLOWING_MS = 3000;
const RATE_WINDOW_MS = 10_000;
const REST_WINDOW_MS = 5000;
const REST_WINDOWS = 3;
const ACCEPTABLE_LAG = 10_000;

/** `at` and `inputAt` are the broker's append times of the output record and of its input. */
type OutputEvent = {
  readonly type: 'output';
  readonly at: number;
  readonly task: string;
  readonly inputAt: number;
  readonly offset: number;
  readonly count: number;
};

type RestorationEvent = {
  readonly type:
    | `restore${'Start' | 'Batch' | 'End' | 'Suspended'}`
    | `replica${'Start' | 'Batch' | 'End'}`;
  readonly at: number;
  readonly task: string;
  readonly offset: number;
  readonly records: number;
};

export type InstanceEvent =
  | OutputEvent
  | RestorationEvent
  | { readonly type: 'state'; readonly at: number; readonly state: string };

type Task = {
  readonly id: string;
  /** The input offset, time and instance of the latest new output. */
  offset: number;
  at: number;
  owner: string | undefined;
  /** When a thread last opened the task. Every move does that, also one within an instance. */
  openedAt: number;
  /** The time of the first output since the task last moved or was opened. */
  resumedAt: number;
  /** The changelog offset of each instance's standby or warm-up. */
  readonly replicas: Map<string, number>;
};

type Pause = { readonly task: string; readonly fromS: number; readonly seconds: number };

export type Figures = ReturnType<Measurement['result']>;

export type Shape = {
  readonly seededRecords: number;
  /** The default is {@link TASKS}. */
  readonly tasks?: number;
  readonly subtopologies: number;
  /** The number of threads per instance, if the coordinator balances threads and not instances. */
  readonly balancedThreads?: number;
};

export const seconds = (ms: number): number => Math.round(ms / 100) / 10;
const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
const totalMs = (pauses: readonly Pause[]): number =>
  1000 * sum(pauses.map((pause) => pause.seconds));

export function median(values: readonly number[]): number | undefined {
  const sorted = values.toSorted((a, b) => a - b);
  const [lower, upper] = [sorted[(sorted.length - 1) >> 1], sorted[sorted.length >> 1]];
  return lower === undefined || upper === undefined ? undefined : (lower + upper) / 2;
}

export function longest(values: readonly number[]): number | undefined {
  return values.length === 0 ? undefined : Math.max(...values);
}

/** Derives the figures of one group from its committed output records and restoration events. */
export class Measurement {
  readonly live = new Set<string>();
  readonly states = new Map<string, string>();
  readonly #shape: Shape;
  readonly #now: () => number;
  readonly #tasks: readonly Task[];
  readonly #interruptions: { readonly instance: string; readonly at: number }[] = [];
  /** This outlasts `begin`, because another group of the batch can strike the shared victims first. */
  readonly #protectedAtFailure = new Set<string>();
  /** The median of the tasks' longest delays in the windows before the measurement began. */
  #usualDelayMs = 0;
  #period: ReturnType<typeof newPeriod>;

  constructor(shape: Shape, now: () => number = Date.now) {
    this.#shape = shape;
    this.#now = now;
    this.#period = newPeriod(now());
    const { tasks = TASKS } = shape;
    const partitions = tasks / shape.subtopologies;
    this.#tasks = Array.from({ length: tasks }, (_, index) => ({
      id: `${Math.floor(index / partitions)}_${index % partitions}`,
      offset: -1,
      at: 0,
      owner: undefined,
      openedAt: -Infinity,
      resumedAt: -Infinity,
      replicas: new Map(),
    }));
  }

  /** Discards the figures collected so far. */
  begin(): void {
    const now = this.#now();
    const ends = Array.from({ length: REST_WINDOWS }, (_, index) => now - index * REST_WINDOW_MS);
    this.#usualDelayMs =
      median(ends.flatMap((end) => this.#longestDelaysMs(end - REST_WINDOW_MS, end))) ?? 0;
    this.#period = newPeriod(now);
  }

  /** Marks the start, stop or failure of an instance. Each task's longest delay counts once per step. */
  beginStep(): void {
    this.#period.stepsAt.push(this.#now());
  }

  /** Returns the longest time from an input record to its output, for each task with output in the interval. */
  #longestDelaysMs(from: number, to = Infinity): number[] {
    const delays = new Map<string, number>();
    for (const { task, at, delayMs } of this.#period.outputs)
      if (at >= from && at < to) delays.set(task, Math.max(delays.get(task) ?? 0, delayMs));
    return [...delays.values()];
  }

  /** Sums the longest delays beyond the usual one. The first step includes the drain that precedes it. */
  get #addedDelayMs(): number {
    const starts = [this.#period.startedAt, ...this.#period.stepsAt.slice(1)];
    const delays = starts.flatMap((from, index) => this.#longestDelaysMs(from, starts[index + 1]));
    return sum(delays) - delays.length * this.#usualDelayMs;
  }

  /** The last time at which a task moved or resumed. */
  get changedAt(): number {
    return this.#period.changedAt;
  }

  note(text: string, at = this.#now()): void {
    this.#period.timeline.push({ at, text });
  }

  /** Notes that an instance stops or dies without a drain, so that its tasks get no handover. */
  interrupt(instance: string): void {
    this.#interruptions.push({ instance, at: this.#now() });
  }

  record(instance: string, event: InstanceEvent): void {
    if (event.type === 'state') {
      this.states.set(instance, event.state);
      this.note(`${instance} ${event.state}`, event.at);
      return;
    }
    const task = this.#tasks.find(({ id }) => id === event.task);
    if (task === undefined) throw new Error(`Unknown task ${event.task}`);
    if (event.type === 'output') this.#recordOutput(instance, task, event);
    else this.#recordRestoration(instance, task, event);
  }

  #recordOutput(instance: string, task: Task, { at, inputAt, offset, count }: OutputEvent): void {
    const period = this.#period;
    if (offset <= task.offset || count > offset + 1) period.duplicates++;
    // A record that is processed again after a failure is not progress.
    if (offset <= task.offset) return;
    if (offset !== task.offset + 1 || count <= offset) period.lost++;
    const waitedMs = at - Math.max(task.at, inputAt);
    if (waitedMs > PAUSE_MIN_MS) period.pauses.push(this.#pause(task, at - waitedMs, at));
    const wasOpened = task.openedAt >= task.at && task.openedAt <= at;
    const pause = { ...this.#pause(task, at - waitedMs, at), seconds: waitedMs / 1000 };
    if (task.owner !== instance || wasOpened) {
      if (task.owner !== undefined) period.movedPauses.push(pause);
      if (this.#wasHandedOver(task, at)) period.handovers.push({ ...pause, resumedAt: at });
      task.resumedAt = at;
    } else if (waitedMs >= UNMOVED_PAUSE_MIN_MS) period.unmovedPauses.push(pause);
    if (task.owner !== instance) {
      period.moves++;
      this.note(`${instance} processes ${task.id}`, at);
    }
    if (task.owner !== instance || waitedMs > FLOWING_MS) period.changedAt = at;
    Object.assign(task, { offset, at, owner: instance });
    period.outputs.push({ at, instance, task: task.id, delayMs: at - inputAt });
  }

  /** Whether a task that resumes has left a thread that was still running. */
  #wasHandedOver({ owner, resumedAt }: Task, now: number): boolean {
    return (
      owner !== undefined &&
      !this.#interruptions.some(
        ({ instance, at }) => instance === owner && at >= resumedAt && at <= now,
      )
    );
  }

  #recordRestoration(instance: string, task: Task, event: RestorationEvent): void {
    const { type, at, offset, records } = event;
    if (type === 'restoreStart') task.openedAt = at;
    if (type === 'replicaEnd') task.replicas.delete(instance);
    else if (type.startsWith('replica')) {
      const wasCaughtUp = this.#isCaughtUp(task, instance);
      task.replicas.set(instance, offset);
      if (!wasCaughtUp && this.#isCaughtUp(task, instance))
        this.note(`${instance} caughtUp ${task.id}`, at);
    }
    if (type === 'restoreBatch') this.#period.restored.active += records;
    else if (type === 'replicaBatch') this.#period.restored.replica += records;
    else this.note(`${instance} ${type} ${task.id}${offset < 0 ? '' : ` at ${offset}`}`, at);
  }

  #pause(task: Task, from: number, to: number): Pause {
    const fromS = seconds(from - this.#period.startedAt);
    return { task: task.id, fromS, seconds: seconds(to - from) };
  }

  #isCaughtUp(task: Task, instance: string): boolean {
    const offset = task.replicas.get(instance) ?? -Infinity;
    return offset >= this.#shape.seededRecords + task.offset - ACCEPTABLE_LAG;
  }

  remove(instance: string): void {
    this.live.delete(instance);
    for (const task of this.#tasks) task.replicas.delete(instance);
  }

  /** Removes instances that fail together, and notes which of their tasks have a caught-up replica left. */
  fail(instances: readonly string[]): void {
    for (const instance of instances) {
      this.interrupt(instance);
      this.remove(instance);
    }
    for (const task of this.#tasks)
      if (task.owner !== undefined && instances.includes(task.owner) && this.#isProtected(task))
        this.#protectedAtFailure.add(task.id);
  }

  #isProtected(task: Task): boolean {
    return [...this.live].some((name) => this.#isCaughtUp(task, name));
  }

  /** The number of tasks without a caught-up standby or warm-up. */
  get unprotected(): number {
    return this.#tasks.filter((task) => !this.#isProtected(task)).length;
  }

  sample(): void {
    const now = this.#now();
    this.#period.unprotectedMs += this.unprotected * (now - this.#period.sampledAt);
    this.#period.sampledAt = now;
  }

  #perInstance<T>(valueFor: (instance: string) => T): Record<string, T> {
    return Object.fromEntries([...this.live].sort().map((name) => [name, valueFor(name)]));
  }

  get placement(): Record<string, string[]> {
    return this.#perInstance((instance) =>
      this.#tasks.filter(({ owner }) => owner === instance).map(({ id }) => id),
    );
  }

  /** The number of tasks with recent output. */
  get processing(): number {
    return this.#tasks.filter(({ at }) => this.#now() - at < FLOWING_MS).length;
  }

  /** Whether every task is processing on a live instance, and the tasks are evenly spread. */
  get isBalanced(): boolean {
    const counts = Object.values(this.placement).map(({ length }) => length);
    const threads = this.#shape.balancedThreads ?? 1;
    const tasks = this.#tasks.length;
    const share = tasks / (counts.length * threads);
    return (
      this.processing === tasks &&
      sum(counts) === tasks &&
      Math.min(...counts) >= threads * Math.floor(share) &&
      Math.max(...counts) <= threads * Math.ceil(share)
    );
  }

  result({ isComplete, hasStandbys }: { isComplete: boolean; hasStandbys: boolean }) {
    const now = this.#now();
    const { startedAt, changedAt, outputs, moves, lost, duplicates, ...period } = this.#period;
    const { unmovedPauses, handovers } = period;
    const handoverS = handovers.map((pause) => pause.seconds);
    const open = this.#tasks
      .filter(({ at }) => now - at >= FLOWING_MS)
      .map((task) => this.#pause(task, task.at, now));
    const pauses = [...period.pauses, ...open];
    const movedPauses = [...period.movedPauses, ...open];
    const protectedPauses = [...pauses, ...movedPauses].filter(({ task }) =>
      this.#protectedAtFailure.has(task),
    );
    const recent = outputs.filter(({ at }) => at > (outputs.at(-1)?.at ?? 0) - RATE_WINDOW_MS);
    const rates = this.#perInstance(
      (name) => (recent.filter(({ instance }) => instance === name).length * 1000) / RATE_WINDOW_MS,
    );
    const meanRate = sum(Object.values(rates)) / this.live.size;
    return {
      startedAt,
      pauseTaskS: Math.round(sum(pauses.map((pause) => pause.seconds))),
      longestPauseS: Math.max(0, ...pauses.map((pause) => pause.seconds)),
      longestProtectedPauseS: longest(protectedPauses.map((pause) => pause.seconds)) ?? null,
      unmovedPauseTaskS: seconds(totalMs(unmovedPauses)),
      movedPauseTaskS: seconds(totalMs(movedPauses)),
      delayTaskS: seconds(this.#addedDelayMs + totalMs(open)),
      medianHandoverS: median(handoverS) ?? null,
      longestHandoverS: longest(handoverS) ?? null,
      balancedS: isComplete && this.isBalanced ? seconds(changedAt - startedAt) : null,
      observedS: seconds(now - startedAt),
      stillPaused: open.length,
      restored: { ...period.restored },
      moves,
      lost,
      duplicates,
      unprotectedTaskS: hasStandbys ? Math.round(period.unprotectedMs / 1000) : null,
      rates,
      maxOverMeanRate: Number((Math.max(...Object.values(rates)) / meanRate).toFixed(2)),
      placement: this.placement,
      pauses,
      unmovedPauses,
      movedPauses,
      handovers,
      timeline: period.timeline
        .toSorted((a, b) => a.at - b.at)
        .map(({ at, text }) => `${seconds(at - startedAt)} ${text}`),
    };
  }
}

function newPeriod(now: number) {
  return {
    startedAt: now,
    changedAt: now,
    sampledAt: now,
    pauses: [] as Pause[],
    unmovedPauses: [] as Pause[],
    movedPauses: [] as Pause[],
    handovers: [] as (Pause & { readonly resumedAt: number })[],
    timeline: [] as { at: number; text: string }[],
    outputs: [] as { at: number; instance: string; task: string; delayMs: number }[],
    stepsAt: [] as number[],
    moves: 0,
    lost: 0,
    duplicates: 0,
    unprotectedMs: 0,
    restored: { active: 0, replica: 0 },
  };
}
