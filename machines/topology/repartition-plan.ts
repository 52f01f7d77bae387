/**
 * Sizes a topology's repartition topics.
 *
 * Kafka gives a repartition topic the largest count among those inputs of its writer that are known
 * when it reaches the topic. The result depends on an iteration order that differs between the
 * classic assignor and the broker. An existing topic therefore keeps any count within the bounds of
 * all orders, and a new topic gets the upper bound. See docs/internals/protocol.md#internal-topics.
 */

import { truncateList } from '../lib/truncate-list.ts';
import { ApiError } from '../model/errors.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Behaviour } from '../model/profile.ts';
import type { TopicsView } from '../model/topics.ts';
import type { Subtopology } from '../model/topology.ts';
import { copartitionedTopics, readersOf } from './topology.ts';

/** The partition count of one repartition topic, or the common count of several. */
type Size = {
  count: number;
  /** The bounds within which `count` may still change. */
  readonly min: number;
  readonly max: number;
};

/** The working state of one `configureTopology` call. */
export class RepartitionPlan {
  /** A violation of copartitioning that Kafka does not notice. Set by {@link decide}. */
  toleratedMismatch: string | undefined;
  readonly #subtopologies: readonly Subtopology[];
  readonly #topics: TopicsView;
  readonly #behaviour: Behaviour;
  readonly #readers: ReadonlyMap<string, readonly Subtopology[]>;
  /** The counts that the topology sets. Validation ensures that all readers agree. */
  readonly #fixedCounts = new Map<string, number>();
  readonly #lowerBounds: ReadonlyMap<string, number>;
  readonly #upperBounds: ReadonlyMap<string, number>;
  readonly #sizes = new Map<string, Size>();
  readonly #copartitionSets: readonly CopartitionSet[];

  /**
   * @param subtopologies Sorted by id. All their source topics must exist.
   * @throws ApiError STREAMS_INVALID_TOPOLOGY if a topic has no input to take its count from.
   */
  constructor(subtopologies: readonly Subtopology[], topics: TopicsView, behaviour: Behaviour) {
    this.#subtopologies = subtopologies;
    this.#topics = topics;
    this.#behaviour = behaviour;
    this.#readers = readersOf(subtopologies);
    this.#copartitionSets = copartitionSets(subtopologies);
    for (const { repartitionSourceTopics } of subtopologies) {
      for (const { name, partitions } of repartitionSourceTopics)
        if (partitions > 0) this.#fixedCounts.set(name, partitions);
    }
    this.#lowerBounds = this.#propagateWidths('narrowest');
    this.#upperBounds = this.#propagateWidths('widest');
    const unsized = [...this.#readers.keys()].filter((name) => !this.#upperBounds.has(name));
    if (unsized.length === 0) return;
    throw new ApiError(
      'STREAMS_INVALID_TOPOLOGY',
      'Cannot determine the partition count of these repartition topics: ' +
        truncateList(unsized.sort(byCodeUnits)),
    );
  }

  /** Decides every count, or describes the first violation of copartitioning. */
  decide(): string | undefined {
    const commonFixedCount = this.#commonFixedCount();
    for (const set of this.#copartitionSets) {
      const conflict = commonCount(set.names, (name) => this.#givenCount(name));
      if (typeof conflict === 'string' && this.#mayConflict(set) && this.#alignGroupByGroup(set)) {
        this.toleratedMismatch ??= conflict;
        continue;
      }
      const mismatch = this.#align(set.names, commonFixedCount);
      if (mismatch !== undefined) return mismatch;
    }
    for (const name of this.#readers.keys())
      if (!this.#sizes.has(name)) this.#sizes.set(name, this.#sizeOfTopic(name));
    for (const subtopology of this.#subtopologies) this.#fitToChangelogs(subtopology);
    return undefined;
  }

  /** Returns the count that a repartition topic must have, whether or not it exists. */
  countOf(name: string): number | undefined {
    return this.#sizes.get(name)?.count;
  }

  /** Returns the largest partition count among the subtopology's inputs, or 0 if it has none. */
  widthOf(subtopology: Subtopology): number {
    return this.#width(subtopology, (name) => this.countOf(name));
  }

  /** Returns the topics for which Kafka's classic assignor may derive another count, sorted. */
  ambiguousTopics(): readonly string[] {
    const copartitioned = new Set(this.#copartitionSets.flatMap(({ names }) => names));
    const others = [...this.#readers.keys()].filter((name) => !copartitioned.has(name));
    return [...this.#copartitionSets, ...others.map((name) => ({ names: [name], groups: [] }))]
      .filter(({ names, groups }) => groups.length > 1 || !this.#isCertain(names))
      .flatMap(({ names }) => names.filter((name) => this.#isDerived(name)))
      .sort(byCodeUnits);
  }

  /**
   * Gives each repartition topic the narrowest or the widest width that can reach it. Source topics
   * and fixed counts are always known, so they hide a narrower input. The widths are propagated in
   * order, which makes the first count that a topic receives final.
   */
  #propagateWidths(bound: 'narrowest' | 'widest'): ReadonlyMap<string, number> {
    const counts = new Map(this.#fixedCounts);
    const knownWidths = new Map<Subtopology, number>();
    for (const subtopology of this.#subtopologies) {
      const width = this.#width(subtopology, (name) => this.#fixedCounts.get(name));
      if (width > 0) knownWidths.set(subtopology, width);
    }
    const isWidest = bound === 'widest';
    const origins = [...knownWidths].sort(([, a], [, b]) => (isWidest ? b - a : a - b));
    const visited = new Set<Subtopology>();
    for (const [origin, width] of origins) {
      const stack = [origin];
      for (let subtopology = stack.pop(); subtopology !== undefined; subtopology = stack.pop()) {
        if (visited.has(subtopology) || (knownWidths.get(subtopology) ?? 0) > width) continue;
        visited.add(subtopology);
        for (const name of subtopology.repartitionSinkTopics) {
          if (counts.has(name)) continue;
          counts.set(name, width);
          stack.push(...(this.#readers.get(name) ?? []));
        }
      }
    }
    return counts;
  }

  #sizeOfTopic(name: string): Size {
    const max = this.#upperBounds.get(name) ?? 0;
    const bounds = { min: this.#lowerBounds.get(name) ?? max, max };
    const actual = this.#actualCount(name);
    return actual === undefined ? { count: max, ...bounds } : exactly(clamp(actual, bounds));
  }

  #align(
    names: readonly string[],
    commonFixedCount: number | string | undefined,
  ): string | undefined {
    const size = this.#sizeOfSet(names, commonFixedCount);
    if (typeof size === 'string') return size;
    for (const name of names) {
      const fixed = this.#fixedCounts.get(name) ?? size.count;
      if (fixed !== size.count) {
        return (
          `Repartition topic ${name} is configured with ${fixed} partitions, ` +
          `but its copartition group requires ${size.count}`
        );
      }
      this.#sizes.set(name, size);
    }
    return undefined;
  }

  /**
   * Whether overlapping groups may run with conflicting counts, although a join then misses matches.
   * They may if their topics exist, so that neither a migration nor an upgrade stops an application.
   */
  #mayConflict({ names, groups }: CopartitionSet): boolean {
    const hasRun = names.every((name) => this.#actualCount(name) !== undefined);
    return groups.length > 1 && (hasRun || this.#behaviour.createsMismatchedTopics);
  }

  /**
   * Kafka aligns overlapping groups one after the other, so a shared repartition topic may fit only
   * the last one, and the application still runs. Returns false if a group conflicts by itself.
   */
  #alignGroupByGroup({ names, groups }: CopartitionSet): boolean {
    const uses = new Map<string, number>();
    for (const name of groups.flat()) uses.set(name, (uses.get(name) ?? 0) + 1);
    const counts = new Map<string, number>();
    for (const group of groups) {
      const settled = group.filter((name) => !this.#isDerived(name) || uses.get(name) === 1);
      const count = commonCount(settled, (name) => this.#givenCount(name));
      if (typeof count === 'string') return false;
      const widest = maxCount(group, (name) => counts.get(name) ?? this.#upperBounds.get(name));
      for (const name of group) counts.set(name, count ?? widest);
    }
    for (const name of names)
      this.#sizes.set(name, exactly(this.#givenCount(name) ?? counts.get(name) ?? 0));
    return true;
  }

  /**
   * Copartitioned topics take the count of their source topics, or else their fixed count. Without
   * either, any common count is valid, as it is for Kafka's coordinator.
   */
  #sizeOfSet(
    names: readonly string[],
    commonFixedCount: number | string | undefined,
  ): Size | string {
    const sources = names.filter((name) => !this.#readers.has(name));
    if (sources.length === 0 && typeof commonFixedCount === 'string') return commonFixedCount;
    const required =
      commonCount(sources, (name) => this.#actualCount(name)) ??
      commonCount(names, (name) => this.#fixedCounts.get(name)) ??
      commonCount(names, (name) => this.#actualCount(name));
    if (required !== undefined) return typeof required === 'string' ? required : exactly(required);
    const count =
      typeof commonFixedCount === 'number'
        ? commonFixedCount
        : maxCount(names, (name) => this.#upperBounds.get(name));
    return { count, min: 1, max: Number.POSITIVE_INFINITY };
  }

  /**
   * Kafka's coordinator applies all fixed counts of the topology to each group without source
   * topics. Unequal counts are tolerated once an internal topic exists, as the classic protocol does.
   */
  #commonFixedCount(): number | string | undefined {
    if (this.#behaviour.fixedCountsPerCopartitionGroup) return undefined;
    const names = [...this.#readers.keys()].sort(byCodeUnits);
    const count = commonCount(names, (name) => this.#fixedCounts.get(name));
    if (typeof count !== 'string') return count;
    const sources = new Set(this.#subtopologies.flatMap(({ sourceTopics }) => sourceTopics));
    const hasRun = this.#subtopologies
      .flatMap((subtopology) => [
        ...subtopology.repartitionSourceTopics,
        ...subtopology.stateChangelogTopics,
      ])
      .some(({ name }) => !sources.has(name) && this.#actualCount(name) !== undefined);
    return hasRun ? undefined : count;
  }

  /** Sizes the missing inputs of a subtopology so that its existing changelogs stay valid. */
  #fitToChangelogs(subtopology: Subtopology): void {
    const tasks = maxCount(subtopology.stateChangelogTopics, ({ name }) => this.#actualCount(name));
    if (tasks === 0 || tasks === this.widthOf(subtopology)) return;
    for (const { name } of subtopology.repartitionSourceTopics) {
      const size = this.#sizes.get(name);
      if (size !== undefined) size.count = clamp(tasks, size);
    }
  }

  /** Whether every iteration order gives topics of one size the count that was decided. */
  #isCertain(names: readonly string[]): boolean {
    if (!names.every((name) => this.#isDerived(name))) return true;
    const count = maxCount(names, (name) => this.countOf(name));
    return [this.#lowerBounds, this.#upperBounds].every(
      (bounds) => maxCount(names, (name) => bounds.get(name)) === count,
    );
  }

  #isDerived(name: string): boolean {
    return this.#readers.has(name) && !this.#fixedCounts.has(name);
  }

  /** Returns the count that the topology sets, or else that of the existing topic. */
  #givenCount(name: string): number | undefined {
    return this.#fixedCounts.get(name) ?? this.#actualCount(name);
  }

  #actualCount(name: string): number | undefined {
    return this.#topics.topic(name)?.partitionCount;
  }

  #width(
    { sourceTopics, repartitionSourceTopics }: Subtopology,
    repartitionCount: (name: string) => number | undefined,
  ): number {
    return Math.max(
      maxCount(sourceTopics, (name) => this.#actualCount(name)),
      maxCount(repartitionSourceTopics, ({ name }) => repartitionCount(name)),
    );
  }
}

type CopartitionSet = {
  readonly names: readonly string[];
  /** In the order of the topology. */
  readonly groups: readonly (readonly string[])[];
};

/** Merges the copartition groups that share a topic. The sets and their names are sorted. */
function copartitionSets(subtopologies: readonly Subtopology[]): readonly CopartitionSet[] {
  const groupsByTopic = new Map<string, (readonly string[])[]>();
  const positions = new Map<readonly string[], number>();
  for (const subtopology of subtopologies) {
    for (const group of subtopology.copartitionGroups) {
      const names = copartitionedTopics(subtopology, group);
      positions.set(names, positions.size);
      for (const name of names) {
        groupsByTopic.getOrInsert(name, []).push(names);
      }
    }
  }
  const sets: CopartitionSet[] = [];
  for (const first of [...groupsByTopic.keys()].sort(byCodeUnits)) {
    if (!groupsByTopic.has(first)) continue;
    const names = new Set([first]);
    const merged = new Set<readonly string[]>();
    // The loop also visits the names that it adds.
    for (const name of names) {
      for (const group of groupsByTopic.get(name) ?? []) {
        if (merged.has(group)) continue;
        merged.add(group);
        for (const other of group) names.add(other);
      }
      groupsByTopic.delete(name);
    }
    const groups = [...merged].sort((a, b) => (positions.get(a) ?? 0) - (positions.get(b) ?? 0));
    sets.push({ names: [...names].sort(byCodeUnits), groups });
  }
  return sets;
}

/** Returns the count that all known counts share, a message if they differ, or else undefined. */
function commonCount(
  names: readonly string[],
  countOf: (name: string) => number | undefined,
): number | string | undefined {
  const known = names.filter((name) => countOf(name) !== undefined);
  const counts = known.map(countOf);
  if (counts.every((count) => count === counts[0])) return counts[0];
  const pairs = known.map((name, index) => `${name}=${counts[index]}`);
  return `Copartitioned topics have different partition counts: ${pairs.join(', ')}`;
}

/**
 * Returns the largest known count, or 0. Spreading the counts into `Math.max` could exceed the
 * engine's argument limit.
 */
function maxCount<T>(topics: readonly T[], countOf: (topic: T) => number | undefined): number {
  let max = 0;
  for (const topic of topics) max = Math.max(max, countOf(topic) ?? 0);
  return max;
}

function exactly(count: number): Size {
  return { count, min: count, max: count };
}

function clamp(count: number, { min, max }: Pick<Size, 'min' | 'max'>): number {
  return Math.min(Math.max(count, min), max);
}
