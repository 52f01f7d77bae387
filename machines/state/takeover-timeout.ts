/** The takeover timeout, with which a silent process loses its tasks. See docs/internals/protocol.md#takeovers. */

import type { Group } from '../model/group.ts';
import type { GroupSettings } from '../model/settings.ts';
import { hasUnloggedStore, isExactlyOnceThroughout } from './reported-stores.ts';

/**
 * Returns a group's takeover timeout, or 0 if it has none. A group that has set none gets the default
 * while it has standbys and all members report exactly-once. The writes of a removed process are then
 * fenced, so the removal of a live one cannot change a result.
 */
export function groupTimeoutOf(group: Group, settings: GroupSettings): number {
  const { takeoverTimeoutMs, defaultTakeoverTimeoutMs, numStandbyReplicas } = settings;
  if (defaultTakeoverTimeoutMs === undefined) return takeoverTimeoutMs;
  // A custom store removes the standbys after the settings have been resolved.
  const applies = numStandbyReplicas > 0 && isExactlyOnceThroughout(group, group.members.size);
  return applies ? defaultTakeoverTimeoutMs : 0;
}

/**
 * Whether a group's takeover timeout applies. It is suspended during a topology update, because an old
 * instance could not rejoin after its removal, and the restart of a static canary would undo the update.
 * Nor does it apply to a group with an unmovable store without a changelog, which a standby lacks.
 */
export function isTakeoverInEffect(group: Group, settings: GroupSettings): boolean {
  const { membersByTopologyEpoch, topology } = group;
  return (
    groupTimeoutOf(group, settings) > 0 &&
    !hasUnloggedStore(group, settings) &&
    membersByTopologyEpoch.size === 1 &&
    membersByTopologyEpoch.has(String(topology?.epoch))
  );
}

/**
 * Whether standbys continue the tasks of a process that restarts. Without them, the tasks would be restored.
 * The default timeout does not count, because it is meant only for a process that has failed.
 */
export function hasStandbyTakeovers(group: Group, settings: GroupSettings): boolean {
  const { takeoverTimeoutMs, numStandbyReplicas } = settings;
  return takeoverTimeoutMs > 0 && numStandbyReplicas > 0 && isTakeoverInEffect(group, settings);
}

/** Whether a task may be taken over without a standby. */
export function isStandbyOptional(group: Group, settings: GroupSettings): boolean {
  return settings.isStandbyOptional === true && isTakeoverInEffect(group, settings);
}
