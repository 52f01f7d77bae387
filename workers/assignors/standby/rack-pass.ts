/**
 * The checks that racks.ts and tag-index.ts share for rack-aware standby placement.
 * workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */

import { at, type Workspace } from '../../buffer/layout.ts';
import type { LeastLoaded } from '../common/least-loaded.ts';
import type { ProcessMembers } from '../common/process-members.ts';

/** The context for choosing one rack-aware standby. */
export type RackPass = {
  readonly workspace: Workspace;
  readonly task: number;
  /**
   * The number of processes listed in `workspace.holders`, to which the task is already assigned.
   * The caller must also have marked them with `markHolders`.
   */
  readonly holderCount: number;
  /** The task limit per member. `workspace.groupLimit` may raise it for a tag group. */
  readonly limit: number;
  readonly members: ProcessMembers;
  /** The processes in load order, grouped by `workspace.tagGroup`. */
  readonly processes: LeastLoaded;
};

export function limitOf({ workspace, limit }: RackPass, group: number): number {
  return Math.max(limit, at(workspace.groupLimit, group));
}

/** Whether the process has a member below the limit. */
export function hasCapacity(pass: RackPass, process: number): boolean {
  const { count, tagGroup } = pass.workspace;
  return at(count, pass.members.leastLoaded(process)) < limitOf(pass, at(tagGroup, process));
}

/** Whether the process has a value for the tag key that none of the task's replicas has yet. */
export function isNewValue(
  { workspace, holderCount }: RackPass,
  process: number,
  key: number,
): boolean {
  const { tagValue, holders, size } = workspace;
  const value = at(tagValue, process * size.tagKeys + key);
  if (value === -1) return false;
  for (let i = 0; i < holderCount; i++) {
    if (at(tagValue, at(holders, i) * size.tagKeys + key) === value) return false;
  }
  return true;
}
