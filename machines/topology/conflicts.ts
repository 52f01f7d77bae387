/**
 * Decides whether members of two topologies can run side by side. A task can pass between the two
 * versions in either direction, so only the differences that are safe for every mix of owners are
 * accepted: topics that are added, and sources and changelogs that are removed.
 */

import type { Subtopology, TopicInfo, Topology } from '../model/topology.ts';
import { namesOf, type Role, type Use, usesOf } from './topic-uses.ts';

/** Clients choose subtopology ids and patterns, so their length in a message must be limited. */
const NAME_LENGTH_MAX = 250;

/** Kafka Streams pads the index of a generated name to ten digits. */
const GENERATED_INDEX = /(?<!\d)0\d{9}(?!\d)/g;

export const STOP_ALL = 'stop all instances';
export const STOP_INPUT_FIRST =
  'stop the input, wait until "headgate groups lag" says that the application is idle, and stop all instances';

const RESTORE_NAME =
  'Give the store its former generated name, for example with Materialized.as. "headgate groups topology" shows that name. The stores of suppress, of a foreign-key join, and of a left or outer join of streams cannot get theirs, so keep the position of such an operator. If it is a new store, give it a new explicit name.';

/** Its texts name only topics of the new topology, whose sender may not be allowed to know others. */
export type Conflict = {
  readonly problem: string;
  /** How to change the application so that it can be rolled out, as a sentence. */
  readonly remedy: string;
  /** What must precede a start of the unchanged topology. Undefined if that would lose state too. */
  readonly fullStop: string | undefined;
};

/** The uses that only one of two topologies has, and the topics and patterns that each has at all. */
type Comparison = {
  readonly running: Topology;
  readonly next: Topology;
  readonly gained: readonly Use[];
  readonly lost: readonly Use[];
  readonly before: ReadonlySet<string>;
  readonly after: ReadonlySet<string>;
};

/**
 * Returns the first conflict between a running topology and the next one, if there is any. Those
 * that a plain full stop does not solve come first.
 */
export function findConflict(running: Topology, next: Topology): Conflict | undefined {
  const comparison = compare(running, next);
  return (
    findShiftedChangelog(running, next) ??
    findDroppedRepartition(running, next) ??
    findChangedUse(comparison) ??
    findUnreadRepartition(comparison) ??
    findPatternOverlap(comparison)
  );
}

/** Describes the first topic or pattern that a subtopology uses only in `next`, if there is any. */
export function findGain(current: Topology, next: Topology): string | undefined {
  const [gain] = usesMissingFrom(usesOf(current), usesOf(next));
  return gain && `subtopology ${quote(gain.subtopologyId)} gains the ${describe(gain)}`;
}

function compare(running: Topology, next: Topology): Comparison {
  const [oldUses, newUses] = [usesOf(running), usesOf(next)];
  return {
    running,
    next,
    gained: usesMissingFrom(oldUses, newUses),
    lost: usesMissingFrom(newUses, oldUses),
    before: new Set(oldUses.map(({ name }) => name)),
    after: new Set(newUses.map(({ name }) => name)),
  };
}

export function droppedRepartitionTopics(running: Topology, next: Topology): readonly string[] {
  return namesOnlyIn(running, next, 'repartition source', 'repartition sink');
}

/** Returns the names that have one of the roles in `topology`, and no role in `other`. */
function namesOnlyIn(
  topology: Topology,
  other: Topology,
  ...roles: readonly Role[]
): readonly string[] {
  const known = namesOf(other);
  return [...namesOf(topology, ...roles)].filter((name) => !known.has(name));
}

/** No acceptance lifts this conflict, because each version would keep its own copy of one store. */
function findShiftedChangelog(running: Topology, next: Topology): Conflict | undefined {
  const stems = new Set(namesOnlyIn(running, next, 'changelog').map(withoutIndex));
  const name = namesOnlyIn(next, running, 'changelog').find((each) =>
    stems.has(withoutIndex(each)),
  );
  if (name === undefined) return undefined;
  return {
    problem: `the generated name of changelog topic ${quote(name)} has shifted, so its store would start empty`,
    remedy: RESTORE_NAME,
    fullStop: undefined,
  };
}

function findDroppedRepartition(running: Topology, next: Topology): Conflict | undefined {
  if (droppedRepartitionTopics(running, next).length === 0) return undefined;
  return {
    problem:
      'it drops a repartition topic, so running members would write records that nobody reads',
    remedy:
      'Keep that topic, which "headgate groups topology" shows. If its generated name has shifted, give the operator its former name or position.',
    fullStop: STOP_INPUT_FIRST,
  };
}

/** A topic would have two readers or writers, or a mix of owners would write a record twice or never. */
function findChangedUse({ gained, lost, before, after }: Comparison): Conflict | undefined {
  const gain = gained.find(({ name }) => before.has(name));
  const loss = lost.find(({ name }) => after.has(name));
  const use = gain ?? loss;
  if (use === undefined) return undefined;
  const former = gain && lost.find(({ name, role }) => name === gain.name && role === gain.role);
  const id = quote(use.subtopologyId);
  const change = former
    ? `passes from subtopology ${quote(former.subtopologyId)} to ${id}`
    : `is ${gain ? 'added to' : 'removed from'} subtopology ${id}, but both versions use it`;
  return {
    problem: `${describe(use)} ${change}, so records could be processed twice or never`,
    remedy:
      'Keep each topic in its subtopology, and declare new parts last, because subtopologies are numbered in that order.',
    fullStop: STOP_ALL,
  };
}

function findUnreadRepartition({ gained, before }: Comparison): Conflict | undefined {
  const read = new Set(unknownNames(gained, before, 'repartition source'));
  const name = unknownNames(gained, before, 'repartition sink').find((sink) => !read.has(sink));
  if (name === undefined) return undefined;
  return {
    problem: `no subtopology reads the new repartition topic ${quote(name)}`,
    remedy: 'Add its reader in the same update.',
    fullStop: STOP_ALL,
  };
}

/** Patterns are not expanded, because a topic that matches can be created at any time. */
function findPatternOverlap({ running, next, gained, lost }: Comparison): Conflict | undefined {
  const changedIds = [...new Set([...gained, ...lost].map(({ subtopologyId }) => subtopologyId))];
  for (const { sourceTopicRegex, subtopologyId } of [
    ...next.subtopologies,
    ...running.subtopologies,
  ]) {
    if (sourceTopicRegex.length === 0) continue;
    const otherId = changedIds.find((id) => id !== subtopologyId);
    if (otherId === undefined) continue;
    return {
      problem: `subtopology ${quote(otherId)} changes its topics, which a pattern of subtopology ${quote(subtopologyId)} may match`,
      remedy: 'While a subtopology has a pattern, keep the topics and patterns of all others.',
      fullStop: STOP_ALL,
    };
  }
  return undefined;
}

/** Returns a name in which any generated index is replaced by a character that no topic name has. */
export function withoutIndex(name: string): string {
  return name.replace(GENERATED_INDEX, '#');
}

/** Returns the names of the uses in one of the roles, without those that are known. */
function unknownNames(
  uses: readonly Use[],
  known: ReadonlySet<string>,
  ...roles: readonly Role[]
): readonly string[] {
  return uses
    .filter(({ name, role }) => roles.includes(role) && !known.has(name))
    .map(({ name }) => name);
}

export function subtopologiesById({ subtopologies }: Topology): ReadonlyMap<string, Subtopology> {
  return new Map(subtopologies.map((subtopology) => [subtopology.subtopologyId, subtopology]));
}

/** Returns the names of those `topics` that `others` lacks. */
export function namesMissingFrom(
  others: readonly TopicInfo[],
  topics: readonly TopicInfo[],
): readonly string[] {
  const known = new Set(others.map(({ name }) => name));
  return topics.map(({ name }) => name).filter((name) => !known.has(name));
}

function usesMissingFrom(others: readonly Use[], uses: readonly Use[]): readonly Use[] {
  const keyOf = ({ role, name }: Use): string => `${role}:${name}`;
  const known = new Map<string, Set<string>>();
  for (const use of others)
    known.getOrInsertComputed(use.subtopologyId, () => new Set()).add(keyOf(use));
  return uses.filter((use) => known.get(use.subtopologyId)?.has(keyOf(use)) !== true);
}

function describe({ role, name }: Use): string {
  return `${role === 'input pattern' ? role : `${role} topic`} ${quote(name)}`;
}

function quote(name: string): string {
  return `"${name.length > NAME_LENGTH_MAX ? `${name.slice(0, NAME_LENGTH_MAX)}...` : name}"`;
}
