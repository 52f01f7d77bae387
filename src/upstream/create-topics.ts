import type { CreateTopics } from '../cluster/topic-creator.ts';
import { errorCode, errorName } from '../wire/errors.ts';
import type { UpstreamPool } from './pool.ts';

/** How long the controller may take to create the topics. */
const TIMEOUT_MS = 20_000;

/**
 * Creates internal topics with one request to the upstream controller. After NOT_CONTROLLER, it
 * refreshes the metadata and retries once. `onFinished` is called on success and on failure.
 */
export function upstreamTopicCreator(pool: UpstreamPool, onFinished: () => void): CreateTopics {
  return async (topics) => {
    const send = async () => {
      const controller = await pool.controller();
      return controller.request('CreateTopics', {
        timeoutMs: TIMEOUT_MS,
        topics: topics.map(({ name, partitions, replicationFactor, configs }) => ({
          name,
          numPartitions: partitions,
          replicationFactor,
          configs: configs.map(({ key, value }) => ({ name: key, value })),
        })),
      });
    };
    try {
      let response = await send();
      const notController = errorCode('NOT_CONTROLLER');
      if (response.topics.some((topic) => topic.errorCode === notController)) {
        await pool.refresh();
        response = await send();
      }
      return response.topics.map(({ name, errorCode: code, errorMessage }) => {
        const error = errorName(code);
        return { name, error, message: error === 'NONE' ? null : errorMessage };
      });
    } finally {
      onFinished();
    }
  };
}
