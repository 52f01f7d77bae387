import { listAll } from '../assignors/common/member-lists.ts';
import { at, type InputAndResult, isSet, type WorkspaceInput } from '../buffer/layout.ts';

/** Where every task is to be, in dense numbers: what comes of an assignor that is not one of ours. */
export type Placement = {
  /** By task: a member, or -1. */
  readonly active: Int32Array;
  /** By task `slots` members; the rest -1. */
  readonly standby: Int32Array;
};

/**
 * Makes a placement the result of a problem, as if one of our assignors had found it. Trusts nothing of it: members that
 * are none, and standbys of stateless tasks, are refused here, everything else is for `findViolation` to find.
 *
 * @returns what is wrong with it, beginning with the rule's id; undefined if the result is filled in.
 *
 * Source: assignors 2 (H2, H4).
 */
export function applyPlacement(
  workspace: InputAndResult,
  { active, standby }: Placement,
): string | undefined {
  const { size, subtopologyOf, stateful } = workspace;
  if (active.length !== size.tasks || standby.length !== size.tasks * size.slots) {
    return `H2: placement of ${active.length} tasks and ${standby.length} standbys, wanted ${size.tasks} and ${size.tasks * size.slots}`;
  }
  for (let t = 0; t < size.tasks; t++) {
    const owner = at(active, t);
    if (!isMember(workspace, owner)) return `H2: active task ${t} is on unknown member ${owner}`;
  }
  for (let index = 0; index < standby.length; index++) {
    const member = at(standby, index);
    if (member === -1) continue;
    const task = Math.floor(index / size.slots);
    if (!isMember(workspace, member)) return `H2: standby ${task} is on unknown member ${member}`;
    if (!isSet(stateful, at(subtopologyOf, task)))
      return `H4: stateless task ${task} has a standby`;
  }
  workspace.active.set(active);
  workspace.standby.set(standby);
  listAll(workspace);
  return undefined;
}

function isMember({ size }: WorkspaceInput, member: number): boolean {
  return member >= -1 && member < size.members;
}
