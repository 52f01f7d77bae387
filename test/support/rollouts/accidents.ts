/**
 * Finds the changes with which an application loses or swaps state by accident, even after a full stop.
 * It follows the operators, which the coordinator cannot see, and must not use the code of its rules.
 */

import type { Topology } from '../../../machines/model/topology.ts';
import { isStore, type Resource, type Stage, type Version } from './application.ts';

export type Accident =
  | 'a shifted store'
  | 'a replaced store'
  | 'a dropped repartition topic'
  | 'a store with other inputs'
  | 'a store beside an added or removed one';

type Store = { readonly resource: Resource; readonly topic: string; readonly stage: Stage };

export function findAccidents(old: Version, next: Version): readonly Accident[] {
  const [before, after] = [unnamedStores(old), unnamedStores(next)];
  const isOnlyIn = (version: Version, { topic }: Pick<Store, 'topic'>): boolean =>
    ![...(version === old ? next : old).topicOf.values()].includes(topic);
  const pairs = before.flatMap((from) => after.map((to) => ({ from, to })));
  // Each of these stores would restore the changelog that another operator has written.
  const swapped = pairs.filter(
    ({ from, to }) => from.topic === to.topic && from.resource.id !== to.resource.id,
  );
  const hasLoneNeighbour = (version: Version, { stage, resource }: Store): boolean =>
    unnamedStores(version).some(
      (other) =>
        other.stage === stage && other.resource.kind === resource.kind && isOnlyIn(version, other),
    );
  const isShifted = pairs.some(
    ({ from, to }) =>
      from.resource.id === to.resource.id && isOnlyIn(old, from) && isOnlyIn(next, to),
  );
  const found: Readonly<Record<Accident, boolean>> = {
    'a shifted store': isShifted,
    'a replaced store': !isShifted && replacesChangelog(old.topology, next.topology),
    'a dropped repartition topic': old.application.resources.some(
      (resource) =>
        !isStore(resource) && isOnlyIn(old, { topic: old.topicOf.get(resource.id) ?? '' }),
    ),
    'a store with other inputs': swapped.some(({ from, to }) => {
      const [sources, others] = [sourcesOf(old, from.stage), sourcesOf(next, to.stage)];
      // What a pattern matches can change at any time, so the coordinator gives it the benefit of the doubt.
      if ([...sources, ...others].some(({ patterns }) => patterns.length > 0)) return false;
      const topics = sources.flatMap((stage) => stage.topics);
      return !others.some((stage) => stage.topics.some((topic) => topics.includes(topic)));
    }),
    'a store beside an added or removed one': swapped.some(
      ({ from, to }) => hasLoneNeighbour(old, from) || hasLoneNeighbour(next, to),
    ),
  };
  return (Object.keys(found) as Accident[]).filter((accident) => found[accident]);
}

/** Whether each of the two topologies has a changelog that the other lacks. */
export function replacesChangelog(old: Topology, next: Topology): boolean {
  const [before, after] = [changelogsOf(old), changelogsOf(next)];
  return !before.isSubsetOf(after) && !after.isSubsetOf(before);
}

function changelogsOf({ subtopologies }: Topology): ReadonlySet<string> {
  return new Set(
    subtopologies.flatMap((part) => part.stateChangelogTopics.map(({ name }) => name)),
  );
}

function unnamedStores({ application: { stages, resources }, topicOf }: Version): readonly Store[] {
  return stages.flatMap((stage) =>
    resources
      .filter((one) => isStore(one) && one.name === undefined && stage.operators.includes(one.id))
      .map((resource) => ({ resource, stage, topic: topicOf.get(resource.id) ?? '' })),
  );
}

/** Returns a stage, and all stages whose records reach it. */
function sourcesOf(version: Version, stage: Stage): readonly Stage[] {
  const writers = version.application.stages.filter(({ operators }) =>
    stage.reads.some((id) => operators.includes(id)),
  );
  return [stage, ...writers.flatMap((writer) => sourcesOf(version, writer))];
}
