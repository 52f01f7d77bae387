import type { AssignableMember, TaskReports } from '../../machines/model/assignment.ts';
import type { TasksByRole } from '../../machines/model/tasks.ts';
import type { MemberTasks } from './member-tasks.ts';

/** What `EncodedGroup` caches about one member between assignor runs. */
export type MemberEntry = {
  readonly id: string;
  member: AssignableMember;
  reports: TaskReports;
  /** Undefined if the member has changed and must be read again. */
  tasks: MemberTasks | undefined;
  process: ProcessEntry;
  /** The member's number when `EncodedGroup` last updated its task index, or -1 if it had none. */
  number: number;
  /** The value that `tasks` had when the task index was last updated. */
  indexedTasks: MemberTasks | undefined;
  /** The member's current target assignment. */
  target: TasksByRole | undefined;
};

/** The encoder's cached state for one Kafka Streams process. */
export type ProcessEntry = { readonly id: string; number: number; memberCount: number };
