/** Finds the output topics that a group's topology description names and that do not exist. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import type { UpstreamTopics } from '../../../cluster/upstream-topics.ts';
import type { DescriptionReader } from '../../../description/history.ts';
import type { TopicLookup } from '../../../topology-view/view.ts';
import { LISTED_MAX } from './finding.ts';

/** A description can name any number of topics, and a gateway polls each one that it looks up. */
const OUTPUTS_MAX = 1_000;

export type OutputTopics = {
  readonly revision: string;
  readonly names: readonly string[];
  readonly missing: readonly string[];
};

/** Changes whenever the stored description may have changed. */
export function descriptionRevision({ group, transient }: GroupView): string {
  const isSolicited = transient.pendingPush !== undefined;
  return `${group.groupEpoch} ${group.storedDescriptionTopologyEpoch} ${isSolicited}`;
}

/** Reads the description only if it may have changed. Rejects if it cannot be read. */
export async function checkOutputTopics(
  view: GroupView,
  previous: OutputTopics | undefined,
  descriptions: DescriptionReader,
  topics: TopicLookup & Partial<Pick<UpstreamTopics, 'authorizationFailure'>>,
): Promise<OutputTopics> {
  const revision = descriptionRevision(view);
  const names =
    previous?.revision === revision ? previous.names : await readOutputs(view, descriptions);
  const isAbsent = (name: string) => topics.view().topic(name) === undefined;
  const absent = names.filter(isAbsent).slice(0, LISTED_MAX);
  // A topic whose lookup fails may exist. Separate lookups keep it from hiding a missing one.
  const isKnown = await Promise.all(absent.map((name) => topics.ensureKnown([name])));
  const missing = absent.filter((name, index) => isKnown[index] && isAbsent(name));
  // The right to describe output topics is optional, and brokers log every request that they deny.
  const allowed = names.filter((name) => topics.authorizationFailure?.([name]) === undefined);
  return { revision, names: allowed, missing };
}

async function readOutputs(
  { group }: GroupView,
  descriptions: DescriptionReader,
): Promise<readonly string[]> {
  const { versions, current } = await descriptions.history(group.groupId);
  const stored = versions.find(({ version }) => version === current);
  if (stored === undefined) return [];
  const sinks = stored.description.subtopologies
    .flatMap(({ nodes }) => nodes)
    .flatMap((node) => (node.type === 'sink' ? (node.topic ?? []) : []));
  const internal = new Set(
    group.topology?.subtopologies.flatMap((sub) => sub.repartitionSinkTopics),
  );
  return [...new Set(sinks)].filter((name) => !internal.has(name)).slice(0, OUTPUTS_MAX);
}
