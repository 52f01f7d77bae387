/** Decides whether a group can be balanced by load at all, and whether it can be now. */

import { assignorInUse } from '../assignment/assignor-in-use.ts';
import { isFrozen } from '../membership/migration-phase.ts';
import type { Group } from '../model/group.ts';
import { isConnected, presenceOf } from '../model/presence.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import type { DecisionContext } from '../state/decision.ts';
import { describeUnmovableStores, unmovableStores } from '../state/reported-stores.ts';

type Snapshot = { readonly group: Group; readonly transient: GroupTransientState };

/** The assignors that leave a task with its owner while the task counts are even. */
const STICKY_ASSIGNORS: readonly string[] = ['sticky', 'highly_available'];

/** A lasting reason against swaps. `text` can follow "because". */
export type Obstacle = { readonly text: string; readonly remedy: string };

export function findObstacle(
  { group, transient }: Snapshot,
  { settings, behaviour }: Pick<DecisionContext, 'settings' | 'behaviour'>,
): Obstacle | undefined {
  if (!behaviour.warmups)
    return { text: 'the kafka profile has no warm-ups', remedy: 'Set protocol.profile to kip.' };
  const stores = unmovableStores(group, settings);
  const unmovable = describeUnmovableStores(group.groupId, stores, settings);
  if (unmovable !== undefined) {
    const remedy = `If the stores can be moved, list them with: ${unmovable.command}`;
    return { text: unmovable.cause, remedy };
  }
  const subtopologies = transient.configured?.subtopologies ?? [];
  const assignor = settings.assignorMissing ?? assignorInUse(settings, behaviour, subtopologies);
  if (!STICKY_ASSIGNORS.includes(assignor)) {
    return {
      text: `the assignor ${assignor} could undo the moves`,
      remedy: `Set streams.assignor.name to ${STICKY_ASSIGNORS.join(' or ')}.`,
    };
  }
  if (!subtopologies.some(({ stateful }) => stateful)) return undefined;
  if (settings.numWarmupReplicas === 0) {
    return {
      text: 'a task that moves without a warm-up would pause',
      remedy: 'Set streams.num.warmup.replicas to 1 or more.',
    };
  }
  for (const { heartbeatVersion } of transient.members.values()) {
    if (heartbeatVersion !== 0) continue;
    return {
      text: 'some clients report no task offsets, which warm-ups need',
      remedy: 'Upgrade them to Kafka Streams 4.4 or later.',
    };
  }
  return undefined;
}

/** Whether every member is running its target, and nothing is about to change that. */
export function isAtRest({ group, transient }: Snapshot): boolean {
  const { configured, restoringMembers, shutdownRequestedBy } = transient;
  if (group.state !== 'Stable' || group.offTarget.size > 0) return false;
  if (group.drainMarks.size > 0 || isFrozen(group)) return false;
  if (configured === undefined || configured.problem !== undefined) return false;
  if (restoringMembers.size > 0 || shutdownRequestedBy !== undefined) return false;
  for (const member of group.members.values()) {
    const presence = presenceOf(member, transient.members.get(member.memberId));
    if (!isConnected(presence) || member.classic !== undefined) return false;
    if (member.topologyEpoch !== configured.topologyEpoch) return false;
  }
  return true;
}
