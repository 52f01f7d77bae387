import { AdminClient, REPLICATION_FACTOR_MAX, SERVER_DEFAULT } from '../client/admin.ts';
import type * as api from '../client/client-api.js';
import { throwIfError } from '../client/client-error.ts';
import { listOffsets, validateOffsets, validatePartitions } from '../client/offsets.ts';
import {
  invalidArgument,
  rejectUnknownOptions,
  requireInteger,
  requireText,
} from '../client/validate.ts';
import { errorCode } from '../wire/errors.ts';
import { parseClientOptions } from './client-options.ts';
import { toGroupDescription } from './group-description.ts';

/** Creates the public admin client, which validates its arguments and calls {@link AdminClient}. */
export const connectAdmin: typeof api.connectAdmin = async (options) => {
  const { addresses, cluster } = parseClientOptions(options);
  const client = await AdminClient.connect(addresses, cluster);
  return {
    async listGroups() {
      const groups = await client.listGroups(['streams']);
      return groups.map(({ groupId, groupState }) => ({ groupId, state: groupState }));
    },
    async describeGroup(groupId) {
      const include = { operations: true, description: true };
      return toGroupDescription(await client.describe(requireText('groupId', groupId), include));
    },
    async deleteGroup(groupId) {
      const { error, message } = await client.deleteGroup(requireText('groupId', groupId));
      throwIfError(
        { errorCode: errorCode(error), errorMessage: message },
        `delete group "${groupId}"`,
      );
    },
    listOffsets: async (groupId) => listOffsets(client, requireText('groupId', groupId)),
    async alterOffsets(groupId, offsets) {
      validateOffsets(offsets);
      await client.commitOffsets(requireText('groupId', groupId), offsets);
    },
    async deleteOffsets(groupId, partitions) {
      validatePartitions(partitions);
      await client.deleteOffsets(requireText('groupId', groupId), partitions);
    },
    listTopics: () => client.listTopics(),
    async createTopic(name, topic = {}) {
      validateTopicOptions(topic);
      const {
        partitions = SERVER_DEFAULT,
        replicationFactor = SERVER_DEFAULT,
        configs = {},
      } = topic;
      await client.createTopic(requireText('topic', name), partitions, {
        replicationFactor,
        configs,
      });
    },
    close: () => client.close(),
  };
};

function validateTopicOptions(options: api.TopicOptions): void {
  rejectUnknownOptions(options, ['partitions', 'replicationFactor', 'configs']);
  requireInteger('partitions', options.partitions ?? 1, 1);
  requireInteger('replicationFactor', options.replicationFactor ?? 1, 1, REPLICATION_FACTOR_MAX);
  for (const [name, value] of Object.entries(options.configs ?? {})) {
    if (typeof value !== 'string') throw invalidArgument(name, value, 'a string');
  }
}
