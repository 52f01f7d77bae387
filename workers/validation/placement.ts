import { listAll } from '../assignors/common/member-lists.ts';
import { at, type InputAndResult, isSet, type WorkspaceInput } from '../buffer/layout.ts';

/** The encoded output of a custom assignor. */
export type Placement = {
  /** Per task: a member, or -1. */
  readonly active: Int32Array;
  /** Per task: `standbysPerTask` slots, each holding a member or -1. */
  readonly standby: Int32Array;
};

/**
 * Copies a custom assignor's untrusted output into the result arrays. Only what is needed to build
 * the per-member lists is checked here, so the caller must then run `findViolation`.
 *
 * @returns Undefined if the result was written. Otherwise, a description that begins with the key
 *   of the violated invariant, such as H2 (see docs/reference/assignors.md).
 */
export function applyPlacement(
  workspace: InputAndResult,
  { active, standby }: Placement,
): string | undefined {
  const { size, subtopologyOf, stateful } = workspace;
  if (active.length !== size.tasks || standby.length !== size.tasks * size.standbysPerTask) {
    return `H2: the assignment has ${active.length} tasks and ${standby.length} standby slots, expected ${size.tasks} and ${size.tasks * size.standbysPerTask}`;
  }
  for (let t = 0; t < size.tasks; t++) {
    const owner = at(active, t);
    if (!isMemberOrNone(workspace, owner))
      return `H2: active task ${t} is on unknown member ${owner}`;
  }
  for (let index = 0; index < standby.length; index++) {
    const member = at(standby, index);
    if (member === -1) continue;
    const task = Math.floor(index / size.standbysPerTask);
    if (!isMemberOrNone(workspace, member)) {
      return `H2: standby task ${task} is on unknown member ${member}`;
    }
    if (!isSet(stateful, at(subtopologyOf, task))) {
      return `H4: stateless task ${task} has a standby`;
    }
  }
  workspace.active.set(active);
  workspace.standby.set(standby);
  listAll(workspace);
  return undefined;
}

function isMemberOrNone({ size }: WorkspaceInput, member: number): boolean {
  return member >= -1 && member < size.members;
}
