import { at, type Workspace } from '../../buffer/layout.ts';
import type { Shares } from './shares.ts';

/**
 * Tracks the balance of one subtopology at a time. A subtopology is balanced if every process has
 * its proportional share of the tasks, rounded up or down.
 */
export class Spread {
  readonly #workspace: Workspace;
  readonly #shares: Shares;
  /** Per process: its tasks of the current subtopology. */
  readonly #count: Int32Array;
  readonly #floor: Int32Array;
  /** Per process: 1 if its share is not an integer and may therefore be rounded up. */
  readonly #isFractional: Uint8Array;
  /** How many more processes may round their share up. */
  #extrasLeft = 0;

  constructor(workspace: Workspace, shares: Shares) {
    this.#workspace = workspace;
    this.#shares = shares;
    this.#count = new Int32Array(workspace.size.processes);
    this.#floor = new Int32Array(workspace.size.processes);
    this.#isFractional = new Uint8Array(workspace.size.processes);
  }

  /** Switches to a subtopology and counts its tasks from `taskProcess`. */
  start(subtopology: number): void {
    const { size, subtopologyStart, taskProcess, active } = this.#workspace;
    const { members, memberCount } = this.#shares;
    const from = at(subtopologyStart, subtopology);
    const to = at(subtopologyStart, subtopology + 1);
    let taskCount = 0;
    this.#count.fill(0);
    for (let task = from; task < to; task++) {
      if (at(active, task) !== -1) continue;
      taskCount++;
      const process = at(taskProcess, task);
      if (process !== -1) this.#count[process] = at(this.#count, process) + 1;
    }
    this.#extrasLeft = taskCount;
    for (let p = 0; p < size.processes; p++) {
      const share = taskCount * at(members, p);
      this.#floor[p] = Math.floor(share / memberCount);
      this.#isFractional[p] = share % memberCount === 0 ? 0 : 1;
      this.#extrasLeft -= at(this.#floor, p);
    }
    for (let p = 0; p < size.processes; p++) {
      this.#extrasLeft -= Math.max(0, at(this.#count, p) - at(this.#floor, p));
    }
  }

  /** Whether the process can receive another task without unbalancing the subtopology. */
  hasCapacity(process: number): boolean {
    const aboveFloor = at(this.#count, process) - at(this.#floor, process);
    return (
      aboveFloor < 0 ||
      (aboveFloor === 0 && this.#isFractional[process] === 1 && this.#extrasLeft > 0)
    );
  }

  isBelowFloor(process: number): boolean {
    return at(this.#count, process) < at(this.#floor, process);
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
    return (
      at(this.#count, process) - at(this.#floor, process) - (this.#isFractional[process] as number)
    );
  }

  add(process: number): void {
    if (at(this.#count, process) >= at(this.#floor, process)) this.#extrasLeft--;
    this.#count[process] = at(this.#count, process) + 1;
  }

  remove(process: number): void {
    this.#count[process] = at(this.#count, process) - 1;
    if (at(this.#count, process) >= at(this.#floor, process)) this.#extrasLeft++;
  }
}
