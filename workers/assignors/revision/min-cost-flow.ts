/**
 * Solves a minimum-cost flow problem by the primal-dual method.
 *
 * Each arc becomes two *edges*: one forwards, with the capacity that is left, and one backwards, which
 * takes flow back and refunds its cost. An edge is *open* if it has capacity and costs nothing. Units
 * move only on open edges, which keeps the flow the cheapest of its size.
 *
 * When no supply can reach a demand that way, every edge into the nodes that can reach one gets cheaper
 * by the same amount, until another edge opens. Every remaining unit must enter those nodes, so the
 * discount changes no choice. For example, entries that cost 1 and 1,000 then cost 0 and 999.
 */

import { at } from '../../buffer/layout.ts';
import type { FlowNetwork } from './flow-network.ts';

const UNREACHABLE = 2 ** 30;

/** Limits the edges that the solver examines, per arc of the network, so that its time is linear. */
const STEPS_PER_ARC = 100;
const STEPS_MIN = 100_000;

/**
 * Meets all demands at the least total cost, and writes the result to the network's `flow`. Returns
 * false if that takes too many steps.
 *
 * @throws If the demands cannot be met.
 */
export function solveMinCostFlow(network: FlowNetwork): boolean {
  const edges = listEdges(network);
  if (!new Solver(edges, network).solve(STEPS_MIN + STEPS_PER_ARC * network.arcCount)) return false;
  for (let arc = 0; arc < network.arcCount; arc++)
    network.flow[arc] = at(edges.capacity, at(edges.backwardOfArc, arc));
  return true;
}

/** The edges that leave node `n` are those from `start[n]` up to `start[n + 1]`. */
type Edges = {
  readonly start: Int32Array;
  readonly target: Int32Array;
  /** The other edge of the same arc. Its cost is the negative of this edge's. */
  readonly opposite: Int32Array;
  readonly capacity: Int32Array;
  readonly cost: Float64Array;
  readonly backwardOfArc: Int32Array;
};

function listEdges(network: FlowNetwork): Edges {
  const { nodeCount, arcCount, from, to } = network;
  const start = new Int32Array(nodeCount + 1);
  for (let arc = 0; arc < arcCount; arc++) {
    add(start, at(from, arc) + 1, 1);
    add(start, at(to, arc) + 1, 1);
  }
  for (let node = 0; node < nodeCount; node++) add(start, node + 1, at(start, node));
  const next = start.slice();
  const target = new Int32Array(2 * arcCount);
  const opposite = new Int32Array(2 * arcCount);
  const capacity = new Int32Array(2 * arcCount);
  const cost = new Float64Array(2 * arcCount);
  const backwardOfArc = new Int32Array(arcCount);
  for (let arc = 0; arc < arcCount; arc++) {
    const forward = add(next, at(from, arc), 1) - 1;
    const backward = add(next, at(to, arc), 1) - 1;
    backwardOfArc[arc] = backward;
    target[forward] = at(to, arc);
    target[backward] = at(from, arc);
    opposite[forward] = backward;
    opposite[backward] = forward;
    capacity[forward] = at(network.capacity, arc) - at(network.flow, arc);
    capacity[backward] = at(network.flow, arc);
    cost[forward] = at(network.cost, arc);
    cost[backward] = -at(network.cost, arc);
  }
  return { start, target, opposite, capacity, cost, backwardOfArc };
}

/** Adds to an element, and returns the sum. */
function add(values: Int32Array, index: number, amount: number): number {
  const sum = at(values, index) + amount;
  values[index] = sum;
  return sum;
}

/**
 * Sends each unit along the fewest open edges, so that little of the initial flow changes. A round
 * measures every node's distance from the demands, and the units then walk downhill.
 */
class Solver {
  readonly #edges: Edges;
  readonly #supply: Int32Array;
  /** Per node: a lower bound on the open edges to a demand. It is exact at the start of a round. */
  readonly #distance: Int32Array;
  /** Per node: its first edge that may lead downhill. */
  readonly #nextEdge: Int32Array;
  readonly #reached: Int32Array;
  readonly #path: Int32Array;
  #steps = 0;

  constructor(edges: Edges, { nodeCount, supply }: FlowNetwork) {
    this.#edges = edges;
    this.#supply = supply.subarray(0, nodeCount);
    this.#distance = new Int32Array(nodeCount).fill(UNREACHABLE);
    this.#nextEdge = new Int32Array(nodeCount);
    this.#reached = new Int32Array(nodeCount);
    this.#path = new Int32Array(nodeCount);
  }

  solve(stepsMax: number): boolean {
    const supply = this.#supply;
    let sources: number[] = [];
    let demands: number[] = [];
    for (let node = 0; node < supply.length; node++)
      if (at(supply, node) !== 0) (at(supply, node) > 0 ? sources : demands).push(node);
    while (sources.length > 0 && this.#steps < stepsMax) {
      const stepsBefore = this.#steps;
      const reached = this.#measureDistances(demands);
      const connected = sources.filter((node) => this.#canSend(node));
      if (connected.length === 0) this.#openCheapestEntry(reached);
      // The distances lose their accuracy, so a round ends once it has taken as long as their measurement.
      else this.#sendUnits(connected, 2 * this.#steps - stepsBefore);
      for (let i = 0; i < reached.length; i++) this.#distance[at(reached, i)] = UNREACHABLE;
      sources = sources.filter((node) => at(supply, node) > 0);
      demands = demands.filter((node) => at(supply, node) < 0);
      this.#steps += sources.length + demands.length;
    }
    return sources.length === 0;
  }

  #canSend(node: number): boolean {
    return at(this.#supply, node) > 0 && at(this.#distance, node) < UNREACHABLE;
  }

  /** Searches backwards from the demands, breadth-first. Returns the nodes that can reach one. */
  #measureDistances(demands: readonly number[]): Int32Array {
    const { start, target, opposite, capacity, cost } = this.#edges;
    const distance = this.#distance;
    const reached = this.#reached;
    reached.set(demands);
    for (const demand of demands) distance[demand] = 0;
    let count = demands.length;
    for (let i = 0; i < count; i++) {
      const node = at(reached, i);
      const end = at(start, node + 1);
      this.#nextEdge[node] = at(start, node);
      this.#steps += end - at(start, node);
      for (let edge = at(start, node); edge < end; edge++) {
        const neighbour = at(target, edge);
        if (cost[edge] !== 0 || at(distance, neighbour) !== UNREACHABLE) continue;
        if (at(capacity, at(opposite, edge)) === 0) continue;
        distance[neighbour] = at(distance, node) + 1;
        reached[count++] = neighbour;
      }
    }
    return reached.subarray(0, count);
  }

  /** Lets the sources take turns, so that one which has lost its last path cannot use up the round. */
  #sendUnits(connected: readonly number[], stepsMax: number): void {
    let sources = connected;
    do {
      for (const source of sources) while (this.#canSend(source) && this.#sendUnit(source));
      sources = sources.filter((node) => this.#canSend(node));
    } while (sources.length > 0 && this.#steps < stepsMax);
  }

  /** Walks downhill to a demand, and steps back from each dead end. Returns whether a unit arrived. */
  #sendUnit(source: number): boolean {
    const { target, opposite, capacity } = this.#edges;
    const path = this.#path;
    let length = 0;
    let node = source;
    while (at(this.#supply, node) >= 0) {
      const edge = this.#findEdgeDownhill(node);
      if (edge === -1) {
        this.#raiseDistance(node);
        if (length === 0) return false;
        length--;
      } else {
        path[length++] = edge;
      }
      node = length === 0 ? source : at(target, at(path, length - 1));
    }
    for (let i = 0; i < length; i++) {
      add(capacity, at(path, i), -1);
      add(capacity, at(opposite, at(path, i)), 1);
    }
    add(this.#supply, source, -1);
    add(this.#supply, node, 1);
    this.#steps += length;
    return true;
  }

  #findEdgeDownhill(node: number): number {
    const { start, target, capacity, cost } = this.#edges;
    const wanted = at(this.#distance, node) - 1;
    for (let edge = at(this.#nextEdge, node); edge < at(start, node + 1); edge++) {
      if (at(capacity, edge) === 0 || cost[edge] !== 0) continue;
      if (at(this.#distance, at(target, edge)) !== wanted) continue;
      this.#nextEdge[node] = edge;
      return edge;
    }
    return -1;
  }

  /** Puts a dead end one above its lowest neighbour. */
  #raiseDistance(node: number): void {
    const { start, target, capacity, cost } = this.#edges;
    let lowest = UNREACHABLE - 1;
    for (let edge = at(start, node); edge < at(start, node + 1); edge++) {
      if (at(capacity, edge) !== 0 && cost[edge] === 0)
        lowest = Math.min(lowest, at(this.#distance, at(target, edge)));
    }
    this.#distance[node] = lowest + 1;
    this.#nextEdge[node] = at(start, node);
    this.#steps += 1 + at(start, node + 1) - at(start, node);
  }

  /** Discounts the edges into the nodes that can reach a demand, until the cheapest one is open. */
  #openCheapestEntry(reached: Int32Array): void {
    const { start, target, opposite, capacity, cost } = this.#edges;
    const entries: number[] = [];
    let discount = Number.POSITIVE_INFINITY;
    for (let i = 0; i < reached.length; i++) {
      const node = at(reached, i);
      for (let edge = at(start, node); edge < at(start, node + 1); edge++) {
        if (at(this.#distance, at(target, edge)) !== UNREACHABLE) continue;
        const entry = at(opposite, edge);
        entries.push(entry);
        if (at(capacity, entry) !== 0) discount = Math.min(discount, cost[entry] as number);
      }
    }
    if (discount === Number.POSITIVE_INFINITY) throw new Error('No supply can reach a demand');
    for (const entry of entries) {
      const discounted = (cost[entry] as number) - discount;
      cost[entry] = discounted;
      cost[at(opposite, entry)] = -discounted;
    }
  }
}
