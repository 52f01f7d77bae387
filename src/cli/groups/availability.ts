import type { GroupListResponse } from '../../admin/api/types.ts';
import { type AdminEndpoint, fetchAdmin } from '../fetch-admin.ts';

export const NO_BROKER = 'No broker is reachable from Headgate.';

type Availability = Partial<Pick<GroupListResponse, 'brokersUnreachable' | 'unavailableShards'>>;

/** Asks what keeps a server from serving its groups. The result is empty if the request fails. */
export function fetchAvailability(admin: AdminEndpoint): Promise<Availability> {
  return fetchAdmin<Availability>(admin, '/api/groups?limit=1').catch(() => ({}));
}
