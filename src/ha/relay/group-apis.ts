/** The APIs whose requests name one group, and their responses while its shard has no owner. */

import { readPrefix } from '../../gateway/proxy/request-prefix.ts';
import { decodeBody, reply } from '../../server/api-handler.ts';
import type { HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import { type ApiName, apis, isFlexibleApi, type ResponseInput } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';

/** Builds a response that makes the API's clients retry. */
export type RetryResponse = (request: IncomingRequest) => HandlerResult;

export const LOADING = { errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS };
const LOADING_WITH_MESSAGE = {
  ...LOADING,
  errorMessage: 'The Headgate instance that coordinates this group is changing or unreachable',
};
/** The Java consumer treats COORDINATOR_LOAD_IN_PROGRESS in Heartbeat and SyncGroup as fatal. */
const NOT_AVAILABLE = { errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE };
const OFFSET_FETCH_GROUP_ERROR_SINCE = 2;

/** The retry response of each API, by API key. */
export const GROUP_APIS: ReadonlyMap<number, RetryResponse> = new Map([
  fixed('StreamsGroupHeartbeat', LOADING_WITH_MESSAGE),
  fixed('StreamsGroupTopologyDescriptionUpdate', LOADING_WITH_MESSAGE),
  fixed('ConsumerGroupHeartbeat', LOADING_WITH_MESSAGE),
  fixed('ShareGroupHeartbeat', LOADING_WITH_MESSAGE),
  fixed('JoinGroup', { ...LOADING, protocolName: '' }),
  fixed('SyncGroup', NOT_AVAILABLE),
  fixed('Heartbeat', NOT_AVAILABLE),
  fixed('LeaveGroup', NOT_AVAILABLE),
  fixed('OffsetDelete', LOADING),
  perPartition('OffsetCommit'),
  perPartition('TxnOffsetCommit'),
  [
    apis.OffsetFetch.key,
    // Old clients can mistake a partition's error for a missing offset, so they are disconnected.
    (request) =>
      request.apiVersion < OFFSET_FETCH_GROUP_ERROR_SINCE
        ? 'close'
        : reply('OffsetFetch', request, LOADING),
  ],
]);

function fixed<N extends ApiName>(name: N, body: ResponseInput<N>): [number, RetryResponse] {
  return [apis[name].key, (request) => reply(name, request, body)];
}

function perPartition(name: 'OffsetCommit' | 'TxnOffsetCommit'): [number, RetryResponse] {
  const respond: RetryResponse = (request) => {
    if (request.apiVersion < apis[name].minVersion) return 'close';
    const topics = decodeBody(name, request).topics.map((topic) => ({
      name: topic.name,
      partitions: topic.partitions.map(({ partitionIndex }) => ({ partitionIndex, ...LOADING })),
    }));
    return reply(name, request, { topics });
  };
  return [apis[name].key, respond];
}

/**
 * Reads the group id, which is the second field of TxnOffsetCommit and the first of the other APIs.
 */
export function readGroupId(request: IncomingRequest): string {
  const { apiKey, apiVersion } = request;
  const isFlexible = isFlexibleApi(apiKey, apiVersion);
  return readPrefix(request, (reader) => {
    const readString = () => (isFlexible ? reader.compactStr() : reader.str());
    if (apiKey === apis.TxnOffsetCommit.key) readString();
    return readString();
  });
}

/** Whether a response may take as long as a classic rebalance, which the members' settings limit. */
export function waitsForRebalance(apiKey: number): boolean {
  return apiKey === apis.JoinGroup.key || apiKey === apis.SyncGroup.key;
}

/** Returns the deadline of a call that carries a request. Pings detect a dead peer much sooner. */
export function callTimeoutMs(apiKey: number): number {
  const longestRebalanceTimeoutMs = 2 ** 31;
  return waitsForRebalance(apiKey) ? longestRebalanceTimeoutMs : 60_000;
}
