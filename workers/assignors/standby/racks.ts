/**
 * Rack-aware standby placement. A process "adds a new value" for a tag key, such as `zone`, if no
 * replica of the task is in that process's zone yet. workers/buffer/layout.ts defines the workspace
 * arrays and the terms used here.
 */

import { at } from '../../buffer/layout.ts';
import { STALE_OFFSET } from '../common/context.ts';
import { hasCapacity, isNewValue, limitOf, type RackPass } from './rack-pass.ts';
import type { TagIndex } from './tag-index.ts';

/** `tagIndex` is present only if there are too many tag groups to scan for every standby. */
export type DiversityPass = RackPass & { readonly tagIndex: TagIndex | undefined };

/** No process adds a new value for the tag key. */
export const NO_NEW_VALUE = -1;
/** Some processes add a new value, but none of the best ones has the task's state. */
export const NO_HOLDER = -2;

/**
 * Picks the member for a task's next standby among the processes that add a new value for a tag
 * key. Processes with identical tags are evaluated as one group. The preferences are, in order:
 *
 * 1. A group with spare capacity. If there is none, diversity takes precedence over balance.
 * 2. New values for the later tag keys, in their configured order.
 * 3. A process that has the task's state, subject to `holderPolicy`.
 * 4. The least loaded process.
 *
 * @param key An index into `rack.aware.assignment.tags`.
 * @param holderPolicy Whether having the task's state is preferred, required or ignored.
 * @returns A member, {@link NO_NEW_VALUE} or {@link NO_HOLDER}.
 */
export function pickForDiversity(
  pass: DiversityPass,
  key: number,
  holderPolicy: 'preferred' | 'required' | 'ignored',
): number {
  const { workspace, processes, tagIndex } = pass;
  const { size, groupBest } = workspace;
  if (tagIndex !== undefined) {
    if (!tagIndex.hasNewValue(pass, key)) return NO_NEW_VALUE;
    const process = tagIndex.find(pass, key);
    if (process !== -1) {
      const holder = holderPolicy === 'ignored' ? -1 : findPreviousHolder(pass, key, true);
      if (holder !== -1) return holder;
      return holderPolicy === 'required' ? NO_HOLDER : pass.members.leastLoaded(process);
    }
  }
  let groupCount = findGroups(pass, key, true);
  const anyHasCapacity = groupCount > 0;
  if (!anyHasCapacity) groupCount = findGroups(pass, key, false);
  if (groupCount === 0) return NO_NEW_VALUE;
  for (let laterKey = key + 1; laterKey < size.tagKeys && groupCount > 1; laterKey++) {
    groupCount = keepGroupsWithNewValue(pass, laterKey, groupCount);
  }

  if (holderPolicy !== 'ignored') {
    const holder = findPreviousHolder(pass, FULL_SCAN, anyHasCapacity);
    if (holder !== -1) return holder;
  }
  if (holderPolicy === 'required') return NO_HOLDER;
  let least = -1;
  for (let g = 0; g < size.tagGroups; g++) {
    const best = at(groupBest, g);
    if (best !== -1 && (least === -1 || processes.precedes(best, least))) least = best;
  }
  return pass.members.leastLoaded(least);
}

/**
 * Fills `groupBest` for the groups that add a new value for the key, and returns their number. The
 * least loaded process of a group determines whether the group has spare capacity.
 */
function findGroups(pass: RackPass, key: number, requireCapacity: boolean): number {
  const { workspace, processes, task } = pass;
  const { size, groupBest } = workspace;
  let groupCount = 0;
  for (let g = 0; g < size.tagGroups; g++) {
    const best = processes.firstUnmarked(task, g);
    const qualifies =
      best !== -1 && isNewValue(pass, best, key) && (!requireCapacity || hasCapacity(pass, best));
    groupBest[g] = qualifies ? best : -1;
    if (qualifies) groupCount++;
  }
  return groupCount;
}

/** Narrows `groupBest` to the groups with a new value for the key, unless there are none. */
function keepGroupsWithNewValue(pass: RackPass, key: number, groupCount: number): number {
  const { groupBest, size } = pass.workspace;
  let matching = 0;
  for (let g = 0; g < size.tagGroups; g++) {
    const best = at(groupBest, g);
    if (best !== -1 && isNewValue(pass, best, key)) matching++;
  }
  if (matching === 0) return groupCount;
  for (let g = 0; g < size.tagGroups; g++) {
    const best = at(groupBest, g);
    if (best !== -1 && !isNewValue(pass, best, key)) groupBest[g] = -1;
  }
  return matching;
}

/**
 * Returns a member of the first qualifying process that has the task's state, or -1. The previous
 * active owner is tried first, then the candidates in rank order.
 *
 * @param key The key passed to the preceding `TagIndex.find`, or {@link FULL_SCAN} if
 *   `groupBest` lists the qualifying groups.
 */
function findPreviousHolder(pass: DiversityPass, key: number, requireCapacity: boolean): number {
  const { task } = pass;
  const { prevActive, candidateStart, candidateMember } = pass.workspace;
  const previous = at(prevActive, task);
  let receiver = previous === -1 ? -1 : findReceiverInProcess(pass, previous, key, requireCapacity);
  for (let c = at(candidateStart, task); receiver === -1 && c < at(candidateStart, task + 1); c++) {
    receiver = findReceiverInProcess(pass, at(candidateMember, c), key, requireCapacity);
  }
  return receiver;
}

const FULL_SCAN = -1;

/**
 * Chooses who receives the standby in the process of `member`: that member if it is below the
 * limit, and otherwise the least loaded one. Returns -1 if the process does not qualify.
 */
function findReceiverInProcess(
  pass: DiversityPass,
  member: number,
  key: number,
  requireCapacity: boolean,
): number {
  const { workspace } = pass;
  const process = at(workspace.processOf, member);
  if (at(workspace.marks, process) === pass.task || !groupQualifies(pass, process, key)) return -1;
  const limit = limitOf(pass, at(workspace.tagGroup, process));
  const least = pass.members.leastLoaded(process);
  // A process with only stale members is excluded even when capacity is not required.
  if (at(workspace.count, least) >= (requireCapacity ? limit : STALE_OFFSET)) return -1;
  return at(workspace.count, member) < limit ? member : least;
}

function groupQualifies(pass: DiversityPass, process: number, key: number): boolean {
  const { workspace, processes, task, tagIndex } = pass;
  const group = at(workspace.tagGroup, process);
  if (key === FULL_SCAN || tagIndex === undefined) {
    return at(workspace.groupBest, group) !== -1;
  }
  if (!tagIndex.matches(pass, key, process)) return false;
  const best = processes.firstUnmarked(task, group);
  return best !== -1 && hasCapacity(pass, best);
}
