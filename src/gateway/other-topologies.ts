import type { Group } from '../../machines/model/group.ts';
import { namesOf } from '../../machines/topology/conflicts.ts';
import { requiredTopics } from '../../machines/topology/topology.ts';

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
