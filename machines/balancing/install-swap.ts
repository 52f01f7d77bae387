/** Installs a swap as a new target assignment. The refiner then moves the tasks like any others. */

import { installChanges } from '../assignment/install.ts';
import type { TargetChange } from '../model/assignment-analysis.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { hasTask, subtractTasks, taskKey, unionTasks } from '../model/task-list.ts';
import { NO_TASKS, NO_TASKS_BY_ROLE, type TasksByRole } from '../model/tasks.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch, changedConfigs } from '../state/group-epoch.ts';
import { findObstacle, isAtRest } from './eligibility.ts';
import type { Swap } from './find-swap.ts';

/** A swap, and the version of the group for which it was found. */
export type SwapRequest = {
  readonly groupId: string;
  readonly incarnation: number;
  readonly groupEpoch: number;
  readonly swap: Swap;
};

/** Responds whether the swap was installed. It is dropped if the group has changed. */
export function decideSwap(
  entry: GroupEntry | undefined,
  request: SwapRequest,
  context: DecisionContext,
): GroupDecision<boolean> {
  const builder = new DecisionBuilder(entry ?? emptyGroupEntry(request.groupId), context);
  const isValid = builder.hasGroup && isCurrent(builder, request);
  if (isValid) {
    const changes = targetChanges(builder.group, request.swap);
    bumpGroupEpoch(builder, [reasonOf(request.swap)]);
    installChanges(builder, changes);
    builder.updateTransient({ isSwapTarget: true });
  }
  return builder.build({ kind: 'response', value: isValid });
}

function isCurrent(builder: DecisionBuilder, { incarnation, groupEpoch }: SwapRequest): boolean {
  const { group, transient, context } = builder;
  const { settings, behaviour } = context;
  return (
    transient.incarnation === incarnation &&
    group.groupEpoch === groupEpoch &&
    settings.loadWindowMs > 0 &&
    // Either of these makes the next heartbeat start a rebalance.
    !transient.refreshDue &&
    changedConfigs(group.lastAssignmentConfigs, settings, behaviour).length === 0 &&
    isAtRest(builder) &&
    findObstacle(builder, context) === undefined
  );
}

function targetChanges(group: Group, { subtopologyId, busy, idle }: Swap): TargetChange[] {
  const installed = (memberId: string) => group.targets.get(memberId) ?? NO_TASKS_BY_ROLE;
  const changed = new Map<string, TasksByRole>();
  const move = (role: 'active' | 'standby', partition: number, from: string, to: string) => {
    const task = [{ subtopologyId, partitions: [partition] }];
    for (const memberId of [from, to]) {
      const { active, standby } = changed.get(memberId) ?? installed(memberId);
      const target = { active, standby, warmup: NO_TASKS };
      target[role] = (memberId === from ? subtractTasks : unionTasks)(target[role], task);
      changed.set(memberId, target);
    }
  };
  for (const [{ memberId: from, partition }, { memberId: to }] of [
    [busy, idle],
    [idle, busy],
  ] as const) {
    move('active', partition, from, to);
    // A process has at most one replica of a task, so its standby changes places with the task.
    const receiverId = group.members.get(to)?.processId;
    for (const { memberId, processId } of group.members.values()) {
      if (processId !== receiverId) continue;
      if (hasTask(installed(memberId).standby, subtopologyId, partition))
        move('standby', partition, memberId, from);
    }
  }
  return Array.from(changed, ([memberId, after]) => ({
    memberId,
    before: installed(memberId),
    after,
  }));
}

function reasonOf(swap: Swap): string {
  const { subtopologyId, busy, idle } = swap;
  const [hot, cold] = [busy, idle].map(
    ({ partition, taskRate }) => `${taskKey(subtopologyId, partition)} (${rateText(taskRate)})`,
  );
  return `Load balancing swapped ${hot} with ${cold}: ${skewText(swap, (memberId) => memberId)}`;
}

/** Compares the loads of the two members before a swap. */
export function skewText(
  { busy, idle, meanRate }: Swap,
  nameOf: (memberId: string) => string,
): string {
  const [busyText, idleText] = [busy, idle].map(({ memberRate, processRate }) =>
    rateText(memberRate) === rateText(processRate)
      ? rateText(memberRate)
      : `${rateText(memberRate)} (its process ${rateText(processRate)} per member)`,
  );
  return `the input of ${nameOf(busy.memberId)} was ${busyText} and that of ${nameOf(idle.memberId)} ${idleText}, against a mean of ${rateText(meanRate)}`;
}

function rateText(rate: number): string {
  return `${rate < 10 ? Number(rate.toFixed(1)) : Math.round(rate)} records/s`;
}
