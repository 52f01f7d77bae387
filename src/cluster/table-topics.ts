/**
 * Finds the topics of users from which a table is restored, and which delete records.
 *
 * A global table, and a table under `topology.optimization`, has no changelog of its own. Its store
 * keeps a row that retention has deleted from the topic, but a store on a new disk lacks that row.
 * Teams also expire rows that way on purpose, so this is only a warning.
 */

import type { Group } from '../../machines/model/group.ts';
import { describeErrors, type TopicConfigReader } from './internal-topic-check.ts';

const LIMITS = ['retention.ms', 'retention.bytes'];
/** A reader takes only the names of the configs. */
const WANTED = new Map(['cleanup.policy', ...LIMITS].map((config) => [config, '']));

export type ExpiringTable = {
  readonly topic: string;
  /** The configs that delete its records, such as "cleanup.policy=delete and retention.ms=1000". */
  readonly configs: string;
};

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
