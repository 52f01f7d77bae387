/** Tracks what the members of earlier topology epochs run, and what their successors may inherit. */

import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { intersectTasks, sameTasksByRole, selectTasks } from '../model/task-list.ts';
import type { TasksByRole } from '../model/tasks.ts';
import type { Topology } from '../model/topology.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { assignmentOf } from '../state/member-fields.ts';
import { type Conflict, findConflict, namesMissingFrom, subtopologiesById } from './conflicts.ts';
import { topologyAt, writeTopologies } from './stored-topologies.ts';
import { sameTopology } from './topology.ts';

type TaskFilter = (subtopologyId: string, partition: number) => boolean;

const otherChangelogsCache = new WeakMap<Topology, WeakMap<Topology, ReadonlySet<string>>>();

/**
 * Returns the ids of the subtopologies for which a stale member's offset sums may cover other
 * changelogs than the group's. Returns undefined for a member of the group's topology.
 */
export function subtopologiesWithOtherChangelogs(
  group: Group,
  { topologyEpoch }: Member,
): ReadonlySet<string> | undefined {
  const current = group.topology;
  if (current === undefined || topologyEpoch >= current.epoch) return undefined;
  const own = topologyAt(group, topologyEpoch);
  const cache = otherChangelogsCache.get(current) ?? new WeakMap<Topology, ReadonlySet<string>>();
  // The group's own topology is the key for all that are lost.
  const cached = cache.get(own ?? current);
  if (cached !== undefined) return cached;
  const byId = own && subtopologiesById(own);
  const ids = new Set<string>();
  for (const { subtopologyId, stateChangelogTopics: topics } of current.subtopologies) {
    const former = byId?.get(subtopologyId)?.stateChangelogTopics;
    if (former?.length !== topics.length || namesMissingFrom(former, topics).length > 0)
      ids.add(subtopologyId);
  }
  otherChangelogsCache.set(current, cache.set(own ?? current, ids));
  return ids;
}

/**
 * Removes the tasks that a joining member has inherited from another topology and cannot run. The
 * next target may be an assignment interval away, and an unknown subtopology ends a stream thread.
 *
 * @param before The member before its join.
 */
export function dropInheritedTasks(
  builder: DecisionBuilder,
  before: Member,
  topology: Topology,
): void {
  const isStale = topology.epoch !== builder.group.topology?.epoch;
  if (!isStale && before.topologyEpoch === topology.epoch) return;
  const canRun = isStale ? admitStaleTopology(builder, topology) : configuredTasks(builder);
  const restrict = ({ active, standby, warmup }: TasksByRole): TasksByRole => ({
    active: selectTasks(active, canRun),
    standby: selectTasks(standby, canRun),
    warmup: selectTasks(warmup, canRun),
  });
  const { memberId } = before;
  const { groupId, targets } = builder.group;
  const member = builder.member(memberId);
  const kept = restrict(member.assigned);
  if (!sameTasksByRole(kept, member.assigned)) {
    const assigned = { ...kept, active: intersectTasks(member.assigned.active, kept.active) };
    const value = { ...assignmentOf(member), assigned };
    builder.write({ type: 'currentAssignment', groupId, memberId, value });
  }
  const target = targets.get(memberId);
  if (target !== undefined && !sameTasksByRole(restrict(target), target))
    builder.write({ type: 'targetMember', groupId, memberId, value: restrict(target) });
  const { intermediate, run } = builder.transient;
  // The result of that run would give the member the target of its static predecessor.
  if (isStale && run !== undefined && before.topologyEpoch > topology.epoch)
    builder.updateTransient({ run: undefined });
  const slice = intermediate?.refinement.slices.get(memberId);
  if (intermediate === undefined || slice === undefined) return;
  const slices = new Map(intermediate.refinement.slices).set(memberId, restrict(slice));
  const refinement = { ...intermediate.refinement, slices };
  builder.updateTransient({ intermediate: { ...intermediate, refinement } });
}

function configuredTasks({ transient: { configured } }: DecisionBuilder): TaskFilter {
  const subtopologies = configured?.problem === undefined ? configured?.subtopologies : [];
  const counts = new Map(subtopologies?.map((entry) => [entry.subtopologyId, entry.taskCount]));
  return (subtopologyId, partition) => partition < (counts.get(subtopologyId) ?? 0);
}

/**
 * With `join.with.stale.topology`, a member can bring any topology. It keeps tasks only if that has
 * no conflict, and its epoch counts as lost if it stands for two topologies.
 */
function admitStaleTopology(builder: DecisionBuilder, topology: Topology): TaskFilter {
  const { topology: current = topology, otherTopologies } = builder.group;
  const known = otherTopologies.filter(
    (other) =>
      other.epoch !== topology.epoch || sameTopology(other, topology, builder.context.behaviour),
  );
  if (known.length < otherTopologies.length) writeTopologies(builder, current, known);
  const others = [current, ...otherTopologies.filter(({ epoch }) => epoch < current.epoch)];
  const conflictWith = (other: Topology): Conflict | undefined =>
    other.epoch < topology.epoch ? findConflict(other, topology) : findConflict(topology, other);
  if (others.some(conflictWith)) return () => false;
  const byId = subtopologiesById(topology);
  return (subtopologyId) => byId.has(subtopologyId);
}
