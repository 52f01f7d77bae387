/** Turns a benchmark case into the state that the coordinator has during a rebalance. */

import { installResult } from '../../machines/assignment/install.ts';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import {
  type GroupProblem,
  type GroupResult,
  type RunProblem,
  toGroupProblem,
} from '../../machines/model/assignment.ts';
import { emptyGroupEntry, newGroup, newMember } from '../../machines/model/empty.ts';
import type { Group } from '../../machines/model/group.ts';
import type { DecisionContext, GroupDecision } from '../../machines/state/decision.ts';
import { DecisionBuilder } from '../../machines/state/decision-builder.ts';
import type { PreparedTarget } from '../../machines/state/new-target.ts';
import { type ProblemFile, problemFromFile, taskListOf } from '../../src/problem/problem-file.ts';

/** Two consecutive snapshots of a group. They share unchanged data, as in the coordinator. */
export type MembershipChange = { readonly before: GroupProblem; readonly after: RunProblem };

/**
 * Reconstructs the change that led to a case: its departed members left or, if there are none, its
 * last member joined. Each member's previous target is its current assignment.
 */
export function toMembershipChange(file: ProblemFile): MembershipChange {
  const problem = toGroupProblem(problemFromFile(file));
  const group = toGroup(problem);
  const after = { ...problem, targets: group.targets, group };
  const departed = file.departed ?? [];
  if (departed.length > 0) {
    let { members, targets } = after;
    for (const { id, process, active, standby } of departed) {
      const assigned = { active: taskListOf(active), standby: taskListOf(standby), warmup: [] };
      members = members.set(id, {
        memberId: id,
        instanceId: null,
        rackId: null,
        processId: process,
        clientTags: [],
        topologyEpoch: after.topologyEpoch,
        assigned,
      });
      targets = targets.set(id, assigned);
    }
    return { before: { ...problem, members, targets }, after };
  }
  const newMemberId = file.members.at(-1)?.id ?? '';
  return {
    before: {
      ...problem,
      members: after.members.delete(newMemberId),
      reports: after.reports.delete(newMemberId),
      targets: after.targets.delete(newMemberId),
    },
    after,
  };
}

/** Builds the parts of a group that are needed to install a target assignment. */
function toGroup(problem: GroupProblem): Group {
  let group = newGroup(problem.groupId);
  for (const member of problem.members.values()) {
    const { memberId, assigned } = member;
    const { active, standby, warmup } = assigned;
    const isNew = active.length + standby.length === 0;
    group = {
      ...group,
      members: group.members.set(memberId, {
        ...newMember(memberId),
        ...member,
        assigned: NO_TASKS,
      }),
      targets: isNew ? group.targets : group.targets.set(memberId, { active, standby, warmup }),
    };
  }
  return { ...group, groupEpoch: 2, assignmentEpoch: 1 };
}

/** Returns the decision that installs a result, without applying it or explaining the moves. */
export function installTarget(
  problem: RunProblem,
  result: GroupResult,
  prepared: PreparedTarget,
): GroupDecision<undefined> {
  const { groupId, group, topologyEpoch } = problem;
  const builder = new DecisionBuilder({ ...emptyGroupEntry(groupId), group }, CONTEXT);
  const run = {
    run: 1,
    groupEpoch: group.groupEpoch,
    topologyEpoch,
    instanceIds: PersistentMap.empty<string>(),
    waitingMemberId: undefined,
  };
  installResult(builder, run, {
    kind: 'assigned',
    incarnation: 1,
    run: 1,
    groupEpoch: group.groupEpoch,
    problem,
    result,
    prepared,
    hasPendingAnalysis: true,
  });
  return builder.build({ kind: 'response', value: undefined });
}

const NO_TASKS = newMember('').assigned;

const CONTEXT = { nowMs: 1 } as DecisionContext;
