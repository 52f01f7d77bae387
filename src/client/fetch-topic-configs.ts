import type { RequestInput, ResponseOf } from '../wire/apis.ts';
import { errorName, type WireErrorName } from '../wire/errors.ts';

/** Config values by topic, then by config name. */
export type ConfigsByTopic = ReadonlyMap<string, ReadonlyMap<string, string>>;

/** The configs or the error of each topic. A topic that does not exist appears in neither map. */
export type FetchedTopicConfigs = {
  readonly configs: ConfigsByTopic;
  readonly errors: ReadonlyMap<string, WireErrorName>;
};

const TOPIC_RESOURCE = 2;
const TOPICS_PER_REQUEST = 100;

/**
 * Reads the effective values of the configs named in `wanted`. Values that the broker returns as
 * null, such as sensitive ones, are omitted.
 */
export async function fetchTopicConfigs(
  wanted: ConfigsByTopic,
  send: (request: RequestInput<'DescribeConfigs'>) => Promise<ResponseOf<'DescribeConfigs'>>,
): Promise<FetchedTopicConfigs> {
  const resources = [...wanted].map(([resourceName, values]) => ({
    resourceType: TOPIC_RESOURCE,
    resourceName,
    configurationKeys: [...values.keys()],
  }));
  const configs = new Map<string, ReadonlyMap<string, string>>();
  const errors = new Map<string, WireErrorName>();
  for (let start = 0; start < resources.length; start += TOPICS_PER_REQUEST) {
    const { results } = await send({
      resources: resources.slice(start, start + TOPICS_PER_REQUEST),
    });
    for (const { resourceName, errorCode, configs: entries } of results) {
      const error = errorName(errorCode);
      const values = entries.flatMap(({ name, value }) =>
        value === null ? [] : [[name, value] as const],
      );
      if (error === 'NONE') configs.set(resourceName, new Map(values));
      else if (error !== 'UNKNOWN_TOPIC_OR_PARTITION') errors.set(resourceName, error);
    }
  }
  return { configs, errors };
}
