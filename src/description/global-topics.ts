import { TOPIC_NAME_LENGTH_MAX } from '../cluster/topic-name.ts';
import { type DescriptionReader, readCurrentDescription } from './history.ts';

/** A description comes from a client, and can name any number of topics. */
const GLOBAL_TOPICS_MAX = 1_000;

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
