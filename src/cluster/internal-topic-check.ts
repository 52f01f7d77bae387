/** Compares the configs and replication factors of internal topics with a topology's requests. */

import { errorMessage } from '../../machines/lib/error-message.ts';
import { putLast } from '../../machines/lib/put-last.ts';
import type { Subtopology, TopicInfo } from '../../machines/model/topology.ts';
import { keepsLess } from '../../machines/topology/changelog-demands.ts';
import {
  type ConfigsByTopic,
  type FetchedTopicConfigs,
  REPLICATION_FACTOR,
} from '../client/fetch-topic-configs.ts';
import { topicConfigs } from './topic-configs.ts';

export type TopicConfigReader = (wanted: ConfigsByTopic) => Promise<FetchedTopicConfigs>;

export type ConfigMismatch = {
  readonly topic: string;
  readonly config: string;
  readonly expected: string;
  readonly actual: string;
};

/** Part of the output of `groups describe --json`, so the field names are public. */
export type InternalTopicCheck = {
  readonly mismatches: readonly ConfigMismatch[];
  /** Why some or all topics could not be checked. */
  readonly error: string | null;
};

const DENIED_TOPICS_MAX = 10_000;

type SubtopologyTopics = Pick<
  Subtopology,
  'sourceTopics' | 'stateChangelogTopics' | 'repartitionSourceTopics'
>;

/**
 * Returns the configs that differ from the topology, ignoring missing topics and configs that the
 * broker does not report. A failure is returned in `error` instead of thrown.
 */
export async function checkInternalTopics(
  subtopologies: readonly SubtopologyTopics[],
  read: TopicConfigReader,
): Promise<InternalTopicCheck> {
  const requested = requestedConfigs(subtopologies);
  try {
    const { configs, errors } = await read(requested);
    return { mismatches: [...findMismatches(requested, configs)], error: describeErrors(errors) };
  } catch (error) {
    return { mismatches: [], error: errorMessage(error) };
  }
}

/** Wraps a reader, and remembers the topics whose latest read failed for lack of DESCRIBE_CONFIGS. */
export function trackDenials(reader: TopicConfigReader): {
  readonly read: TopicConfigReader;
  readonly isDenied: (topic: string) => boolean;
} {
  const denied = new Map<string, true>();
  return {
    async read(wanted) {
      const fetched = await reader(wanted);
      for (const topic of wanted.keys()) {
        if (fetched.errors.get(topic) === 'TOPIC_AUTHORIZATION_FAILED')
          putLast(denied, topic, true, DENIED_TOPICS_MAX);
        else denied.delete(topic);
      }
      return fetched;
    },
    isDenied: (topic) => denied.has(topic),
  };
}

export function mismatchText(mismatch: ConfigMismatch): string {
  const { topic, config, expected, actual } = mismatch;
  const text = `Internal topic ${topic} has ${config}=${actual}, but the topology expects ${expected}.`;
  const cause = config === 'min.compaction.lag.ms' ? 'compaction' : 'retention';
  return losesState(mismatch)
    ? `${text} State can be lost when ${cause} deletes its records.`
    : text;
}

/** Whether retention, or the loss of a single broker, can destroy the state in a changelog. */
export function isUnsafe(
  mismatch: ConfigMismatch,
  subtopologies: readonly SubtopologyTopics[],
): boolean {
  const { topic, config, actual } = mismatch;
  if (config !== REPLICATION_FACTOR) return losesState(mismatch);
  return (
    actual === '1' &&
    subtopologies.some((each) => each.stateChangelogTopics.some(({ name }) => name === topic))
  );
}

/** Whether retention or compaction can remove changelog records that a restoration needs. */
export function losesState({ config, expected, actual }: ConfigMismatch): boolean {
  // A repartition topic expects an unlimited retention, but holds no state.
  return !(config === 'retention.ms' && expected === '-1') && keepsLess(config, actual, expected);
}

function requestedConfigs(subtopologies: readonly SubtopologyTopics[]): ConfigsByTopic {
  // An optimized topology reuses a table's source topic as its changelog. The client sends
  // changelog configs for it, but the topic belongs to the user.
  const sources = new Set(subtopologies.flatMap(({ sourceTopics }) => sourceTopics));
  return new Map(
    subtopologies
      .flatMap((subtopology) => [
        ...subtopology.stateChangelogTopics,
        ...subtopology.repartitionSourceTopics,
      ])
      .map((topic) => [topic.name, configsOf(topic)] as const)
      .filter(([name, configs]) => configs.size > 0 && !sources.has(name)),
  );
}

function configsOf(topic: TopicInfo): ReadonlyMap<string, string> {
  const configs = new Map(topic.topicConfigs.map(({ key, value }) => [key, value]));
  // A factor of -1 or 0 selects the broker's default.
  if (topic.replicationFactor > 0) configs.set(REPLICATION_FACTOR, String(topic.replicationFactor));
  return configs;
}

function* findMismatches(
  requested: ConfigsByTopic,
  existing: ConfigsByTopic,
): Iterable<ConfigMismatch> {
  for (const [topic, configs] of requested) {
    for (const [config, expected] of configs) {
      const actual = existing.get(topic)?.get(config);
      if (actual !== undefined && normalize(config, actual) !== normalize(config, expected)) {
        yield { topic, config, expected, actual };
      }
    }
  }
}

/** Returns a canonical form for comparison, because a broker may reformat a config value. */
function normalize(config: string, value: string): string {
  const text = value.trim().toLowerCase();
  switch (topicConfigs.get(config)?.type) {
    case 'list':
      return [...new Set(text.split(',').map((item) => item.trim()))].sort().join();
    case 'double':
      return String(Number.parseFloat(text));
    default:
      return /^[+-]?\d{1,19}$/.test(text) ? String(BigInt(text)) : text;
  }
}

export function describeErrors(errors: FetchedTopicConfigs['errors']): string | null {
  const [first] = errors;
  if (first === undefined) return null;
  const [topic, error] = first;
  const others = errors.size > 1 ? ` and ${errors.size - 1} more` : '';
  const hint =
    error === 'TOPIC_AUTHORIZATION_FAILED' ? '; grant the DESCRIBE_CONFIGS permission' : '';
  return `${error} for topic ${topic}${others}${hint}`;
}
