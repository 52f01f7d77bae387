import type { CreatableTopic } from '../../machines/model/topology.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import type { ResponseOf } from '../wire/apis.ts';
import { errorName } from '../wire/errors.ts';
import type { CreateOutcome, CreateTopics } from './topic-creator.ts';

/** How long the controller may take to create the topics. */
const TIMEOUT_MS = 20_000;

/** Creates internal topics upstream. `onFinished` is called on success and on failure. */
export function upstreamTopicCreator(
  upstream: UpstreamClient,
  onFinished: () => void,
): CreateTopics {
  return async (topics) => {
    const body = { timeoutMs: TIMEOUT_MS, topics: toWireTopics(topics) };
    const response = await upstream.requestController('CreateTopics', body).finally(onFinished);
    return toCreateOutcomes(response);
  };
}

export function toWireTopics(topics: readonly CreatableTopic[]) {
  return topics.map(({ name, partitions, replicationFactor, configs }) => ({
    name,
    numPartitions: partitions,
    replicationFactor,
    configs: configs.map(({ key, value }) => ({ name: key, value })),
  }));
}

export function toCreateOutcomes(response: ResponseOf<'CreateTopics'>): readonly CreateOutcome[] {
  return response.topics.map(({ name, errorCode, errorMessage }) => {
    const error = errorName(errorCode);
    return { name, error, message: error === 'NONE' ? null : errorMessage };
  });
}
