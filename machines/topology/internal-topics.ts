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

  const plan = new SizePlan(ordered, topics, behaviour);
  plan.inferRepartitionCounts();
  const mismatch = plan.alignCopartitioned();
  if (mismatch !== undefined) return notReady(mismatch);

  const widths = ordered.map((one) => plan.widthOf(one));
  plan.decideChangelogCounts(widths);
  const misfit = plan.findMisfit();
  if (misfit !== undefined) return notReady(misfit);

  const missing = plan.missingTopics();
  return {
    ...base,
    problem: missing.length === 0 ? undefined : missingInternalTopics(missing),
    subtopologies: ordered.map((one, at) => plan.configured(one, widths[at] ?? 0)),
    missingInternalTopics: missing,
  };
}

/** Reports missing source topics and unmatched patterns, with any pattern resolution error. */
function findMissingSources(
  subtopologies: readonly Subtopology[],
  topics: TopicsView,
  fault: string | undefined,
): TopologyProblem | undefined {
  const missing = new Set<string>();
  for (const one of subtopologies) {
    for (const name of one.sourceTopics) if (topics.topic(name) === undefined) missing.add(name);
    for (const pattern of one.sourceTopicRegex) missing.add(`pattern ${pattern}`);
  }
  if (missing.size === 0) return undefined;
  const names = [...missing].sort(byCodeUnits);
  return {
    status: 'MISSING_SOURCE_TOPICS',
    detail: `Source topics are missing: ${truncateList(names)}${fault === undefined ? '' : `: ${fault}`}`,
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
class SizePlan {
  /** Sorted by id. */
  readonly #subtopologies: readonly Subtopology[];
  readonly #topics: TopicsView;
  readonly #behaviour: Behaviour;
  /** Repartition topic counts set by the topology. Validation ensures that all readers agree. */
  readonly #fixed = new Map<string, number>();
  #fixedOfAll: { readonly count: number | TopologyProblem | undefined } | undefined;
  /** The partition counts computed so far: repartition topics first, then changelogs. */
  readonly #decided: Map<string, number>;
  readonly #repartitionTopics = new Map<string, TopicInfo>();
  readonly #changelogTopics = new Map<string, TopicInfo>();

  constructor(subtopologies: readonly Subtopology[], topics: TopicsView, behaviour: Behaviour) {
    this.#subtopologies = subtopologies;
    this.#topics = topics;
    this.#behaviour = behaviour;
    for (const one of subtopologies) {
      for (const topic of one.repartitionSourceTopics) {
        this.#repartitionTopics.set(topic.name, topic);
        if (topic.partitions > 0) this.#fixed.set(topic.name, topic.partitions);
      }
      for (const topic of one.stateChangelogTopics) this.#changelogTopics.set(topic.name, topic);
    }
    this.#decided = new Map(this.#fixed);
  }

  /**
   * Gives each repartition topic without a fixed count the width of its widest writer. Widths are
   * propagated downstream in descending order, so the first count that a topic receives is final.
   */
  inferRepartitionCounts(): void {
    const readers = readersOf(this.#subtopologies);
    const wide = this.#subtopologies
      .map((one) => ({ one, width: this.#knownWidth(one) }))
      .filter(({ width }) => width > 0)
      .sort((a, b) => b.width - a.width);
    const followed = new Set<Subtopology>();
    for (const { one: source, width } of wide) {
      const fed = [source];
      for (let one = fed.pop(); one !== undefined; one = fed.pop()) {
        if (followed.has(one)) continue;
        followed.add(one);
        for (const name of one.repartitionSinkTopics) {
          if (this.#decided.has(name)) continue;
          this.#decided.set(name, width);
          fed.push(...(readers.get(name) ?? []));
        }
      }
    }
    const unsized = [...this.#repartitionTopics.keys()].filter((name) => !this.#decided.has(name));
    if (unsized.length === 0) return;
    throw new ApiError(
      'STREAMS_INVALID_TOPOLOGY',
      'Cannot determine the partition count of these repartition topics: ' +
        truncateList(unsized.sort(byCodeUnits)),
    );
  }

  /** Gives the topics in each copartition group the same count, or returns the first mismatch. */
  alignCopartitioned(): TopologyProblem | undefined {
    for (const one of this.#subtopologies) {
      for (const group of one.copartitionGroups) {
        const problem = this.#align(copartitionedTopics(one, group));
        if (problem !== undefined) return problem;
      }
    }
    return undefined;
  }

  /** Returns the subtopology's width, which is also its task count. */
  widthOf(subtopology: Subtopology): number {
    const width = widest(inputsOf(subtopology), (name) => this.#countOf(name));
    if (width > 0) return width;
    throw new ApiError(
      'STREAMS_INVALID_TOPOLOGY',
      `Cannot count tasks of subtopology "${subtopology.subtopologyId}": it has no input topics`,
    );
  }

  /** Gives each changelog one partition per task. A shared changelog gets the largest count. */
  decideChangelogCounts(widths: readonly number[]): void {
    const counts = new Map<string, number>();
    this.#subtopologies.forEach((one, at) => {
      for (const { name } of one.stateChangelogTopics) {
        counts.set(name, Math.max(counts.get(name) ?? 0, widths[at] ?? 0));
      }
    });
    for (const [name, count] of counts) this.#decided.set(name, count);
  }

  /**
   * Finds an existing internal topic with the wrong partition count. Repartition topics are checked
   * first, because changelog counts are derived from them.
   */
  findMisfit(): TopologyProblem | undefined {
    const repartitions = [...this.#repartitionTopics.keys()].sort(byCodeUnits);
    const changelogs = [...this.#changelogTopics.keys()].sort(byCodeUnits);
    for (const name of [...repartitions, ...changelogs]) {
      const found = this.#topics.topic(name)?.partitionCount;
      const expected = this.#decided.get(name);
      if (found !== undefined && found !== expected) {
        return incorrectlyPartitioned(
          `Internal topic ${name} has ${found} partitions, expected ${expected}`,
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
        partitions: this.#decided.get(topic.name) ?? 0,
        replicationFactor: topic.replicationFactor === 0 ? -1 : topic.replicationFactor,
        configs: topic.topicConfigs,
      }));
  }

  configured(subtopology: Subtopology, taskCount: number): ConfiguredSubtopology {
    return {
      subtopologyId: subtopology.subtopologyId,
      taskCount,
      stateful: subtopology.stateChangelogTopics.length > 0,
      sourceTopics: [...new Set(subtopology.sourceTopics)].sort(byCodeUnits),
      repartitionSinkTopics: [...new Set(subtopology.repartitionSinkTopics)].sort(byCodeUnits),
      stateChangelogTopics: this.#sized(subtopology.stateChangelogTopics),
      repartitionSourceTopics: this.#sized(subtopology.repartitionSourceTopics),
    };
  }

  /** Returns the topics with their computed partition counts, sorted by name. */
  #sized(topics: readonly TopicInfo[]): readonly TopicInfo[] {
    return topics
      .map((topic) => ({
        ...topic,
        partitions: this.#decided.get(topic.name) ?? 0,
      }))
      .sort((a, b) => byCodeUnits(a.name, b.name));
  }

  /** Returns the actual partition count if the topic exists, and otherwise the computed one. */
  #countOf(name: string): number | undefined {
    return this.#topics.topic(name)?.partitionCount ?? this.#decided.get(name);
  }

  /** Returns the subtopology's width from the counts known so far, or 0 if none is known. */
  #knownWidth({ sourceTopics, repartitionSourceTopics }: Subtopology): number {
    const ofSources = widest(sourceTopics, (name) => this.#topics.topic(name)?.partitionCount);
    const ofOthers = widest(repartitionSourceTopics, ({ name }) => this.#decided.get(name));
    return Math.max(ofSources, ofOthers);
  }

  #align(names: readonly string[]): TopologyProblem | undefined {
    const internal = names.filter((name) => this.#repartitionTopics.has(name));
    const agreed = this.#agreedCount(names, internal);
    if (typeof agreed !== 'number') return agreed;
    for (const name of internal) {
      const fixed = this.#fixed.get(name);
      if (fixed !== undefined && fixed !== agreed) {
        return incorrectlyPartitioned(
          `Repartition topic ${name} is configured with ${fixed} partitions, ` +
            `but its copartition group requires ${agreed}`,
        );
      }
      this.#decided.set(name, agreed);
    }
    return undefined;
  }

  /**
   * Returns the partition count that a copartition group requires: that of its external topics if
   * it has any, otherwise the fixed count if there is one, otherwise its largest count.
   */
  #agreedCount(names: readonly string[], internal: readonly string[]): number | TopologyProblem {
    const external = names.filter((name) => !this.#repartitionTopics.has(name));
    if (external.length > 0) return this.#commonCount(external, (name) => this.#countOf(name));
    const fixed = this.#behaviour.fixedCountsPerCopartitionGroup
      ? this.#fixedCount(internal)
      : this.#fixedCountOfAll();
    if (fixed !== undefined) return fixed;
    return widest(internal, (name) => this.#countOf(name));
  }

  /** Returns the common fixed count of the topics, or undefined if none has a fixed count. */
  #fixedCount(names: Iterable<string>): number | TopologyProblem | undefined {
    const fixed = [...names].filter((name) => this.#fixed.has(name)).sort(byCodeUnits);
    if (fixed.length === 0) return undefined;
    return this.#commonCount(fixed, (name) => this.#fixed.get(name));
  }

  /** Applies {@link #fixedCount} to the whole topology and caches the result. */
  #fixedCountOfAll(): number | TopologyProblem | undefined {
    this.#fixedOfAll ??= { count: this.#fixedCount(this.#fixed.keys()) };
    return this.#fixedOfAll.count;
  }

  #commonCount(
    names: readonly string[],
    countOf: (name: string) => number | undefined,
  ): number | TopologyProblem {
    const counts = names.map((name) => countOf(name) ?? 0);
    const first = counts[0] ?? 0;
    if (counts.every((count) => count === first)) return first;
    const pairs = names.map((name, at) => `${name}=${counts[at]}`);
    return incorrectlyPartitioned(
      `Copartitioned topics have different partition counts: ${pairs.join(', ')}`,
    );
  }
}

/**
 * Returns the largest known count, or 0. Spreading the counts into `Math.max` could exceed the
 * engine's argument limit.
 */
function widest<T>(topics: readonly T[], countOf: (topic: T) => number | undefined): number {
  let most = 0;
  for (const topic of topics) most = Math.max(most, countOf(topic) ?? 0);
  return most;
}

function inputsOf(subtopology: Subtopology): readonly string[] {
  return [
    ...subtopology.sourceTopics,
    ...subtopology.repartitionSourceTopics.map((topic) => topic.name),
  ];
}
