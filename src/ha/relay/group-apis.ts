/** The APIs whose requests name one group, and their responses while its shard has no owner. */

import { GATED_APIS, retryLater } from '../../gateway/migration/gated-requests.ts';
import { reply } from '../../server/api-handler.ts';
import type { HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import { type ApiName, apis, type ResponseInput } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';

/** Builds a response that makes the API's clients retry. */
export type RetryResponse = (request: IncomingRequest) => HandlerResult;

export const LOADING = { errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS };
const LOADING_WITH_MESSAGE = {
  ...LOADING,
  errorMessage: 'The Headgate instance that coordinates this group is changing or unreachable',
};
const OFFSET_FETCH_GROUP_ERROR_SINCE = 2;

/** The retry response of each API, by API key. */
export const GROUP_APIS: ReadonlyMap<number, RetryResponse> = new Map([
  fixed('StreamsGroupHeartbeat', LOADING_WITH_MESSAGE),
  fixed('StreamsGroupTopologyDescriptionUpdate', LOADING_WITH_MESSAGE),
  fixed('ConsumerGroupHeartbeat', LOADING_WITH_MESSAGE),
  fixed('ShareGroupHeartbeat', LOADING_WITH_MESSAGE),
  fixed('OffsetDelete', LOADING),
  // The classic group APIs and the offset commits get the same responses as during a migration.
  ...GATED_APIS.map((name): [number, RetryResponse] => [
    apis[name].key,
    (request) => retryLater(name, request),
  ]),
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

/** Whether a response may take as long as a classic rebalance, which the members' settings limit. */
export function waitsForRebalance(apiKey: number): boolean {
  return apiKey === apis.JoinGroup.key || apiKey === apis.SyncGroup.key;
}

/** Returns the deadline of a call that carries a request. Pings detect a dead peer much sooner. */
export function callTimeoutMs(apiKey: number): number {
  const longestRebalanceTimeoutMs = 2 ** 31;
  return waitsForRebalance(apiKey) ? longestRebalanceTimeoutMs : 60_000;
}
