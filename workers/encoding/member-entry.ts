import type { AssignableMember, TaskReports } from '../../machines/model/assignment.ts';
import type { TasksByRole } from '../../machines/model/tasks.ts';
import type { MemberTasks } from './member-tasks.ts';

/** A member with what was read of it, which no run that finds it as the last one did reads again. */
export type MemberEntry = {
  readonly id: string;
  member: AssignableMember;
  reports: TaskReports;
  /** Undefined: to be read. */
  tasks: MemberTasks | undefined;
  process: ProcessEntry;
  /** As it was last written; -1 and undefined: not yet. */
  number: number;
  indexedTasks: MemberTasks | undefined;
  /** The target installed. */
  target: TasksByRole | undefined;
};

/** A process of the group, with how many members it has. */
export type ProcessEntry = { readonly id: string; number: number; memberCount: number };
