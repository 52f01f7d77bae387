/** Derives the draining processes of a group from its members' drain marks. */

import { PersistentMap } from '../lib/persistent-map.ts';
import type { Group } from '../model/group.ts';
import { STATIC_LEAVE_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import type { Behaviour } from '../model/profile.ts';

type DrainBehaviour = Pick<Behaviour, 'drains' | 'assignToStaleMembers'>;

type CacheEntry = Pick<Group, 'members' | 'topology'> & {
  readonly behaviour: DrainBehaviour;
  readonly processIds: ReadonlySet<string>;
};

export const NO_PROCESSES: ReadonlySet<string> = new Set();

const cache = new WeakMap<Group['drainMarks'], CacheEntry>();
const memberCache = new WeakMap<
  ReadonlySet<string>,
  Record<'members' | 'outside', Group['members']>
>();

/**
 * Returns the ids of the processes whose mark is in effect. No mark is in effect while no other
 * process can take tasks. The same object is returned until the marks or the result change.
 */
export function drainingProcesses(group: Group, behaviour: DrainBehaviour): ReadonlySet<string> {
  const { drainMarks, members, topology } = group;
  if (drainMarks.size === 0 || !behaviour.drains) return NO_PROCESSES;
  const cached = cache.get(drainMarks);
  if (cached?.members === members && cached.topology === topology && cached.behaviour === behaviour)
    return cached.processIds;
  const marked = markedProcesses(group);
  const current = marked.size > 0 && hasReceiver(group, marked, behaviour) ? marked : NO_PROCESSES;
  const processIds = cached && sameIds(cached.processIds, current) ? cached.processIds : current;
  cache.set(drainMarks, { members, topology, behaviour, processIds });
  return processIds;
}

/** Returns the ids of the processes that have a marked member, whether or not they drain. */
export function markedProcesses({ drainMarks, members }: Group): Set<string> {
  const processIds = new Set<string>();
  for (const memberId of drainMarks.keys()) {
    const member = members.get(memberId);
    if (member !== undefined) processIds.add(member.processId);
  }
  return processIds;
}

/**
 * Whether a member outside the given processes is running and may be given new tasks.
 *
 * @param isGone Excludes further members.
 */
export function hasReceiver(
  { members, topology }: Group,
  excluded: ReadonlySet<string>,
  { assignToStaleMembers }: DrainBehaviour,
  isGone?: (memberId: string) => boolean,
): boolean {
  for (const { memberId, processId, memberEpoch, topologyEpoch } of members.values()) {
    if (excluded.has(processId) || memberEpoch === STATIC_LEAVE_EPOCH) continue;
    if (isGone?.(memberId)) continue;
    if (assignToStaleMembers || topologyEpoch === topology?.epoch) return true;
  }
  return false;
}

/**
 * Returns the members of all other processes. While an assignment is delayed, every heartbeat calls
 * this, so it updates its previous result for the same set.
 */
export function membersOutside(
  { members }: Group,
  processIds: ReadonlySet<string>,
): Group['members'] {
  if (processIds.size === 0) return members;
  const cached = memberCache.get(processIds);
  let outside = cached?.outside ?? members;
  (cached?.members ?? PersistentMap.empty<Member>()).forEachChange(members, (id, _, member) => {
    const isOutside = member !== undefined && !processIds.has(member.processId);
    outside = isOutside ? outside.set(id, member) : outside.delete(id);
  });
  memberCache.set(processIds, { members, outside });
  return outside;
}

function sameIds(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every((id) => b.has(id));
}
