import { at } from '../../buffer/layout.ts';
import { STALE_OFFSET } from '../common/context.ts';
import { hasCapacity, isNewValue, limitOf, type RackPass } from './rack-pass.ts';
import type { TagIndex } from './tag-index.ts';

/** A pass that knows a shorter way where there are many groups of equal tags; undefined where they are few. */
export type DiversityPass = RackPass & { readonly tagIndex: TagIndex | undefined };

/** No process brings a new value of the priority key. */
export const NO_NEW_VALUE = -1;
/** Some do, but none of them held the task before. */
export const NO_HOLDER = -2;

/**
 * Picks the member for a task's next standby so that its process brings a new value of the priority key, and of as many
 * lower keys as can be had, the earlier the key the more it counts. Groups of processes with room go first; diversity goes
 * before evenness where none of them has it. Among the processes that do equally well: who held the task before, then the
 * least loaded one.
 *
 * Works on groups of processes with equal tags: they pass or fail together.
 *
 * @param key the priority key, an index into the tag list.
 * @param holderPolicy whether those who held the task before go first among processes that do equally well, are the only ones
 *   to be taken, or are as good as any.
 * @returns a member, {@link NO_NEW_VALUE} or {@link NO_HOLDER}.
 *
 * Source: assignors 5.
 */
export function pickForDiversity(
  pass: DiversityPass,
  key: number,
  holderPolicy: 'first' | 'only' | 'ignored',
): number {
  const { workspace, processes, tagIndex } = pass;
  const { size, groupBest } = workspace;
  if (tagIndex !== undefined) {
    if (!tagIndex.hasNewValue(pass, key)) return NO_NEW_VALUE;
    const process = tagIndex.find(pass, key);
    if (process !== -1) {
      const holder = holderPolicy === 'ignored' ? -1 : findPreviousHolder(pass, key, true);
      if (holder !== -1) return holder;
      return holderPolicy === 'only' ? NO_HOLDER : pass.members.leastLoaded(process);
    }
  }
  let groupCount = findGroups(pass, key, true);
  const anyHasCapacity = groupCount > 0;
  if (!anyHasCapacity) groupCount = findGroups(pass, key, false);
  if (groupCount === 0) return NO_NEW_VALUE;
  for (let lower = key + 1; lower < size.tagKeys && groupCount > 1; lower++) {
    groupCount = keepGroupsWithNewValue(pass, lower, groupCount);
  }

  if (holderPolicy !== 'ignored') {
    const holder = findPreviousHolder(pass, USE_GROUP_BEST, anyHasCapacity);
    if (holder !== -1) return holder;
  }
  if (holderPolicy === 'only') return NO_HOLDER;
  let least = -1;
  for (let g = 0; g < size.tagGroups; g++) {
    const best = at(groupBest, g);
    if (best !== -1 && (least === -1 || processes.precedes(best, least))) least = best;
  }
  return pass.members.leastLoaded(least);
}

/**
 * Fills `groupBest` with the least loaded process of each group that brings a new value of the key; its tags stand for
 * the group's, and its room.
 *
 * @returns how many groups there are.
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

/** Leaves in only the groups that have a new value of the key, if there are any. */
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
 * The previous active, then the candidates by rank, if their process is in a group still in; lands on them if they have room.
 *
 * @param key whose values, with those of lower keys, were found new at the first look; {@link USE_GROUP_BEST}: `groupBest` tells
 *   which groups are in.
 */
function findPreviousHolder(pass: DiversityPass, key: number, requireCapacity: boolean): number {
  const { task } = pass;
  const { prevActive, candStart, candMember } = pass.workspace;
  const previous = at(prevActive, task);
  let receiver = previous === -1 ? -1 : findReceiverInProcess(pass, previous, key, requireCapacity);
  for (let c = at(candStart, task); receiver === -1 && c < at(candStart, task + 1); c++) {
    receiver = findReceiverInProcess(pass, at(candMember, c), key, requireCapacity);
  }
  return receiver;
}

const USE_GROUP_BEST = -1;

function findReceiverInProcess(
  pass: DiversityPass,
  member: number,
  key: number,
  requireCapacity: boolean,
): number {
  const { workspace } = pass;
  const process = at(workspace.procOf, member);
  if (at(workspace.marks, process) === pass.task || !groupQualifies(pass, process, key)) return -1;
  const limit = limitOf(pass, at(workspace.tagGroup, process));
  const least = pass.members.leastLoaded(process);
  // Of a process that is stale as a whole nobody takes a task, full or not.
  if (at(workspace.count, least) >= (requireCapacity ? limit : STALE_OFFSET)) return -1;
  return at(workspace.count, member) < limit ? member : least;
}

function groupQualifies(pass: DiversityPass, process: number, key: number): boolean {
  const { workspace, processes, task, tagIndex } = pass;
  const group = at(workspace.tagGroup, process);
  if (key === USE_GROUP_BEST || tagIndex === undefined)
    return at(workspace.groupBest, group) !== -1;
  if (!tagIndex.matches(pass, key, process)) return false;
  const best = processes.firstUnmarked(task, group);
  return best !== -1 && hasCapacity(pass, best);
}
