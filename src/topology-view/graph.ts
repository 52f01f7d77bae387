/**
 * A topology as a graph, independent of any output format. The admin API serves these types as
 * JSON, so the field names are public.
 */

export type TopologyGraph = {
  readonly subtopologies: readonly GraphSubtopology[];
  /** Topics and source topic patterns. They belong to no subtopology. */
  readonly topics: readonly GraphNode[];
  readonly edges: readonly GraphEdge[];
};

export type GraphSubtopology = {
  /** The first part of the subtopology's task ids, such as `0` in `0_3`. */
  readonly subtopologyId: string;
  /** Whether the subtopology maintains a global store. Such a subtopology has no tasks. */
  readonly global: boolean;
  readonly nodes: readonly GraphNode[];
};

/** A `tasks` node stands for all processors of a subtopology that has no description. */
export type NodeKind = 'source' | 'processor' | 'sink' | 'store' | 'tasks' | 'topic' | 'pattern';

export type GraphNode = {
  /** Generated, unique within the graph, and safe to use unescaped. */
  readonly id: string;
  readonly kind: NodeKind;
  readonly name: string;
  /** Set on a topic that is known not to exist, and on a pattern that matches no topic. */
  readonly missing?: true;
};

export type GraphEdge = {
  readonly from: string;
  readonly to: string;
  /** A `state` edge leads to a store or a changelog topic. */
  readonly kind: 'records' | 'state';
};

/** Assigns node ids and merges repeated topics and edges. */
export class GraphBuilder {
  readonly #topics = new Map<string, GraphNode>();
  readonly #edges = new Map<string, GraphEdge>();
  #nodeCount = 0;

  node(kind: NodeKind, name: string): GraphNode {
    return { id: `n${this.#nodeCount++}`, kind, name };
  }

  topic(name: string, kind: 'topic' | 'pattern' = 'topic'): GraphNode {
    const key = `${kind} ${name}`;
    const node = this.#topics.get(key) ?? this.node(kind, name);
    this.#topics.set(key, node);
    return node;
  }

  connect(
    { id: from }: GraphNode,
    { id: to }: GraphNode,
    kind: GraphEdge['kind'] = 'records',
  ): void {
    this.#edges.set(`${from} ${to}`, { from, to, kind });
  }

  build(subtopologies: readonly GraphSubtopology[]): TopologyGraph {
    return { subtopologies, topics: [...this.#topics.values()], edges: [...this.#edges.values()] };
  }
}

export function allNodes({ subtopologies, topics }: TopologyGraph): readonly GraphNode[] {
  return [...topics, ...subtopologies.flatMap(({ nodes }) => nodes)];
}
