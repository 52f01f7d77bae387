/** The takeover timeout, with which a silent process loses its tasks. See docs/internals/protocol.md#takeovers. */

import type { Group } from './group.ts';
import type { GroupSettings } from './settings.ts';

/**
 * Whether a group's takeover timeout applies. It is suspended during a topology update, because an old
 * instance could not rejoin after its removal, and the restart of a static canary would undo the update.
 */
export function isTakeoverInEffect(
  { membersByTopologyEpoch, topology }: Group,
  { takeoverTimeoutMs }: GroupSettings,
): boolean {
  return (
    takeoverTimeoutMs > 0 &&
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
