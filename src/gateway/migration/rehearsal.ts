/** Predicts what would block a takeover, before any streams member has sent its topology. */

import type { ImportedMember } from '../../../machines/migration/commands.ts';
import { heartbeatOfJoin } from '../../../machines/migration/subscription.ts';
import { ASSIGNOR_ERRORS } from '../../../machines/model/classic-metadata.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import { byCodeUnits, JOIN_EPOCH } from '../../../machines/model/ids.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { validateTopicNames } from '../../../machines/topology/topology.ts';
import { groupBlocker, type Inspection, memberBlocker } from './blockers.ts';
import { importBlockers, type RunDependencies } from './migration-run.ts';
import type { Blocker } from './status.ts';

/** The bit of the READ operation in a set of authorized operations (KIP-430). */
const READ_OPERATION = 1 << 3;

/** Returns the input topics of each subtopology, with their partition counts. */
export function assignedInputs(
  members: readonly ImportedMember[],
): ReadonlyMap<string, ReadonlyMap<string, number>> {
  const inputs = new Map<string, Map<string, number>>();
  for (const { assignment } of members) {
    const topics = assignment.assignedPartitions
      .toSorted((a, b) => byCodeUnits(a.topic, b.topic))
      .flatMap(({ topic, partitions }) => partitions.map(() => topic));
    for (const [index, { subtopologyId, partition }] of assignment.activeTasks.entries()) {
      const topic = topics[index];
      if (topic === undefined) break;
      const counts = inputs.getOrInsertComputed(subtopologyId, () => new Map());
      counts.set(topic, Math.max(counts.get(topic) ?? 0, partition + 1));
    }
  }
  return inputs;
}

/**
 * Runs the checks of a takeover for a copy of one member, with the part of the topology that the
 * assignments reveal. That part lacks stores, joins and patterns.
 */
export async function rehearseTakeover(
  { coordinator }: RunDependencies,
  groupId: string,
  { generationId, members }: Inspection,
): Promise<readonly Blocker[]> {
  const [first] = members;
  if (first === undefined) return [];
  const stopping = members.find(({ assignment }) => assignment.errorCode !== ASSIGNOR_ERRORS.none);
  if (stopping !== undefined) {
    const remedy = 'Create any missing source topic, and restart the application.';
    return [memberBlocker('incompatible', stopping, 'was told to stop by its leader', remedy)];
  }
  const topology = revealedTopology(members);
  try {
    validateTopicNames(topology);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return [
      groupBlocker(
        'incompatible',
        `${error.text}.`,
        'Keep this application on the classic protocol.',
      ),
    ];
  }
  const join = {
    ...heartbeatOfJoin(groupId, first, JOIN_EPOCH),
    ...{ topology, taskOffsets: null, activeTasks: [], standbyTasks: [], warmupTasks: [] },
  };
  return importBlockers(
    await coordinator().migration.validateTakeover({ groupId, generationId, members, join }),
  );
}

/**
 * Checks that the cluster would let the placeholder join.
 *
 * @throws UpstreamError
 */
export async function accessBlockers(
  { upstream }: RunDependencies,
  groupId: string,
): Promise<readonly Blocker[]> {
  const { groups } = await upstream.requestCoordinator(groupId, 'DescribeGroups', {
    groups: [groupId],
    includeAuthorizedOperations: true,
  });
  // A broker that does not report the operations sends a negative value.
  const operations = groups[0]?.authorizedOperations ?? -1;
  if (operations <= 0 || (operations & READ_OPERATION) !== 0) return [];
  const remedy = 'Grant the gateway READ on the group.';
  return [groupBlocker('failure', 'The gateway may not join the upstream group.', remedy)];
}

function revealedTopology(members: readonly ImportedMember[]): Topology {
  const subtopologies = [...assignedInputs(members)].map(([subtopologyId, counts]) => ({
    subtopologyId,
    sourceTopics: [...counts.keys()],
    sourceTopicRegex: [],
    stateChangelogTopics: [],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
  }));
  return { epoch: 0, subtopologies };
}
