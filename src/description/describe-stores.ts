/**
 * Finds the stores without a changelog. A description names a subtopology's stores, and a heartbeat
 * its changelogs, but neither says which belong together.
 *
 * A changelog is normally named `GROUP-STORE-changelog`. Two kinds are not, and have several
 * *candidates*. A source topic that serves as a changelog belongs to a store of a processor right
 * behind its source. A changelog with another prefix, as in ksqlDB, belongs to a store whose name it
 * ends with. For example, if a table's processor has the stores `users` and `seen`, and its source is
 * their only changelog, then one of the two has none.
 */

import type { UnloggedStores } from '../../machines/model/described-stores.ts';
import { TOPIC_NAME_LENGTH_MAX } from '../cluster/topic-name.ts';
import type { TopologyDescription, TopologyNode } from './plugin-api.d.ts';

const SUFFIX = '-changelog';
/** The group stores the names with each of its epochs, so their number has a bound. */
const NAMES_MAX = 200;

type Subtopology = {
  readonly subtopologyId: string;
  readonly sourceTopics: readonly string[];
  readonly stateChangelogTopics: readonly { readonly name: string }[];
};
type DescribedStores = {
  readonly unlogged: readonly string[];
  /** The sets in which no name shows which store lacks a changelog. */
  readonly ambiguous: readonly UnloggedStores[];
};

/** Returns what a group keeps of {@link describeStores}. A longer name than a topic's fits no directory. */
export function findUnloggedStores(
  ...args: Parameters<typeof describeStores>
): readonly UnloggedStores[] {
  const { unlogged, ambiguous } = describeStores(...args);
  const fits = (name: string): boolean => name.length <= TOPIC_NAME_LENGTH_MAX;
  const certain = { names: unlogged.filter(fits).slice(0, NAMES_MAX), changelogs: 0 };
  const sets: UnloggedStores[] = certain.names.length > 0 ? [certain] : [];
  let count = certain.names.length;
  for (const set of ambiguous) {
    count += set.names.length;
    if (count <= NAMES_MAX && set.names.every(fits)) sets.push(set);
  }
  return sets;
}

export function describeStores(
  groupId: string,
  topology: { readonly subtopologies: readonly Subtopology[] },
  description: TopologyDescription,
): DescribedStores {
  const declared = new Map(topology.subtopologies.map((each) => [each.subtopologyId, each]));
  // A client omits a subtopology from its heartbeat while its patterns match no topic.
  const results = [
    ...new Map(description.subtopologies.map(({ id, nodes }) => [id, nodes])),
  ].flatMap(([id, nodes]) => {
    const subtopology = declared.get(id);
    return (subtopology && matchChangelogs(groupId, subtopology, nodes)) ?? [];
  });
  return {
    unlogged: [...new Set(results.flatMap(({ unlogged }) => unlogged))].sort(),
    ambiguous: results.flatMap(({ ambiguous }) => ambiguous),
  };
}

/** Returns the sorted names of all stores, including global ones. */
export function storeNames({
  subtopologies,
  globalStores,
}: TopologyDescription): readonly string[] {
  const nodes = [
    ...subtopologies.flatMap((each) => each.nodes),
    ...globalStores.map(({ processor }) => processor),
  ];
  return [...storesOf(nodes)].sort();
}

/** Returns undefined if the nodes do not explain every changelog, and so describe something else. */
function matchChangelogs(
  groupId: string,
  { sourceTopics, stateChangelogTopics }: Subtopology,
  nodes: readonly TopologyNode[],
): DescribedStores | undefined {
  const sources = new Set(sourceTopics);
  const changelogs = new Set(stateChangelogTopics.map(({ name }) => name));
  const reused = new Set([...changelogs].filter((name) => sources.has(name)));
  const others = new Set([...changelogs].filter((name) => !sources.has(name)));
  const unmatched = storesOf(nodes);
  for (const store of unmatched) {
    if (others.delete(`${groupId}-${store}${SUFFIX}`)) unmatched.delete(store);
  }
  const bySuffix = [...others].map((name) => endingsOf(name).filter((end) => unmatched.has(end)));
  const behindSources = [...storesBehind(reused, nodes)].filter((store) => unmatched.has(store));
  const candidates = new Set([...bySuffix.flat(), ...behindSources]);
  const count = others.size + reused.size;
  const isUnexplained =
    bySuffix.some((stores) => stores.length === 0) ||
    behindSources.length < reused.size ||
    candidates.size < count;
  if (isUnexplained) return undefined;
  return {
    unlogged: [...unmatched].filter((store) => !candidates.has(store)),
    ambiguous:
      candidates.size > count ? [{ names: [...candidates].sort(), changelogs: count }] : [],
  };
}

/** Returns `word-counts` and `counts` for `app-word-counts-changelog`. */
function endingsOf(changelog: string): readonly string[] {
  if (!changelog.endsWith(SUFFIX) || changelog.length > TOPIC_NAME_LENGTH_MAX) return [];
  const stem = changelog.slice(0, -SUFFIX.length);
  return Array.from(stem.matchAll(/-/g), ({ index }) => stem.slice(index + 1));
}

/** Returns the stores of the processors that directly follow a source of one of the topics. */
function storesBehind(topics: ReadonlySet<string>, nodes: readonly TopologyNode[]): Set<string> {
  const successors = new Set(
    nodes.flatMap((node) =>
      node.type === 'source' && node.topics.some((name) => topics.has(name)) ? node.successors : [],
    ),
  );
  return storesOf(nodes.filter(({ name }) => successors.has(name)));
}

function storesOf(nodes: readonly TopologyNode[]): Set<string> {
  return new Set(nodes.flatMap((node) => (node.type === 'processor' ? node.stores : [])));
}
