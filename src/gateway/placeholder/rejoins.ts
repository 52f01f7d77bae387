/**
 * Keeps the offsets of a stopped group for as long as it has a changelog.
 *
 * The brokers delete an empty group's offsets after seven days by default, but keep its changelogs.
 * An application that had counted 100 records would then restore its count, read them again, and
 * report 200. Those days count from the leave of the last member, so the placeholder joins and leaves
 * again after each quarter of them. Such a *rejoin* changes no offset, and also keeps those of a reset.
 */

import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock, GroupWatcher, Log } from '../../../actors/ports.ts';
import { type BackOff, backOffMs } from '../../../machines/lib/back-off.ts';
import type { Group, GroupState } from '../../../machines/model/group.ts';
import { REJOINS_ENDED } from '../../../machines/model/known-topics.ts';
import type { Behaviour } from '../../../machines/model/profile.ts';
import { lastReadyTopology } from '../../../machines/topology/known-topics.ts';
import { hasRunElsewhere, type Rejoin } from '../../../machines/topology/resets.ts';
import { namesOf } from '../../../machines/topology/topic-uses.ts';
import type { UpstreamTopics } from '../../cluster/upstream-topics.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import type { BrokerRetention } from '../broker-retention.ts';
import { readCommits, summarizeCommits } from '../group-commits.ts';
import { toFailure } from './failure.ts';
import type { GroupOwnership } from './placeholder.ts';
import type { Placeholders } from './placeholders.ts';
import { describeUpstreamGroup } from './upstream-group.ts';

export type RejoinsDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly upstream: Pick<UpstreamClient, 'withCoordinator' | 'requestCoordinator'>;
  readonly topics: Pick<UpstreamTopics, 'view' | 'ensureKnown'>;
  readonly placeholders: Pick<Placeholders, 'ifIdle' | 'joiner' | 'reportListed'>;
  readonly brokerRetention: Pick<BrokerRetention, 'refresh' | 'retentionMs'>;
  readonly ownership?: GroupOwnership | undefined;
  readonly behaviour: Pick<Behaviour, 'guardsState'>;
  readonly clock: Clock;
  readonly log: Log;
};

/** The latest round of a group, if that has stored no rejoin. */
type Round = { readonly atMs: number; readonly failures: number; readonly reason?: string };

const ROUNDS_PER_RETENTION = 4;
/** The retention that is assumed if the brokers disclose none, as was Kafka's default before 2.0. */
const ASSUMED_RETENTION_MS = 86_400_000;
/** Each rejoin waits for the broker's initial rebalance delay on a connection of its own. */
const CONCURRENT_REJOINS_MAX = 32;
const RETRY_BACK_OFF: BackOff = { firstMs: 1_000, maxMs: 60_000 };
/** Fewer failures in a row are normal while the upstream coordinator moves to another broker. */
const FAILURES_TO_WARN = 3;

export class Rejoins implements GroupWatcher {
  readonly #deps: RejoinsDependencies;
  readonly #rounds = new Map<string, Round>();
  readonly #running = new Set<string>();
  #isClosed = false;

  constructor(deps: RejoinsDependencies) {
    this.#deps = deps;
  }

  /** Returns why a group's rejoins keep failing. */
  failure(groupId: string): string | undefined {
    const round = this.#rounds.get(groupId);
    return round !== undefined && round.failures >= FAILURES_TO_WARN ? round.reason : undefined;
  }

  /** Starts the rounds that are due, and resolves when they have ended. Never rejects. */
  async sweep(): Promise<void> {
    const { coordinator, brokerRetention, behaviour } = this.#deps;
    const groupIds = behaviour.guardsState ? coordinator().groupIds() : [];
    if (groupIds.length === 0) return;
    // A broker that does not answer must not delay the groups of the others.
    void brokerRetention.refresh();
    // All workers take their groups from one iterator.
    const queue = groupIds.values();
    const work = async (): Promise<void> => {
      for (const groupId of queue) {
        const group = coordinator().view(groupId)?.group;
        if (group !== undefined && this.#isDue(group)) await this.#run(group);
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT_REJOINS_MAX - this.#running.size }, work));
  }

  groupChanged(groupId: string, state: GroupState): void {
    if (state !== 'Empty') this.#rounds.delete(groupId);
  }

  shardUnloaded(_shard: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.#rounds.delete(groupId);
  }

  close(): void {
    this.#isClosed = true;
  }

  #isDue({ groupId, state, knownTopics: { rejoinedAtMs } }: Group): boolean {
    if (state !== 'Empty' || rejoinedAtMs === REJOINS_ENDED) return false;
    if (this.#isClosed || this.#running.has(groupId)) return false;
    const { clock, brokerRetention } = this.#deps;
    const intervalMs = (brokerRetention.retentionMs ?? ASSUMED_RETENTION_MS) / ROUNDS_PER_RETENTION;
    // A time that lies far ahead comes from a clock that was wrong.
    if (rejoinedAtMs !== null && Math.abs(clock.nowMs() - rejoinedAtMs) < intervalMs) return false;
    const round = this.#rounds.get(groupId);
    if (round === undefined) return true;
    const delayMs = round.failures > 0 ? backOffMs(RETRY_BACK_OFF, round.failures - 1) : intervalMs;
    return clock.monotonicMs() - round.atMs >= Math.min(delayMs, intervalMs);
  }

  async #run(group: Group): Promise<void> {
    const { coordinator, clock, log } = this.#deps;
    const { groupId, groupEpoch } = group;
    const round = { atMs: clock.monotonicMs(), failures: 0 };
    this.#running.add(groupId);
    try {
      const outcome = await this.#rejoinIfNeeded(group);
      if (outcome === 'busy') return;
      this.#rounds.set(groupId, round);
      if (outcome !== 'needless')
        await coordinator().knownTopics.recordRejoin(groupId, { groupEpoch, outcome });
    } catch (error) {
      const failures = (this.#rounds.get(groupId)?.failures ?? 0) + 1;
      const { reason } = toFailure(groupId, error);
      this.#rounds.set(groupId, { ...round, failures, reason });
      log[failures === FAILURES_TO_WARN ? 'warn' : 'debug'](
        { groupId, reason },
        "Cannot keep the offsets of a stopped group beyond the brokers' offsets.retention.minutes",
      );
    } finally {
      this.#running.delete(groupId);
      if (coordinator().view(groupId)?.group.state !== 'Empty') this.#rounds.delete(groupId);
    }
  }

  /** @returns `busy` if the placeholder is joining or leaving for another reason. */
  async #rejoinIfNeeded(group: Group): Promise<Rejoin['outcome'] | 'needless' | 'busy'> {
    const { upstream, topics, placeholders, ownership } = this.#deps;
    const { groupId } = group;
    // The last ready topology has the state if the group's own has never run.
    const changelogs = [lastReadyTopology(group), group.topology].flatMap((topology) =>
      topology === undefined ? [] : [...namesOf(topology, 'changelog')],
    );
    if (!(await topics.ensureKnown(changelogs)) && !this.#hasAny(changelogs))
      throw new Error("Cannot read the metadata of the group's changelogs");
    if (!this.#hasAny(changelogs)) return 'needless';
    // The offsets of a group with members do not expire.
    if ((await describeUpstreamGroup(upstream, groupId))?.hasMembers !== false) return 'needless';
    const commits = summarizeCommits(await readCommits(upstream, groupId), topics.view());
    if (hasRunElsewhere(group, commits)) return 'ended';
    let outcome: 'rejoined' | 'busy' = 'busy';
    try {
      await placeholders.ifIdle(groupId, async () => {
        // The join would replace the placeholder of a later owner of the shard.
        await ownership?.confirm(groupId);
        await placeholders.joiner.joinAndLeave(groupId);
        outcome = 'rejoined';
      });
    } catch (error) {
      // The placeholder may have joined without leaving.
      placeholders.reportListed(groupId);
      throw error;
    }
    return outcome;
  }

  #hasAny(names: readonly string[]): boolean {
    const view = this.#deps.topics.view();
    return names.some((name) => view.topic(name) !== undefined);
  }
}
