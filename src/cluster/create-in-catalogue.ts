import type { Catalogue } from './catalogue.ts';
import type { CreateTopics } from './topic-creator.ts';

/**
 * Creates internal topics in standalone mode. They are created in one batch, so that a group sees a
 * single metadata change.
 */
export function createInCatalogue(catalogue: Catalogue): CreateTopics {
  return async (topics) => {
    const outcomes = await catalogue.createAll(
      topics.map(({ name, partitions, replicationFactor, configs }) => ({
        name,
        partitionCount: partitions,
        replicationFactor,
        configs: new Map(configs.map(({ key, value }) => [key, value])),
      })),
      { validateOnly: false },
    );
    return outcomes.map(({ error, message }, index) => ({
      name: topics[index]?.name ?? '',
      error,
      message,
    }));
  };
}
