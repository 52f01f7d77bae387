import { join } from 'node:path';
import type { WireDescription } from '../../src/description/wire-format.ts';
import { projectRoot } from '../support/oracle.ts';

export const PLUGIN_SETTING = 'group.streams.topology.description.plugin.class';
export const EXAMPLE_PLUGIN = join(projectRoot, 'docs/examples/description-files.mjs');

const NODE = { sourceTopics: [], sinkTopic: null, stores: [], successors: [] };
export const SOURCE = { ...NODE, name: 'source', nodeType: 1, sourceTopics: ['in'] };

/** Builds a description with every kind of node. `name` is the name of its processor. */
export function sampleDescription(name = 'count'): WireDescription {
  const source = { ...SOURCE, successors: [name] };
  const processor = { ...NODE, name, nodeType: 2, stores: ['counts'], successors: ['b', 'a'] };
  const sinks = [
    { ...NODE, name: 'b', nodeType: 3, sinkTopic: 'out' },
    { ...NODE, name: 'a', nodeType: 3 },
  ];
  return {
    subtopologies: [{ subtopologyId: '0', nodes: [source, processor, ...sinks] }],
    globalStores: [{ source, processor }],
  };
}

/** Builds a description in which one processor with these stores follows the source. */
export function descriptionWithStores(...stores: readonly string[]): WireDescription {
  const nodes = [
    { ...SOURCE, successors: ['process'] },
    { ...NODE, name: 'process', nodeType: 2, stores },
  ];
  return { subtopologies: [{ subtopologyId: '0', nodes }], globalStores: [] };
}
