/**
 * States the placement of stateful tasks as a flow problem. Each task sends one unit along
 *
 *     task ──▶ cell ──▶ process ──▶ group
 *       └─▶ hub ─┘
 *
 * A *pool* is a set of tasks that is balanced by itself, such as a subtopology, and a *cell* is one
 * process's part of a pool. A task has an arc to the cell of each process that has its state. It
 * reaches any other cell through its pool's *hub*, at the cost of a restoration. The arcs out of
 * cells and processes hold each of them to its share, rounded up or down.
 *
 * workers/buffer/layout.ts defines the workspace arrays and the other terms used here.
 */

import { at, type Workspace } from '../../buffer/layout.ts';
import type { Shares } from '../common/shares.ts';
import { FlowNetwork } from './flow-network.ts';
import { solveMinCostFlow } from './min-cost-flow.ts';
import { copyCost, holderOf, IMBALANCE, MOVE, RESTORATION } from './placement-cost.ts';

/**
 * Many small subtopologies on many processes make far more cells than tasks. Above this number, a
 * process therefore gets a cell only if it has a task of the pool or a copy of one.
 */
const ALL_CELLS_MAX = 10_000;

export class PlacementNetwork {
  readonly #workspace: Workspace;
  readonly #shares: Shares;
  /** The first nodes are the processes, so each has its own number. */
  readonly #network: FlowNetwork;
  /** Per arc: the task that it leaves, or -1. */
  readonly #taskOfArc: Int32Array;
  /** Per arc: the process of the cell that it enters from a task or a hub, or -1. */
  readonly #processOfArc: Int32Array;
  /** The arcs that let a count stay outside its share. */
  readonly #imbalanceArcs: number[] = [];

  // These fields describe the pool that is being added. The arrays have an entry for each process.
  #hub = -1;
  /** The processes that have a cell. */
  #cellProcesses: number[] = [];
  readonly #cell: Int32Array;
  readonly #taskCount: Int32Array;
  /** How many of those tasks have no state anywhere. */
  readonly #newTaskCount: Int32Array;
  /** The last task that got an arc to the cell. Siblings report the same copy, and one arc suffices. */
  readonly #lastTask: Int32Array;

  /** Builds the network. The placement in `taskProcess` is its initial flow, where that costs nothing. */
  constructor(workspace: Workspace, shares: Shares, pools: readonly Int32Array[]) {
    const { processes, candidates } = workspace.size;
    this.#workspace = workspace;
    this.#shares = shares;
    const total = pools.reduce((sum, pool) => sum + pool.length, 0);
    const taskArcsMax = 2 * total + candidates;
    const hasAllCells = pools.length * processes <= ALL_CELLS_MAX;
    const cellsMax = Math.min(pools.length * processes, hasAllCells ? ALL_CELLS_MAX : taskArcsMax);
    const arcsMax = taskArcsMax + 3 * cellsMax + 2 * processes;
    this.#network = new FlowNetwork(total + pools.length + cellsMax + processes + 1, arcsMax);
    this.#taskOfArc = new Int32Array(arcsMax).fill(-1);
    this.#processOfArc = new Int32Array(arcsMax).fill(-1);
    this.#cell = new Int32Array(processes).fill(-1);
    this.#taskCount = new Int32Array(processes);
    this.#newTaskCount = new Int32Array(processes);
    this.#lastTask = new Int32Array(processes).fill(-1);

    for (let p = 0; p < processes; p++) this.#network.addNode();
    const totals = new Int32Array(processes);
    for (const pool of pools) {
      this.#hub = this.#network.addNode();
      for (let p = 0; hasAllCells && p < processes; p++) this.#cellOf(p);
      for (let i = 0; i < pool.length; i++) this.#addTask(at(pool, i));
      this.#closeCells(pool.length, totals);
    }
    const group = this.#network.addNode();
    this.#network.addSupply(group, -total);
    for (let p = 0; p < processes; p++)
      this.#addShare(p, group, at(totals, p), this.#shareOf(p, total));
  }

  /** Returns the cheapest placement in the form of `taskProcess`, or undefined if it takes too long. */
  solve(): Int32Array | undefined {
    if (!solveMinCostFlow(this.#network)) return undefined;
    const placement = this.#workspace.taskProcess.slice();
    // A pool's arcs into its hub precede the arcs out of it, and the next pool's.
    const atHub: number[] = [];
    for (let arc = 0; arc < this.#network.arcCount; arc++) {
      const task = at(this.#taskOfArc, arc);
      const process = at(this.#processOfArc, arc);
      if (task === -1 && process === -1) continue;
      for (let units = at(this.#network.flow, arc); units > 0; units--) {
        if (process === -1) atHub.push(task);
        else placement[task === -1 ? (atHub.pop() as number) : task] = process;
      }
    }
    return placement;
  }

  /** By how many tasks the solution is closer to the shares than the initial placement. */
  get removedImbalance(): number {
    const { capacity, flow } = this.#network;
    return this.#imbalanceArcs.reduce((sum, arc) => sum + at(capacity, arc) - at(flow, arc), 0);
  }

  /**
   * Adds a task and its arcs. The cheapest of them costs nothing, because the task takes exactly one.
   * A task that is not in such a place starts as a supply, and leaves a demand in its cell.
   */
  #addTask(task: number): void {
    const { taskProcess, candidateStart, candidateMember, processOf } = this.#workspace;
    const node = this.#network.addNode();
    this.#network.addSupply(node, 1);
    const process = at(taskProcess, task);
    this.#cellOf(process);
    this.#taskCount[process] = at(this.#taskCount, process) + 1;
    const holder = holderOf(this.#workspace, task);
    const move = holder === -1 ? 0 : MOVE;
    if (holder !== -1) this.#addCopy(task, node, holder, 0);
    const end = at(candidateStart, task + 1);
    for (let c = at(candidateStart, task); c < end; c++) {
      const cost = move + copyCost(this.#workspace, task, c);
      this.#addCopy(task, node, at(processOf, at(candidateMember, c)), cost);
    }
    const isNew = holder === -1 && at(candidateStart, task) === end;
    if (isNew) this.#newTaskCount[process] = at(this.#newTaskCount, process) + 1;
    const cost = isNew ? 0 : move + RESTORATION;
    this.#taskOfArc[this.#network.addArc(node, this.#hub, 1, cost, isNew ? 1 : 0)] = task;
  }

  #addCopy(task: number, node: number, process: number, cost: number): void {
    if (at(this.#lastTask, process) === task) return;
    this.#lastTask[process] = task;
    const flow = cost === 0 && process === at(this.#workspace.taskProcess, task) ? 1 : 0;
    const arc = this.#network.addArc(node, this.#cellOf(process), 1, cost, flow);
    this.#taskOfArc[arc] = task;
    this.#processOfArc[arc] = process;
  }

  /** Returns the node of the process's cell in the current pool, which it creates if necessary. */
  #cellOf(process: number): number {
    if (at(this.#cell, process) === -1) {
      this.#cell[process] = this.#network.addNode();
      this.#cellProcesses.push(process);
    }
    return at(this.#cell, process);
  }

  /** Connects the current pool's cells to its hub and their processes, and adds their tasks to `totals`. */
  #closeCells(poolSize: number, totals: Int32Array): void {
    for (const p of this.#cellProcesses) {
      const cell = at(this.#cell, p);
      const count = at(this.#taskCount, p);
      const arc = this.#network.addArc(this.#hub, cell, poolSize, 0, at(this.#newTaskCount, p));
      this.#processOfArc[arc] = p;
      this.#addShare(cell, p, count, this.#shareOf(p, poolSize));
      totals[p] = at(totals, p) + count;
      this.#cell[p] = -1;
      this.#taskCount[p] = 0;
      this.#newTaskCount[p] = 0;
    }
    this.#cellProcesses = [];
  }

  #shareOf(process: number, tasks: number): number {
    return (tasks * at(this.#shares.members, process)) / this.#shares.memberCount;
  }

  /**
   * Connects two nodes between which `count` tasks now flow. That number may become the share, rounded
   * up or down. A count outside those bounds may also stay, at a cost, so a solution always exists.
   */
  #addShare(from: number, to: number, count: number, share: number): void {
    const network = this.#network;
    const least = Math.floor(share);
    const surplus = count - Math.ceil(share);
    network.addSupply(from, -least);
    network.addSupply(to, least);
    if (share > least) network.addArc(from, to, 1, 0, count > least ? 1 : 0);
    if (surplus > 0) this.#imbalanceArcs.push(network.addArc(from, to, surplus, IMBALANCE));
    if (count < least) this.#imbalanceArcs.push(network.addArc(to, from, least - count, IMBALANCE));
  }
}
