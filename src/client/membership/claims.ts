/** Sets of tasks in which each task has one role. */

import type { Task } from '../client-api.js';
import { fromTaskIds, type TaskIds, toTaskIds } from '../tasks.ts';

export type Role = 'active' | 'standby' | 'warmup';
export type Claim<T extends Task = Task> = { readonly task: T; readonly role: Role };

/** Keyed by task id. */
export type Claims = ReadonlyMap<string, Claim>;

export type WireAssignment = Readonly<Record<`${Role}Tasks`, TaskIds | null>>;

/** If a task is listed in two roles, the later one applies. */
const ROLES = ['warmup', 'standby', 'active'] as const;

export function fromWireAssignment(assignment: WireAssignment): Claims {
  const claims = new Map<string, Claim>();
  for (const role of ROLES) {
    for (const task of fromTaskIds(assignment[`${role}Tasks`] ?? []))
      claims.set(task.id, { task, role });
  }
  return claims;
}

export function toWireAssignment(claims: Claims): WireAssignment {
  const inRole = (role: Role) =>
    toTaskIds([...claims.values()].filter((claim) => claim.role === role).map(({ task }) => task));
  return {
    activeTasks: inRole('active'),
    standbyTasks: inRole('standby'),
    warmupTasks: inRole('warmup'),
  };
}

/** Whether `other` has every task of `claims`, in the same role. */
export function isSubset(claims: Claims, other: Claims): boolean {
  for (const [id, { role }] of claims) if (other.get(id)?.role !== role) return false;
  return true;
}

/** Returns those of `claims` that `other` has in the same role. */
export function intersect(claims: Claims, other: Claims): Claims {
  return new Map([...claims].filter(([id, { role }]) => other.get(id)?.role === role));
}
