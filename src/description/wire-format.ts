/** Converts topology descriptions between the wire format (KIP-1331) and the plugin API's types. */

import { ApiError } from '../../machines/model/errors.ts';
import type { RequestOf } from '../wire/apis.ts';
import type { TopologyDescription, TopologyNode } from './plugin-api.d.ts';

export type WireDescription =
  RequestOf<'StreamsGroupTopologyDescriptionUpdate'>['topologyDescription'];
type WireNode = WireDescription['globalStores'][number]['source'];

const NODE_TYPES = { source: 1, processor: 2, sink: 3 } as const;
const STRING_BYTES_MAX = 32_767;

/** @throws ApiError INVALID_REQUEST if a node has an unknown or misplaced type. */
export function fromWire({ subtopologies, globalStores }: WireDescription): TopologyDescription {
  return {
    subtopologies: subtopologies.map(({ subtopologyId, nodes }) => ({
      id: subtopologyId,
      nodes: nodes.map(nodeFromWire),
    })),
    globalStores: globalStores.map((store) => {
      const source = nodeFromWire(store.source);
      const processor = nodeFromWire(store.processor);
      if (source.type === 'source' && processor.type === 'processor') return { source, processor };
      throw new ApiError(
        'INVALID_REQUEST',
        `A global store must have a source and a processor, but has a ${source.type} and a ${processor.type}`,
      );
    }),
  };
}

function nodeFromWire(node: WireNode): TopologyNode {
  const { name, successors } = node;
  switch (node.nodeType) {
    case NODE_TYPES.source:
      return { type: 'source', name, topics: node.sourceTopics, successors };
    case NODE_TYPES.processor:
      return { type: 'processor', name, stores: node.stores, successors };
    case NODE_TYPES.sink:
      return { type: 'sink', name, topic: node.sinkTopic, successors };
    default:
      throw new ApiError(
        'INVALID_REQUEST',
        `Unknown node type ${node.nodeType}: expected 1 (source), 2 (processor) or 3 (sink)`,
      );
  }
}

/** @throws TypeError if the description, which may come from a plugin, cannot be encoded. */
export function toWire({ subtopologies, globalStores }: TopologyDescription): WireDescription {
  return {
    subtopologies: mapList(subtopologies, ({ id, nodes }) => ({
      subtopologyId: requireName(id),
      nodes: mapList(nodes, nodeToWire),
    })),
    globalStores: mapList(globalStores, ({ source, processor }) => ({
      source: nodeToWire(source),
      processor: nodeToWire(processor),
    })),
  };
}

function nodeToWire(node: TopologyNode): WireNode {
  if (!Object.hasOwn(NODE_TYPES, node.type))
    throw new TypeError('A node must be of type "source", "processor" or "sink"');
  return {
    name: requireName(node.name),
    nodeType: NODE_TYPES[node.type],
    sourceTopics: node.type === 'source' ? mapList(node.topics, requireName) : [],
    sinkTopic: node.type === 'sink' && node.topic !== null ? requireName(node.topic) : null,
    stores: node.type === 'processor' ? mapList(node.stores, requireName) : [],
    successors: mapList(node.successors, requireName),
  };
}

function mapList<T, U>(list: readonly T[], convert: (item: T) => U): U[] {
  if (Array.isArray(list)) return Array.from(list, convert);
  throw new TypeError(`Expected an array in the description, found ${typeof list}`);
}

function requireName(name: unknown): string {
  if (typeof name === 'string' && Buffer.byteLength(name) <= STRING_BYTES_MAX) return name;
  throw new TypeError(`A name must be a string of at most ${STRING_BYTES_MAX} bytes`);
}
