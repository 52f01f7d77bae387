import type { Chance } from './chance.ts';
import type { Fields } from './history.ts';

type TopicInfo = {
  readonly name: string;
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly topicConfigs?: readonly { readonly key: string; readonly value: string }[];
};
type GeneratedSubtopology = {
  readonly subtopologyId: string;
  readonly sourceTopics: readonly string[];
  readonly sourceTopicRegex?: readonly string[];
  readonly repartitionSinkTopics: readonly string[];
  readonly repartitionSourceTopics: readonly TopicInfo[];
  readonly stateChangelogTopics: readonly TopicInfo[];
  readonly copartitionGroups: readonly {
    readonly sourceTopics: readonly number[];
    readonly repartitionSourceTopics: readonly number[];
  }[];
};
export type GeneratedTopology = {
  readonly epoch: number;
  readonly subtopologies: readonly GeneratedSubtopology[];
};

/** The topic `late` does not exist at the start of a history. */
export const SOURCE_TOPICS = ['in1', 'in2', 'late'] as const;

/**
 * Generates one to three subtopologies that read source or repartition topics, some with state or
 * copartitioned inputs. Most results are valid, but some have conflicting partition counts.
 */
export function randomTopology(chance: Chance): GeneratedTopology {
  const count = chance.pick([1, 1, 2, 2, 3]);
  const links = randomLinks(chance, count);
  const subtopologies = Array.from({ length: count }, (_, index): GeneratedSubtopology => {
    const read = links.filter(({ to }) => to === index).map(({ topic }) => topic);
    const own = chance.percent(read.length > 0 ? 25 : 100);
    const sourceTopics = own ? randomSources(chance) : [];
    return {
      subtopologyId: String(index),
      sourceTopics,
      repartitionSinkTopics: links
        .filter(({ from }) => from === index)
        .map(({ topic }) => topic.name),
      repartitionSourceTopics: read,
      stateChangelogTopics: randomChangelogs(chance, index, sourceTopics),
      copartitionGroups: randomCopartition(chance, sourceTopics, read),
    };
  });
  return { epoch: chance.pick([0, 0, 0, 3]), subtopologies };
}

type Link = { readonly from: number; readonly to: number; readonly topic: TopicInfo };

/**
 * Generates repartition topics that lead to a later subtopology or back to their writer. Each has a
 * single writer (see `EXCLUDED_CASES`).
 */
function randomLinks(chance: Chance, count: number): readonly Link[] {
  const links: Link[] = [];
  for (let to = 1; to < count; to++) {
    if (!chance.percent(55)) continue;
    const topic = { name: `{r${to}}`, ...randomSize(chance) };
    const from = chance.between(0, to - 1);
    links.push({ from, to, topic });
    if (chance.percent(10)) links.push({ from: to, to, topic: { name: `{loop${to}}` } });
    // The writer may read the topic too. An earlier reader could create a cycle.
    if (chance.percent(10)) links.push({ from, to: from, topic });
  }
  return links;
}

function randomSize(chance: Chance): Partial<TopicInfo> {
  return chance.percent(30) ? { partitions: chance.between(1, 5) } : {};
}

function randomSources(chance: Chance): readonly string[] {
  const topics = chance.some(SOURCE_TOPICS, 40).map((name) => `{${name}}`);
  const known = topics.length === 0 ? ['{in1}'] : topics;
  // A missing source topic blocks all assignment, so keep that case rare.
  const existing = known.filter((name) => name !== '{late}' || chance.percent(20));
  return existing.length === 0 ? ['{in1}'] : existing;
}

function randomChangelogs(
  chance: Chance,
  index: number,
  sources: readonly string[],
): readonly TopicInfo[] {
  if (!chance.percent(55)) return [];
  const own = chance.some([`{store${index}a}`, `{store${index}b}`], 60).map((name): TopicInfo => {
    const configs = [{ key: 'cleanup.policy', value: 'compact' }];
    return chance.percent(30) ? { name, replicationFactor: 1, topicConfigs: configs } : { name };
  });
  const [source] = sources;
  const isShared = index === 0 && source !== undefined && chance.percent(20);
  return isShared ? [...own, { name: source }] : own;
}

function randomCopartition(
  chance: Chance,
  sources: readonly string[],
  repartitions: readonly TopicInfo[],
): GeneratedSubtopology['copartitionGroups'] {
  if (sources.length + repartitions.length < 2 || !chance.percent(50)) return [];
  return [
    {
      sourceTopics: sources.map((_, index) => index),
      repartitionSourceTopics: repartitions.map((_, index) => index),
    },
  ];
}

/** Generates variants of the group's topology, each exercising a different check on join. */
export function randomVariants(
  chance: Chance,
  main: GeneratedTopology,
): Readonly<Record<string, GeneratedTopology>> {
  const [first, ...others] = main.subtopologies;
  if (first === undefined) throw new Error('The generated topology has no subtopologies');
  const withFirst = (change: Partial<GeneratedSubtopology> & Fields): GeneratedTopology => ({
    ...main,
    subtopologies: [{ ...first, ...change }, ...others],
  });
  return {
    reordered: { ...main, subtopologies: [...main.subtopologies].reverse() },
    shuffled: withFirst({ sourceTopics: [...first.sourceTopics].reverse() }),
    newer: { ...randomTopology(chance), epoch: main.epoch + chance.pick([1, 1, 2]) },
    older: { ...randomTopology(chance), epoch: Math.max(0, main.epoch - 1) },
    other: { ...randomTopology(chance), epoch: main.epoch },
    nothing: { ...main, subtopologies: [] },
    twice: { ...main, subtopologies: [first, ...main.subtopologies] },
    sized: withFirst({ stateChangelogTopics: [{ name: '{store0a}', partitions: 2 }] }),
    pattern: withFirst({ sourceTopicRegex: ['.*'] }),
    outside: withFirst({ copartitionGroups: [{ sourceTopics: [7], repartitionSourceTopics: [] }] }),
    negative: { ...main, epoch: -1 },
    unwritten: withFirst({ repartitionSourceTopics: [{ name: '{unwritten}' }] }),
    illegal: withFirst({ sourceTopics: ['no such/topic'] }),
    internal: withFirst({ sourceTopics: ['__consumer_offsets'] }),
    sourceless: withFirst({ sourceTopics: [], repartitionSourceTopics: [], copartitionGroups: [] }),
  };
}
