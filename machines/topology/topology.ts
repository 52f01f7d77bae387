/** Validates and compares topologies, and lists their topics. None of this needs topic metadata. */

import { truncateList } from '../lib/truncate-list.ts';
import { ApiError } from '../model/errors.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Behaviour } from '../model/profile.ts';
import type { CopartitionGroup, Subtopology, TopicInfo, Topology } from '../model/topology.ts';

/** Kafka's internal topics. Other names that start with two underscores are ordinary topics. */
const KAFKA_TOPICS: ReadonlySet<string> = new Set([
  '__consumer_offsets',
  '__transaction_state',
  '__share_group_state',
]);

export function isKafkaTopic(name: string): boolean {
  return KAFKA_TOPICS.has(name);
}

const TOPIC_NAME_MAX = 249;
const TOPIC_NAME = /^[A-Za-z0-9._-]+$/;

/**
 * Rejects a topology that uses a Kafka internal topic or an illegal topic name. Call this before
 * passing the names to the authorizer.
 *
 * @throws ApiError STREAMS_INVALID_TOPOLOGY.
 */
export function validateTopicNames(topology: Topology): void {
  const names = mentionedTopics(topology);
  const internal = names.filter(isKafkaTopic);
  if (internal.length > 0) {
    throw invalid(`Cannot use topology: it uses Kafka internal topics: ${truncateList(internal)}`);
  }
  const illegal = names.filter((name) => !isLegalTopicName(name));
  if (illegal.length > 0) {
    const shown = truncateList(illegal.map((name) => JSON.stringify(name)));
    throw invalid(
      `Cannot use topology: invalid topic names: ${shown}; ` +
        `expected 1 to ${TOPIC_NAME_MAX} letters, digits, ".", "_" or "-"`,
    );
  }
}

/** Returns every topic in the topology, including repartition sinks, sorted and deduplicated. */
export function mentionedTopics(topology: Topology): readonly string[] {
  return sortedOnce([...requiredTopics(topology), ...sinks(topology)]);
}

/**
 * Returns the topics that must exist for the topology to be ready, sorted and deduplicated:
 * sources, repartition sources and changelogs.
 */
export function requiredTopics(topology: Topology): readonly string[] {
  const known = requiredTopicsOf.get(topology);
  if (known !== undefined) return known;
  const required = sortedOnce([
    ...sources(topology),
    ...repartitions(topology),
    ...changelogs(topology),
  ]);
  requiredTopicsOf.set(topology, required);
  return required;
}

/** Every topic change looks up the required topics of every group. Topologies are immutable. */
const requiredTopicsOf = new WeakMap<Topology, readonly string[]>();

/**
 * Rejects an inconsistent topology before anything is stored. Without `validateWholeTopology`, only
 * the essential checks run, and some other errors surface when the topology is configured.
 *
 * @throws ApiError STREAMS_INVALID_TOPOLOGY for the first check that fails.
 */
export function validateTopology(topology: Topology, behaviour: Behaviour): void {
  for (const findFault of behaviour.validateWholeTopology ? FAULTS : FEWEST_FAULTS) {
    const fault = findFault(topology);
    if (fault !== undefined) throw invalid(`Cannot use topology: ${fault}`);
  }
}

/**
 * Checks whether two topologies are equivalent. The order of subtopologies never matters. With
 * `ignoreTopologyListOrder`, the other lists are compared as sets, and copartition groups by topic
 * name instead of by index.
 */
export function sameTopology(a: Topology, b: Topology, behaviour: Behaviour): boolean {
  if (a === b) return true;
  if (a.epoch !== b.epoch || a.subtopologies.length !== b.subtopologies.length) return false;
  const others = new Map(b.subtopologies.map((one) => [one.subtopologyId, one]));
  return a.subtopologies.every((one) => {
    const other = others.get(one.subtopologyId);
    if (other === undefined) return false;
    // Members of one application almost always send identical lists, so try the cheap test first.
    if (JSON.stringify(asSent(one)) === JSON.stringify(asSent(other))) return true;
    return behaviour.ignoreTopologyListOrder && canonical(one) === canonical(other);
  });
}

/** Returns the topics of a copartition group, ignoring patterns and out-of-range indexes. */
export function copartitionedTopics(
  subtopology: Subtopology,
  group: CopartitionGroup,
): readonly string[] {
  const sources = group.sourceTopics.map((index) => subtopology.sourceTopics[index]);
  const repartitions = group.repartitionSourceTopics.map(
    (index) => subtopology.repartitionSourceTopics[index]?.name,
  );
  return sortedOnce([...sources, ...repartitions].filter((name) => name !== undefined));
}

/** The checks, in the order in which they run. Each returns an error description or undefined. */
const FAULTS: readonly ((topology: Topology) => string | undefined)[] = [
  sizedChangelog,
  (topology) => overlap(topology, 'a repartition source', repartitions, 'a source', sources),
  (topology) => overlap(topology, 'a repartition source', repartitions, 'a changelog', changelogs),
  // A source topic may also be a changelog: Kafka Streams reuses source topics in this way.
  (topology) => overlap(topology, 'a changelog', changelogs, 'a repartition sink', sinks),
  (topology) => indexOutside(topology, ALL_INDEXES),
  unwrittenRepartition,
  (topology) => firstOf(topology.subtopologies, withoutInput),
  underivableRepartition,
  (topology) => emptyId(topology) ?? repeatedId(topology),
  negativeEpoch,
  negativeNumber,
  (topology) => clashOfSizes(repartitionInfos(topology)),
];

/**
 * The checks that run in every profile. Kafka 4.4.0 performs only the first. The others catch
 * topologies on which it fails unexpectedly or gives a result that depends on list order.
 */
const FEWEST_FAULTS: typeof FAULTS = [
  sizedChangelog,
  (topology) => indexOutside(topology, TOPIC_INDEXES),
  repeatedId,
  negativeEpoch,
  // A reader that leaves the partition count unspecified (0) does not conflict with the others.
  (topology) => clashOfSizes(repartitionInfos(topology).filter(({ partitions }) => partitions > 0)),
];

function sizedChangelog(topology: Topology): string | undefined {
  return firstOf(changelogInfos(topology), (topic) =>
    topic.partitions === 0
      ? undefined
      : `changelog topic "${topic.name}" specifies a partition count of ${topic.partitions}, expected 0`,
  );
}

function overlap(
  topology: Topology,
  oneRole: string,
  ones: (topology: Topology) => readonly string[],
  otherRole: string,
  others: (topology: Topology) => readonly string[],
): string | undefined {
  const taken = new Set(others(topology));
  const both = sortedOnce(ones(topology).filter((name) => taken.has(name)));
  if (both.length === 0) return undefined;
  return `a topic cannot be ${oneRole} and ${otherRole}: ${truncateList(both)}`;
}

const TOPIC_INDEXES = [
  { words: 'source topics', list: 'sourceTopics' },
  { words: 'repartition source topics', list: 'repartitionSourceTopics' },
] as const;

const ALL_INDEXES = [
  ...TOPIC_INDEXES,
  { words: 'source topic patterns', list: 'sourceTopicRegex' },
] as const;

function indexOutside(
  topology: Topology,
  indexes: readonly (typeof ALL_INDEXES)[number][],
): string | undefined {
  return firstOf(topology.subtopologies, (subtopology) => {
    for (const group of subtopology.copartitionGroups) {
      for (const { words, list } of indexes) {
        const length = subtopology[list].length;
        const index = group[list].find((one) => one < 0 || one >= length);
        if (index !== undefined) {
          return (
            `a copartition group of subtopology "${subtopology.subtopologyId}" has index ${index}, ` +
            `which is out of range for its ${words} (length ${length})`
          );
        }
      }
    }
    return undefined;
  });
}

function unwrittenRepartition(topology: Topology): string | undefined {
  const written = new Set(sinks(topology));
  const unwritten = sortedOnce(repartitions(topology).filter((name) => !written.has(name)));
  if (unwritten.length === 0) return undefined;
  return `no subtopology writes these repartition topics: ${truncateList(unwritten)}`;
}

function withoutInput(subtopology: Subtopology): string | undefined {
  const inputs =
    subtopology.sourceTopics.length +
    subtopology.sourceTopicRegex.length +
    subtopology.repartitionSourceTopics.length;
  return inputs === 0
    ? `subtopology "${subtopology.subtopologyId}" has no input topics`
    : undefined;
}

/**
 * Checks that every repartition topic has a fixed partition count, or is downstream of a source
 * topic or of a topic with a fixed count.
 */
function underivableRepartition(topology: Topology): string | undefined {
  const known = new Set<string>();
  for (const { name, partitions } of repartitionInfos(topology)) {
    if (partitions > 0) known.add(name);
  }
  const readers = readersOf(topology.subtopologies);
  const fed = topology.subtopologies.filter(
    (one) => one.sourceTopics.length + one.sourceTopicRegex.length > 0,
  );
  for (const name of known) fed.push(...(readers.get(name) ?? []));
  const followed = new Set<Subtopology>();
  for (let one = fed.pop(); one !== undefined; one = fed.pop()) {
    if (followed.has(one)) continue;
    followed.add(one);
    for (const name of one.repartitionSinkTopics) {
      if (known.has(name)) continue;
      known.add(name);
      fed.push(...(readers.get(name) ?? []));
    }
  }
  const underivable = sortedOnce(repartitions(topology).filter((name) => !known.has(name)));
  if (underivable.length === 0) return undefined;
  return `the partition count of these repartition topics cannot be determined: ${truncateList(underivable)}`;
}

/** Maps each repartition topic to the distinct subtopologies that read it. */
export function readersOf(
  subtopologies: readonly Subtopology[],
): ReadonlyMap<string, readonly Subtopology[]> {
  const readers = new Map<string, Subtopology[]>();
  for (const one of subtopologies) {
    for (const { name } of one.repartitionSourceTopics) {
      const known = readers.get(name);
      if (known === undefined) readers.set(name, [one]);
      else if (known.at(-1) !== one) known.push(one);
    }
  }
  return readers;
}

function emptyId(topology: Topology): string | undefined {
  return topology.subtopologies.some((one) => one.subtopologyId === '')
    ? 'a subtopology has an empty id'
    : undefined;
}

function repeatedId(topology: Topology): string | undefined {
  const seen = new Set<string>();
  return firstOf(topology.subtopologies, ({ subtopologyId }) => {
    if (seen.has(subtopologyId)) return `two subtopologies have the id "${subtopologyId}"`;
    seen.add(subtopologyId);
    return undefined;
  });
}

function negativeEpoch({ epoch }: Topology): string | undefined {
  return epoch < 0 ? `its epoch is ${epoch}, expected 0 or more` : undefined;
}

/** Released clients send either 0 or -1 to request the broker's default replication factor. */
function negativeNumber(topology: Topology): string | undefined {
  return firstOf([...changelogInfos(topology), ...repartitionInfos(topology)], (topic) =>
    topic.partitions >= 0 && topic.replicationFactor >= -1
      ? undefined
      : `topic "${topic.name}" specifies ${topic.partitions} partitions and ` +
        `${topic.replicationFactor} replicas, expected 0 or more (or -1 replicas for the default)`,
  );
}

function clashOfSizes(repartitionTopics: readonly TopicInfo[]): string | undefined {
  const sizes = new Map<string, number>();
  return firstOf(repartitionTopics, ({ name, partitions }) => {
    const other = sizes.get(name) ?? partitions;
    sizes.set(name, other);
    return other === partitions
      ? undefined
      : `repartition topic "${name}" has conflicting partition counts: ${other} and ${partitions}`;
  });
}

function sources(topology: Topology): readonly string[] {
  return topology.subtopologies.flatMap((one) => one.sourceTopics);
}

function sinks(topology: Topology): readonly string[] {
  return topology.subtopologies.flatMap((one) => one.repartitionSinkTopics);
}

function repartitionInfos(topology: Topology): readonly TopicInfo[] {
  return topology.subtopologies.flatMap((one) => one.repartitionSourceTopics);
}

function repartitions(topology: Topology): readonly string[] {
  return repartitionInfos(topology).map((topic) => topic.name);
}

function changelogInfos(topology: Topology): readonly TopicInfo[] {
  return topology.subtopologies.flatMap((one) => one.stateChangelogTopics);
}

function changelogs(topology: Topology): readonly string[] {
  return changelogInfos(topology).map((topic) => topic.name);
}

function isLegalTopicName(name: string): boolean {
  return name.length <= TOPIC_NAME_MAX && name !== '.' && name !== '..' && TOPIC_NAME.test(name);
}

function invalid(text: string): ApiError {
  return new ApiError('STREAMS_INVALID_TOPOLOGY', text);
}

/** Returns a comparable form of a subtopology that preserves list order. */
function asSent(one: Subtopology): unknown {
  return [
    one.sourceTopics,
    one.sourceTopicRegex,
    one.stateChangelogTopics.map(infoAsSent),
    one.repartitionSinkTopics,
    one.repartitionSourceTopics.map(infoAsSent),
    one.copartitionGroups.map((group) => [
      group.sourceTopics,
      group.sourceTopicRegex,
      group.repartitionSourceTopics,
    ]),
  ];
}

function infoAsSent(topic: TopicInfo): unknown {
  const configs = topic.topicConfigs.map(({ key, value }) => [key, value]);
  return [topic.name, topic.partitions, topic.replicationFactor, configs];
}

/** Returns a comparable form of a subtopology that is independent of list order. */
function canonical(one: Subtopology): string {
  const regexes = (group: CopartitionGroup) =>
    group.sourceTopicRegex.map((index) => one.sourceTopicRegex[index] ?? '');
  return JSON.stringify([
    sortedOnce(one.sourceTopics),
    sortedOnce(one.sourceTopicRegex),
    canonicalInfos(one.stateChangelogTopics),
    sortedOnce(one.repartitionSinkTopics),
    canonicalInfos(one.repartitionSourceTopics),
    sortedOnce(
      one.copartitionGroups.map((group) =>
        JSON.stringify([copartitionedTopics(one, group), sortedOnce(regexes(group))]),
      ),
    ),
  ]);
}

function canonicalInfos(topics: readonly TopicInfo[]): readonly string[] {
  return sortedOnce(
    topics.map(({ topicConfigs, ...topic }) => {
      const configs = topicConfigs.toSorted((a, b) => byCodeUnits(a.key, b.key));
      return JSON.stringify(infoAsSent({ ...topic, topicConfigs: configs }));
    }),
  );
}

function sortedOnce(names: readonly string[]): readonly string[] {
  return [...new Set(names)].sort(byCodeUnits);
}

function firstOf<T>(items: readonly T[], say: (item: T) => string | undefined): string | undefined {
  for (const item of items) {
    const said = say(item);
    if (said !== undefined) return said;
  }
  return undefined;
}
