/**
 * Reads from the cluster what the coordinator needs in order to tell a reset from an accident
 * (`machines/topology/resets.ts`), and a safe change of a changelog from an unsafe one.
 */

import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type { Clock, GroupWatcher, Log, SettingsPort } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { xxh3 } from '../../machines/lib/xxh3.ts';
import type { Group, GroupState } from '../../machines/model/group.ts';
import { byCodeUnits } from '../../machines/model/ids.ts';
import {
  type JoinEvidence,
  KNOWN_TOPICS_MAX,
  type OffsetsDigest,
  UNREAD_DIGEST,
} from '../../machines/model/known-topics.ts';
import type { Behaviour } from '../../machines/model/profile.ts';
import { UNKNOWN_TOPIC_ID } from '../../machines/model/topics.ts';
import type { Topology } from '../../machines/model/topology.ts';
import type { Demand } from '../../machines/topology/changelog-demands.ts';
import { findObjections } from '../../machines/topology/guard-state.ts';
import { knownTopicsOf } from '../../machines/topology/known-topics.ts';
import { dependsOnReset, findReset } from '../../machines/topology/resets.ts';
import { namesOf } from '../../machines/topology/topic-uses.ts';
import { fetchTopicConfigs } from '../client/fetch-topic-configs.ts';
import type { UpstreamTopics } from '../cluster/upstream-topics.ts';
import type { OffsetSource } from '../lag/ports.ts';
import { sleep } from '../lib/clock.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import { fetchGroupOffsets } from '../upstream/fetch-group-offsets.ts';
import { rejection, UpstreamError } from '../upstream/upstream-error.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import type { Placeholders } from './placeholder/placeholders.ts';

export type StateEvidenceDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly upstream: Pick<UpstreamClient, 'withCoordinator' | 'requestAny'>;
  readonly topics: Pick<UpstreamTopics, 'view' | 'ensureCurrent' | 'isDisputed'>;
  readonly offsetSource: Pick<OffsetSource, 'logOffsets' | 'findRecord'>;
  readonly placeholders: () => Pick<Placeholders, 'wasEvictedSince'>;
  readonly settings: Pick<SettingsPort, 'group'>;
  readonly behaviour: Behaviour;
  readonly clock: Clock;
  readonly log: Log;
};

/** Committed offsets by topic and partition. */
type Offsets = ReadonlyMap<string, ReadonlyMap<number, bigint>>;

/** The attempts outlast the transaction timeout of Kafka Streams. They delay a reset on the brokers. */
const STOP_ATTEMPTS_MAX = 30;
const STOP_RETRY_MS = 1_000;

export class StateEvidence implements GroupWatcher {
  readonly #deps: StateEvidenceDependencies;
  readonly #warnings: Pick<Log, 'warn'>;
  /** The epoch at which each group was last seen empty. A join and a leave can share one write. */
  readonly #emptyEpochs = new Map<string, number | 'running'>();
  readonly #stopsInProgress = new Map<string, Promise<void>>();
  #isClosed = false;

  constructor(deps: StateEvidenceDependencies) {
    this.#deps = deps;
    this.#warnings = rateLimitedWarnings(deps.log, deps.clock);
  }

  /** Starts storing the offsets of a group that has become empty. */
  groupChanged(groupId: string, state: GroupState): void {
    if (state !== 'Empty' && state !== 'Dead') {
      this.#emptyEpochs.set(groupId, 'running');
      return;
    }
    const before = this.#emptyEpochs.get(groupId);
    const view = this.#deps.coordinator().view(groupId);
    if (view === undefined) {
      this.#emptyEpochs.delete(groupId);
      return;
    }
    const { group, transient } = view;
    const { topics, offsetsAtStop } = group.knownTopics;
    this.#emptyEpochs.set(groupId, group.groupEpoch);
    if (before === group.groupEpoch || offsetsAtStop !== null) return;
    if (!this.#deps.behaviour.guardsState || !dependsOnReset(group)) return;
    // If no member was heard since the load, the application may have been reset while Headgate was
    // down. A group with a loss needs the offsets in any case, or no later reset could be seen.
    const wasHeard = before !== undefined && transient.configured !== undefined;
    if (!wasHeard && !topics.some(({ isLost }) => isLost)) return;
    const recording = this.#recordStop(group).finally(() => {
      if (this.#stopsInProgress.get(groupId) === recording) this.#stopsInProgress.delete(groupId);
    });
    this.#stopsInProgress.set(groupId, recording);
  }

  /** Returns the storing of a stopped group's offsets, if that is in progress. It never rejects. */
  pendingStop(groupId: string): Promise<void> | undefined {
    return this.#stopsInProgress.get(groupId);
  }

  shardUnloaded(_shard: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.#emptyEpochs.delete(groupId);
  }

  close(): void {
    this.#isClosed = true;
  }

  /**
   * Returns the evidence for a join, which for most joins is none.
   *
   * A group that may have been reset waits while the brokers disagree about its topics. It could
   * otherwise store the id of a topic that the reset has deleted, and then stop for that loss.
   *
   * @throws UpstreamError if the join must be repeated.
   */
  async forJoin(groupId: string, memberId: string, topology: Topology): Promise<JoinEvidence> {
    const { coordinator, topics, behaviour, clock } = this.#deps;
    const group = coordinator().view(groupId)?.group;
    if (group === undefined || !behaviour.guardsState) return {};
    const context = { behaviour, topics: topics.view(), nowMs: clock.nowMs() };
    const { needsOffsets, demands } = findObjections(group, topology, memberId, context);
    const changelogConfigs = demands.length > 0 ? await this.#readConfigs(demands) : undefined;
    const known = group.members.size === 0 ? knownTopicsOf(group, topology) : [];
    const isDisputed = await topics.isDisputed(known.map(({ name }) => name));
    if (!needsOffsets && !isDisputed) return { changelogConfigs };
    await this.#stopsInProgress.get(groupId);
    const stopped = coordinator().view(groupId)?.group ?? group;
    const { offsetsAtStop, isReset } = stopped.knownTopics;
    const committed = await this.#readOffsets(groupId);
    await this.#refreshTopics([
      ...committed.keys(),
      ...(offsetsAtStop ?? []).map(({ name }) => name),
    ]);
    const offsets = this.#digests(committed);
    if (isDisputed && (isReset || findReset(stopped, offsets, topics.view()) !== undefined))
      throw new UpstreamError('rejected', "Waiting for the brokers to agree on the group's topics");
    return { changelogConfigs, offsets };
  }

  /**
   * Stores the offsets, unless they may be those of a reset. That is so if the placeholder was evicted
   * while the group waited for a killed member's session to expire. Never rejects.
   */
  async #recordStop({ groupId, groupEpoch, topology }: Group): Promise<void> {
    const { coordinator, placeholders, settings, clock } = this.#deps;
    const silentSinceMs = clock.monotonicMs() - settings.group(groupId).sessionTimeoutMs;
    const repartitionTopics = topology ? [...namesOf(topology, 'repartition source')] : [];
    let reason = '';
    for (let attempt = 0; attempt < STOP_ATTEMPTS_MAX; attempt++) {
      const group = coordinator().view(groupId)?.group;
      if (this.#isClosed || group?.groupEpoch !== groupEpoch || !dependsOnReset(group)) return;
      try {
        const offsets = await this.#readOffsets(groupId);
        if (await placeholders().wasEvictedSince(groupId, silentSinceMs)) return;
        const areRead = await Promise.all(
          repartitionTopics.map((name) => this.#isRead(name, offsets.get(name))),
        );
        await this.#refreshTopics([...offsets.keys(), ...repartitionTopics]);
        const readTopics = repartitionTopics.filter((_, index) => areRead[index]);
        const stop = { groupEpoch, offsets: this.#digests(offsets), readTopics };
        reason = await coordinator().knownTopics.recordStop(groupId, stop);
        if (reason === 'NONE') return;
      } catch (error) {
        reason = errorMessage(error);
      }
      await sleep(clock, STOP_RETRY_MS);
    }
    this.#warnings.warn(
      { groupId, reason },
      'Cannot store the offsets of a stopped group, so its next start does not check for lost topics',
    );
  }

  /** Fails while a transaction has pending offsets, whose later commit would look like a reset. */
  async #readOffsets(groupId: string): Promise<Offsets> {
    const topics = await fetchGroupOffsets(this.#deps.upstream, groupId, { requireStable: true });
    const offsets = new Map<string, ReadonlyMap<number, bigint>>();
    for (const { errorCode } of topics.flatMap(({ partitions }) => partitions))
      if (errorCode !== ERROR_CODES.NONE) throw rejection('OffsetFetch', errorCode);
    for (const { name, partitions } of topics) {
      const committed = partitions
        .filter(({ committedOffset }) => committedOffset >= 0n)
        .map(({ partitionIndex, committedOffset }) => [partitionIndex, committedOffset] as const);
      if (committed.length > 0) offsets.set(name, new Map(committed));
    }
    return offsets;
  }

  async #refreshTopics(names: readonly string[]): Promise<void> {
    if (!(await this.#deps.topics.ensureCurrent([...new Set(names)])))
      throw new UpstreamError('timeout', "Cannot read the metadata of the group's topics");
  }

  #digests(offsets: Offsets): readonly OffsetsDigest[] {
    const view = this.#deps.topics.view();
    return [...offsets]
      .sort(([a], [b]) => byCodeUnits(a, b))
      .slice(0, KNOWN_TOPICS_MAX)
      .map(([name, partitions]) => ({
        name,
        topicId: view.topic(name)?.topicId ?? UNKNOWN_TOPIC_ID,
        digest: partitions.values().every((offset) => offset === 0n)
          ? UNREAD_DIGEST
          : xxh3(Buffer.from([...partitions].sort(([a], [b]) => a - b).join(';'))),
      }));
  }

  /** Whether the topic is known to have no record beyond the committed offsets. Transaction markers are none. */
  async #isRead(
    topic: string,
    committed: ReadonlyMap<number, bigint> | undefined,
  ): Promise<boolean> {
    const { offsetSource, topics } = this.#deps;
    const partitionCount = topics.view().topic(topic)?.partitionCount;
    if (partitionCount === undefined) return false;
    const partitions = Array.from({ length: partitionCount }, (_, partition) => partition);
    const [starts, ends] = await Promise.all([
      offsetSource.logOffsets('start', topic, partitions),
      offsetSource.logOffsets('end', topic, partitions),
    ]);
    const areRead = await Promise.all(
      partitions.map(async (partition) => {
        const [start, end] = [starts[partition], ends[partition]];
        if (typeof start !== 'number' || typeof end !== 'number') return false;
        const position = Math.max(start, Number(committed?.get(partition) ?? 0n));
        if (position >= end) return true;
        const search = await offsetSource.findRecord(topic, partition, position);
        return !('reason' in search) && !search.isRecord && search.offset >= end;
      }),
    );
    return areRead.every(Boolean);
  }

  /** A topic whose configs the cluster does not disclose is absent from the result. */
  async #readConfigs(demands: readonly Demand[]): Promise<JoinEvidence['changelogConfigs']> {
    const wanted = new Map<string, Map<string, string>>();
    for (const { topic, config, expected } of demands)
      wanted
        .getOrInsertComputed(topic, () => new Map([['cleanup.policy', '']]))
        .set(config, expected);
    try {
      return (await fetchTopicConfigs(wanted, this.#deps.upstream)).configs;
    } catch (error) {
      if (error instanceof UpstreamError && error.fault === 'unsupported') return new Map();
      throw error;
    }
  }
}
