import type { AssignableMember, TaskReports } from '../../machines/model/assignment.ts';
import type { TasksByRole } from '../../machines/model/tasks.ts';
import type { MemberTasks } from './member-tasks.ts';

/** The encoder's cached state for one member. */
export type MemberEntry = {
  readonly id: string;
  member: AssignableMember;
  reports: TaskReports;
  /** Undefined if the member has changed and must be read again. */
  tasks: MemberTasks | undefined;
  process: ProcessEntry;
  /** The member's number as of the last index update, or -1 if it is not indexed. */
  number: number;
  /** The value of `tasks` as of the last index update. */
  indexedTasks: MemberTasks | undefined;
  /** The member's current target assignment. */
  target: TasksByRole | undefined;
};

/** The encoder's cached state for one Kafka Streams process. */
export type ProcessEntry = { readonly id: string; number: number; memberCount: number };
