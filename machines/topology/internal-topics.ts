/** Computes a topology's task counts and internal topic sizes from topic metadata. */

import { truncateList } from '../lib/truncate-list.ts';
import { ApiError } from '../model/errors.ts';
import { byCodeUnits } from '../model/ids.ts';
import { metadataHash } from '../model/metadata-hash.ts';
import type { ResolvedPatterns } from '../model/patterns.ts';
import type { Behaviour } from '../model/profile.ts';
import type { TopicsView } from '../model/topics.ts';
import type {
  ConfiguredSubtopology,
  ConfiguredTopology,
  CreatableTopic,
  Subtopology,
  TopicInfo,
  Topology,
  TopologyProblem,
} from '../model/topology.ts';
import { copartitionedTopics, readersOf, requiredTopics } from './topology.ts';

/**
 * Hashes the metadata of the required topics that exist, or returns 0 if none do. The topology must
 * be configured again whenever the hash changes.
 */
export function topicsHash(topology: Topology, topics: TopicsView): bigint {
  const existing = requiredTopics(topology).map((name) => topics.topic(name));
  return metadataHash(existing.filter((topic) => topic !== undefined));
}

/**
 * Computes the partition count of each internal topic and the task count of each subtopology.
 *
 * If the group is not ready, the result reports the first problem in this order: missing source
 * topics, incorrectly partitioned topics, missing internal topics.
 *
 * @param topology The topology after pattern resolution. Any remaining pattern matched no topic and
 *   counts as a missing source.
 * @param patterns Any problems found while resolving the patterns.
 * @throws ApiError STREAMS_INVALID_TOPOLOGY if the counts cannot be derived, whichever topics
 *   exist. With `validateWholeTopology`, such a topology has already been rejected.
 */
export function configureTopology(
  topology: Topology,
  topics: TopicsView,
  behaviour: Behaviour,
  patterns?: Pick<ResolvedPatterns, 'fault' | 'conflict'>,
): ConfiguredTopology {
  const ordered = topology.subtopologies.toSorted((a, b) =>
    byCodeUnits(a.subtopologyId, b.subtopologyId),
  );
  const base = { topologyEpoch: topology.epoch, metadataHash: topicsHash(topology, topics) };
  const notReady = (problem: TopologyProblem): ConfiguredTopology => ({
    ...base,
    problem,
    subtopologies: [],
    missingInternalTopics: [],
  });

  const missingSources = findMissingSources(ordered, topics, patterns?.fault);
  if (missingSources !== undefined) return notReady(missingSources);
  if (patterns?.conflict !== undefined) {
    const detail = `Topic ${patterns.conflict} is matched by the patterns of two subtopologies`;
    return notReady(incorrectlyPartitioned(detail));
  }

  const plan = new PartitionPlan(ordered, topics, behaviour);
  plan.inferRepartitionCounts();
  const mismatch = plan.alignCopartitioned();
  if (mismatch !== undefined) return notReady(mismatch);

  const widths = ordered.map((subtopology) => plan.widthOf(subtopology));
  plan.inferChangelogCounts(widths);
  const wrongCount = plan.findWrongPartitionCount();
  if (wrongCount !== undefined) return notReady(wrongCount);

  const missing = plan.missingTopics();
  return {
    ...base,
    problem: missing.length === 0 ? undefined : missingInternalTopics(missing),
    subtopologies: ordered.map((subtopology, index) =>
      plan.configureSubtopology(subtopology, widths[index] ?? 0),
    ),
    missingInternalTopics: missing,
  };
}

/** Reports missing source topics and unmatched patterns, with any pattern resolution error. */
function findMissingSources(
  subtopologies: readonly Subtopology[],
  topics: TopicsView,
  patternError: string | undefined,
): TopologyProblem | undefined {
  const missing = new Set<string>();
  for (const subtopology of subtopologies) {
    for (const name of subtopology.sourceTopics)
      if (topics.topic(name) === undefined) missing.add(name);
    for (const pattern of subtopology.sourceTopicRegex) missing.add(`pattern ${pattern}`);
  }
  if (missing.size === 0) return undefined;
  const names = [...missing].sort(byCodeUnits);
  return {
    status: 'MISSING_SOURCE_TOPICS',
    detail: `Source topics are missing: ${truncateList(names)}${patternError === undefined ? '' : `: ${patternError}`}`,
  };
}

function missingInternalTopics(missing: readonly CreatableTopic[]): TopologyProblem {
  const names = truncateList(missing.map((topic) => topic.name));
  return { status: 'MISSING_INTERNAL_TOPICS', detail: `Internal topics are missing: ${names}` };
}

function incorrectlyPartitioned(detail: string): TopologyProblem {
  return { status: 'INCORRECTLY_PARTITIONED_TOPICS', detail };
}

/**
 * The working state of one {@link configureTopology} call. The width of a subtopology is the
 * largest partition count among its input topics.
 */
class PartitionPlan {
  /** Sorted by id. */
  readonly #subtopologies: readonly Subtopology[];
  readonly #topics: TopicsView;
  readonly #behaviour: Behaviour;
  /** Repartition topic counts set by the topology. Validation ensures that all readers agree. */
  readonly #fixedCounts = new Map<string, number>();
  #globalFixedCountCache: { readonly count: number | TopologyProblem | undefined } | undefined;
  /** The partition counts computed so far: repartition topics first, then changelogs. */
  readonly #counts: Map<string, number>;
  readonly #repartitionTopics = new Map<string, TopicInfo>();
  readonly #changelogTopics = new Map<string, TopicInfo>();

  constructor(subtopologies: readonly Subtopology[], topics: TopicsView, behaviour: Behaviour) {
    this.#subtopologies = subtopologies;
    this.#topics = topics;
    this.#behaviour = behaviour;
    for (const subtopology of subtopologies) {
      for (const topic of subtopology.repartitionSourceTopics) {
        this.#repartitionTopics.set(topic.name, topic);
        if (topic.partitions > 0) this.#fixedCounts.set(topic.name, topic.partitions);
      }
      for (const topic of subtopology.stateChangelogTopics)
        this.#changelogTopics.set(topic.name, topic);
    }
    this.#counts = new Map(this.#fixedCounts);
  }

  /**
   * Gives each repartition topic without a fixed count the width of its widest writer. Widths are
   * propagated downstream in descending order, so the first count that a topic receives is final.
   */
  inferRepartitionCounts(): void {
    const readers = readersOf(this.#subtopologies);
    const widestFirst = this.#subtopologies
      .map((subtopology) => ({ subtopology, width: this.#knownWidth(subtopology) }))
      .filter(({ width }) => width > 0)
      .sort((a, b) => b.width - a.width);
    const visited = new Set<Subtopology>();
    for (const { subtopology: source, width } of widestFirst) {
      const stack = [source];
      for (let subtopology = stack.pop(); subtopology !== undefined; subtopology = stack.pop()) {
        if (visited.has(subtopology)) continue;
        visited.add(subtopology);
        for (const name of subtopology.repartitionSinkTopics) {
          if (this.#counts.has(name)) continue;
          this.#counts.set(name, width);
          stack.push(...(readers.get(name) ?? []));
        }
      }
    }
    const unsized = [...this.#repartitionTopics.keys()].filter((name) => !this.#counts.has(name));
    if (unsized.length === 0) return;
    throw new ApiError(
      'STREAMS_INVALID_TOPOLOGY',
      'Cannot determine the partition count of these repartition topics: ' +
        truncateList(unsized.sort(byCodeUnits)),
    );
  }

  /** Gives the topics in each copartition group the same count, or returns the first mismatch. */
  alignCopartitioned(): TopologyProblem | undefined {
    for (const subtopology of this.#subtopologies) {
      for (const group of subtopology.copartitionGroups) {
        const problem = this.#align(copartitionedTopics(subtopology, group));
        if (problem !== undefined) return problem;
      }
    }
    return undefined;
  }

  /** Returns the subtopology's width, which is also its task count. */
  widthOf(subtopology: Subtopology): number {
    const width = maxCount(inputTopics(subtopology), (name) => this.#countOf(name));
    if (width > 0) return width;
    throw new ApiError(
      'STREAMS_INVALID_TOPOLOGY',
      `Cannot count tasks of subtopology "${subtopology.subtopologyId}": it has no input topics`,
    );
  }

  /** Gives each changelog one partition per task. A shared changelog gets the largest count. */
  inferChangelogCounts(widths: readonly number[]): void {
    const counts = new Map<string, number>();
    this.#subtopologies.forEach((subtopology, index) => {
      for (const { name } of subtopology.stateChangelogTopics) {
        counts.set(name, Math.max(counts.get(name) ?? 0, widths[index] ?? 0));
      }
    });
    for (const [name, count] of counts) this.#counts.set(name, count);
  }

  /**
   * Finds an existing internal topic with the wrong partition count. Repartition topics are checked
   * first, because changelog counts are derived from them.
   */
  findWrongPartitionCount(): TopologyProblem | undefined {
    const repartitions = [...this.#repartitionTopics.keys()].sort(byCodeUnits);
    const changelogs = [...this.#changelogTopics.keys()].sort(byCodeUnits);
    for (const name of [...repartitions, ...changelogs]) {
      const actual = this.#topics.topic(name)?.partitionCount;
      const expected = this.#counts.get(name);
      if (actual !== undefined && actual !== expected) {
        return incorrectlyPartitioned(
          `Internal topic ${name} has ${actual} partitions, expected ${expected}`,
        );
      }
    }
    return undefined;
  }

  /** Returns the internal topics to create, sorted by name. */
  missingTopics(): readonly CreatableTopic[] {
    const internal = new Map([...this.#changelogTopics, ...this.#repartitionTopics]);
    return [...internal.values()]
      .filter((topic) => this.#topics.topic(topic.name) === undefined)
      .sort((a, b) => byCodeUnits(a.name, b.name))
      .map((topic) => ({
        name: topic.name,
        partitions: this.#counts.get(topic.name) ?? 0,
        replicationFactor: topic.replicationFactor === 0 ? -1 : topic.replicationFactor,
        configs: topic.topicConfigs,
      }));
  }

  configureSubtopology(subtopology: Subtopology, taskCount: number): ConfiguredSubtopology {
    return {
      subtopologyId: subtopology.subtopologyId,
      taskCount,
      stateful: subtopology.stateChangelogTopics.length > 0,
      sourceTopics: [...new Set(subtopology.sourceTopics)].sort(byCodeUnits),
      repartitionSinkTopics: [...new Set(subtopology.repartitionSinkTopics)].sort(byCodeUnits),
      stateChangelogTopics: this.#withCounts(subtopology.stateChangelogTopics),
      repartitionSourceTopics: this.#withCounts(subtopology.repartitionSourceTopics),
    };
  }

  /** Returns the topics with their computed partition counts, sorted by name. */
  #withCounts(topics: readonly TopicInfo[]): readonly TopicInfo[] {
    return topics
      .map((topic) => ({
        ...topic,
        partitions: this.#counts.get(topic.name) ?? 0,
      }))
      .sort((a, b) => byCodeUnits(a.name, b.name));
  }

  /** Returns the actual partition count if the topic exists, and otherwise the computed one. */
  #countOf(name: string): number | undefined {
    return this.#topics.topic(name)?.partitionCount ?? this.#counts.get(name);
  }

  /** Returns the subtopology's width from the counts known so far, or 0 if none is known. */
  #knownWidth({ sourceTopics, repartitionSourceTopics }: Subtopology): number {
    const sourceWidth = maxCount(sourceTopics, (name) => this.#topics.topic(name)?.partitionCount);
    const repartitionWidth = maxCount(repartitionSourceTopics, ({ name }) =>
      this.#counts.get(name),
    );
    return Math.max(sourceWidth, repartitionWidth);
  }

  #align(names: readonly string[]): TopologyProblem | undefined {
    const internal = names.filter((name) => this.#repartitionTopics.has(name));
    const required = this.#requiredCount(names, internal);
    if (typeof required !== 'number') return required;
    for (const name of internal) {
      const fixed = this.#fixedCounts.get(name);
      if (fixed !== undefined && fixed !== required) {
        return incorrectlyPartitioned(
          `Repartition topic ${name} is configured with ${fixed} partitions, ` +
            `but its copartition group requires ${required}`,
        );
      }
      this.#counts.set(name, required);
    }
    return undefined;
  }

  /**
   * Returns the partition count that a copartition group requires: that of its external topics if
   * it has any, otherwise the fixed count if there is one, otherwise its largest count.
   */
  #requiredCount(names: readonly string[], internal: readonly string[]): number | TopologyProblem {
    const external = names.filter((name) => !this.#repartitionTopics.has(name));
    if (external.length > 0) return this.#commonCount(external, (name) => this.#countOf(name));
    const fixed = this.#behaviour.fixedCountsPerCopartitionGroup
      ? this.#fixedCount(internal)
      : this.#globalFixedCount();
    if (fixed !== undefined) return fixed;
    return maxCount(internal, (name) => this.#countOf(name));
  }

  /** Returns the common fixed count of the topics, or undefined if none has a fixed count. */
  #fixedCount(names: Iterable<string>): number | TopologyProblem | undefined {
    const fixed = [...names].filter((name) => this.#fixedCounts.has(name)).sort(byCodeUnits);
    if (fixed.length === 0) return undefined;
    return this.#commonCount(fixed, (name) => this.#fixedCounts.get(name));
  }

  /** Applies {@link #fixedCount} to the whole topology and caches the result. */
  #globalFixedCount(): number | TopologyProblem | undefined {
    this.#globalFixedCountCache ??= { count: this.#fixedCount(this.#fixedCounts.keys()) };
    return this.#globalFixedCountCache.count;
  }

  #commonCount(
    names: readonly string[],
    countOf: (name: string) => number | undefined,
  ): number | TopologyProblem {
    const counts = names.map((name) => countOf(name) ?? 0);
    const first = counts[0] ?? 0;
    if (counts.every((count) => count === first)) return first;
    const pairs = names.map((name, index) => `${name}=${counts[index]}`);
    return incorrectlyPartitioned(
      `Copartitioned topics have different partition counts: ${pairs.join(', ')}`,
    );
  }
}

/**
 * Returns the largest known count, or 0. Spreading the counts into `Math.max` could exceed the
 * engine's argument limit.
 */
function maxCount<T>(topics: readonly T[], countOf: (topic: T) => number | undefined): number {
  let max = 0;
  for (const topic of topics) max = Math.max(max, countOf(topic) ?? 0);
  return max;
}

function inputTopics(subtopology: Subtopology): readonly string[] {
  return [
    ...subtopology.sourceTopics,
    ...subtopology.repartitionSourceTopics.map((topic) => topic.name),
  ];
}
