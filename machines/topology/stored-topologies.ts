/** The topologies that a group stores beside its own: those of stale members, and withdrawn ones. */

import { NO_UPDATES } from '../model/empty.ts';
import type { Group } from '../model/group.ts';
import { NO_PATTERNS } from '../model/patterns.ts';
import type { Topology } from '../model/topology.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { guardsState, lastReadyTopology } from './known-topics.ts';
import { sameTopology } from './topology.ts';
import { fitsInRecord } from './topology-size.ts';

const OTHER_TOPOLOGIES_MAX = 4;

/** Returns the topology of an epoch that members run, or undefined if it is not stored. */
export function topologyAt(group: Group, epoch: number): Topology | undefined {
  if (epoch === group.topology?.epoch) return group.topology;
  return group.otherTopologies.find((topology) => topology.epoch === epoch);
}

/** Returns the topologies from which the group has returned since its last update. */
export function withdrawnTopologies({ topology, otherTopologies }: Group): readonly Topology[] {
  return otherTopologies.filter(({ epoch }) => epoch > (topology?.epoch ?? 0));
}

/** A withdrawn epoch may be used again or skipped, because the operator may not know of the return. */
export function highestUpdateEpoch(group: Group): number {
  const epochs = group.otherTopologies.map(({ epoch }) => epoch);
  return Math.max(group.topology?.epoch ?? 0, ...epochs) + 1;
}

export function isUpdateEpoch(group: Group, epoch: number): boolean {
  return epoch > (group.topology?.epoch ?? epoch) && epoch <= highestUpdateEpoch(group);
}

/**
 * Makes `topology` the group's. Of the topologies stored so far it keeps those that members have and,
 * if the epoch falls, those that are withdrawn. The former come first, and the newest of each.
 */
export function switchTopology(builder: DecisionBuilder, topology: Topology): void {
  const { topology: current, otherTopologies, membersByTopologyEpoch } = builder.group;
  const stored = current ? [current, ...otherTopologies].sort((a, b) => b.epoch - a.epoch) : [];
  const isReturn = current !== undefined && topology.epoch < current.epoch;
  writeTopologies(builder, topology, [
    ...stored.filter(
      ({ epoch }) => epoch < topology.epoch && membersByTopologyEpoch.has(String(epoch)),
    ),
    ...stored.filter(({ epoch }) => isReturn && epoch > topology.epoch),
  ]);
}

/** Writes the topology record, with as many of `candidates` as it has room for. */
export function writeTopologies(
  builder: DecisionBuilder,
  value: Topology,
  candidates: readonly Topology[],
): void {
  const others: Topology[] = [];
  for (const other of candidates) {
    if (others.length < OTHER_TOPOLOGIES_MAX && fitsInRecord([value, ...others, other]))
      others.push(other);
  }
  const previous = previousTopology(builder, value);
  builder.write({
    type: 'topology',
    groupId: builder.group.groupId,
    value,
    ...(others.length > 0 && { others }),
    ...(previous && fitsInRecord([value, ...others, previous]) && { previous }),
  });
}

/** Returns the topology to which a rollback from `next` would lead. A new epoch alone does not change it. */
function previousTopology(
  { group, context }: DecisionBuilder,
  next: Topology,
): Topology | undefined {
  const replaced = guardsState(context) ? lastReadyTopology(group) : undefined;
  const isSame =
    replaced && sameTopology({ ...replaced, epoch: next.epoch }, next, context.behaviour);
  return isSame ? group.previousTopology : replaced;
}

/**
 * Discards what is cached by topology epoch, because the new one may have been used before. The new
 * incarnation number makes the group ignore the results of jobs that are still running.
 */
export function discardDerivedState(builder: DecisionBuilder): void {
  builder.updateTransient({
    incarnation: builder.context.freshIncarnation,
    configured: undefined,
    patterns: NO_PATTERNS,
    updates: NO_UPDATES,
    run: undefined,
    runFailedAtMs: undefined,
  });
}
