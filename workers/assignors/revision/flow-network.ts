import { at } from '../../buffer/layout.ts';

/** The arcs of a flow problem, and what each node supplies. Nodes and arcs are numbered from 0. */
export class FlowNetwork {
  nodeCount = 0;
  arcCount = 0;
  /** Per node: the units that it has yet to send, or to receive if negative. */
  readonly supply: Int32Array;
  readonly from: Int32Array;
  readonly to: Int32Array;
  readonly capacity: Int32Array;
  /** Per arc: what one unit of its flow costs. No cost is negative. */
  readonly cost: Int32Array;
  readonly flow: Int32Array;

  constructor(nodesMax: number, arcsMax: number) {
    this.supply = new Int32Array(nodesMax);
    this.from = new Int32Array(arcsMax);
    this.to = new Int32Array(arcsMax);
    this.capacity = new Int32Array(arcsMax);
    this.cost = new Int32Array(arcsMax);
    this.flow = new Int32Array(arcsMax);
  }

  addNode(): number {
    if (this.nodeCount === this.supply.length)
      throw new RangeError('The network has too many nodes');
    return this.nodeCount++;
  }

  /** Adds units to a node's supply. A negative number adds to its demand. */
  addSupply(node: number, units: number): void {
    this.supply[node] = at(this.supply, node) + units;
  }

  /** @param flow The arc's initial flow. Only an arc without a cost may have one. */
  addArc(from: number, to: number, capacity: number, cost: number, flow = 0): number {
    if (this.arcCount === this.from.length) throw new RangeError('The network has too many arcs');
    const arc = this.arcCount++;
    this.from[arc] = from;
    this.to[arc] = to;
    this.capacity[arc] = capacity;
    this.cost[arc] = cost;
    this.flow[arc] = flow;
    this.addSupply(from, -flow);
    this.addSupply(to, flow);
    return arc;
  }
}
