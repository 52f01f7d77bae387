/**
 * Finds the changes of a topology that lose or swap state by accident.
 *
 * Kafka Streams numbers an unnamed store by its position in the program. With a filter before it,
 * store 1 becomes store 2 and starts empty. If two unnamed counts are declared in the other order,
 * each continues the other's changelog. Renaming an explicitly named store is deliberate, and only
 * raises a doubt (`doubtful-changes.ts`).
 */

import { truncateList } from '../lib/truncate-list.ts';
import type { Subtopology, Topology } from '../model/topology.ts';
import {
  droppedRepartitionTopics,
  RESTORE_NAME,
  shiftedChangelogs,
  withoutIndex,
} from './conflicts.ts';
import { namesOf } from './topic-uses.ts';

/**
 * Bounds the comparison of inputs, whose cost can grow with the square of a topology's size. The
 * stores that remain after so many topics and subtopologies have been visited raise no objection.
 */
const STEPS_MAX = 200_000;

type Budget = { stepsLeft: number };

export type StateRisk = {
  /** The topics of the old topology whose records are at risk. */
  readonly topics: readonly string[];
  /** Returns a clause about those of `topics` that still exist. */
  readonly problem: (list: string) => string;
  readonly remedy: string;
};

/** Returns the risks in replacing `old` by `next`. A risk may have no topics. */
export function findStateRisks(
  groupId: string,
  old: Topology,
  next: Topology,
): readonly StateRisk[] {
  const [before, after] = [unnamedStores(groupId, old), unnamedStores(groupId, next)];
  const kept = [...before].flatMap(([name, from]) => {
    const to = after.get(name);
    return to === undefined ? [] : [{ name, from, to }];
  });
  const unmatched = (stores: typeof before, others: typeof before): ReadonlySet<string> =>
    new Set([...stores].flatMap(([name, home]) => (others.has(name) ? [] : stemIn(home, name))));
  const [removed, added] = [unmatched(before, after), unmatched(after, before)];
  const keepsInputs = inputComparison(old, next);
  return [
    {
      topics: shiftedChangelogs(old, next).dropped,
      problem: (list) => `a generated name has shifted, so the store of ${list} would start empty`,
      remedy: RESTORE_NAME,
    },
    {
      topics: kept.filter(({ from, to }) => !keepsInputs(from, to)).map(({ name }) => name),
      problem: (list) =>
        `the unnamed store of ${list} keeps none of its inputs, so it may continue the state of another operator`,
      remedy: `Declare the operators in their former order, or name them. ${FORMER_NAMES}`,
    },
    {
      topics: kept
        .filter(
          ({ name, from, to }) => removed.has(stemIn(from, name)) || added.has(stemIn(to, name)),
        )
        .map(({ name }) => name),
      problem: (list) =>
        `an unnamed store is added or removed beside that of ${list}, so the two may swap their state`,
      remedy: `Give a new store an explicit name. ${FORMER_NAMES}`,
    },
    {
      topics: droppedRepartitionTopics(old, next),
      problem: (list) => `it drops ${list}, whose unread records would never be processed`,
      remedy:
        'If a generated name has shifted, give the operator its former name or position. Otherwise, let the old version empty that topic, and delete it (docs/application-changes.md#dropping-a-repartition-topic).',
    },
  ];
}

const FORMER_NAMES =
  'An existing store needs its former generated name, which "headgate groups topology" shows.';

export function describeRisk({ topics, problem }: StateRisk): string {
  return problem(truncateList(topics));
}

/** Maps each changelog with a generated name to its subtopology. The application id may contain digits too. */
function unnamedStores(groupId: string, topology: Topology): ReadonlyMap<string, Subtopology> {
  const changelogs = namesOf(topology, 'changelog');
  const isGenerated = (name: string): boolean => {
    const store = name.startsWith(groupId) ? name.slice(groupId.length) : name;
    return changelogs.has(name) && withoutIndex(store) !== store;
  };
  return new Map(
    topology.subtopologies.flatMap((subtopology) =>
      subtopology.stateChangelogTopics
        .filter(({ name }) => isGenerated(name))
        .map(({ name }) => [name, subtopology] as const),
    ),
  );
}

function stemIn({ subtopologyId }: Subtopology, changelog: string): string {
  return `${withoutIndex(changelog)} ${subtopologyId}`;
}

/**
 * Returns a test of whether a subtopology of `next` still gets records that one of `old` got. It
 * must keep a topic that it reads, and also a source of that topic, because generated names of
 * repartition topics swap together with those of the stores behind them.
 */
function inputComparison(
  old: Topology,
  next: Topology,
): (from: Subtopology, to: Subtopology) => boolean {
  const budget: Budget = { stepsLeft: STEPS_MAX };
  const [oldSources, newSources] = [sourceFinder(old, budget), sourceFinder(next, budget)];
  const allBefore = namesOf(old, 'input', 'input pattern');
  const allAfter = namesOf(next, 'input', 'input pattern');
  const patterns = new Set([...namesOf(old, 'input pattern'), ...namesOf(next, 'input pattern')]);
  const overlap = (before: readonly string[], after: readonly string[]): boolean => {
    budget.stepsLeft -= before.length + after.length;
    const names = new Set(before);
    if (after.some((name) => names.has(name))) return true;
    // A changed pattern may still match the same topics, unless another subtopology has taken over.
    const hasMoved =
      before.some((name) => allAfter.has(name)) || after.some((name) => allBefore.has(name));
    return !hasMoved && [...before, ...after].some((name) => patterns.has(name));
  };
  return (from, to) =>
    budget.stepsLeft <= 0 ||
    (overlap(inputsOf(from), inputsOf(to)) && overlap(oldSources(from), newSources(to)));
}

function inputsOf(subtopology: Subtopology): readonly string[] {
  const { sourceTopics, sourceTopicRegex, repartitionSourceTopics } = subtopology;
  return [...sourceTopics, ...sourceTopicRegex, ...repartitionSourceTopics.map(({ name }) => name)];
}

/** Returns a function that lists the source topics and patterns whose records reach a subtopology. */
function sourceFinder(
  { subtopologies }: Topology,
  budget: Budget,
): (start: Subtopology) => readonly string[] {
  const writers = new Map<string, Set<Subtopology>>();
  for (const subtopology of subtopologies) {
    for (const name of subtopology.repartitionSinkTopics)
      writers.getOrInsertComputed(name, () => new Set()).add(subtopology);
  }
  return (start) => {
    const reached = new Set([start]);
    const followed = new Set<string>();
    for (const { repartitionSourceTopics } of reached) {
      budget.stepsLeft -= repartitionSourceTopics.length;
      for (const { name } of repartitionSourceTopics) {
        if (followed.has(name)) continue;
        followed.add(name);
        for (const writer of writers.get(name) ?? []) {
          budget.stepsLeft--;
          reached.add(writer);
        }
      }
    }
    return [...reached].flatMap((each) => [...each.sourceTopics, ...each.sourceTopicRegex]);
  };
}
