import { taskKey } from '../../../machines/model/task-list.ts';
import type { Scenario, SimulatedTask } from './generate-scenario.ts';

/**
 * The simulation's ground truth: the length of each changelog and each process's position in it.
 */
export class Disks {
  readonly tasks: ReadonlyMap<string, SimulatedTask>;
  readonly #ends = new Map<string, number>();
  readonly #positions = new Map<string, Map<string, number>>();
  readonly #restoreRate: number;

  constructor({ tasks, restoreRate }: Scenario) {
    this.tasks = new Map(tasks.map((task) => [taskKey(task.subtopologyId, task.partition), task]));
    for (const [key, { records }] of this.tasks) this.#ends.set(key, records);
    this.#restoreRate = restoreRate;
  }

  isStateful(task: string): boolean {
    return this.tasks.get(task)?.isStateful === true;
  }

  /** Whether the task's changelog is permanently empty. */
  isEmpty(task: string): boolean {
    const { records = 0, writeRate = 0 } = this.tasks.get(task) ?? {};
    return records + writeRate === 0;
  }

  endOf(task: string): number {
    return this.#ends.get(task) ?? 0;
  }

  /** Returns undefined if the process has no state for the task. */
  positionOn(processId: string, task: string): number | undefined {
    return this.#positions.get(processId)?.get(task);
  }

  /** Returns the number of records that the process has left to restore. */
  lagOn(processId: string, task: string): number {
    return this.endOf(task) - (this.positionOn(processId, task) ?? 0);
  }

  /** Returns the tasks for which the process has state. */
  tasksOn(processId: string): Iterable<string> {
    return this.#positions.get(processId)?.keys() ?? [];
  }

  /** Restores the task for one tick. */
  restore(processId: string, task: string): void {
    const position = (this.positionOn(processId, task) ?? 0) + this.#restoreRate;
    this.#put(processId, task, Math.min(position, this.endOf(task)));
  }

  /** Processes a fully restored task for one tick, which extends its changelog. */
  write(processId: string, task: string): void {
    const end = this.endOf(task) + (this.tasks.get(task)?.writeRate ?? 0);
    this.#ends.set(task, end);
    this.#put(processId, task, end);
  }

  /** Discards all state of a process, as if its machine were lost. */
  wipe(processId: string): void {
    this.#positions.delete(processId);
  }

  #put(processId: string, task: string, position: number): void {
    const positions = this.#positions.get(processId) ?? new Map<string, number>();
    this.#positions.set(processId, positions);
    positions.set(task, position);
  }
}
