import type { LagResponse } from '../../lag/types.ts';
import { useResource } from './use-resource.ts';

/**
 * Fetches the lag of a group's members and subtopologies, for a view that is complete without it.
 * Returns undefined until lag has been measured, and so always in standalone mode.
 */
export function useLag(groupId: string): LagResponse | undefined {
  const { data } = useResource('lag', { group: groupId, limit: 1 });
  return data?.measuredAtMs === null ? undefined : data;
}
