import type { RequestOf } from '../wire/apis.ts';

export type DescriptionPush = RequestOf<'StreamsGroupTopologyDescriptionUpdate'>;

export type DescriptionLookup =
  | { readonly status: 'AVAILABLE'; readonly description: DescriptionPush['topologyDescription'] }
  | { readonly status: 'NOT_REQUESTED' | 'NOT_STORED' | 'ERROR'; readonly description?: undefined };

/** The interface through which handlers reach topology descriptions (KIP-1331). */
export interface DescriptionService {
  /** Resolves once the description is stored. Rejects with `ApiError`. */
  push(request: DescriptionPush): Promise<void>;
  /**
   * Returns the description of a topology epoch. A failure is reported as ERROR and never thrown.
   */
  lookUp(groupId: string, topologyEpoch: number): Promise<DescriptionLookup>;
}
