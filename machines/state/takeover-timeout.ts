/** The takeover timeout, with which a silent process loses its tasks. See docs/internals/protocol.md#takeovers. */

import type { Group } from '../model/group.ts';
import type { GroupSettings } from '../model/settings.ts';
import { hasUnloggedStore } from './reported-stores.ts';

/**
 * Whether a group's takeover timeout applies. It is suspended during a topology update, because an old
 * instance could not rejoin after its removal, and the restart of a static canary would undo the update.
 * Nor does it apply to a group with an unmovable store without a changelog, which a standby lacks.
 */
export function isTakeoverInEffect(group: Group, settings: GroupSettings): boolean {
  const { membersByTopologyEpoch, topology } = group;
  return (
    settings.takeoverTimeoutMs > 0 &&
    !hasUnloggedStore(group, settings) &&
    membersByTopologyEpoch.size === 1 &&
    membersByTopologyEpoch.has(String(topology?.epoch))
  );
}

/** Whether standbys continue the tasks of a process that restarts. Without them, the tasks would be restored. */
export function hasStandbyTakeovers(group: Group, settings: GroupSettings): boolean {
  return settings.numStandbyReplicas > 0 && isTakeoverInEffect(group, settings);
}

/** Whether a task may be taken over without a standby. */
export function isStandbyOptional(group: Group, settings: GroupSettings): boolean {
  return settings.isStandbyOptional === true && isTakeoverInEffect(group, settings);
}
