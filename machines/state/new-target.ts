import type { TargetChange } from '../model/assignment-analysis.ts';
import type { Group } from '../model/group.ts';
import type { TargetState } from './off-target.ts';
import type { TargetValueRecord } from './records.ts';

/** A new target assignment, as a difference from the installed one. */
export type NewTarget = {
  /** Sorted by member id. */
  readonly changes: readonly TargetChange[];
  /** One record per change, in the same order. */
  readonly records: readonly TargetValueRecord[];
  readonly targetState: TargetState;
};

/**
 * A target whose records were built in advance. It can be installed without adjustment if the group
 * has not changed since the assignor run started.
 */
export type PreparedTarget = NewTarget & {
  /** The group when the run started. */
  readonly group: Group;
};
