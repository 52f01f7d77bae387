import type { GroupView } from '../../actors/group-coordinator.ts';
import type { Group } from '../../machines/model/group.ts';
import { namesOf } from '../../machines/topology/conflicts.ts';
import { effectiveTopology } from '../../machines/topology/resolve-topology.ts';
import { requiredTopics } from '../../machines/topology/topology.ts';

/** Lists the topics whose metadata and offsets a group needs, for its own topology or another. */
export function topicsInUse(
  view: Pick<GroupView, 'group' | 'transient'> | undefined,
): readonly string[] {
  const topology = view && effectiveTopology(view.group, view.transient);
  if (view === undefined || topology === undefined) return [];
  const [own, others] = [requiredTopics(topology), topicsOfOtherTopologies(view.group)];
  return others.length === 0 ? own : [...new Set([...own, ...others])];
}

/**
 * Lists the topics of a group's other topologies whose metadata is needed: all those of its stale
 * members, for a return and for their lag, and the repartition topics that were withdrawn.
 */
export function topicsOfOtherTopologies(group: Group): readonly string[] {
  return group.otherTopologies.flatMap((other) => {
    if (other.epoch > (group.topology?.epoch ?? 0))
      return [...namesOf(other, 'repartition source')];
    return group.membersByTopologyEpoch.has(String(other.epoch)) ? requiredTopics(other) : [];
  });
}
