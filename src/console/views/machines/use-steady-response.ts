import { useRef } from 'preact/hooks';
import type { MachineEventsResponse } from '../../../admin/api/types.ts';
import { isBadLink, type Resource } from '../../api/use-resource.ts';

/**
 * Keeps the last response while the next one loads, so that stepping does not blank the view. A past
 * moment cannot change, so an exact one is kept even if a refresh races with a change to the group.
 */
export function useSteadyResponse(
  { data, status }: Resource<MachineEventsResponse>,
  selection: string,
): MachineEventsResponse | undefined {
  const last = useRef<{ selection: string; data: MachineEventsResponse } | undefined>(undefined);
  if (isBadLink(status)) last.current = undefined;
  if (data !== undefined) {
    const known = last.current?.selection === selection ? last.current.data.moment : null;
    const isBetter =
      known?.event && known.accuracy === 'exact' && data.moment?.accuracy !== 'exact';
    last.current = { selection, data: isBetter ? { ...data, moment: known } : data };
  }
  return last.current?.data;
}
