/** Finds the output topics that a group's topology description names and that do not exist. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { TOPIC_NAME_LENGTH_MAX } from '../../../cluster/topic-name.ts';
import type { UpstreamTopics } from '../../../cluster/upstream-topics.ts';
import type { TopologyDescription } from '../../../description/plugin-api.d.ts';
import type { TopicLookup } from '../../../topology-view/view.ts';
import { LISTED_MAX } from './finding.ts';

/** A description can name any number of topics, and a gateway polls each one that it looks up. */
const OUTPUTS_MAX = 1_000;

export type OutputTopics = {
  readonly revision: string;
  readonly names: readonly string[];
  readonly missing: readonly string[];
  /** The right to describe output topics is optional, and brokers log every request that they deny. */
  readonly denied: readonly string[];
};

/** Changes whenever the stored description may have changed. */
export function descriptionRevision({ group, transient }: GroupView): string {
  return `${group.groupEpoch} ${group.storedDescriptionTopologyEpoch} ${transient.lastPush?.atMs}`;
}

/** Reads the description only if it may have changed. Rejects if it cannot be read. */
export async function checkOutputTopics(
  view: GroupView,
  previous: OutputTopics | undefined,
  read: () => Promise<TopologyDescription | undefined>,
  topics: TopicLookup & Partial<Pick<UpstreamTopics, 'authorizationFailure'>>,
): Promise<OutputTopics> {
  const revision = descriptionRevision(view);
  const all = previous?.revision === revision ? previous.names : outputsOf(view, await read());
  const wasDenied = new Set(previous?.denied);
  const names = all.filter((name) => !wasDenied.has(name));
  const isAbsent = (name: string) => topics.view().topic(name) === undefined;
  const absent = names.filter(isAbsent).slice(0, LISTED_MAX);
  // A topic whose lookup fails may exist. Separate lookups keep it from hiding a missing one.
  const isKnown = await Promise.all(absent.map((name) => topics.ensureKnown([name])));
  const missing = absent.filter((name, index) => isKnown[index] && isAbsent(name));
  const denied = all.filter((name) => wasDenied.has(name) || topics.authorizationFailure?.([name]));
  return { revision, names: all, missing, denied };
}

function outputsOf(
  { group }: GroupView,
  description: TopologyDescription | undefined,
): readonly string[] {
  const sinks = (description?.subtopologies ?? [])
    .flatMap(({ nodes }) => nodes)
    .flatMap((node) => (node.type === 'sink' ? (node.topic ?? []) : []));
  const internal = new Set(
    group.topology?.subtopologies.flatMap((sub) => sub.repartitionSinkTopics),
  );
  // The names come from a client, and end up in the request that polls every group's topics.
  return [...new Set(sinks)]
    .filter((name) => !internal.has(name) && name.length <= TOPIC_NAME_LENGTH_MAX)
    .slice(0, OUTPUTS_MAX);
}
