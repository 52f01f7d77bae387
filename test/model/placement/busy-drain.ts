/** Runs and measures drains, also of tasks that write as fast as their receivers can restore. */

import { errorMessage } from '../../../machines/lib/error-message.ts';
import { Chance } from '../../differential/chance.ts';
import { addExcuses, type Excuses, excuse } from '../../support/exceptions.ts';
import { Cluster } from './cluster.ts';
import { PlacementChecker } from './placement-checker.ts';
import { generateSimpleScenario, type Scenario } from './scenario.ts';
import { ACCEPTABLE_LAG, type Process, RESTORED_PER_SECOND, TICK_MS } from './stream-thread.ts';

const DRAIN_HOURS_MAX = 2;
/** A drain that takes longer counts as the exception `longDrain`. */
const USUAL_DRAIN_SECONDS_MAX = 25 * 60;

/** What happens while the first process drains, and how long after the start of that drain. */
export const COMPLICATIONS_AT_MS = {
  none: Number.POSITIVE_INFINITY,
  /** The second process begins to drain too. */
  overlap: 5_000,
  /** The draining process stops before that is safe. */
  cut: 30_000,
  /** The host of the second process fails. */
  failure: 3_000,
} as const;
export type Complication = keyof typeof COMPLICATIONS_AT_MS;

export type Drain = {
  readonly scenario: Scenario;
  /** The processes that join just before the drain. A scale-in has none. */
  readonly newProcesses: number;
  readonly complication: Complication;
};

export type DrainFigures = {
  /** The records of the drained tasks that the busiest receiving thread lacks at first, divided by its restoration rate. */
  readonly floorSeconds: number;
  /** The time until every drain is safe. After a cut, it is the time until every task is running again. */
  readonly drainSeconds: number;
  readonly longestPauseSeconds: number;
  readonly pausedTaskSeconds: number;
  /** Those of all members during the time of the drain. */
  readonly heartbeats: number;
};

export type DrainResult = DrainFigures & { readonly excuses: Excuses };

/** Returns a gateway's group of one process, without any random variation. */
export function plainScenario(seed: number): Scenario {
  return {
    ...generateSimpleScenario('planned', seed),
    assignor: 'sticky',
    isGateway: true,
    standbys: 0,
    drainWarmupsMax: 20,
    processes: 1,
  };
}

/** @param writeShare What the tasks of a thread write, as a share of its restoration rate. */
export function writeRateOf(writeShare: number, tasksPerThread: number): number {
  // A task writes a whole number of records in each tick.
  return 4 * Math.round((writeShare * RESTORED_PER_SECOND) / tasksPerThread / 4);
}

/** Returns the replacement of a process whose threads have 8 to 12 tasks each. */
export function busyDrain(seed: number, writeShare: number, drainWarmupsMax = 20): Drain {
  const random = new Chance(seed);
  const threads = random.pick([1, 1, 2]);
  const tasksPerThread = random.between(8, 12);
  const recordsPerSecond = writeRateOf(writeShare, tasksPerThread);
  const changelog = () => ({ records: 1_000 * random.between(40, 80), recordsPerSecond });
  const changelogs = Array.from({ length: threads * tasksPerThread }, changelog);
  const scenario = { ...plainScenario(seed), drainWarmupsMax, threads, changelogs };
  return { scenario, newProcesses: 1, complication: 'none' };
}

/**
 * Drains the first process of a settled group, and stops each draining process once that is safe.
 *
 * @throws With the end of the history if the checker finds a violation, or the drain does not end.
 */
export function measureDrain(drain: Drain): DrainResult {
  const run = new DrainRun(drain);
  try {
    return run.measure();
  } catch (cause) {
    const lines = [errorMessage(cause), ...run.cluster.history.slice(-300)];
    throw new Error(lines.join('\n'), { cause });
  }
}

class DrainRun {
  readonly cluster: Cluster;
  readonly #drain: Drain;
  readonly #checker: PlacementChecker;
  readonly #tasks: readonly number[];
  readonly #draining = new Set<Process>();
  /** The tasks of which a draining process had a copy. */
  readonly #drainedTasks = new Set<number>();
  /** By task, the length of its current pause. */
  readonly #pausesMs: number[];
  #longestPauseMs = 0;
  #pausedMs = 0;

  constructor(drain: Drain) {
    this.#drain = drain;
    this.cluster = new Cluster(drain.scenario);
    this.#checker = new PlacementChecker(this.cluster);
    this.#tasks = [...drain.scenario.changelogs.keys()];
    this.#pausesMs = this.#tasks.map(() => 0);
  }

  measure(): DrainResult {
    const { cluster } = this;
    const { complication } = this.#drain;
    const [first, second] = this.#startGroup();
    const [startMs, startCount] = [cluster.nowMs, cluster.heartbeatCount];
    const lags = new Map(
      cluster.processes.map((each) => [each, this.#tasks.map((task) => cluster.lagOn(each, task))]),
    );
    this.#startDrain(first);
    this.#runUntil('The drain does not end', () => {
      this.#notePauses();
      if (cluster.nowMs === startMs + COMPLICATIONS_AT_MS[complication])
        this.#complicate(first, second);
      for (const process of this.#draining)
        if (cluster.drainState(process) === 'safe') this.#stop(process);
      return this.#draining.size === 0 && (complication !== 'cut' || this.#isRunning());
    });
    const drainSeconds = (cluster.nowMs - startMs) / 1000;
    const heartbeats = cluster.heartbeatCount - startCount;
    const floorSeconds = this.#mostRecordsLacked(lags) / RESTORED_PER_SECOND;
    this.#runUntil('A task does not run again', () => {
      this.#notePauses();
      return this.#isRunning();
    });
    const excuses = { ...this.#checker.promises.excuses };
    addExcuses(excuses, this.#checker.standbyExcuses);
    if (drainSeconds > USUAL_DRAIN_SECONDS_MAX) excuse(excuses, 'longDrain');
    return {
      excuses,
      floorSeconds,
      drainSeconds,
      longestPauseSeconds: this.#longestPauseMs / 1000,
      pausedTaskSeconds: this.#pausedMs / 1000,
      heartbeats,
    };
  }

  /** Lets the group settle and the new processes join, and returns the old ones. */
  #startGroup(): readonly Process[] {
    const { cluster } = this;
    const { scenario, newProcesses } = this.#drain;
    const start = (length: number) => Array.from({ length }, () => cluster.start());
    const old = start(scenario.processes);
    const isCaughtUp = (process: Process) =>
      process.threads.every(({ tasks }) =>
        [...tasks.keys()].every((task) => cluster.lagOn(process, task) <= ACCEPTABLE_LAG),
      );
    const isSettled = () =>
      cluster.group?.offTarget.size === 0 && this.#isRunning() && old.every(isCaughtUp);
    this.#runUntil('The group does not settle before its drain', isSettled);
    const threads = start(newProcesses).flatMap((process) => process.threads);
    this.#runUntil('A new thread does not join', () => threads.every(({ epoch }) => epoch > 0));
    return old;
  }

  #startDrain(process: Process | undefined): void {
    if (process === undefined || !this.cluster.setDraining(process, true))
      throw new Error('The group has too few processes for this drain');
    this.#draining.add(process);
    for (const { tasks } of process.threads)
      for (const task of tasks.keys()) this.#drainedTasks.add(task);
  }

  #complicate(first: Process | undefined, second: Process | undefined): void {
    const { complication } = this.#drain;
    if (complication === 'overlap') this.#startDrain(second);
    else if (complication === 'failure' && second !== undefined)
      this.cluster.stop(second, 'vanish');
    else if (complication === 'cut' && first !== undefined) this.#stop(first);
    else throw new Error('The group has too few processes for this drain');
  }

  #stop(process: Process): void {
    if (this.#draining.delete(process)) this.cluster.stop(process, 'leave');
  }

  /** Asks `isDone` after each tick, and throws the failure if the time runs out. */
  #runUntil(failure: string, isDone: () => boolean): void {
    const { cluster } = this;
    for (const endMs = cluster.nowMs + DRAIN_HOURS_MAX * 3_600_000; cluster.nowMs < endMs;) {
      cluster.tick();
      this.#checker.check();
      if (isDone()) return;
    }
    throw new Error(`${failure} within ${DRAIN_HOURS_MAX} hours`);
  }

  #isPaused(task: number): boolean {
    return this.cluster.ownerOf(task)?.tasks.get(task)?.runningSinceMs === undefined;
  }

  #isRunning(): boolean {
    return !this.#tasks.some((task) => this.#isPaused(task));
  }

  #notePauses(): void {
    for (const task of this.#tasks) {
      const pauseMs = this.#isPaused(task) ? (this.#pausesMs[task] ?? 0) + TICK_MS : 0;
      this.#pausesMs[task] = pauseMs;
      this.#longestPauseMs = Math.max(this.#longestPauseMs, pauseMs);
      if (pauseMs > 0) this.#pausedMs += TICK_MS;
    }
  }

  /** @param lags By process and task, at the start of the drain. */
  #mostRecordsLacked(lags: ReadonlyMap<Process, readonly number[]>): number {
    const receivers = this.cluster.processes.filter((process) => !this.#draining.has(process));
    const lacked = receivers
      .flatMap(({ threads }) => threads)
      .map(({ process, tasks }) =>
        [...tasks.keys()]
          .filter((task) => this.#drainedTasks.has(task))
          .reduce((sum, task) => sum + (lags.get(process)?.[task] ?? 0), 0),
      );
    return Math.max(...lacked);
  }
}
