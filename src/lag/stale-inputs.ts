/** Compares what the stale owner of a task reads with what the group's topology gives that task. */

import type { GroupView } from '../../actors/group-coordinator.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Subtopology } from '../../machines/model/topology.ts';
import { subtopologiesById } from '../../machines/topology/conflicts.ts';
import { effectiveTopology } from '../../machines/topology/resolve-topology.ts';
import { topologyAt, withdrawnTopologies } from '../../machines/topology/stored-topologies.ts';
import { namesOf } from '../../machines/topology/topic-uses.ts';

/** The partitions of each topic, which are also those of their tasks. */
type PartitionsByTopic = Map<string, Set<number>>;

export type StaleInputs = {
  /** The inputs that wait until their task has an owner with the group's topology. */
  readonly unread: PartitionsByTopic;
  /** The inputs that the group's topology no longer has, and that a stale owner still reads. */
  readonly removed: PartitionsByTopic;
};

export function inputNames({
  sourceTopics,
  repartitionSourceTopics,
}: Pick<Subtopology, 'sourceTopics' | 'repartitionSourceTopics'>): string[] {
  return [...new Set([...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)])];
}

/** Returns the differences by subtopology id. An owner whose topology is unknown has none. */
export function findStaleInputs({ group, transient }: GroupView): ReadonlyMap<string, StaleInputs> {
  const found = new Map<string, StaleInputs>();
  const topology = effectiveTopology(group, transient);
  if (group.topology === undefined || topology === undefined) return found;
  if (group.otherTopologies.length === 0) return found;
  const [declared, resolved] = [subtopologiesById(group.topology), subtopologiesById(topology)];
  const byEpoch = new Map<number, ReadonlyMap<string, Subtopology> | undefined>();
  for (const { topologyEpoch, assigned, pendingRevocation } of group.members.values()) {
    if (topologyEpoch >= topology.epoch) continue;
    if (!byEpoch.has(topologyEpoch)) {
      const stale = topologyAt(group, topologyEpoch);
      byEpoch.set(topologyEpoch, stale && subtopologiesById(stale));
    }
    for (const { subtopologyId, partitions } of [...assigned.active, ...pendingRevocation.active]) {
      const own = byEpoch.get(topologyEpoch)?.get(subtopologyId);
      const [next, nextResolved] = [declared.get(subtopologyId), resolved.get(subtopologyId)];
      if (own === undefined || next === undefined || nextResolved === undefined) continue;
      const [ownNames, nextNames] = [new Set(inputNames(own)), new Set(inputNames(nextResolved))];
      // Only the group's patterns are matched, so their matches count if the owner has them all.
      if (next.sourceTopicRegex.every((pattern) => own.sourceTopicRegex.includes(pattern))) {
        for (const name of nextResolved.sourceTopics.slice(next.sourceTopics.length))
          ownNames.add(name);
      }
      const inputs = found.get(subtopologyId) ?? { unread: new Map(), removed: new Map() };
      for (const name of nextNames) if (!ownNames.has(name)) add(inputs.unread, name, partitions);
      for (const name of ownNames) if (!nextNames.has(name)) add(inputs.removed, name, partitions);
      found.set(subtopologyId, inputs);
    }
  }
  return found;
}

/** Lists the repartition topics of each withdrawn topology that no running topology uses. */
export function findWithdrawnTopics(
  group: Group,
): readonly { readonly epoch: number; readonly names: readonly string[] }[] {
  const withdrawn = withdrawnTopologies(group);
  if (withdrawn.length === 0) return [];
  const epochs = [group.topology?.epoch, ...group.membersByTopologyEpoch.keys()];
  const running = epochs.flatMap((epoch) => topologyAt(group, Number(epoch)) ?? []);
  const inUse = new Set(running.flatMap((topology) => [...namesOf(topology)]));
  return withdrawn.map((topology) => ({
    epoch: topology.epoch,
    names: [...namesOf(topology, 'repartition source')].filter((name) => !inUse.has(name)),
  }));
}

function add(byTopic: PartitionsByTopic, name: string, partitions: readonly number[]): void {
  const known = byTopic.getOrInsertComputed(name, () => new Set());
  for (const partition of partitions) known.add(partition);
}
