import { at, type Workspace } from '../../buffer/layout.ts';
import type { Shares } from './shares.ts';

/**
 * Keeps the tasks of one subtopology even over processes: each has the whole part of its share, and so many of them one
 * more as that leaves over.
 *
 * Source: assignors 6.3 (step 2), section 3 (Q3).
 */
export class Spread {
  readonly #dense: Workspace;
  readonly #shares: Shares;
  /** Tasks of the subtopology on each process. */
  readonly #count: Int32Array;
  readonly #floor: Int32Array;
  /** Whether the share is no whole number, by process. */
  readonly #isFractional: Uint8Array;
  /** How many processes may yet go above the whole part. */
  #extrasLeft = 0;

  constructor(workspace: Workspace, shares: Shares) {
    this.#dense = workspace;
    this.#shares = shares;
    this.#count = new Int32Array(workspace.size.processes);
    this.#floor = new Int32Array(workspace.size.processes);
    this.#isFractional = new Uint8Array(workspace.size.processes);
  }

  /** Turns to a subtopology; `dense.taskProc` says where its tasks are. */
  start(subtopology: number): void {
    const { size, subtopologyStart, taskProc, active } = this.#dense;
    const { members, memberCount } = this.#shares;
    const from = at(subtopologyStart, subtopology);
    const to = at(subtopologyStart, subtopology + 1);
    let taskCount = 0;
    this.#count.fill(0);
    for (let task = from; task < to; task++) {
      if (at(active, task) !== -1) continue;
      taskCount++;
      const process = at(taskProc, task);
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

  /** Whether one more on the process keeps the subtopology even. */
  hasCapacity(process: number): boolean {
    const aboveFloor = at(this.#count, process) - at(this.#floor, process);
    return (
      aboveFloor < 0 ||
      (aboveFloor === 0 && this.#isFractional[process] === 1 && this.#extrasLeft > 0)
    );
  }

  /** Whether the process has less than the whole part of its share. */
  isBelowFloor(process: number): boolean {
    return at(this.#count, process) < at(this.#floor, process);
  }

  /** Of the processes that have room, the one that makes the subtopology the least uneven. Looks at each. */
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

  /** Puts one task more on the process. */
  add(process: number): void {
    if (at(this.#count, process) >= at(this.#floor, process)) this.#extrasLeft--;
    this.#count[process] = at(this.#count, process) + 1;
  }

  /** Takes one task from the process. */
  remove(process: number): void {
    this.#count[process] = at(this.#count, process) - 1;
    if (at(this.#count, process) >= at(this.#floor, process)) this.#extrasLeft++;
  }
}
