import type { MemberRow, TaskRow } from '../../../admin/api/types.ts';
import { ROLES, type Role } from '../../lib/roles.ts';

/** How a member's replica of a task compares with the target assignment. */
export type PlacementStatus = 'held' | 'incoming' | 'outgoing' | 'revoking';

export type Placement = {
  readonly task: string;
  readonly role: Role;
  readonly member: MemberRow;
  readonly status: PlacementStatus;
};

export const STATUS_LABELS: Readonly<Record<PlacementStatus, string>> = {
  held: 'Assigned',
  incoming: 'Planned to arrive',
  outgoing: 'Planned to leave',
  revoking: 'Being revoked',
};

/** Lists the current and the planned replicas of a task. */
export function placementsOf(row: TaskRow, members: readonly MemberRow[]): readonly Placement[] {
  return ROLES.flatMap((role) =>
    [...new Set([...(row.current[role] ?? []), ...(row.target[role] ?? [])])].flatMap((index) => {
      const member = members[index];
      return member ? [{ task: row.task, role, member, status: statusOf(row, role, index) }] : [];
    }),
  );
}

function statusOf(
  { current, target, revoking }: TaskRow,
  role: Role,
  index: number,
): PlacementStatus {
  if (revoking?.[role]?.includes(index)) return 'revoking';
  if (!current[role]?.includes(index)) return 'incoming';
  // A warm-up is a step towards the target assignment, so the target need not contain it.
  return role === 'warmup' || target[role]?.includes(index) ? 'held' : 'outgoing';
}

export function isOnTarget(row: TaskRow, members: readonly MemberRow[]): boolean {
  return (
    row.current.active !== undefined &&
    placementsOf(row, members).every(({ status }) => status === 'held')
  );
}

export function ownerNames(
  members: readonly MemberRow[],
  indexes: readonly number[] = [],
): readonly string[] {
  return indexes.flatMap((index) => members[index]?.name ?? []);
}
