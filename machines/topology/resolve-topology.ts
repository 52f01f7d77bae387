/** Expands a topology's source topic patterns into the topics that they match. */

import type { Group } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { PatternMatch, ResolvedPatterns } from '../model/patterns.ts';
import type { TopicsView } from '../model/topics.ts';
import type { CopartitionGroup, Subtopology, Topology } from '../model/topology.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import { isKafkaTopic, mentionedTopics } from './topology.ts';

/** Returns the distinct source topic patterns in order of appearance. */
export function patternsOf(topology: Topology): readonly string[] {
  return [...new Set(topology.subtopologies.flatMap((one) => one.sourceTopicRegex))];
}

export function hasPatterns(topology: Topology): boolean {
  return topology.subtopologies.some((one) => one.sourceTopicRegex.length > 0);
}

/**
 * Returns the group's topology with the matched topics added as sources. Patterns that are
 * unresolved or match nothing remain as patterns.
 */
export function effectiveTopology(
  group: Group,
  transient: GroupTransientState,
): Topology | undefined {
  const { topology } = group;
  const { resolved } = transient.patterns;
  return resolved !== undefined && resolved.topologyEpoch === topology?.epoch
    ? resolved.topology
    : topology;
}

/** Checks whether the group's current topology has patterns but no search result yet. */
export function isUnresolved(group: Group, transient: GroupTransientState): boolean {
  const { topology } = group;
  if (topology === undefined || !hasPatterns(topology)) return false;
  return transient.patterns.resolved?.topologyEpoch !== topology.epoch;
}

/**
 * Replaces each pattern with its matches and updates the copartition group indexes. Kafka's
 * internal topics, topics that the topology already names, and deleted topics are excluded. A
 * pattern with no remaining matches stays in the topology.
 */
export function resolveTopology(
  topology: Topology,
  matches: readonly PatternMatch[],
  topics: TopicsView,
): Pick<ResolvedPatterns, 'topology' | 'conflict'> {
  const named = new Set(mentionedTopics(topology));
  const isMatch = (name: string) =>
    !named.has(name) && !isKafkaTopic(name) && topics.topic(name) !== undefined;
  const found = new Map(
    matches.map(({ pattern, topics: names }) => [pattern, names.filter(isMatch)]),
  );
  const subtopologies = topology.subtopologies.map((one) => resolveSubtopology(one, found));
  return { topology: { ...topology, subtopologies }, conflict: findClash(topology, found) };
}

function resolveSubtopology(
  one: Subtopology,
  found: ReadonlyMap<string, readonly string[]>,
): Subtopology {
  if (one.sourceTopicRegex.length === 0) return one;
  const matchesOf = (pattern: string) => found.get(pattern) ?? [];
  const matched = [...new Set(one.sourceTopicRegex.flatMap(matchesOf))].sort(byCodeUnits);
  const sourceTopics = [...one.sourceTopics, ...matched];
  const places = new Map(sourceTopics.map((name, at) => [name, at]));
  const resolveGroup = (group: CopartitionGroup): CopartitionGroup => ({
    ...group,
    sourceTopics: [
      ...group.sourceTopics,
      ...group.sourceTopicRegex.flatMap((index) =>
        matchesOf(one.sourceTopicRegex[index] ?? '').flatMap((name) => places.get(name) ?? []),
      ),
    ],
    sourceTopicRegex: [],
  });
  return {
    ...one,
    sourceTopics,
    sourceTopicRegex: one.sourceTopicRegex.filter((pattern) => matchesOf(pattern).length === 0),
    copartitionGroups: one.copartitionGroups.map(resolveGroup),
  };
}

/** Returns the first topic, in name order, that the patterns of two subtopologies match. */
function findClash(
  { subtopologies }: Topology,
  found: ReadonlyMap<string, readonly string[]>,
): string | undefined {
  const readers = new Map<string, string>();
  const clashes = new Set<string>();
  for (const { subtopologyId, sourceTopicRegex } of subtopologies) {
    for (const name of sourceTopicRegex.flatMap((pattern) => found.get(pattern) ?? [])) {
      const reader = readers.get(name) ?? subtopologyId;
      readers.set(name, reader);
      if (reader !== subtopologyId) clashes.add(name);
    }
  }
  return [...clashes].sort(byCodeUnits)[0];
}
