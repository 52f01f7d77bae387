/**
 * Lets a member read an added partition of an input from its start.
 *
 * For example, `orders-in` grows from 4 to 6 partitions, and a producer writes to partition 5 before
 * any member has its task. That partition has no commit, so `auto.offset.reset=latest` would skip those
 * records. The group has stored the count 4 when it first became ready, and its members get the
 * offset 0 for every later partition without a commit. Nothing is committed for them.
 */

import type { Group } from '../model/group.ts';
import type { KnownTopic, TopicCommits } from '../model/known-topics.ts';
import type { TopicsView } from '../model/topics.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { updateKnownTopics } from './known-topics.ts';

/** Returns the first partition of each input that counts as added, whether or not it exists yet. */
export function firstAddedPartitions({ knownTopics }: Group): ReadonlyMap<string, number> {
  return new Map(
    knownTopics.topics.flatMap(({ name, firstAddedPartition: first }) =>
      first === undefined ? [] : [[name, first]],
    ),
  );
}

/** Returns the inputs that have added partitions. */
export function grownInputs({ knownTopics }: Group, topics: TopicsView): readonly KnownTopic[] {
  return knownTopics.topics.filter(
    ({ name, firstAddedPartition = Infinity }) =>
      firstAddedPartition < (topics.topic(name)?.partitionCount ?? 0),
  );
}

/**
 * Forgets the added partitions of each input whose offsets were reset or deleted during a stop. An
 * operator who deletes offsets expects `auto.offset.reset` to apply to all partitions.
 */
export function forgetAddedIfReset(
  builder: DecisionBuilder,
  commits: readonly TopicCommits[],
): void {
  const { group, context } = builder;
  const { offsetsAtStop } = group.knownTopics;
  const isUntouched = ({ name }: KnownTopic): boolean => {
    const present = commits.find((each) => each.name === name);
    const former = offsetsAtStop?.find((each) => each.name === name) ?? present;
    return present?.hasOwn === true && former?.digest === present.digest;
  };
  updateKnownTopics(
    builder,
    grownInputs(group, context.topics)
      .filter((input) => !isUntouched(input))
      // The next refresh stores the present count.
      .map(({ firstAddedPartition: _, ...input }) => input),
  );
}
