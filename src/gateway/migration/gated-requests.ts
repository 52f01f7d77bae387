/** Lists and rejects the requests that a migration has to hold or redirect. */

import { decodeBody, reply } from '../../server/api-handler.ts';
import type { HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import { apis } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { CLASSIC_APIS } from './classic-observer.ts';

export const COMMIT_APIS = ['OffsetCommit', 'TxnOffsetCommit'] as const;
export const GATED_APIS = [...CLASSIC_APIS, ...COMMIT_APIS] as const;
export type GatedApi = (typeof GATED_APIS)[number];

export type Sender = { readonly memberId: string; readonly groupInstanceId: string | null };

export function isCommit(api: GatedApi): api is (typeof COMMIT_APIS)[number] {
  return api === 'OffsetCommit' || api === 'TxnOffsetCommit';
}

export function isDecodable(api: GatedApi, { apiVersion }: IncomingRequest): boolean {
  return apiVersion >= apis[api].minVersion;
}

/**
 * Makes the client retry without giving up its tasks. The Java client does not expect
 * COORDINATOR_LOAD_IN_PROGRESS from SyncGroup, Heartbeat or LeaveGroup.
 */
export function retryLater(api: GatedApi, request: IncomingRequest): HandlerResult {
  const error =
    api === 'JoinGroup' || isCommit(api)
      ? 'COORDINATOR_LOAD_IN_PROGRESS'
      : 'COORDINATOR_NOT_AVAILABLE';
  return replyWithCode(api, request, ERROR_CODES[error]);
}

export function replyWithCode(
  api: GatedApi,
  request: IncomingRequest,
  errorCode: number,
): HandlerResult {
  if (api === 'JoinGroup') return reply(api, request, { errorCode, protocolName: '' });
  if (!isCommit(api)) return reply(api, request, { errorCode });
  if (!isDecodable(api, request)) return 'close';
  const topics = decodeBody(api, request).topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }));
  return reply(api, request, { topics });
}
