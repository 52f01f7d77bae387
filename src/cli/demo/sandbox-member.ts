import { sessionKey } from '../../../actors/shard/shard-timers.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { ROLES, type TasksByRole } from '../../../machines/model/tasks.ts';
import { takeoverOutlook } from '../../admin/api/diagnosis/takeover-outlook.ts';
import { type AdminDependencies, shardFor } from '../../admin/dependencies.ts';
import { SANDBOX_GROUP, type SandboxMember, type SandboxProcess } from './sandbox-api.ts';

/** Returns what the coordinator knows about the one member of a simulated process. */
export function sandboxMember(
  { processId, status }: Omit<SandboxProcess, 'member'>,
  { coordinator, shards, settings, clock }: AdminDependencies,
): SandboxMember | null {
  const view = coordinator.view(SANDBOX_GROUP);
  const member = [...(view?.group.members.values() ?? [])].find(
    (candidate) => candidate.processId === processId,
  );
  if (view === undefined || member === undefined) return null;
  const { memberId, state, assigned, pendingRevocation } = member;
  const { timers } = shardFor(SANDBOX_GROUP, shards);
  const silenceMs = timers.elapsedMs(sessionKey(SANDBOX_GROUP, memberId)) ?? 0;
  const remainingMs = [settings.group(SANDBOX_GROUP).sessionTimeoutMs - silenceMs];
  const suspect = view.transient.connectionLoss?.suspect;
  if (suspect?.memberIds.includes(memberId) && suspect.obstacle === undefined)
    remainingMs.push(suspect.deadlineMs - clock.nowMs());
  const context = {
    ...view,
    timers,
    settings: settings.group(SANDBOX_GROUP),
    nowMs: clock.nowMs(),
  };
  const takeover = takeoverOutlook(processId, context);
  if (takeover !== undefined && takeover.obstacle === undefined)
    remainingMs.push(takeover.remainingMs);
  return {
    state,
    tasks: [...listTasks(assigned, false), ...listTasks(pendingRevocation, true)],
    removalInMs: status === 'running' ? null : Math.max(0, Math.min(...remainingMs)),
  };
}

function listTasks(tasks: TasksByRole, isRevoking: boolean): SandboxMember['tasks'] {
  return ROLES.flatMap((role) =>
    taskKeys(tasks[role], Number.POSITIVE_INFINITY).map((task) => ({ task, role, isRevoking })),
  );
}
