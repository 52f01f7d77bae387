/** The invariants of topology updates and returns. `harms.ts` defines A to D. */

import type { Group } from '../../machines/model/group.ts';
import { subtractTasks } from '../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE, ROLES, type TaskList } from '../../machines/model/tasks.ts';
import type { Topology } from '../../machines/model/topology.ts';
import { writeTasks } from '../support/machines/task-notation.ts';
import { replacesChangelog } from '../support/rollouts/accidents.ts';
import { findHarms, findMixedHarm, inputsOf, taskCountOf } from '../support/rollouts/harms.ts';
import type { Step } from './promises.ts';
import { MEMBERS, partitionCounts, type Setup, topologyOf, versionOf } from './setup.ts';
import type { Client, ModelState } from './state.ts';

/** Returns all tasks of a topology. */
export function tasksOf(setup: Setup, topology: Topology): TaskList {
  const counts = partitionCounts(setup);
  return topology.subtopologies.map((part) => ({
    subtopologyId: part.subtopologyId,
    partitions: Array.from({ length: taskCountOf(topology, part, counts) }, (_, index) => index),
  }));
}

/** Whether a member has the group's topology epoch. */
export function hasCurrentMember({ coordinator }: ModelState): boolean {
  const { members = [], topology } = coordinator.entry.group ?? {};
  return [...members.values()].some(({ topologyEpoch }) => topologyEpoch === topology?.epoch);
}

export function checkTopologies(setup: Setup, state: ModelState): string | undefined {
  if (!setup.faults.upgrades) return undefined;
  return checkOwnTopologies(setup, state) ?? checkStoredTopologies(setup, state);
}

/**
 * By each client's own topology, all its tasks exist, and no partition has two readers or two
 * changelog writers.
 */
function checkOwnTopologies(setup: Setup, { clients }: ModelState): string | undefined {
  const users = new Map<string, number>();
  for (const [index, { version, isRemoved, assigned, running }] of clients.entries()) {
    if (assigned === NO_TASKS_BY_ROLE && running === NO_TASKS_BY_ROLE) continue;
    const topology = topologyOf(setup, version);
    const tasks = tasksOf(setup, topology);
    const unknown = ROLES.flatMap((role) => subtractTasks(assigned[role], tasks));
    if (unknown.length > 0)
      return `${MEMBERS[index]} was sent ${writeTasks(unknown)}, which its topology lacks`;
    for (const part of isRemoved ? [] : topology.subtopologies) {
      const { partitions = [] } =
        running.active.find(({ subtopologyId }) => subtopologyId === part.subtopologyId) ?? {};
      const changelogs = part.stateChangelogTopics.map(({ name }) => name);
      const topics = [...inputsOf(topology, part), ...changelogs];
      for (const key of topics.flatMap((name) => partitions.map((number) => `${name}-${number}`))) {
        const other = users.get(key) ?? index;
        if (other !== index)
          return `${MEMBERS[other]} and ${MEMBERS[index]} both use partition ${key}`;
        users.set(key, index);
      }
    }
  }
  return undefined;
}

/** The combinations of a group's version and running ones in which the oracle has found no harm. */
const safeMixes = new WeakMap<Setup, Set<string>>();

/**
 * No member is above the group's topology epoch, the topology stored for a member's epoch is its
 * own, and A and B hold however the tasks pass between the members.
 */
function checkStoredTopologies(setup: Setup, state: ModelState): string | undefined {
  const { group } = state.coordinator.entry;
  if (group?.topology === undefined) return undefined;
  const { topology, otherTopologies = [], members } = group;
  for (const { memberId, topologyEpoch } of members.values()) {
    if (topologyEpoch > topology.epoch)
      return `${memberId} has topology epoch ${topologyEpoch}, above the group's`;
  }
  const versions = runningVersions(state.clients);
  const running = versions.map((version) => topologyOf(setup, version));
  const key = [versionOf(setup, topology), ...versions].join();
  const checked = safeMixes.get(setup) ?? new Set<string>();
  const harm = checked.has(key) ? undefined : findMixedHarm(running, topology);
  if (harm !== undefined) return `Invariant ${harm.invariant}: ${harm.text}`;
  safeMixes.set(setup, checked.add(key));
  for (const own of running) {
    const stored = [topology, ...otherTopologies].find(({ epoch }) => epoch === own.epoch);
    if (stored === undefined || stored.subtopologies === own.subtopologies) continue;
    if (contentOf(stored) !== contentOf(own))
      return `the topology stored for epoch ${own.epoch} is not that of its members`;
  }
  return undefined;
}

/** Topologies that differ only in the order of their lists count as one. Indexes become names first. */
function contentOf({ subtopologies }: Topology): string {
  const lists = ['sourceTopics', 'sourceTopicRegex', 'repartitionSourceTopics'] as const;
  return withSortedLists(
    subtopologies.map((part) => ({
      ...part,
      copartitionGroups: part.copartitionGroups.map((group) =>
        lists.map((list) => ({ [list]: group[list].map((index) => part[list][index]) })),
      ),
    })),
  );
}

function withSortedLists(value: unknown): string {
  return JSON.stringify(value, (_, part) =>
    Array.isArray(part) ? part.map(withSortedLists).sort() : part,
  );
}

/** An update that is adopted while other members run keeps A to D, and replaces no store. */
export function checkUpdate(setup: Setup, { before, transition }: Step): string | undefined {
  const { rollout } = setup;
  const [old, next] = [before.coordinator.entry, transition.state.coordinator.entry];
  const [from, to] = [old.group?.topology, next.group?.topology];
  if (rollout === undefined || from === undefined || to === undefined || from === to)
    return undefined;
  const running = runningVersions(before.clients).flatMap((index) => rollout.versions[index] ?? []);
  const [current, adopted] = [from, to].map((one) => rollout.versions[versionOf(setup, one)]);
  if (current === undefined || adopted === undefined)
    return 'the group has a topology that no client has sent';
  // A return gives the group the topology of a member that it already had.
  const epochs = [...(old.group?.members.values() ?? [])].map((member) => member.topologyEpoch);
  if (to.epoch < from.epoch && epochs.includes(to.epoch)) return undefined;
  const [harm] = findHarms(running, current, adopted, rollout.topics);
  if (harm !== undefined) return `Invariant ${harm.invariant}: ${harm.text}`;
  const hasRun = old.group?.validatedTopologyEpoch === from.epoch;
  // Without a member of `from`, the same heartbeat may first have returned to an earlier topology.
  const stillRuns =
    to.epoch > from.epoch && next.group?.membersByTopologyEpoch.has(String(from.epoch));
  return hasRun && stillRuns && replacesChangelog(from, to) && !isRollback(old.group, to)
    ? `the update to epoch ${to.epoch} replaces a store`
    : undefined;
}

function isRollback(group: Group | undefined, next: Topology): boolean {
  const earlier = [group?.previousTopology ?? [], group?.otherTopologies ?? []].flat();
  return earlier.some((topology) => contentOf(topology) === contentOf(next));
}

function runningVersions(clients: readonly Client[]): readonly number[] {
  const running = clients.filter(({ epoch, isRemoved }) => epoch > 0 && !isRemoved);
  return [...new Set(running.map(({ version }) => version))];
}
