/** The requests that a migration has to hold or redirect. */

import type { IncomingRequest } from '../../server/dispatch.ts';
import { apis } from '../../wire/apis.ts';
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
