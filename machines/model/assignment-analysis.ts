/**
 * Types that describe an assignment after it is computed: why tasks moved and how balanced the
 * result is. Reason codes and the field names of `MoveReason`, `MovedTasks`, `TargetReport` and
 * `QualityMetrics` are stored in the journal and returned by the admin API. Do not rename them.
 */

import type { Group } from './group.ts';
import type { TasksByRole } from './tasks.ts';

/**
 * Why a task left its previous owner or needed a new one. Reasons are inferred by comparing the
 * assignment before and after the run. If several apply, the first in this list is reported.
 *
 * A quota is an even share among the participating members. A single task never exceeds a quota.
 *
 * For an active task:
 * - `unheard`: it had no owner, and no member reported state for it.
 * - `unowned`: it had no owner. The last owner may have left or may be revoking it.
 * - `staleOwner`: its owner has a stale topology.
 * - `aboveStatefulShare`: its owner exceeded the quota of stateful active tasks.
 * - `aboveShare`: its owner exceeded the quota of all active tasks.
 * - `processAboveShare`: its owner's process exceeded either quota, summed over its members.
 * - `aboveSubtopologyShare`: its owner, or that process, exceeded the quota for the subtopology.
 * - `ownerFull`: its owner reaches the quota without it.
 *
 * For a standby:
 * - `tooFewCopies`: the task had fewer standbys than it has now.
 * - `copyPromoted`: the process of a previous standby now has the active task.
 * - `sameTags`: a previous standby shared a tag value with another replica; the new one does not.
 * - `holderFull`: the previous standby owner reaches its quota, over all roles, without it.
 *
 * For both, `assignor` means that none of the above applies.
 */
export const DEPARTURE_REASONS = [
  'unheard',
  'unowned',
  'staleOwner',
  'aboveStatefulShare',
  'aboveShare',
  'processAboveShare',
  'aboveSubtopologyShare',
  'ownerFull',
  'tooFewCopies',
  'copyPromoted',
  'sameTags',
  'holderFull',
  'assignor',
] as const;

/**
 * Why a task was placed on its new member. If several apply, the first in this list is reported.
 *
 * - `wasActive`, `hadStandby`, `hadWarmup`: the member already had the task in that role.
 * - `claimed`: the member had the task as active, but so did another member.
 * - `processHad`: another member of the same process had the task in some role.
 * - `onDisk`: the process has state for the task on disk.
 * - `newTags` (standbys only): the process has a tag value that no other replica has.
 * - `belowShare`: without the task, the member would be below its quota. The quota counts stateful
 *   actives for a stateful active, all actives for a stateless one, and all roles for a standby.
 * - `noOtherProcess` (standbys only): every process that accepts new tasks has a replica.
 * - `assignor`: none of the above applies.
 *
 * The goals of a custom assignor are unknown, so its placement reason is always `assignor`. Its
 * only specific departure reasons are `unheard`, `unowned`, `staleOwner`, `tooFewCopies` and
 * `copyPromoted`.
 */
export const PLACEMENT_REASONS = [
  'wasActive',
  'hadStandby',
  'hadWarmup',
  'claimed',
  'processHad',
  'onDisk',
  'newTags',
  'belowShare',
  'noOtherProcess',
  'assignor',
] as const;

/** Why a task moves: `leaving` is the departure reason and `landing` is the placement reason. */
export type MoveReason = {
  /** The journal uses `draining` if the previous owner was omitted from the assignor's input. */
  readonly leaving: (typeof DEPARTURE_REASONS)[number] | 'draining';
  readonly landing: (typeof PLACEMENT_REASONS)[number];
};

/**
 * Looks up the move reasons of one assignor run. A lookup returns undefined if the member already
 * had the task. Reasons are interned, so they can be compared by identity.
 */
export interface MoveReasons {
  forActives(subtopologyId: string): (partition: number) => MoveReason | undefined;
  forStandbys(
    memberId: string,
    subtopologyId: string,
  ): (partition: number) => MoveReason | undefined;
}

/** The quality metrics and move reasons of one assignor run. */
export type AssignmentAnalysis = {
  readonly quality: QualityMetrics;
  readonly reasons: MoveReasons;
};

/** Tasks in a new target that share a role, source, destination and reason. */
export type MovedTasks = {
  readonly role: 'active' | 'standby';
  /** The owner in the previous target, or the member whose standby is replaced. Null if none. */
  readonly from: string | null;
  /** The member that runs the active tasks, if `from` has not yet received them. */
  readonly owner?: string;
  /** The new owner, or null if the tasks are only removed. */
  readonly to: string | null;
  /** Null if the new owner already has the tasks or the reason is unknown. */
  readonly reason: MoveReason | null;
  /** Text to display after a single task id, such as "is planned to move from A to B: ...". */
  readonly said: string;
  /** Task ids, such as `0_3`. */
  readonly tasks: readonly string[];
};

/** The journal's summary of an assignor run. `figures` holds its quality metrics. */
export type TargetReport = {
  readonly assignor: string;
  readonly figures: QualityMetrics;
  /** The first {@link MOVED_TASKS_MAX} moved tasks, in the order of the journal lines. */
  readonly moves: readonly MovedTasks[];
  /** The number of moved tasks omitted from `moves`. */
  readonly movesLeftOut: number;
};

export const MOVED_TASKS_MAX = 200;

/** The scalar fields of {@link QualityMetrics}. */
export const QUALITY_METRICS = [
  'tasks',
  'statefulTasks',
  'sharers',
  'unassigned',
  'statefulSpread',
  'activeSpread',
  'loadSpread',
  'held',
  'moved',
  'leastMoved',
  'statefulHeld',
  'statefulMoved',
  'leastStatefulMoved',
  'copiesBuilt',
  'copiesHeld',
  'copiesKept',
  'statesOnDisk',
  'statesReused',
] as const satisfies readonly Exclude<keyof QualityMetrics, 'tagDiversity'>[];

/**
 * Measures the balance of an assignment and the cost of moving to it. A spread is the maximum minus
 * the minimum over the participating members. See docs/reference/assignors.md.
 */
export type QualityMetrics = {
  readonly tasks: number;
  readonly statefulTasks: number;
  /** Participating members: those on the current topology, plus stale ones that keep a task. */
  readonly sharers: number;
  /** Tasks for which no member is eligible. */
  readonly unassigned: number;
  /** The spread of stateful active tasks per member. */
  readonly statefulSpread: number;
  /** The spread of active tasks per member. */
  readonly activeSpread: number;
  /** The spread of process load: a process's tasks in all roles, divided by its member count. */
  readonly loadSpread: number;
  /** Active tasks that had an owner in the group before the run. */
  readonly held: number;
  /** The number of `held` tasks that left their owner. */
  readonly moved: number;
  /** The minimum number of moves needed for an active task spread of at most one. */
  readonly leastMoved: number;
  /** This field and the next two restrict `held`, `moved` and `leastMoved` to stateful tasks. */
  readonly statefulHeld: number;
  readonly statefulMoved: number;
  readonly leastStatefulMoved: number;
  /** Replicas placed on a process that had none. Each must be restored or read from disk. */
  readonly copiesBuilt: number;
  /**
   * Standbys and warm-ups before the run, counted per process and capped at the number that a task
   * can keep. `copiesKept` counts those that stayed on their process.
   */
  readonly copiesHeld: number;
  readonly copiesKept: number;
  /**
   * Task states that a process reported on disk without holding the task. `statesReused` counts
   * those whose process was then given the task.
   */
  readonly statesOnDisk: number;
  readonly statesReused: number;
  /**
   * For each tag in `rack.aware.assignment.tags`, how well replicas are spread over the tag's
   * values, averaged over stateful tasks. 1 is best. Null if the tag has fewer than two values.
   */
  readonly tagDiversity: readonly { readonly tag: string; readonly diversity: number | null }[];
};

/** A member's previous and new target assignment. */
export type TargetChange = {
  readonly memberId: string;
  readonly before: TasksByRole;
  readonly after: TasksByRole;
};

/** An installed target whose journal lines are written once the assignment analysis arrives. */
export type PendingExplanation = {
  /** The ids of the processes that were draining when the run started. */
  readonly draining?: ReadonlySet<string> | undefined;
  readonly assignor: string;
  readonly changes: readonly TargetChange[];
  /** Where to insert the explanation among the decision's other journal lines. */
  readonly lineIndex: number;
  readonly incarnation: number;
  /** The group after the target was installed. */
  readonly group: Group;
};
