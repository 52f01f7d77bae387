import { at, type Workspace } from '../../buffer/layout.ts';
import { countUnassigned } from '../../buffer/task-order.ts';
import type { Shares } from '../common/shares.ts';

/**
 * Tracks the balance of one subtopology at a time. A subtopology is balanced if every process has
 * its proportional share of the tasks, rounded up or down.
 */
export class Spread {
  readonly #workspace: Workspace;
  readonly #shares: Shares;
  /** Per process: its share of the current subtopology, rounded down. */
  readonly #floor: Int32Array;
  /** Per process: the floor minus its tasks of the current subtopology. */
  readonly #belowFloor: Int32Array;
  /** Per process: 1 if its share is not an integer and may therefore be rounded up. */
  readonly #isFractional: Uint8Array;
  /** The number of tasks for which the floors were computed. */
  #taskCount = -1;
  #floorSum = 0;
  /** How many more processes may round their share up. */
  #extrasLeft = 0;
  /** The process at which {@link nextBelowFloor} continues its scan. */
  #cursor = 0;

  constructor(workspace: Workspace, shares: Shares) {
    this.#workspace = workspace;
    this.#shares = shares;
    this.#floor = new Int32Array(workspace.size.processes);
    this.#belowFloor = new Int32Array(workspace.size.processes);
    this.#isFractional = new Uint8Array(workspace.size.processes);
  }

  /** Switches to a subtopology in which no task has a process yet. */
  startEmpty(subtopology: number): void {
    const taskCount = countUnassigned(this.#workspace, subtopology);
    // Most subtopologies of a topology have the same size, so the floors can often be reused.
    if (taskCount !== this.#taskCount) this.#computeFloors(taskCount);
    this.#belowFloor.set(this.#floor);
    this.#extrasLeft = taskCount - this.#floorSum;
    this.#cursor = this.#floorSum === 0 ? this.#floor.length : 0;
  }

  /** Switches to a subtopology and counts its tasks from `taskProcess`. */
  start(subtopology: number): void {
    const { subtopologyStart, taskProcess } = this.#workspace;
    this.startEmpty(subtopology);
    const end = at(subtopologyStart, subtopology + 1);
    for (let task = at(subtopologyStart, subtopology); task < end; task++) {
      const process = at(taskProcess, task);
      if (process !== -1) this.add(process);
    }
  }

  #computeFloors(taskCount: number): void {
    const { members, memberCount } = this.#shares;
    this.#taskCount = taskCount;
    this.#floorSum = 0;
    for (let p = 0; p < members.length; p++) {
      const share = taskCount * at(members, p);
      const floor = Math.floor(share / memberCount);
      this.#floor[p] = floor;
      this.#isFractional[p] = floor * memberCount === share ? 0 : 1;
      this.#floorSum += floor;
    }
  }

  /** Whether the process can receive another task without unbalancing the subtopology. */
  hasCapacity(process: number): boolean {
    const belowFloor = at(this.#belowFloor, process);
    return (
      belowFloor > 0 ||
      (belowFloor === 0 && this.#isFractional[process] === 1 && this.#extrasLeft > 0)
    );
  }

  /**
   * Returns the first process that is below its floor and has spare capacity, or -1. The scan never
   * goes back, so the caller must only add tasks until it switches to another subtopology.
   */
  nextBelowFloor(spare: Int32Array): number {
    for (; this.#cursor < spare.length; this.#cursor++) {
      const process = this.#cursor;
      if (at(spare, process) > 0 && at(this.#belowFloor, process) > 0) return process;
    }
    return -1;
  }

  /** Scans the processes with spare capacity for the one that exceeds its share least. */
  findLeastExcess(spare: Int32Array): number {
    let best = -1;
    for (let p = 0; p < spare.length; p++) {
      if (at(spare, p) <= 0) continue;
      if (best === -1 || this.#excess(p) < this.#excess(best)) best = p;
    }
    return best;
  }

  #excess(process: number): number {
    return -at(this.#belowFloor, process) - (this.#isFractional[process] as number);
  }

  add(process: number): void {
    const belowFloor = at(this.#belowFloor, process);
    if (belowFloor <= 0) this.#extrasLeft--;
    this.#belowFloor[process] = belowFloor - 1;
  }

  remove(process: number): void {
    const belowFloor = at(this.#belowFloor, process) + 1;
    this.#belowFloor[process] = belowFloor;
    if (belowFloor <= 0) this.#extrasLeft++;
  }
}
