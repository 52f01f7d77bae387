/** Generates the rolling bounce cases of the assignor benchmark. */

import type { Partitions, ProblemFile, ProblemMember } from '../../src/problem/problem-file.ts';
import {
  type Assign,
  type Assignment,
  createTopology,
  type MutableOffsets,
  requireAssignment,
  setOffset,
} from './cases.ts';

const WAVES = 10;
const REPORTED_WAVES = [1, WAVES];
const PROCESSES_PER_WAVE = 2;
const MEMBERS_PER_PROCESS = 10;
const WAVE_INTERVAL_MINUTES = 12;
const DOWNTIME_MINUTES = 2;
/** The default of `state.cleanup.delay.ms` in Kafka Streams. */
const CLEANUP_DELAY_MINUTES = 10;
const PARTITIONS = 100;
const TOPOLOGY = createTopology(100, PARTITIONS);

export const ROLLING_BOUNCE_CASES = 2 * REPORTED_WAVES.length;

type StatefulTask = {
  readonly subtopologyId: string;
  readonly partition: number;
  readonly index: number;
};

/** The stateful tasks, by subtopology id and partition. */
const STATEFUL_TASKS = new Map<string, readonly StatefulTask[]>(
  TOPOLOGY.filter(({ stateful }) => stateful).map(({ id }, subtopologyIndex) => [
    id,
    Array.from({ length: PARTITIONS }, (_, partition) => ({
      subtopologyId: id,
      partition,
      index: subtopologyIndex * PARTITIONS + partition,
    })),
  ]),
);

/**
 * Simulates a rolling bounce of 20 processes that run 10,000 tasks with one standby.
 *
 * In each wave, two processes leave and return with new member ids and their state still on disk.
 * The first and last waves each yield two cases: after the processes leave and after they return.
 */
export async function* generateRollingBounce(assign: Assign): AsyncGenerator<ProblemFile> {
  const processes = Array.from(
    { length: WAVES * PROCESSES_PER_WAVE },
    (_, index) => new SimulatedProcess(index),
  );
  const snapshot = (name: string, minute: number): ProblemFile => ({
    cell: name,
    assignor: 'sticky',
    configs: { numStandbyReplicas: 1, rackAwareAssignmentTags: [] },
    topology: TOPOLOGY,
    members: processes.flatMap((process) => process.describeMembers(minute)),
  });
  const rebalance = async (problem: ProblemFile, minute: number) => {
    const assignment = requireAssignment(problem, await assign(problem));
    for (const process of processes) process.applyAssignment(assignment, minute);
  };

  await rebalance(snapshot('bounce-start', 0), 0);
  for (let wave = 1; wave <= WAVES; wave++) {
    const stopMinute = wave * WAVE_INTERVAL_MINUTES;
    for (const process of processes) process.cleanUpState(stopMinute);
    const bounced = processes.slice((wave - 1) * PROCESSES_PER_WAVE, wave * PROCESSES_PER_WAVE);
    const departed = bounced
      .flatMap((process) => process.describeMembers(stopMinute))
      .map(({ id, process, active = {}, standby = {} }) => ({ id, process, active, standby }));

    for (const process of bounced) process.stop();
    const afterStop = { ...snapshot(`bounce-wave${wave}-left`, stopMinute), departed };
    if (REPORTED_WAVES.includes(wave)) yield afterStop;
    await rebalance(afterStop, stopMinute);

    const startMinute = stopMinute + DOWNTIME_MINUTES;
    for (const process of bounced) process.start();
    const afterStart = snapshot(`bounce-wave${wave}-returned`, startMinute);
    if (REPORTED_WAVES.includes(wave)) yield afterStart;
    await rebalance(afterStart, startMinute);
  }
}

/** A Kafka Streams process and its state directory. */
class SimulatedProcess {
  readonly #id: string;
  #generation = 0;
  #memberIds: readonly string[] = [];
  #assignment: Assignment = {};
  #openTasks = new Set<StatefulTask>();
  /** Closed tasks whose state is still on disk, with the minute in which they were closed. */
  readonly #closedTasks = new Map<StatefulTask, number>();

  constructor(index: number) {
    this.#id = `process-${String(index).padStart(2, '0')}`;
    this.start();
  }

  start(): void {
    const generation = this.#generation++;
    this.#memberIds = Array.from(
      { length: MEMBERS_PER_PROCESS },
      (_, thread) => `${this.#id}-thread-${thread}-life-${generation}`,
    );
  }

  stop(): void {
    this.#memberIds = [];
  }

  applyAssignment(assignment: Assignment, minute: number): void {
    const assigned = new Set(
      this.#memberIds.flatMap((id) => [
        ...statefulTasks(assignment[id]?.active),
        ...statefulTasks(assignment[id]?.standby),
      ]),
    );
    for (const task of this.#openTasks) {
      if (!assigned.has(task)) this.#closedTasks.set(task, minute);
    }
    for (const task of assigned) this.#closedTasks.delete(task);
    this.#openTasks = assigned;
    this.#assignment = assignment;
  }

  cleanUpState(minute: number): void {
    for (const [task, closedMinute] of this.#closedTasks) {
      if (minute - closedMinute >= CLEANUP_DELAY_MINUTES) this.#closedTasks.delete(task);
    }
  }

  /** Each member reports its standbys, which lag slightly, and a share of the closed tasks. */
  describeMembers(minute: number): ProblemMember[] {
    return this.#memberIds.map((id, thread) => {
      const { active = {}, standby = {} } = this.#assignment[id] ?? {};
      const offsets: MutableOffsets = {};
      const endOffsets: MutableOffsets = {};
      for (const task of statefulTasks(standby)) {
        const lag = (task.partition % 7) * 100;
        setOffset(offsets, task.subtopologyId, task.partition, endOffset(task, minute) - lag);
        setOffset(endOffsets, task.subtopologyId, task.partition, endOffset(task, minute));
      }
      for (const [task, closedMinute] of this.#closedTasks) {
        if (task.index % MEMBERS_PER_PROCESS !== thread) continue;
        setOffset(offsets, task.subtopologyId, task.partition, endOffset(task, closedMinute));
      }
      return { id, process: this.#id, active, standby, offsets, endOffsets };
    });
  }
}

function statefulTasks(tasks: Partitions = {}): StatefulTask[] {
  return Object.entries(tasks).flatMap(([id, partitions]) =>
    partitions.flatMap((partition) => STATEFUL_TASKS.get(id)?.[partition] ?? []),
  );
}

/** Each changelog has an arbitrary but reproducible initial size and growth rate. */
function endOffset({ index }: StatefulTask, minute: number): number {
  const initialSize = 5_000_000 + (index % 97) * 10_000;
  const recordsPerMinute = ((index * 7919) % 200) * 1000;
  return initialSize + recordsPerMinute * minute;
}
