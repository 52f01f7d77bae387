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
  return [
    ...new Set(topology.subtopologies.flatMap((subtopology) => subtopology.sourceTopicRegex)),
  ];
}

export function hasPatterns(topology: Topology): boolean {
  return topology.subtopologies.some((subtopology) => subtopology.sourceTopicRegex.length > 0);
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
  const explicitTopics = new Set(mentionedTopics(topology));
  const isMatch = (name: string) =>
    !explicitTopics.has(name) && !isKafkaTopic(name) && topics.topic(name) !== undefined;
  const topicsByPattern = new Map(
    matches.map(({ pattern, topics: names }) => [pattern, names.filter(isMatch)]),
  );
  const subtopologies = topology.subtopologies.map((subtopology) =>
    resolveSubtopology(subtopology, topicsByPattern),
  );
  return {
    topology: { ...topology, subtopologies },
    conflict: findConflict(topology, topicsByPattern),
  };
}

function resolveSubtopology(
  subtopology: Subtopology,
  topicsByPattern: ReadonlyMap<string, readonly string[]>,
): Subtopology {
  if (subtopology.sourceTopicRegex.length === 0) return subtopology;
  const matchesOf = (pattern: string) => topicsByPattern.get(pattern) ?? [];
  const matched = [...new Set(subtopology.sourceTopicRegex.flatMap(matchesOf))].sort(byCodeUnits);
  const sourceTopics = [...subtopology.sourceTopics, ...matched];
  const indexByName = new Map(sourceTopics.map((name, index) => [name, index]));
  const resolveGroup = (group: CopartitionGroup): CopartitionGroup => ({
    ...group,
    sourceTopics: [
      ...group.sourceTopics,
      ...group.sourceTopicRegex.flatMap((index) =>
        matchesOf(subtopology.sourceTopicRegex[index] ?? '').flatMap(
          (name) => indexByName.get(name) ?? [],
        ),
      ),
    ],
    sourceTopicRegex: [],
  });
  return {
    ...subtopology,
    sourceTopics,
    sourceTopicRegex: subtopology.sourceTopicRegex.filter(
      (pattern) => matchesOf(pattern).length === 0,
    ),
    copartitionGroups: subtopology.copartitionGroups.map(resolveGroup),
  };
}

/** Returns the first topic, in name order, that the patterns of two subtopologies match. */
function findConflict(
  { subtopologies }: Topology,
  topicsByPattern: ReadonlyMap<string, readonly string[]>,
): string | undefined {
  const readers = new Map<string, string>();
  const conflicts = new Set<string>();
  for (const { subtopologyId, sourceTopicRegex } of subtopologies) {
    for (const name of sourceTopicRegex.flatMap((pattern) => topicsByPattern.get(pattern) ?? [])) {
      const reader = readers.get(name) ?? subtopologyId;
      readers.set(name, reader);
      if (reader !== subtopologyId) conflicts.add(name);
    }
  }
  return [...conflicts].sort(byCodeUnits)[0];
}
