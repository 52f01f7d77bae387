/** The input (a "problem") and the result of an assignor run. */

import { PersistentMap } from '../lib/persistent-map.ts';
import type { AssignorFallback } from './assignors.ts';
import type { TargetList } from './encoded-tasks.ts';
import type { Group } from './group.ts';
import type { Member } from './member.ts';
import type { TaskList, TaskOffset, TasksByRole } from './tasks.ts';
import type { KeyValue } from './topology.ts';
import type { MemberTransientState } from './transient-state.ts';

/** A member as an assignor sees it. The task lists exclude tasks pending revocation. */
export type AssignmentMember = {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly processId: string;
  readonly clientTags: readonly KeyValue[];
  readonly topologyEpoch: number;
  readonly active: TaskList;
  readonly standby: TaskList;
  readonly warmup: TaskList;
  readonly taskOffsets: readonly TaskOffset[];
  readonly taskEndOffsets: readonly TaskOffset[];
};

/** The input of an assignor, apart from the members. */
export type AssignmentRequest = {
  readonly groupId: string;
  readonly assignor: string;
  /** The configured assignor, if it is not registered. `assignor` is then the fallback. */
  readonly assignorMissing?: string;
  readonly topologyEpoch: number;
  /** Sorted by id in code-unit order. */
  readonly subtopologies: readonly AssignmentSubtopology[];
  readonly numStandbyReplicas: number;
  readonly acceptableRecoveryLag: bigint;
  readonly rackAwareAssignmentTags: readonly string[];
  /** Reproduce the placement of Kafka's sticky assignor exactly, including its tie-breaking. */
  readonly placeAsKafka?: boolean;
};

export type AssignmentSubtopology = {
  readonly subtopologyId: string;
  readonly taskCount: number;
  readonly stateful: boolean;
};

/** An immutable snapshot of the assignor's input, with the members as a plain list. */
export type AssignmentProblem = AssignmentRequest & {
  /** Sorted by member id in code-unit order. */
  readonly members: readonly AssignmentMember[];
};

/**
 * The same data as an {@link AssignmentProblem}, held as references to the group's immutable maps.
 * Taking such a snapshot is O(1), and structural sharing makes it cheap to diff two snapshots.
 */
export type GroupProblem = AssignmentRequest & {
  readonly members: PersistentMap<AssignableMember>;
  readonly reports: PersistentMap<TaskReports>;
  /** The installed targets. Assignors ignore them; they are used to install the result. */
  readonly targets: PersistentMap<TasksByRole>;
  /** The group at the time of the snapshot. Absent if the problem is not from a live group. */
  readonly group?: Group;
  /** Whether members with a stale topology can receive new tasks. */
  readonly assignToStaleMembers: boolean;
};

/** A problem taken from a live group. */
export type RunProblem = GroupProblem & {
  readonly group: Group;
  /** Set if the result must leave every running task where it is (`keep-on-processes.ts`). */
  readonly keepsProcesses?: true;
};

/** The persisted member fields that assignors use. */
export type AssignableMember = Pick<
  Member,
  'memberId' | 'instanceId' | 'rackId' | 'processId' | 'clientTags' | 'topologyEpoch'
> & { readonly assigned: TasksByRole };

/** The changelog offsets that a member last reported. */
export type TaskReports = Pick<MemberTransientState, 'taskOffsets' | 'taskEndOffsets'> &
  Partial<Pick<MemberTransientState, 'heartbeatVersion'>>;

/** One entry per member, in the problem's order. Results are validated before they are used. */
export type AssignmentResult = {
  readonly members: readonly AssignedTasks[];
  /** Tasks for which no member is eligible. */
  readonly unassigned: TaskList;
};

export type AssignedTasks = Pick<TasksByRole, 'active' | 'standby'>;

/** The result for a {@link GroupProblem}: a new target for each member. */
export type GroupResult = {
  /** The order is unspecified. */
  readonly memberIds: readonly string[];
  /** The targets that were installed when the snapshot was taken, parallel to `memberIds`. */
  readonly installed: readonly (TasksByRole | undefined)[];
  /** The new targets, parallel to `memberIds`. */
  readonly targets: TargetList;
  readonly unassigned: TaskList;
  /** Time spent on the worker thread, by that thread's clock. Absent if no thread was used. */
  readonly threadMs?: number | undefined;
  /** Set if a fallback ran instead of the requested assignor. */
  readonly fallback?: AssignorFallback | undefined;
};

const NO_REPORTS: TaskReports = { taskOffsets: [], taskEndOffsets: [] };

/** Yields the members of a problem lazily, sorted by member id. */
export function* listMembers({
  members,
  reports,
  topologyEpoch,
  assignToStaleMembers,
}: Pick<
  GroupProblem,
  'members' | 'reports' | 'topologyEpoch' | 'assignToStaleMembers'
>): Generator<AssignmentMember> {
  // The default sort order compares code units.
  for (const memberId of [...members.keys()].sort()) {
    const member = members.get(memberId) as AssignableMember;
    const { taskOffsets, taskEndOffsets } = reports.get(memberId) ?? NO_REPORTS;
    yield {
      memberId,
      instanceId: member.instanceId,
      rackId: member.rackId,
      processId: member.processId,
      clientTags: member.clientTags,
      // Assignors give no new tasks to a member whose topology epoch differs from the group's.
      topologyEpoch: assignToStaleMembers ? topologyEpoch : member.topologyEpoch,
      active: member.assigned.active,
      standby: member.assigned.standby,
      warmup: member.assigned.warmup,
      taskOffsets,
      taskEndOffsets,
    };
  }
}

/**
 * Converts a problem to the form that assignor runs use.
 *
 * @throws If two members have the same id.
 */
export function toGroupProblem({ members, ...request }: AssignmentProblem): GroupProblem {
  const seen = new Set<string>();
  for (const { memberId } of members) {
    if (seen.has(memberId)) {
      throw new Error(`Invalid assignment problem: duplicate member id "${memberId}"`);
    }
    seen.add(memberId);
  }
  return {
    ...request,
    members: PersistentMap.from(
      members.map(({ active, standby, warmup, ...member }) => [
        member.memberId,
        { ...member, assigned: { active, standby, warmup } },
      ]),
    ),
    reports: PersistentMap.from(
      members.map(({ memberId, taskOffsets, taskEndOffsets }) => [
        memberId,
        { taskOffsets, taskEndOffsets },
      ]),
    ),
    targets: PersistentMap.empty(),
    assignToStaleMembers: false,
  };
}
