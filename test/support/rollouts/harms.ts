/**
 * Judges what happens to records and state when versions of an application run side by side. A task
 * has one owner, which runs its own version, and these invariants must hold for every mix of owners:
 *
 * - A: No input partition has two readers. A repartition topic that a running member writes has a
 *   reader, or gets one as tasks move. No record skips or repeats it.
 * - B: No changelog has two writers.
 * - C: No store loses its state in an update that adds, removes and renames none. Only a gateway
 *   refuses the other losses, which `accidents.ts` finds.
 * - D: No repair changes a topic that is in use.
 *
 * This is the oracle for the coordinator's rules, so it must not use their code.
 */

import type { Subtopology, Topology } from '../../../machines/model/topology.ts';
import { INPUTS, isStore, PATTERNS, type Version } from './application.ts';

export type Harm = {
  readonly invariant: 'A' | 'B' | 'C' | 'D';
  readonly text: string;
};

/** The partition count of each topic. */
export type PartitionCounts = Readonly<Record<string, number>>;

type Sources = Pick<Subtopology, 'sourceTopics' | 'sourceTopicRegex' | 'repartitionSourceTopics'>;

const MATCHES = new Map(
  PATTERNS.map((pattern) => [
    pattern,
    Object.keys(INPUTS).filter((name) => new RegExp(`^(?:${pattern})$`).test(name)),
  ]),
);

/** Returns the topics that a subtopology reads. A pattern skips those that its topology names. */
export function inputsOf({ subtopologies }: Topology, sources: Sources): readonly string[] {
  const matches = sources.sourceTopicRegex.flatMap((pattern) => {
    const isNamed = (name: string) =>
      subtopologies.some((part) => part.sourceTopics.includes(name));
    return MATCHES.get(pattern)?.filter((name) => !isNamed(name)) ?? [];
  });
  const repartitions = sources.repartitionSourceTopics.map(({ name }) => name);
  return [...sources.sourceTopics, ...matches, ...repartitions];
}

/** Returns the harms of an update from `current` to `next` while members of some versions run. */
export function findHarms(
  running: readonly Version[],
  current: Version,
  next: Version,
  existing: PartitionCounts,
): readonly Harm[] {
  const topologies = running.map(({ topology }) => topology);
  const lost = running.includes(current) ? findLostState(current, next) : undefined;
  const mixed = findMixedHarm(topologies, next.topology);
  const inUse = topologies.flatMap((topology) => Object.keys(internalCounts(topology, existing)));
  return [
    ...[mixed ?? [], lost ?? []].flat(),
    ...misfitsOf(next.topology, existing)
      .filter((name) => inUse.includes(name))
      .map((name): Harm => ({ invariant: 'D', text: `${name} is in use, but must be resized` })),
  ];
}

/** Checks A and B for the topologies of the running members and that of their group. */
export function findMixedHarm(running: readonly Topology[], group: Topology): Harm | undefined {
  const topologies = [...new Set([...running, group])];
  const read = findShared(topologies, inputsOf);
  if (read !== undefined) return { invariant: 'A', text: `${read} has two readers` };
  const written = findShared(topologies, (_, part) =>
    part.stateChangelogTopics.map(({ name }) => name),
  );
  if (written !== undefined) return { invariant: 'B', text: `${written} has two writers` };
  const unread = topologies
    .flatMap(({ subtopologies }) => subtopologies.flatMap((part) => part.repartitionSinkTopics))
    .find((name) => readerOf(group, name) === undefined);
  if (unread !== undefined) return { invariant: 'A', text: `${unread} is written, but not read` };
  return findStrayRecord(topologies, group);
}

/** Finds a topic that two tasks use. Their owners can be any two members. */
function findShared(
  topologies: readonly Topology[],
  topicsOf: (topology: Topology, part: Subtopology) => readonly string[],
): string | undefined {
  const users = new Map<string, string>();
  for (const topology of topologies) {
    for (const part of topology.subtopologies) {
      for (const name of topicsOf(topology, part)) {
        if ((users.get(name) ?? part.subtopologyId) !== part.subtopologyId) return name;
        users.set(name, part.subtopologyId);
      }
    }
  }
  return undefined;
}

function readerOf(topology: Topology, topic: string): Subtopology | undefined {
  return topology.subtopologies.find((part) => inputsOf(topology, part).includes(topic));
}

/** The topology of the owner of each subtopology's tasks. */
type Mix = ReadonlyMap<string, Topology>;

/**
 * Follows a record of each input through every mix of owners. It must not pass a repartition topic
 * that all versions have more often or less often than it does in any one of them.
 */
function findStrayRecord(topologies: readonly Topology[], group: Topology): Harm | undefined {
  const shared = group.subtopologies
    .flatMap((part) => part.repartitionSinkTopics)
    .filter((name) => topologies.every((topology) => readerOf(topology, name) !== undefined));
  if (shared.length === 0 || topologies.length === 1) return undefined;
  let mixes: readonly Mix[] = [new Map()];
  for (const { subtopologyId } of group.subtopologies)
    mixes = mixes.flatMap((mix) => topologies.map((one) => new Map(mix).set(subtopologyId, one)));
  for (const input of Object.keys(INPUTS)) {
    if (readerOf(group, input) === undefined) continue;
    const alone = topologies.map((topology) => follow(input, new Map(), topology));
    for (const path of mixes.map((mix) => follow(input, mix, group))) {
      for (const topic of shared) {
        const passes = (topics: readonly string[]) => topics.filter((t) => t === topic).length;
        const [actual, expected] = [passes(path), alone.map(passes)];
        if (actual >= Math.min(...expected) && actual <= Math.max(...expected)) continue;
        return { invariant: 'A', text: `a record of ${input} passes ${topic} ${actual} times` };
      }
    }
  }
  return undefined;
}

/**
 * Returns the repartition topics that a record passes. If the owner of its task does not read its
 * topic, it waits until a member of the group's topology has that task. A loop is cut short.
 */
function follow(topic: string, mix: Mix, group: Topology, hops = 8): readonly string[] {
  const reader = readerOf(group, topic);
  if (reader === undefined || hops === 0) return [];
  const { repartitionSinkTopics } =
    readerOf(mix.get(reader.subtopologyId) ?? group, topic) ?? reader;
  return repartitionSinkTopics.flatMap((sink) => [sink, ...follow(sink, mix, group, hops - 1)]);
}

/** Checks C by what each store finds in its changelog. */
function findLostState(old: Version, next: Version): Harm | undefined {
  const storesOf = ({ application }: Version) => application.resources.filter(isStore);
  const [before, after] = [storesOf(old), storesOf(next)];
  const moved = after.find(({ id }) => old.topicOf.get(id) !== next.topicOf.get(id));
  if (moved === undefined || JSON.stringify(before) !== JSON.stringify(after)) return undefined;
  const text = `the operator that writes ${next.topicOf.get(moved.id)} does not find its state there`;
  return { invariant: 'C', text };
}

/** Returns the number of tasks of a subtopology. */
export function taskCountOf(
  topology: Topology,
  part: Subtopology,
  inputs: PartitionCounts,
): number {
  return Math.max(...inputsOf(topology, part).map((name) => countOf(topology, name, inputs)));
}

function countOf(topology: Topology, topic: string, inputs: PartitionCounts): number {
  const repartition = topology.subtopologies
    .flatMap((part) => part.repartitionSourceTopics)
    .find(({ name }) => name === topic);
  if (repartition === undefined) return inputs[topic] ?? 0;
  if (repartition.partitions > 0) return repartition.partitions;
  const writers = topology.subtopologies.filter((part) =>
    part.repartitionSinkTopics.includes(topic),
  );
  return Math.max(...writers.map((part) => taskCountOf(topology, part, inputs)));
}

/** Returns the partition counts that a topology needs for its internal topics. */
export function internalCounts(topology: Topology, inputs: PartitionCounts): PartitionCounts {
  return Object.fromEntries(
    topology.subtopologies.flatMap((part) => [
      ...part.repartitionSourceTopics.map(({ name }) => [name, countOf(topology, name, inputs)]),
      ...part.stateChangelogTopics.map(({ name }) => [name, taskCountOf(topology, part, inputs)]),
    ]),
  );
}

/** Returns the existing internal topics for which a topology needs another partition count. */
export function misfitsOf(topology: Topology, existing: PartitionCounts): readonly string[] {
  return Object.entries(internalCounts(topology, existing))
    .filter(([name, count]) => (existing[name] ?? count) !== count)
    .map(([name]) => name);
}
