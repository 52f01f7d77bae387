import { truncateList } from '../lib/truncate-list.ts';
import type { TopicsView } from '../model/topics.ts';
import type { TopicInfo, Topology } from '../model/topology.ts';
import { namesMissingFrom, namesOf, withoutIndex } from './conflicts.ts';

/**
 * Describes a change that is accepted because it can be deliberate, but that may also leave a store
 * without its state. The text can name topics of both topologies, so it is not for a client.
 */
export function findDoubt(running: Topology, next: Topology): string | undefined {
  const lost = namesMissingFrom(changelogsOf(next), changelogsOf(running));
  const gained = namesMissingFrom(changelogsOf(running), changelogsOf(next));
  if (lost.length > 0 && gained.length > 0)
    return `it drops ${truncateList(lost)} and adds ${truncateList(gained)}. If a store was renamed, it starts empty`;
  const before = namesOf(running, 'changelog', 'repartition source');
  const after = namesOf(next, 'changelog', 'repartition source');
  const changed = [...after, ...before].filter((name) => before.has(name) !== after.has(name));
  const changedByStem = new Map(changed.map((name) => [withoutIndex(name), name]));
  for (const kept of after) {
    const name = before.has(kept) ? changedByStem.get(withoutIndex(kept)) : undefined;
    if (name === undefined) continue;
    return `it ${before.has(name) ? 'drops' : 'adds'} ${name} and keeps ${kept}. If these generated names have shifted, an operator takes the state or the records of another`;
  }
  return undefined;
}

/** Describes the existing repartition topics of topologies that no member runs, if `next` lacks them. */
export function findUnreadTopics(
  abandoned: readonly Topology[],
  next: Topology,
  topics: TopicsView,
): string | undefined {
  const used = namesOf(next);
  const names = new Set(abandoned.flatMap((other) => [...namesOf(other, 'repartition source')]));
  const unread = [...names].filter((name) => !used.has(name) && topics.topic(name) !== undefined);
  return unread.length === 0
    ? undefined
    : `it no longer reads ${truncateList(unread)}, in which a withdrawn version may have left records`;
}

/** Includes the source topics that are reused as changelogs. */
function changelogsOf({ subtopologies }: Topology): readonly TopicInfo[] {
  return subtopologies.flatMap(({ stateChangelogTopics }) => stateChangelogTopics);
}
