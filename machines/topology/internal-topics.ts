/** Computes a topology's task counts and internal topic sizes from topic metadata. */

import { truncateList } from '../lib/truncate-list.ts';
import { ApiError } from '../model/errors.ts';
import { byCodeUnits } from '../model/ids.ts';
import { metadataHash } from '../model/metadata-hash.ts';
import type { PatternSearch, ResolvedPatterns } from '../model/patterns.ts';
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
import { RepartitionPlan } from './repartition-plan.ts';
import { resolveTopology } from './resolve-topology.ts';
import { requiredTopics } from './topology.ts';

/** Every heartbeat response repeats the list until the topics exist. */
const MISSING_LIST_LENGTH_MAX = 4_000;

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

  const missingSources = findMissingSources(ordered, topics, behaviour, patterns?.fault);
  if (missingSources !== undefined) return notReady(missingSources);
  if (patterns?.conflict !== undefined) {
    const detail = `Topic ${patterns.conflict} is matched by the patterns of two subtopologies`;
    return notReady(incorrectlyPartitioned(detail));
  }

  const repartitions = new RepartitionPlan(ordered, topics, behaviour);
  const mismatch = repartitions.decide();
  if (mismatch !== undefined) return notReady(incorrectlyPartitioned(mismatch));

  const widths = ordered.map((subtopology) => taskCountOf(subtopology, repartitions));
  const plan = new PartitionPlan(ordered, topics, repartitions);
  plan.inferChangelogCounts(widths);
  const wrongCount = plan.findWrongPartitionCount();
  if (wrongCount !== undefined) return notReady(wrongCount);

  const missing = plan.missingTopics();
  const { toleratedMismatch } = repartitions;
  const ambiguousTopics = repartitions.ambiguousTopics();
  return {
    ...base,
    problem: missing.length === 0 ? undefined : missingInternalTopics(missing, behaviour),
    subtopologies: ordered.map((subtopology, index) =>
      plan.configureSubtopology(subtopology, widths[index] ?? 0),
    ),
    missingInternalTopics: missing,
    ...(ambiguousTopics.length > 0 && { ambiguousTopics }),
    ...(toleratedMismatch !== undefined && { toleratedMismatch }),
  };
}

/** Configures a topology that is not the group's, given the result of a search for its patterns. */
export function configureWithSearch(
  topology: Topology,
  search: PatternSearch | undefined,
  topics: TopicsView,
  behaviour: Behaviour,
): ConfiguredTopology {
  const matches = search?.kind === 'found' ? search.matches : [];
  const fault = search?.kind === 'unusable' ? search.reason : undefined;
  const { topology: resolved, conflict } = resolveTopology(topology, matches, topics);
  return configureTopology(resolved, topics, behaviour, { fault, conflict });
}

function taskCountOf(subtopology: Subtopology, repartitions: RepartitionPlan): number {
  const width = repartitions.widthOf(subtopology);
  if (width > 0) return width;
  throw new ApiError(
    'STREAMS_INVALID_TOPOLOGY',
    `Cannot count tasks of subtopology "${subtopology.subtopologyId}": it has no input topics`,
  );
}

/** Reports missing source topics and unmatched patterns, with any pattern resolution error. */
function findMissingSources(
  subtopologies: readonly Subtopology[],
  topics: TopicsView,
  behaviour: Behaviour,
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
    detail: `Source topics are missing: ${listMissing(names, behaviour)}${patternError === undefined ? '' : `: ${patternError}`}`,
  };
}

function missingInternalTopics(
  missing: readonly CreatableTopic[],
  behaviour: Behaviour,
): TopologyProblem {
  const names = listMissing(
    missing.map((topic) => topic.name),
    behaviour,
  );
  return { status: 'MISSING_INTERNAL_TOPICS', detail: `Internal topics are missing: ${names}` };
}

function listMissing(names: readonly string[], behaviour: Behaviour): string {
  if (!behaviour.nameAllMissingTopics) return truncateList(names);
  let length = -', '.length;
  const firstOmitted = names.findIndex((name) => {
    length += ', '.length + name.length;
    return length > MISSING_LIST_LENGTH_MAX;
  });
  return truncateList(names, firstOmitted === -1 ? names.length : firstOmitted);
}

function incorrectlyPartitioned(detail: string): TopologyProblem {
  return { status: 'INCORRECTLY_PARTITIONED_TOPICS', detail };
}

/** The partition counts that the internal topics must have, and how the cluster differs from them. */
class PartitionPlan {
  /** Sorted by id. */
  readonly #subtopologies: readonly Subtopology[];
  readonly #topics: TopicsView;
  /** The partition counts computed so far: repartition topics first, then changelogs. */
  readonly #counts = new Map<string, number>();
  readonly #repartitionTopics = new Map<string, TopicInfo>();
  readonly #changelogTopics = new Map<string, TopicInfo>();

  constructor(
    subtopologies: readonly Subtopology[],
    topics: TopicsView,
    repartitions: RepartitionPlan,
  ) {
    this.#subtopologies = subtopologies;
    this.#topics = topics;
    for (const subtopology of subtopologies) {
      for (const topic of subtopology.repartitionSourceTopics) {
        this.#repartitionTopics.set(topic.name, topic);
        this.#counts.set(topic.name, repartitions.countOf(topic.name) ?? 0);
      }
      for (const topic of subtopology.stateChangelogTopics)
        this.#changelogTopics.set(topic.name, topic);
    }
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
}
