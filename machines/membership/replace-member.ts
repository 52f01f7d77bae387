import { PersistentMap } from '../lib/persistent-map.ts';
import type { Member } from '../model/member.ts';
import { NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { assignmentOf, metadataOf } from '../state/member-fields.ts';
import { renameInIntermediate } from '../warmup/intermediate.ts';
import { removeMember } from './remove-member.ts';
import { resumeStaticMember } from './static-member.ts';

/**
 * Replaces a static member that is classic or has temporarily left, or a released predecessor
 * (`restarted-thread.ts`). The new member inherits its metadata, state, target and tasks, so the group
 * epoch does not change.
 *
 * @returns The new member, at epoch 0.
 */
export function replaceMember(builder: DecisionBuilder, holder: Member, memberId: string): Member {
  const { groupId } = builder.group;
  const target = builder.group.targets.get(holder.memberId) ?? NO_TASKS_BY_ROLE;
  const member: Member = { ...resumeStaticMember(holder), memberId };
  removeMember(builder, holder.memberId, { type: 'REPLACED', isInherited: true });
  builder.write({ type: 'memberMetadata', groupId, memberId, value: metadataOf(member) });
  builder.write({ type: 'targetMember', groupId, memberId, value: target });
  builder.write({ type: 'currentAssignment', groupId, memberId, value: assignmentOf(member) });
  renameInIntermediate(builder, holder.memberId, memberId);
  const { instanceId, processId } = holder;
  if (instanceId === null) renameInRun(builder, holder.memberId, memberId);
  const role = instanceId === null ? `a thread of process ${processId}` : `instance ${instanceId}`;
  builder.explain(`${memberId} replaced ${holder.memberId} as ${role}`);
  return builder.member(memberId);
}

/** The assignor would otherwise give the tasks to a member that has gone, and no new epoch would correct that. */
function renameInRun(builder: DecisionBuilder, oldMemberId: string, newMemberId: string): void {
  const { run } = builder.transient;
  if (run === undefined) return;
  const ids = run.predecessorIds ?? PersistentMap.empty<string>();
  const predecessorIds = ids
    .delete(oldMemberId)
    .set(newMemberId, ids.get(oldMemberId) ?? oldMemberId);
  builder.updateTransient({ run: { ...run, predecessorIds } });
}
