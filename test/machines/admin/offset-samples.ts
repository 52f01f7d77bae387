import { expect } from 'chai';
import { decideCommit, validateCommit } from '../../../machines/admin/offsets.ts';
import type { ErrorName } from '../../../machines/model/errors.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import { apply } from '../../../machines/state/apply.ts';
import type { CommitRequest } from '../../../machines/state/commands.ts';
import { REPARTITIONED, topicsOf } from '../../support/machines/topology-samples.ts';
import { COORDINATOR, entryOf, GROUP, groupRecords, offsetRecord } from '../group-samples.ts';

export const TOPICS = topicsOf({ in: 4, other: 1, 'app-r-repartition': 4, 'app-agg-changelog': 4 });
export const CONTEXT = { nowMs: 5_000, topics: TOPICS, coordinator: COORDINATOR };

type Committed = { readonly [topic: string]: readonly number[] };

/** Builds a commit request. The default is a non-transactional version 9 admin commit. */
export function commitOf(
  offsets: Committed,
  overrides: Partial<CommitRequest> = {},
): CommitRequest {
  return {
    groupId: GROUP,
    memberId: '',
    memberEpoch: -1,
    instanceId: null,
    transactional: false,
    apiVersion: 9,
    topics: Object.entries(offsets).map(([name, partitions]) => ({
      name,
      topicId: UNKNOWN_TOPIC_ID,
      partitions: partitions.map((partition) => ({
        partition,
        offset: 5n,
        leaderEpoch: -1,
        metadata: '',
      })),
    })),
    ...overrides,
  };
}

/** Returns the per-partition errors, asserting that decideCommit agrees with validateCommit. */
export function errorsOf(
  entry: GroupEntry | undefined,
  request: CommitRequest,
): readonly ErrorName[] {
  const response = validateCommit(entry, request, TOPICS, COORDINATOR);
  expect(decideCommit(entry, request, CONTEXT).reply).to.deep.equal({
    kind: 'response',
    value: response,
  });
  return response.topics.flatMap((topic) => topic.partitions.map((partition) => partition.error));
}

/**
 * A group whose member A is at epoch 5. A has owned 0_0 since epoch 2, 0_1 since epoch 4 and 1_3
 * since epoch 1. Task 0_2 is pending revocation.
 */
export const LIVE = entryOf(
  groupRecords(
    {
      A: {
        memberEpoch: 5,
        assigned: {
          active: [
            { subtopologyId: '0', partitions: [0, 1], assignmentEpochs: [2, 4] },
            { subtopologyId: '1', partitions: [3], assignmentEpochs: [1] },
          ],
          standby: [{ subtopologyId: '0', partitions: [3] }],
          warmup: [],
        },
        pendingRevocation: {
          active: [{ subtopologyId: '0', partitions: [2], assignmentEpochs: [2] }],
          standby: [],
          warmup: [],
        },
      },
    },
    { topology: REPARTITIONED },
  ),
);
export const EMPTY = entryOf(groupRecords());
export const SIMPLE = entryOf([offsetRecord('in', 0)]);
export const byA = (memberEpoch: number, overrides: Partial<CommitRequest> = {}) => ({
  memberId: 'A',
  memberEpoch,
  ...overrides,
});

/** Adds offsets for a source, a repartition topic, a changelog and an unrelated topic. */
export const withOffsets = (entry: GroupEntry) =>
  [
    offsetRecord('in', 0),
    offsetRecord('in', 1),
    offsetRecord('app-r-repartition', 0),
    offsetRecord('app-agg-changelog', 0),
    offsetRecord('other', 0),
  ].reduce(apply, entry);
