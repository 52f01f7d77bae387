import { sessionKey } from '../../../actors/shard/shard-timers.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { ROLES, type TasksByRole } from '../../../machines/model/tasks.ts';
import { type AdminDependencies, shardFor } from '../../admin/dependencies.ts';
import { SANDBOX_GROUP, type SandboxMember, type SandboxProcess } from './sandbox-api.ts';

/** Returns what the coordinator knows about the one member of a simulated process. */
export function sandboxMember(
  { processId, status }: Omit<SandboxProcess, 'member'>,
  { coordinator, shards }: AdminDependencies,
): SandboxMember | null {
  const view = coordinator.view(SANDBOX_GROUP);
  const member = [...(view?.group.members.values() ?? [])].find(
    (candidate) => candidate.processId === processId,
  );
  if (member === undefined) return null;
  const { memberId, state, assigned, pendingRevocation } = member;
  const mark = view?.group.drainMarks.get(memberId);
  const { timers } = shardFor(SANDBOX_GROUP, shards);
  const sessionEndsInMs = timers.remainingMs(sessionKey(SANDBOX_GROUP, memberId)) ?? 0;
  return {
    state,
    isDraining: mark !== undefined && !mark.isRefused,
    tasks: [...listTasks(assigned, false), ...listTasks(pendingRevocation, true)],
    removalInMs: status === 'running' ? null : Math.max(0, sessionEndsInMs),
  };
}

function listTasks(tasks: TasksByRole, isRevoking: boolean): SandboxMember['tasks'] {
  return ROLES.flatMap((role) =>
    taskKeys(tasks[role], Number.POSITIVE_INFINITY).map((task) => ({ task, role, isRevoking })),
  );
}
