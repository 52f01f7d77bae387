/**
 * Keeps the offsets of an empty group with a changelog for a year.
 *
 * The brokers delete an empty group's offsets after seven days by default, but keep its changelogs.
 * An application that had counted 100 records would then restore its count, read them again, and
 * report 200. OffsetCommit has a retention time up to version 4, which brokers still honour, so the
 * placeholder commits the group's offsets again before it leaves.
 *
 * That commit must not overwrite a later one. The placeholder therefore first takes an identity that
 * no client has, so that the broker rejects every other commit until the leave, and this commit
 * afterwards. An offset that is pending in a transaction is left alone, because the broker would
 * prefer the repeated offset to the transaction's.
 *
 * The commit names its topics, so a topic that is deleted and created again after the fetch would get
 * the old offset 100, and its first 100 records would be skipped. If a topic's id has changed, the
 * placeholder therefore commits -1, which consumers read as no offset. OffsetDelete would not do,
 * because the broker rejects it for a topic to which the placeholder subscribes.
 *
 * The offsets and their metadata stay the same, so the check for lost topics sees no reset. Their
 * leader epochs are lost, because version 4 has no such field.
 */

import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock, GroupWatcher, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { truncateList } from '../../../machines/lib/truncate-list.ts';
import type { GroupState } from '../../../machines/model/group.ts';
import type { Behaviour } from '../../../machines/model/profile.ts';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { lastReadyTopology } from '../../../machines/topology/known-topics.ts';
import { namesOf } from '../../../machines/topology/topic-uses.ts';
import { OPERATION_CODES } from '../../security/authorize.ts';
import { highestCommonVersion } from '../../upstream/broker-versions.ts';
import type { BrokerRequester, UpstreamClient } from '../../upstream/client.ts';
import { type FetchedTopics, fetchGroupOffsets } from '../../upstream/fetch-group-offsets.ts';
import { rejection, UpstreamError } from '../../upstream/upstream-error.ts';
import { apis, type RequestInput, type ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { PlaceholderIdentity } from './requests.ts';

export type OffsetRetentionDependencies = {
  readonly coordinator: () => Pick<GroupCoordinator, 'view'>;
  readonly upstream: Pick<UpstreamClient, 'withCoordinator' | 'coordinatorId' | 'requestAny'>;
  readonly behaviour: Pick<Behaviour, 'guardsState'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly log: Log;
};

/** A placeholder that is about to leave. */
export type LeavingPlaceholder = {
  /** False if a client's request waits for the leave. */
  readonly mayPostpone: boolean;
  isMember(): Promise<boolean>;
  /** Joins again, and returns an identity that is given to nobody else. */
  renewIdentity(): Promise<PlaceholderIdentity>;
};

/** Why the offsets of an empty group have only the brokers' retention. */
export type RetentionFailure =
  { readonly deniedTopics: readonly string[] } | { readonly reason: string };

type CommittedPartition = {
  readonly partitionIndex: number;
  readonly committedOffset: bigint;
  readonly committedMetadata: string | null;
};

/** The last OffsetCommit version with a retention time. */
export const RETENTION_COMMIT_VERSION = 4;
const RETENTION_MINUTES = 365 * 24 * 60;
const RETENTION_MS = BigInt(RETENTION_MINUTES * 60_000);
/** It outlasts the transaction timeout of Kafka Streams, and delays a reset on the brokers. */
const POSTPONEMENT_MS = 30_000;
/** A quarter of the brokers' default `message.max.bytes`. */
const BATCH_BYTES = 256 * 1024;
const RECORD_OVERHEAD_BYTES = 64;
const NO_OFFSET = { committedOffset: -1n, committedMetadata: '' };
const BROKER_RESOURCE = 4;
const RETENTION_CONFIG = 'offsets.retention.minutes';
/** The offset of a deleted topic needs no retention, and a denial is reported separately. */
const FINAL_CODES: readonly number[] = [
  ERROR_CODES.NONE,
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
  ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
];

export class OffsetRetention implements GroupWatcher {
  readonly #deps: OffsetRetentionDependencies;
  /** The monotonic time until which each group's leave may be postponed. */
  readonly #deadlinesMs = new Map<string, number>();
  readonly #failures = new Map<string, RetentionFailure>();

  constructor(deps: OffsetRetentionDependencies) {
    this.#deps = deps;
  }

  failure(groupId: string): RetentionFailure | undefined {
    return this.#failures.get(groupId);
  }

  /**
   * Commits the group's offsets again, if they need the retention.
   *
   * @throws If the leave should be tried again later.
   */
  async beforeLeave(groupId: string, placeholder: LeavingPlaceholder): Promise<void> {
    const topology = this.#stoppedTopology(groupId);
    if (topology === undefined) return;
    // A failure here uses up no time of the postponement, because the leave would fail too.
    const isMember = await placeholder.isMember();
    try {
      // A join without a membership could disturb a reset tool or a classic application.
      const deniedTopics = isMember
        ? await this.#commitAgain(groupId, placeholder)
        : await this.#findDeniedTopics(groupId, topology);
      this.#conclude(groupId, deniedTopics.length > 0 ? { deniedTopics } : undefined);
    } catch (error) {
      const nowMs = this.#deps.clock.monotonicMs();
      const deadlineMs = this.#deadlinesMs.getOrInsert(groupId, nowMs + POSTPONEMENT_MS);
      if (placeholder.mayPostpone && nowMs < deadlineMs && !isPermanent(error)) throw error;
      this.#conclude(groupId, { reason: errorMessage(error) });
    }
  }

  /**
   * Returns the retention time for a client's commit, which only the reset of an empty group gets.
   *
   * @throws UpstreamError if the client should repeat the commit.
   */
  async forCommit(groupId: string): Promise<bigint | undefined> {
    if (this.#stoppedTopology(groupId) === undefined) return undefined;
    try {
      return (await this.#extendsRetention(groupId)) ? RETENTION_MS : undefined;
    } catch (error) {
      if (isPermanent(error)) return undefined;
      throw error;
    }
  }

  groupChanged(groupId: string, state: GroupState): void {
    if (state !== 'Empty') this.#forget(groupId);
  }

  shardUnloaded(_shard: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.#forget(groupId);
  }

  #forget(groupId: string): void {
    this.#deadlinesMs.delete(groupId);
    this.#failures.delete(groupId);
  }

  #conclude(groupId: string, failure: RetentionFailure | undefined): void {
    this.#forget(groupId);
    if (failure === undefined || this.#stoppedTopology(groupId) === undefined) return;
    this.#failures.set(groupId, failure);
    const reason =
      'reason' in failure
        ? failure.reason
        : `Headgate lacks READ on ${truncateList(failure.deniedTopics)}`;
    this.#deps.log.warn(
      { groupId, reason },
      "Cannot keep the offsets of a stopped group beyond the brokers' offsets.retention.minutes",
    );
  }

  /** Returns an empty group's topology with a changelog. A version that never ran may have none. */
  #stoppedTopology(groupId: string): Topology | undefined {
    const { coordinator, behaviour } = this.#deps;
    const group = coordinator().view(groupId)?.group;
    if (group?.state !== 'Empty' || !behaviour.guardsState) return undefined;
    return [lastReadyTopology(group), group.topology].find(
      (topology) => topology !== undefined && namesOf(topology, 'changelog').size > 0,
    );
  }

  /** A commit's retention time replaces that of the brokers, even if theirs is longer. */
  #extendsRetention(groupId: string): Promise<boolean> {
    const { upstream } = this.#deps;
    return upstream.withCoordinator(groupId, async (broker) => {
      // This throws if the broker has dropped the version.
      highestCommonVersion(broker.versions, 'OffsetCommit', RETENTION_COMMIT_VERSION);
      if (!broker.versions.ranges.has(apis.DescribeConfigs.key)) return true;
      const nodeId = await upstream.coordinatorId(groupId);
      const resource = { resourceType: BROKER_RESOURCE, resourceName: String(nodeId) };
      const { results } = await broker.request('DescribeConfigs', {
        resources: [{ ...resource, configurationKeys: [RETENTION_CONFIG] }],
      });
      // Without DESCRIBE_CONFIGS on the cluster, the response has no value.
      const value = results[0]?.configs.find(({ name }) => name === RETENTION_CONFIG)?.value;
      return !(Number(value) > RETENTION_MINUTES);
    });
  }

  /** Returns the topics that Headgate may not read. */
  async #commitAgain(groupId: string, placeholder: LeavingPlaceholder): Promise<readonly string[]> {
    if (!(await this.#extendsRetention(groupId))) return [];
    const identity = await placeholder.renewIdentity();
    return this.#deps.upstream.withCoordinator(groupId, (broker) =>
      commitStableOffsets(broker, groupId, identity),
    );
  }

  /** Finds a denial again after a restart or failover, because failures are not stored. */
  async #findDeniedTopics(groupId: string, topology: Topology): Promise<readonly string[]> {
    const { topics } = await this.#deps.upstream.requestAny('Metadata', {
      topics: [...namesOf(topology, 'input', 'repartition source')].map((name) => ({ name })),
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: true,
    });
    // A broker that does not report the operations returns a negative number.
    const denied = topics.flatMap(({ name, topicAuthorizedOperations: operations }) =>
      name !== null && operations > 0 && !(operations & (1 << OPERATION_CODES.READ)) ? [name] : [],
    );
    return denied.length > 0 && (await this.#extendsRetention(groupId)) ? denied : [];
  }
}

/**
 * Commits the offsets of all topics, even of those that the group no longer reads, because the
 * expiry of some offsets would look like a reset.
 *
 * @returns The topics that Headgate may not read.
 * @throws UpstreamError if any other offset has not got the retention.
 */
async function commitStableOffsets(
  broker: BrokerRequester,
  groupId: string,
  { memberId, generationId }: PlaceholderIdentity,
): Promise<readonly string[]> {
  const fetchStableOffsets = () => fetchGroupOffsets(broker, groupId, { requireStable: true });
  // The first fetch only supplies the names, because the ids must be older than the offsets.
  const idsBefore = await readTopicIds(broker, await fetchStableOffsets());
  const fetched = await fetchStableOffsets();
  const member = { groupId, memberId, generationIdOrMemberEpoch: generationId };
  const committed: ResponseOf<'OffsetCommit'>['topics'][number][] = [];
  const commit = async (topics: RequestInput<'OffsetCommit'>['topics'] = []): Promise<void> => {
    const response = await broker.request(
      'OffsetCommit',
      { ...member, retentionTimeMs: RETENTION_MS, topics },
      { cap: RETENTION_COMMIT_VERSION },
    );
    committed.push(...response.topics);
  };
  for (const topics of stableBatches(groupId, fetched)) await commit(topics);
  const idsAfter = await readTopicIds(broker, fetched);
  const replaced = fetched.filter(
    ({ name }) =>
      idsBefore.has(name) && idsAfter.has(name) && idsBefore.get(name) !== idsAfter.get(name),
  );
  for (const topics of stableBatches(groupId, replaced)) {
    await commit(
      topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map((partition) => ({ ...partition, ...NO_OFFSET })),
      })),
    );
  }
  const denied = new Set<string>();
  for (const [api, topics] of Object.entries({
    OffsetCommit: committed,
    OffsetFetch: fetched,
  })) {
    for (const { name, partitions } of topics) {
      for (const { errorCode } of partitions) {
        if (!FINAL_CODES.includes(errorCode)) throw rejection(api, errorCode);
        if (errorCode === ERROR_CODES.TOPIC_AUTHORIZATION_FAILED) denied.add(name);
      }
    }
  }
  return [...denied];
}

/**
 * Returns the ids that are known, by topic name. The group's coordinator must be asked, because its
 * own metadata decides which topic gets a commit, and another broker's may be older.
 */
async function readTopicIds(
  coordinator: BrokerRequester,
  fetched: FetchedTopics,
): Promise<ReadonlyMap<string | null, string>> {
  if (fetched.length === 0) return new Map();
  const { topics } = await coordinator.request('Metadata', {
    topics: fetched.map(({ name }) => ({ name })),
    allowAutoTopicCreation: false,
  });
  const known = topics.filter(({ topicId }) => topicId !== UNKNOWN_TOPIC_ID);
  return new Map(known.map(({ name, topicId }) => [name, topicId]));
}

/** Yields the topics of each commit. A broker rejects one whose records exceed `message.max.bytes`. */
function* stableBatches(groupId: string, topics: FetchedTopics) {
  let batch = new Map<string, CommittedPartition[]>();
  let bytes = 0;
  const toTopics = () => [...batch].map(([name, partitions]) => ({ name, partitions }));
  for (const { name, partitions } of topics) {
    for (const { partitionIndex, committedOffset, metadata, errorCode } of partitions) {
      if (errorCode !== ERROR_CODES.NONE || committedOffset < 0n) continue;
      if (bytes >= BATCH_BYTES) {
        yield toTopics();
        [batch, bytes] = [new Map(), 0];
      }
      bytes += RECORD_OVERHEAD_BYTES + Buffer.byteLength(groupId + name + (metadata ?? ''));
      batch
        .getOrInsert(name, [])
        .push({ partitionIndex, committedOffset, committedMetadata: metadata });
    }
  }
  if (batch.size > 0) yield toTopics();
}

function isPermanent(error: unknown): boolean {
  return error instanceof UpstreamError && ['unsupported', 'forbidden'].includes(error.fault);
}
