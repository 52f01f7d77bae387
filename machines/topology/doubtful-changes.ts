import { truncateList } from '../lib/truncate-list.ts';
import type { TopicInfo, Topology } from '../model/topology.ts';
import { namesMissingFrom, namesOf, namesOnlyIn, withoutIndex } from './conflicts.ts';

/**
 * Describes a change that is accepted because it can be deliberate, but that may also leave a store
 * without its state. The text can name topics of both topologies, so it is not for a client.
 */
export function findDoubt(running: Topology, next: Topology): string | undefined {
  const lost = namesMissingFrom(changelogsOf(next), changelogsOf(running));
  const gained = namesMissingFrom(changelogsOf(running), changelogsOf(next));
  if (lost.length > 0 && gained.length > 0)
    return `it drops ${truncateList(lost)} and adds ${truncateList(gained)}. If a store was renamed, it starts empty`;
  const roles = ['changelog', 'repartition source'] as const;
  const changed = [
    ...namesOnlyIn(next, running, ...roles),
    ...namesOnlyIn(running, next, ...roles),
  ];
  const changedByStem = new Map(changed.map((name) => [withoutIndex(name), name]));
  const before = namesOf(running, ...roles);
  for (const kept of namesOf(next, ...roles)) {
    const name = before.has(kept) ? changedByStem.get(withoutIndex(kept)) : undefined;
    if (name === undefined) continue;
    return `it ${before.has(name) ? 'drops' : 'adds'} ${name} and keeps ${kept}. If these generated names have shifted, an operator takes the state or the records of another`;
  }
  return undefined;
}

/** Includes the source topics that are reused as changelogs. */
function changelogsOf({ subtopologies }: Topology): readonly TopicInfo[] {
  return subtopologies.flatMap(({ stateChangelogTopics }) => stateChangelogTopics);
}
