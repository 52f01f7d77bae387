/**
 * Recognizes a deliberate reset, after which a group may start without its internal topics.
 *
 * The deletion of a topic proves no intent: Kafka's reset tool for `orders` also deletes the topics
 * of `orders-eu`. A change of the group's own offsets does. Headgate sees a change that is made
 * through it. For one on the brokers, or a run under another coordinator, it compares the present
 * offsets with those with which the group became empty.
 */

import { emptyGroupEntry } from '../model/empty.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { type OffsetsDigest, UNREAD_DIGEST } from '../model/known-topics.ts';
import { type TopicsView, UNKNOWN_TOPIC_ID } from '../model/topics.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { conditionOf, lastReadyTopology, updateKnownTopics, withoutId } from './known-topics.ts';
import { namesOf } from './topic-uses.ts';

/** What the gateway has read from the cluster after a group became empty at `groupEpoch`. */
export type Stop = {
  readonly groupEpoch: number;
  readonly offsets: readonly OffsetsDigest[];
  /** The repartition topics that are known to have no unread record. */
  readonly readTopics: readonly string[];
};

/** Whether a reset could lift a refusal. A group without internal topics can lose only an input. */
export function dependsOnReset(group: Group): boolean {
  const inputs = inputsOf(group);
  const { topics, isReset } = group.knownTopics;
  return !isReset && topics.some(({ name, isLost }) => isLost || !inputs.has(name));
}

/** Stores the offsets with which a group became empty, unless it has changed since. */
export function decideStop(
  entry: GroupEntry | undefined,
  groupId: string,
  { groupEpoch, offsets, readTopics }: Stop,
  context: DecisionContext,
): GroupDecision<undefined> {
  const builder = new DecisionBuilder(entry ?? emptyGroupEntry(groupId), context);
  const group = entry?.group;
  // A repeated attempt may have read the offsets of a reset.
  const isDue = group?.members.size === 0 && group.knownTopics.offsetsAtStop === null;
  if (isDue && group.groupEpoch === groupEpoch && dependsOnReset(group)) {
    // A topic that has replaced a lost one is empty, which says nothing about the lost one.
    const disposable = group.knownTopics.topics.filter(
      (topic) => readTopics.includes(topic.name) && conditionOf(topic, context.topics) === 'intact',
    );
    updateKnownTopics(
      builder,
      disposable.map((topic) => ({ ...topic, topicId: UNKNOWN_TOPIC_ID })),
      { offsetsAtStop: offsets },
    );
  }
  return builder.build({ kind: 'response', value: undefined });
}

/** Stores that a client has set or deleted offsets of an empty group, even if no offset has changed. */
export function decideReset(
  entry: GroupEntry | undefined,
  groupId: string,
  context: DecisionContext,
): GroupDecision<undefined> {
  const builder = new DecisionBuilder(entry ?? emptyGroupEntry(groupId), context);
  const group = entry?.group;
  if (group?.members.size === 0 && dependsOnReset(group)) {
    forgetIds(builder, 'A client has reset the empty group');
    updateKnownTopics(builder, [], { isReset: true });
  }
  return builder.build({ kind: 'response', value: undefined });
}

/** Forgets the internal topics and the marks. An input keeps its id, so that its former readers are still found. */
export function forgetIds(builder: DecisionBuilder, reason: string): void {
  const inputs = inputsOf(builder.group);
  updateKnownTopics(
    builder,
    builder.group.knownTopics.topics.map((topic) => ({
      ...(inputs.has(topic.name) ? topic : withoutId(topic)),
      isLost: false,
      acceptedUntilMs: topic.acceptedUntilMs,
    })),
  );
  builder.updateTransient({ refreshDue: true });
  builder.explain(`${reason}, so the group starts with the topics as it finds them`);
}

/**
 * Returns the evidence of a reset that did not go through Headgate, as the start of a sentence.
 *
 * @param offsets The present offsets. Undefined if the group has members.
 */
export function findReset(
  group: Group,
  offsets: readonly OffsetsDigest[] | undefined,
  topics: TopicsView,
): string | undefined {
  const { topics: known, offsetsAtStop } = group.knownTopics;
  const inputNames = inputsOf(group);
  const inputs = known.filter(({ name }) => inputNames.has(name));
  // The deletion of an input removes its offsets, so it must not lift the stop that it has caused.
  if (!inputs.some(({ isLost }) => isLost)) {
    if (inputs.length > 0 && inputs.every((input) => conditionOf(input, topics) === 'gone'))
      return 'Every input was deleted';
    // The whole input will be read again, even if the offsets were the same at the stop.
    if (offsets?.every(({ digest }) => digest === UNREAD_DIGEST))
      return 'No offset above 0 is committed';
  }
  if (offsets === undefined) return undefined;
  if (offsetsAtStop !== null) {
    const hasChanged = haveChanged(offsetsAtStop, offsets, topics);
    return hasChanged ? 'The committed offsets have changed since the group stopped' : undefined;
  }
  return known.some(({ isLost }) => isLost)
    ? undefined
    : 'The offsets with which the group stopped are unknown, and it may have been reset';
}

/** Ignores the offsets that have gone because their topic was deleted. */
function haveChanged(
  before: readonly OffsetsDigest[],
  after: readonly OffsetsDigest[],
  topics: TopicsView,
): boolean {
  const digests = new Map(after.map(({ name, digest }) => [name, digest]));
  const former = new Set(before.map(({ name }) => name));
  const wasDeleted = (stored: OffsetsDigest): boolean =>
    topics.topic(stored.name) === undefined || conditionOf(stored, topics) !== 'intact';
  return (
    after.some(({ name }) => !former.has(name)) ||
    before.some((stored) => {
      const digest = digests.get(stored.name);
      return digest === undefined ? !wasDeleted(stored) : digest !== stored.digest;
    })
  );
}

function inputsOf(group: Group): ReadonlySet<string> {
  const topology = lastReadyTopology(group);
  return topology === undefined ? new Set() : namesOf(topology, 'input');
}
