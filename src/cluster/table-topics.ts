/**
 * Finds the topics of users from which a table is restored, and which delete records.
 *
 * A global table, and a table under `topology.optimization`, has no changelog of its own. Its store
 * keeps a row that retention has deleted from the topic, but a store on a new disk lacks that row.
 * Teams also expire rows that way on purpose, so this is only a warning.
 */

import type { Group } from '../../machines/model/group.ts';
import { type DescriptionReader, readCurrentDescription } from '../description/history.ts';
import { describeErrors, type TopicConfigReader } from './internal-topic-check.ts';
import { TOPIC_NAME_LENGTH_MAX } from './topic-name.ts';

/** A description comes from a client, and can name any number of topics. */
const GLOBAL_TOPICS_MAX = 1_000;
const LIMITS = ['retention.ms', 'retention.bytes'];
/** A reader takes only the names of the configs. */
const WANTED = new Map(['cleanup.policy', ...LIMITS].map((config) => [config, '']));

export type ExpiringTable = {
  readonly topic: string;
  /** The configs that delete its records, such as "cleanup.policy=delete and retention.ms=1000". */
  readonly configs: string;
};

/** Only the topology description names the topics of global tables. Rejects if it cannot be read. */
export async function readGlobalTopics(
  groupId: string,
  descriptions: DescriptionReader,
): Promise<readonly string[]> {
  const description = await readCurrentDescription(groupId, descriptions);
  return (description?.globalStores ?? [])
    .flatMap(({ source }) => source.topics)
    .filter((name) => name.length <= TOPIC_NAME_LENGTH_MAX)
    .slice(0, GLOBAL_TOPICS_MAX);
}

/** `error` says why some topics could not be checked. Rejects if none could. */
export async function findExpiringTables(
  { topology }: Group,
  globalTopics: readonly string[],
  read: TopicConfigReader,
): Promise<{ readonly tables: readonly ExpiringTable[]; readonly error: string | null }> {
  const reused = (topology?.subtopologies ?? []).flatMap(
    ({ sourceTopics, stateChangelogTopics }) => {
      const sources = new Set(sourceTopics);
      return stateChangelogTopics.map(({ name }) => name).filter((name) => sources.has(name));
    },
  );
  const wanted = new Map([...reused, ...globalTopics].map((name) => [name, WANTED]));
  if (wanted.size === 0) return { tables: [], error: null };
  const { configs, errors } = await read(wanted);
  const tables = [...wanted.keys()].flatMap((topic) => {
    const values = configs.get(topic);
    const policy = values?.get('cleanup.policy');
    const limit = LIMITS.find((config) => Number(values?.get(config)) >= 0);
    if (!policy?.includes('delete') || limit === undefined) return [];
    return { topic, configs: `cleanup.policy=${policy} and ${limit}=${values?.get(limit)}` };
  });
  return { tables, error: describeErrors(errors) };
}
