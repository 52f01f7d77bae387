/**
 * Finds the changes of a topology that are accepted because they can be deliberate, but that may also
 * lose state or records. The texts can name topics of any topology, so they are not for a client.
 */

import { truncateList } from '../lib/truncate-list.ts';
import type { Group } from '../model/group.ts';
import type { TopicsView } from '../model/topics.ts';
import type { TopicInfo, Topology } from '../model/topology.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { namesMissingFrom, withoutIndex } from './conflicts.ts';
import { namesOf } from './topic-uses.ts';

/** Journals and keeps every doubt about `next`. Call it before the group takes that topology. */
export function warnOfDoubts(
  builder: DecisionBuilder,
  next: Topology,
  change: 'update' | 'return',
): void {
  const { group, transient, context } = builder;
  const known = topologiesToCompare(group, next).filter(
    ({ epoch }) => change === 'update' || epoch > next.epoch,
  );
  const labelled = new Map<string, string>();
  for (const other of known) {
    const label = other === group.topology ? '' : `compared with epoch ${other.epoch}, `;
    const isWithdrawn = other.epoch > (group.topology?.epoch ?? 0);
    const resumesStores = change === 'return' || (isWithdrawn && !addsStore(group, next));
    const effect = resumesStores ? 'lacks the records in between' : 'starts empty';
    for (const text of [findReplacedStores(other, next, effect), findShiftedNames(other, next)])
      if (text !== undefined && !labelled.has(text)) labelled.set(text, label + text);
  }
  // After a return, the diagnosis finds the unread topics in the withdrawn topologies.
  const unread = change === 'update' ? findUnreadTopics(known, next, context.topics) : undefined;
  const text = [...labelled.values(), ...(unread === undefined ? [] : [unread])].join('. Also, ');
  if (text === '') return;
  builder.explain(`The ${change} to topology epoch ${next.epoch} may lose state: ${text}`);
  const doubt = { change, topologyEpoch: next.epoch, text, atMs: context.nowMs };
  builder.updateTransient({ updates: { ...transient.updates, doubt } });
}

/**
 * A topology leaves its state and offsets behind, so it counts even if no member runs it. One whose
 * successor has been rolled out counts only if `next` adds a store, which lets an application
 * replace a store in two rollouts.
 */
function topologiesToCompare(group: Group, next: Topology): readonly Topology[] {
  const { topology: current = next, otherTopologies, membersByTopologyEpoch } = group;
  const others = otherTopologies.filter(
    ({ epoch }) =>
      epoch > current.epoch || membersByTopologyEpoch.has(String(epoch)) || addsStore(group, next),
  );
  return [current, ...others];
}

function addsStore({ topology }: Group, next: Topology): boolean {
  return namesMissingFrom(changelogsOf(topology ?? next), changelogsOf(next)).length > 0;
}

function findReplacedStores(other: Topology, next: Topology, effect: string): string | undefined {
  const lost = namesMissingFrom(changelogsOf(next), changelogsOf(other));
  const gained = namesMissingFrom(changelogsOf(other), changelogsOf(next));
  return lost.length > 0 && gained.length > 0
    ? `it drops ${truncateList(lost)} and adds ${truncateList(gained)}. If a store was renamed, it ${effect}`
    : undefined;
}

function findShiftedNames(other: Topology, next: Topology): string | undefined {
  const before = namesOf(other, 'changelog', 'repartition source');
  const after = namesOf(next, 'changelog', 'repartition source');
  const changed = [...after, ...before].filter((name) => before.has(name) !== after.has(name));
  const changedByStem = new Map(changed.map((name) => [withoutIndex(name), name]));
  const suspects = [...after].filter(
    (kept) => before.has(kept) && changedByStem.get(withoutIndex(kept)) !== undefined,
  );
  if (suspects.length === 0) return undefined;
  const stems = new Set(suspects.map(withoutIndex));
  const describe = (verb: string, side: ReadonlySet<string>): readonly string[] => {
    const names = changed.filter((name) => side.has(name) && stems.has(withoutIndex(name)));
    return names.length === 0 ? [] : [`${verb} ${truncateList(names)}`];
  };
  const changes = [...describe('drops', before), ...describe('adds', after)].join(', ');
  return `it ${changes} and keeps ${truncateList(suspects)}. If these generated names have shifted, an operator takes the state or the records of another`;
}

/** Describes the existing repartition topics of other topologies, if `next` lacks them. */
function findUnreadTopics(
  others: readonly Topology[],
  next: Topology,
  topics: TopicsView,
): string | undefined {
  const used = namesOf(next);
  const names = new Set(others.flatMap((other) => [...namesOf(other, 'repartition source')]));
  const unread = [...names].filter((name) => !used.has(name) && topics.topic(name) !== undefined);
  return unread.length === 0
    ? undefined
    : `it no longer reads ${truncateList(unread)}, in which another version may have left records`;
}

/** Includes the source topics that are reused as changelogs. */
function changelogsOf({ subtopologies }: Topology): readonly TopicInfo[] {
  return subtopologies.flatMap(({ stateChangelogTopics }) => stateChangelogTopics);
}
