import { byCodeUnits } from '../../machines/model/ids.ts';
import type { TopologyDescription, TopologyNode } from '../description/plugin-api.d.ts';

export type LinkedNode = {
  readonly node: TopologyNode;
  readonly successors: LinkedNode[];
  readonly predecessors: LinkedNode[];
  /** Successor names that match no node of the subtopology. */
  readonly unknownSuccessors: string[];
};

export type LinkedSubtopology = {
  readonly id: string;
  readonly global: boolean;
  readonly nodes: readonly LinkedNode[];
};

/**
 * Restores what the wire format omits from `Topology#describe()`: predecessors, the order of nodes
 * and the ids of global stores. Kafka Streams numbers subtopologies and global stores in one
 * sequence, so the stores take the unused numbers.
 */
export function linkDescription({
  subtopologies,
  globalStores,
}: TopologyDescription): readonly LinkedSubtopology[] {
  const linked = subtopologies.map(({ id, nodes }) => ({
    id,
    global: false,
    nodes: linkNodes(nodes),
  }));
  const usedIds = new Set(linked.map(({ id }) => id));
  let nextId = 0;
  for (const { source, processor } of globalStores) {
    while (usedIds.has(String(nextId))) nextId += 1;
    linked.push({ id: String(nextId++), global: true, nodes: linkNodes([source, processor]) });
  }
  return linked.sort((a, b) => a.id.length - b.id.length || byCodeUnits(a.id, b.id));
}

/** Links nodes to their successors and predecessors. A duplicate name refers to its last node. */
function linkNodes(nodes: readonly TopologyNode[]): readonly LinkedNode[] {
  const linked = nodes.map(
    (node): LinkedNode => ({ node, successors: [], predecessors: [], unknownSuccessors: [] }),
  );
  const byName = new Map(linked.map((entry) => [entry.node.name, entry]));
  for (const entry of linked) {
    for (const name of new Set(entry.node.successors)) {
      const successor = byName.get(name);
      if (successor === undefined) entry.unknownSuccessors.push(name);
      else {
        entry.successors.push(successor);
        successor.predecessors.push(entry);
      }
    }
  }
  const sizes = subtreeSizes(linked);
  const largestFirst = (a: LinkedNode, b: LinkedNode) =>
    (sizes.get(b) ?? Infinity) - (sizes.get(a) ?? Infinity) ||
    byCodeUnits(a.node.name, b.node.name);
  for (const { successors, predecessors } of linked) {
    successors.sort(largestFirst);
    predecessors.sort(largestFirst);
  }
  return linked.sort(largestFirst);
}

/**
 * Computes each node's size as 1 plus the sizes of its successors, starting from the leaves. A node
 * that can reach a cycle gets no entry.
 */
function subtreeSizes(nodes: readonly LinkedNode[]): ReadonlyMap<LinkedNode, number> {
  const sizes = new Map<LinkedNode, number>();
  const sizedSuccessors = new Map<LinkedNode, number>();
  const queue = nodes.filter(({ successors }) => successors.length === 0);
  for (const node of queue) {
    sizes.set(
      node,
      node.successors.reduce((sum, successor) => sum + (sizes.get(successor) ?? 0), 1),
    );
    for (const predecessor of node.predecessors) {
      const count = (sizedSuccessors.get(predecessor) ?? 0) + 1;
      sizedSuccessors.set(predecessor, count);
      if (count === predecessor.successors.length) queue.push(predecessor);
    }
  }
  return sizes;
}
