import { decideCommit, decideOffsetDelete, fetchOffsets } from '../../../machines/admin/offsets.ts';
import type { CommitRequest, RequestedPartitions } from '../../../machines/state/commands.ts';
import type { Decision } from '../../../machines/state/decision.ts';
import { GROUP_ID, type InMemoryCoordinator } from '../machines/in-memory-coordinator.ts';
import type { CommandArgs } from './trace-request.ts';
import { showRecords } from './trace-response.ts';

/**
 * Trace commands for committed offsets. `in-0,in-1` lists partitions. The name `admin` sends the
 * request without a member id.
 */

/**
 * Runs `A commits in-0,in-1 epoch=3 offset=5 version=9` and prints each partition's error code.
 * `transaction=yes` makes the commit transactional.
 */
export function commitOffsets(
  coordinator: InMemoryCoordinator,
  { positional, named }: CommandArgs,
): readonly string[] {
  const name = positional[0] ?? '';
  const offset = BigInt(named.get('offset') ?? '5');
  const transactional = named.get('transaction') === 'yes';
  const request: CommitRequest = {
    groupId: GROUP_ID,
    memberId: name === 'admin' ? '' : name,
    memberEpoch: Number(named.get('epoch')),
    instanceId: named.get('instance') ?? null,
    transactional,
    apiVersion: Number(named.get('version') ?? (transactional ? '6' : '9')),
    topics: readPartitions(positional[2]).map(({ name: topic, partitions }) => ({
      name: topic,
      topicId: '',
      partitions: partitions.map((partition) => ({
        partition,
        offset,
        leaderEpoch: -1,
        metadata: '',
      })),
    })),
  };
  const decision = decideCommit(coordinator.existingEntry, request, coordinator.context());
  coordinator.execute(withoutReply(decision));
  if (decision.reply.kind !== 'response') return [];
  return [`${name} committed: ${showErrors(decision.reply.value.topics)}`];
}

/** Runs `A fetches in-0 epoch=3` and prints the offsets, with `-` for a missing one. */
export function fetchCommitted(
  { existingEntry }: InMemoryCoordinator,
  { positional, named }: CommandArgs,
): readonly string[] {
  const name = positional[0] ?? '';
  const fetched = fetchOffsets(existingEntry, {
    groupId: GROUP_ID,
    memberId: name === 'admin' ? null : name,
    memberEpoch: Number(named.get('epoch') ?? '-1'),
    topics: readPartitions(positional[2]),
  });
  if (fetched.error !== 'NONE') return [`${name} fetched: ${fetched.error}`];
  const offsets = fetched.topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition, offset }) => `${topic}-${partition}=${offset < 0 ? '-' : offset}`),
  );
  return [`${name} fetched: ${offsets.join(' ')}`];
}

/** Runs `delete-offsets in-0,in-1` as an OffsetDelete request. */
export function deleteOffsets(
  coordinator: InMemoryCoordinator,
  { positional }: CommandArgs,
): readonly string[] {
  const request = { groupId: GROUP_ID, topics: readPartitions(positional[1]) };
  const decision = decideOffsetDelete(coordinator.existingEntry, request, coordinator.context());
  coordinator.execute(withoutReply(decision));
  if (decision.reply.kind !== 'response') return [];
  const { error, topics } = decision.reply.value;
  return [
    `offset deletion: ${error === 'NONE' ? showErrors(topics) : error}`,
    ...showRecords(decision.records),
  ];
}

/** Strips the reply, which the in-memory coordinator would mistake for a heartbeat response. */
export function withoutReply<R, S, T, E>(
  decision: Decision<R, S, T, E>,
): Decision<R, S, undefined, E> {
  return { ...decision, reply: { kind: 'response', value: undefined } };
}

function readPartitions(text = ''): readonly RequestedPartitions[] {
  const topics = new Map<string, number[]>();
  for (const word of text.split(',')) {
    const index = word.lastIndexOf('-');
    const name = word.slice(0, index);
    topics.set(name, [...(topics.get(name) ?? []), Number(word.slice(index + 1))]);
  }
  return [...topics].map(([name, partitions]) => ({ name, partitions }));
}

function showErrors(
  topics: readonly {
    readonly name: string;
    readonly partitions: readonly { readonly partition: number; readonly error: string }[];
  }[],
): string {
  return topics
    .flatMap(({ name, partitions }) =>
      partitions.map(({ partition, error }) => `${name}-${partition}=${error}`),
    )
    .join(' ');
}
