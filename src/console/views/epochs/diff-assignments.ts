import type { AssignmentResponse } from '../../../admin/api/types.ts';
import { compareNaturally } from '../../lib/format.ts';
import { ROLES, type Role } from '../../lib/roles.ts';

/** The names of the members that lost and gained a task in one role. */
export type Change = {
  readonly task: string;
  readonly role: Role;
  readonly from: readonly string[];
  readonly to: readonly string[];
};

type Owner = { readonly memberId: string; readonly name: string };

/** Lists the changes by role, then by task. */
export function diffAssignments(
  before: AssignmentResponse,
  after: AssignmentResponse,
): readonly Change[] {
  return ROLES.flatMap((role) => {
    const oldOwners = ownersByTask(before, role);
    const newOwners = ownersByTask(after, role);
    return [...new Set([...oldOwners.keys(), ...newOwners.keys()])]
      .map((task) => ({
        task,
        role,
        from: namesExcept(oldOwners.get(task), newOwners.get(task)),
        to: namesExcept(newOwners.get(task), oldOwners.get(task)),
      }))
      .filter(({ from, to }) => from.length + to.length > 0)
      .sort((a, b) => compareNaturally(a.task, b.task));
  });
}

function ownersByTask(
  { members }: AssignmentResponse,
  role: Role,
): ReadonlyMap<string, readonly Owner[]> {
  const replicas = members.flatMap(({ memberId, name, [role]: tasks }) =>
    tasks.map((task) => ({ task, memberId, name })),
  );
  return Map.groupBy(replicas, ({ task }) => task);
}

function namesExcept(
  owners: readonly Owner[] = [],
  excluded: readonly Owner[] = [],
): readonly string[] {
  return owners
    .filter((owner) => !excluded.some(({ memberId }) => memberId === owner.memberId))
    .map(({ name }) => name);
}
