/**
 * Finds the inputs of running groups that have never had a record.
 *
 * An input that is created again stops its readers, because they keep their positions
 * (`machines/topology/lost-topics.ts`). That is needless if every position was 0, but a deleted topic
 * can no longer be measured. Each input is therefore measured until it has a record. Records that
 * arrive between the last measurement and the deletion are missed, so the interval is short.
 */

import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type { Clock, GroupWatcher } from '../../actors/ports.ts';
import type { KnownTopic } from '../../machines/model/known-topics.ts';
import type { TopicMetadata } from '../../machines/model/topics.ts';
import { namesOf } from '../../machines/topology/topic-uses.ts';
import type { UpstreamTopics } from '../cluster/upstream-topics.ts';
import type { OffsetSource } from '../lag/ports.ts';
import { withTimeout } from '../lib/with-timeout.ts';

export type UnwrittenInputsDependencies = {
  readonly coordinator: () => Pick<GroupCoordinator, 'view'>;
  readonly topics: Pick<UpstreamTopics, 'view' | 'isDisputed' | 'setUnwritten'>;
  readonly offsetSource: Pick<OffsetSource, 'logOffsets'>;
  readonly clock: Pick<Clock, 'after'>;
};

type Verdict = 'unwritten' | 'written' | 'unknown';

const INTERVAL_MS = 500;
/** The interval grows by this time for each measured partition, which bounds the load. */
const PARTITION_MS = 5;
/** A broker that does not answer would otherwise leave every verdict outdated until its request fails. */
const MEASUREMENT_TIMEOUT_MS = 2_000;

export class UnwrittenInputs implements GroupWatcher {
  readonly #deps: UnwrittenInputsDependencies;
  /** The inputs of each running group, and the stored topics from which they were picked. */
  readonly #groups = new Map<string, Record<'known' | 'inputs', readonly KnownTopic[]>>();
  #verdictsById: ReadonlyMap<string, Verdict> = new Map();
  #cancelTimer: (() => void) | undefined;

  constructor(deps: UnwrittenInputsDependencies) {
    this.#deps = deps;
  }

  start(delayMs = INTERVAL_MS): void {
    this.#cancelTimer = this.#deps.clock.after(delayMs, () => void this.#measureAll());
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  groupChanged(groupId: string): void {
    const group = this.#deps.coordinator().view(groupId)?.group;
    if (group?.topology === undefined || group.members.size === 0) this.#groups.delete(groupId);
    else if (this.#groups.get(groupId)?.known !== group.knownTopics.topics) {
      const [known, names] = [group.knownTopics.topics, namesOf(group.topology, 'input')];
      this.#groups.set(groupId, { known, inputs: known.filter(({ name }) => names.has(name)) });
    }
  }

  shardUnloaded(_shard: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.#groups.delete(groupId);
  }

  async #measureAll(): Promise<void> {
    const { topics, clock } = this.#deps;
    const all = this.#groups.values().flatMap(({ inputs }) => inputs);
    const verdicts = new Map<string, Verdict>();
    const measurements: Promise<unknown>[] = [];
    let partitions = 0;
    for (const { name, topicId } of all.filter((input) => !verdicts.has(input.topicId))) {
      const former = this.#verdictsById.get(topicId) ?? 'unknown';
      verdicts.set(topicId, former);
      const topic = topics.view().topic(name);
      if (former === 'written' || topic?.topicId !== topicId) continue;
      partitions += topic.partitionCount;
      const measured = withTimeout(clock, MEASUREMENT_TIMEOUT_MS, this.#measure(topic, former));
      measurements.push(measured.then((next = 'unknown') => verdicts.set(topicId, next)));
    }
    await Promise.all(measurements);
    this.#verdictsById = verdicts;
    topics.setUnwritten(new Set(verdicts.keys().filter((id) => verdicts.get(id) === 'unwritten')));
    if (this.#cancelTimer !== undefined) this.start(INTERVAL_MS + partitions * PARTITION_MS);
  }

  /** ListOffsets names a topic without its id, so a new verdict counts only if that id is still the same. */
  async #measure(
    { name, topicId, partitionCount }: TopicMetadata,
    former: Verdict,
  ): Promise<Verdict> {
    const { offsetSource, topics } = this.#deps;
    const partitions = Array.from({ length: partitionCount }, (_, partition) => partition);
    const ends = await offsetSource.logOffsets('end', name, partitions);
    let verdict: Verdict = ends.every((end) => end === 0) ? 'unwritten' : 'unknown';
    if (ends.some((end) => typeof end === 'number' && end > 0)) verdict = 'written';
    if (verdict === former) return former;
    const isDisputed = await topics.isDisputed([name]).catch(() => undefined);
    if (isDisputed === undefined) return 'unknown';
    return isDisputed || topics.view().topic(name)?.topicId !== topicId ? former : verdict;
  }
}
