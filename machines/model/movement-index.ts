/** The refiner's index of moving tasks. `machines/warmup/refine.ts` defines the terms. */

import type { TaskIndex } from './task-index.ts';
import type { TaskList, TaskOffset, TasksByRole } from './tasks.ts';

/** A member as the refiner sees it. */
export type RefinerMember = {
  readonly memberId: string;
  readonly processId: string;
  readonly clientId?: string;
  /** The member's current tasks, excluding those pending revocation. */
  readonly assigned: TasksByRole;
  /** Active tasks pending revocation. */
  readonly revokedActives?: TaskList;
  /** Warm-ups pending revocation. They occupy a slot until the member confirms the revocation. */
  readonly revokedWarmups: TaskList;
  /** The active and standby tasks that the assignor chose for the member. */
  readonly target: TasksByRole;
  readonly taskOffsets: readonly TaskOffset[];
  readonly taskEndOffsets: readonly TaskOffset[];
  /** The subtopologies whose sums may cover other changelogs, because the member is stale. */
  readonly otherChangelogs?: ReadonlySet<string> | undefined;
  /** Wall-clock time at which either offset list last arrived, if any has. */
  readonly reportedAtMs: number | undefined;
  /**
   * Whether the client reports replica offsets. After the group is loaded from the log, the value
   * is `unknown` until the member's first heartbeat.
   */
  readonly reportsOffsets: 'yes' | 'no' | 'unknown';
  /** Wall-clock time until which a report about the member's latest tasks may still be on its way. */
  readonly reportDueAtMs: number;
  /** Whether the member's process is being drained. */
  readonly isDraining: boolean;
  /** When the member's drain expires. All drains have the same lifetime, so this orders them by their start. */
  readonly drainExpiresAtMs?: number | undefined;
  /** Whether the member may be given a task of which it has no replica. */
  readonly acceptsNewTasks: boolean;
  /** Whether the member's next heartbeat is imminent, so that it would pick up a task at once. */
  readonly isAttentive: boolean;
};

/** The sentinel for a missing index. */
export const NONE = -1;

/**
 * The stateful tasks of all members in compressed sparse row form, with one row per member and
 * role. The refiner scans them repeatedly, so a contiguous array is faster than task lists.
 */
export type TaskRows = {
  /** The start of each row in `tasks`. The row number is `ROWS_PER_MEMBER * member + role`. */
  readonly starts: Int32Array;
  readonly tasks: Int32Array;
};

/** The offset of each role within a member's rows. */
export const [ACTIVE, STANDBY, WARMUP] = [0, 1, 2] as const;
export const ROWS_PER_MEMBER = 3;

/** An array-backed linked list of members for each movement, sorted by member id. */
export type MembersByMovement = {
  /** The first entry of each movement's list, or {@link NONE}. */
  readonly heads: Int32Array;
  /** The successor of each entry, or {@link NONE}. */
  readonly next: Int32Array;
  /** The member of each entry. */
  readonly members: Int32Array;
};

/** The current standbys and warm-ups of moving tasks. A replica's number is its entry index. */
export type Replicas = MembersByMovement & {
  /** Entries below this index are standbys; the rest are warm-ups. */
  readonly standbyCount: number;
};

/** Members grouped by process. */
export type Processes = {
  /** The process of each member. */
  readonly byMember: Int32Array;
  /** For each member, the next member of the same process, or {@link NONE}. */
  readonly nextMember: Int32Array;
  /** The head of each process's member list. */
  readonly firstMember: readonly number[];
  /** The number of members in each process. */
  readonly memberCounts: readonly number[];
  /** The number of stateful tasks on each process, over all roles. */
  readonly taskCounts: readonly number[];
};

/**
 * The current and target placement of every movement.
 *
 * Members, processes, tasks, movements and replicas are identified by zero-based indexes. This
 * avoids allocating tens of thousands of objects for each refinement of a large group.
 */
export type MovementIndex = {
  readonly taskIndex: TaskIndex;
  readonly members: readonly RefinerMember[];
  readonly memberIndexById: ReadonlyMap<string, number>;
  readonly processes: Processes;
  /** The tasks currently assigned to each member. */
  readonly assignedRows: TaskRows;
  /** The tasks in each member's target. */
  readonly targetRows: TaskRows;
  /** The movement of each task, or {@link NONE}. Movements are numbered in task order. */
  readonly movementByTask: Int32Array;
  /** The task of each movement. */
  readonly tasks: Int32Array;
  /** The holder of each movement, or {@link NONE}. If there are two, the lower member id wins. */
  readonly holders: Int32Array;
  /** The target owner of each movement, or {@link NONE}. */
  readonly targetOwners: Int32Array;
  readonly replicas: Replicas;
  /** The members that have a standby of each moving task in the target. */
  readonly standbyTargets: MembersByMovement;
  /** The number of warm-ups of stateful tasks, including those pending revocation. */
  readonly warmupCount: number;
};
