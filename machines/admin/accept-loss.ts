import { truncateList } from '../lib/truncate-list.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { KNOWN_TOPICS_MAX } from '../model/known-topics.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import {
  guardsState,
  lastReadyTopology,
  updateKnownTopics,
  withoutId,
} from '../topology/known-topics.ts';
import { withdrawnTopologies } from '../topology/stored-topologies.ts';
import { namesOf } from '../topology/topic-uses.ts';

/** An acceptance that is never used must not excuse an accident months later. */
const ACCEPTANCE_MS = 7 * 86_400_000;
/** The topics of a topology that has never been ready can be accepted beside the known ones. */
const ENTRIES_MAX = KNOWN_TOPICS_MAX + 500;

export type LossRequest = {
  readonly groupId: string;
  /** If empty, the request covers every topic for which the group is stopped or was last refused. */
  readonly topics: readonly string[];
  /** If false, the decision only says what would be lost. */
  readonly execute: boolean;
};

export type AcceptedLoss = {
  readonly topic: string;
  readonly role: Role;
  /** Whether the loss has already stopped the group or refused a join. */
  readonly isLost: boolean;
  /** What the acceptance gives up, in sentences. */
  readonly consequence: string;
  /** The wall-clock time at which an acceptance in advance expires. Null if the topic is lost. */
  readonly expiresAtMs: number | null;
};

export type LossRefusal = {
  readonly kind: 'unavailable' | 'unknownGroup' | 'unknownTopic' | 'notGuarded';
  readonly message: string;
};

/** `losses` is empty if the request names no topic and the group is not refused. */
export type LossOutcome =
  { readonly kind: 'accepted'; readonly losses: readonly AcceptedLoss[] } | LossRefusal;

type Role = 'input' | 'changelog' | 'repartition';

/** By default, the brokers create a topic for the application's next write, with one partition. */
const IF_CREATED_AGAIN =
  "If a producer has created the topic again, with the brokers' default partition count and configs, first stop all instances and delete it.";

const SET_ASIDE =
  'If you need that state, save the state directories before you start an instance. The Java library sets a copy aside only for a task that its instance gets again, and for seven days.';

const CONSEQUENCES: Readonly<Record<Role, { readonly lost: string; readonly planned: string }>> = {
  changelog: {
    lost: `The state that was in this changelog is lost, and no input is read again. Its store starts empty, at the latest when its task moves. ${SET_ASIDE} ${IF_CREATED_AGAIN}`,
    planned: `Once, the group accepts that this changelog is deleted, or a new version in which its store starts empty, takes the state of another store, or loses old records. No input is read again, and a rollback continues the old store without the records in between. ${SET_ASIDE}`,
  },
  repartition: {
    lost: `The unread records that were in this repartition topic are never processed. ${IF_CREATED_AGAIN}`,
    planned:
      'Once, the group accepts that this repartition topic is deleted, or a new version that drops it or gives it to another operator. Its unread records are then lost.',
  },
  input: {
    lost: 'The application continues at its committed offsets. The records of the new topic that it has skipped are never processed.',
    planned:
      'Once, the group continues if this input is deleted and created again while it runs. It may then skip the first records of the new topic. If a table has this input as its changelog, the group also accepts a new version in which that table starts empty.',
  },
};

/** Lifts the refusals for some topics: at once for a lost one, and otherwise for its next loss. */
export function decideAcceptLoss(
  entry: GroupEntry | undefined,
  { groupId, topics: named, execute }: LossRequest,
  context: DecisionContext,
): GroupDecision<LossOutcome> {
  const builder = new DecisionBuilder(entry ?? emptyGroupEntry(groupId), context);
  const respond = (value: LossOutcome): GroupDecision<LossOutcome> =>
    builder.build({ kind: 'response', value });
  if (!builder.hasGroup)
    return respond({ kind: 'unknownGroup', message: `Cannot find streams group "${groupId}"` });
  if (!guardsState(context)) {
    const message = `Group "${groupId}" has no loss to accept, because only a gateway with protocol.profile=kip refuses one. Nothing was changed.`;
    return respond({ kind: 'notGuarded', message });
  }
  const roles = rolesOf(builder.group);
  const known = new Map(builder.group.knownTopics.topics.map((topic) => [topic.name, topic]));
  const lost = [...known.values()].filter(({ isLost }) => isLost).map(({ name }) => name);
  // While a topic is lost, every refusal is about that loss.
  const refused = lost.length > 0 ? lost : builder.transient.updates.refusedTopics;
  const topics = named.length > 0 ? named : refused.filter((name) => roles.has(name));
  const expiresAtMs = context.nowMs + ACCEPTANCE_MS;
  const losses: AcceptedLoss[] = [];
  for (const topic of new Set(topics)) {
    const role = roles.get(topic);
    if (role === undefined) {
      const message = `Group "${groupId}" does not use the topic ${JSON.stringify(topic)}. Nothing was changed. "headgate groups topology" lists its topics. The matches of a pattern need no acceptance.`;
      return respond({ kind: 'unknownTopic', message });
    }
    const isLost = known.get(topic)?.isLost ?? false;
    const consequence = CONSEQUENCES[role][isLost ? 'lost' : 'planned'];
    losses.push({ topic, role, isLost, consequence, expiresAtMs: isLost ? null : expiresAtMs });
  }
  if (new Set([...known.keys(), ...topics]).size > ENTRIES_MAX) {
    const message = `Group "${groupId}" cannot store more than ${ENTRIES_MAX} topics. Nothing was changed.`;
    return respond({ kind: 'unknownTopic', message });
  }
  if (execute && losses.length > 0) accept(builder, losses);
  return respond({ kind: 'accepted', losses });
}

function accept(builder: DecisionBuilder, losses: readonly AcceptedLoss[]): void {
  const known = new Map(builder.group.knownTopics.topics.map((topic) => [topic.name, topic]));
  updateKnownTopics(
    builder,
    losses.map(({ topic: name, expiresAtMs }) =>
      expiresAtMs === null
        ? withoutId({ name })
        : { ...(known.get(name) ?? withoutId({ name })), acceptedUntilMs: expiresAtMs },
    ),
  );
  const { updates } = builder.transient;
  const accepted = new Set(losses.map(({ topic }) => topic));
  const refusedTopics = updates.refusedTopics.filter((name) => !accepted.has(name));
  builder.updateTransient({ refreshDue: true, updates: { ...updates, refusedTopics } });
  for (const isLost of [true, false]) {
    const names = losses.filter((loss) => loss.isLost === isLost).map(({ topic }) => topic);
    const loss = isLost ? 'the loss' : 'a future loss';
    if (names.length > 0)
      builder.explain(`An operator accepted ${loss} of ${truncateList(names, 20)}`);
  }
}

function rolesOf(group: Group): ReadonlyMap<string, Role> {
  const roles = new Map<string, Role>();
  for (const topology of [
    ...withdrawnTopologies(group),
    lastReadyTopology(group),
    group.topology,
  ]) {
    if (topology === undefined) continue;
    for (const name of namesOf(topology, 'changelog')) roles.set(name, 'changelog');
    for (const name of namesOf(topology, 'repartition source')) roles.set(name, 'repartition');
    for (const name of namesOf(topology, 'input')) roles.set(name, 'input');
  }
  return roles;
}
