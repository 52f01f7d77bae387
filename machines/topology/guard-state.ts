/** Refuses a join that would run with a lost topic, or lose or swap state by accident. */

import { truncateList } from '../lib/truncate-list.ts';
import { type ErrorName, invariant } from '../model/errors.ts';
import type { Group } from '../model/group.ts';
import type { JoinEvidence, KnownTopic } from '../model/known-topics.ts';
import type { Topology } from '../model/topology.ts';
import { type HeartbeatRequest, heartbeatErrorResponse } from '../state/commands.ts';
import type { DecisionContext, HeartbeatDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { type Demand, isUnmet, repairCommand } from './changelog-demands.ts';
import { type ChangesAtStake, findChangesAtStake, NOTHING_AT_STAKE } from './changes-at-stake.ts';
import { findRunningConflict } from './guard-update.ts';
import { conditionOf, guardsState, knownTopicsOf, updateKnownTopics } from './known-topics.ts';
import {
  acceptLossCommand,
  describeLoss,
  findLost,
  markLost,
  UNCONFIRMED_TEXT,
} from './lost-topics.ts';
import { findReset, forgetIds } from './resets.ts';
import { describeRisk, type StateRisk } from './state-risks.ts';
import { isUpdateEpoch } from './stored-topologies.ts';
import { namesOf } from './topic-uses.ts';
import { replacesTopologyIfEmpty } from './topology.ts';

const COMMANDS_MAX = 3;

type Context = Pick<DecisionContext, 'behaviour' | 'topics' | 'nowMs'>;

/** What stands against a join, unless the cluster has evidence to the contrary. */
export type Objections = ChangesAtStake & {
  readonly lost: readonly KnownTopic[];
  /** Whether the decision needs the group's present offsets, which may show a reset. */
  readonly needsOffsets: boolean;
};

/** The gateway calls this too, to learn which evidence it must add to the join. */
export function findObjections(
  group: Group,
  next: Topology,
  memberId: string,
  context: Context,
): Objections {
  const { risks, demands, accepted } = wouldAdopt(group, next, memberId, context)
    ? findChangesAtStake(group, next, context)
    : NOTHING_AT_STAKE;
  const lost = findLost(group, next, context);
  const needsOffsets =
    lost.length + risks.length > 0 && group.members.size === 0 && !group.knownTopics.isReset;
  return { lost, risks, demands, accepted, needsOffsets };
}

/** False if the group keeps its topology, or if another check rejects the join. */
function wouldAdopt(group: Group, next: Topology, memberId: string, context: Context): boolean {
  const { topology: current, members } = group;
  if (current === undefined) return false;
  return isUpdateEpoch(group, next.epoch)
    ? findRunningConflict(group, next, memberId) === undefined
    : members.size === 0 && replacesTopologyIfEmpty(current, next, context.behaviour);
}

/**
 * Refuses or delays a join. The records that `admitting` has so far are then dropped. It must run
 * before `guardUpdate`, which would create a lost topic for an update.
 *
 * @returns Undefined if the join may be processed.
 */
export function guardState(
  admitting: DecisionBuilder,
  request: HeartbeatRequest,
): HeartbeatDecision | undefined {
  const { group, context, original } = admitting;
  const { topology: next, memberId, evidence = {} } = request;
  if (next === null || group.topology === undefined || !guardsState(context)) return undefined;
  invariant(original !== undefined, 'a group with a topology must be stored');
  const refusing = new DecisionBuilder(original, context);
  if (
    knownTopicsOf(group, next).some((each) => conditionOf(each, context.topics) === 'unconfirmed')
  )
    return respond(refusing, 'COORDINATOR_LOAD_IN_PROGRESS', UNCONFIRMED_TEXT);
  const { lost, risks, demands, accepted, needsOffsets } = findObjections(
    group,
    next,
    memberId,
    context,
  );
  const lacksConfigs = demands.length > 0 && evidence.changelogConfigs === undefined;
  if ((needsOffsets && evidence.offsets === undefined) || lacksConfigs)
    return respond(refusing, 'COORDINATOR_LOAD_IN_PROGRESS', 'Checking the topics of the group');
  const offsets = needsOffsets ? evidence.offsets : undefined;
  const reset =
    lost.length + risks.length > 0 ? findReset(group, offsets, context.topics) : undefined;
  if (lost.length > 0) {
    if (reset === undefined) return refuseLost(refusing, request, next, lost, offsets);
    forgetIds(admitting, reset);
  }
  // Existing changelogs of the new version show that it has already run elsewhere.
  const hasRun = (): boolean =>
    [...namesOf(next, 'changelog')].every((name) => context.topics.topic(name) !== undefined);
  const isReset = reset !== undefined || group.knownTopics.isReset;
  if (risks.length > 0 && !(isReset && hasRun())) return refuseRisks(refusing, risks);
  const refusal = checkDemands(admitting, refusing, next, demands, evidence);
  if (refusal === undefined) admit(admitting, accepted);
  return refusal;
}

/** An acceptance covers one change, and what is known of a stop ends with it. */
function admit(builder: DecisionBuilder, accepted: readonly KnownTopic[]): void {
  const { topics, offsetsAtStop, isReset } = builder.group.knownTopics;
  const names = accepted.map(({ name }) => name);
  if (names.length > 0)
    builder.explain(
      `An operator has accepted that the new topology may lose ${truncateList(names)}`,
    );
  updateKnownTopics(
    builder,
    topics
      .filter(({ name }) => names.includes(name))
      .map((each) => ({ ...each, acceptedUntilMs: 0 })),
    offsetsAtStop !== null || isReset ? { offsetsAtStop: null, isReset: false } : {},
  );
  // The refresh stores the ids of the repartition topics that were forgotten at the stop.
  if (builder.group.members.size === 0)
    builder.updateTransient({ formerReaders: undefined, refreshDue: true });
}

function refuseLost(
  builder: DecisionBuilder,
  { memberId }: HeartbeatRequest,
  next: Topology,
  lost: readonly KnownTopic[],
  offsets: JoinEvidence['offsets'],
): HeartbeatDecision {
  const { group } = builder;
  // The members may have been killed, and the group then reset on the brokers. A member that still
  // runs marks the loss with its next heartbeat. Otherwise the offsets of the empty group decide.
  const hasOthers = group.members.size > 0 && !group.members.has(memberId);
  const inUse = hasOthers && group.topology ? knownTopicsOf(group, group.topology) : [];
  if (lost.some((topic) => inUse.includes(topic)) && !lost.some(({ isLost }) => isLost)) {
    const text = 'A topic of the group was deleted. Waiting to learn whether its members still run';
    return respond(builder, 'COORDINATOR_LOAD_IN_PROGRESS', text);
  }
  markLost(builder, next, lost);
  if (offsets !== undefined && group.knownTopics.offsetsAtStop === null)
    updateKnownTopics(builder, [], { offsetsAtStop: offsets });
  const { cause, remedy } = describeLoss(group.groupId, next, lost);
  return respond(builder, 'STREAMS_INVALID_TOPOLOGY', `${cause}. ${remedy}`);
}

function refuseRisks(builder: DecisionBuilder, risks: readonly StateRisk[]): HeartbeatDecision {
  const topics = [...new Set(risks.flatMap((risk) => risk.topics))];
  // A shifted name usually causes the other risks too, so the first remedy suffices.
  const problem = risks.map(describeRisk).join('. Also, ');
  return refuseTopology(
    builder,
    problem,
    `${risks[0]?.remedy} If the change is deliberate`,
    topics,
  );
}

function checkDemands(
  admitting: DecisionBuilder,
  refusing: DecisionBuilder,
  next: Topology,
  demands: readonly Demand[],
  { changelogConfigs }: JoinEvidence,
): HeartbeatDecision | undefined {
  const unmet = demands.filter((demand) => {
    const configs = changelogConfigs?.get(demand.topic);
    return configs !== undefined && isUnmet(demand, configs);
  });
  const [first] = unmet;
  if (first !== undefined) {
    const { topic, config, expected } = first;
    const actual = changelogConfigs?.get(topic)?.get(config);
    const topics = [...new Set(unmet.map((demand) => demand.topic))];
    const commands = topics.slice(0, COMMANDS_MAX).map((name) => repairCommand(name, unmet));
    return refuseTopology(
      refusing,
      `it needs ${config}=${expected} for ${topic}, but that topic has ${actual}, so the brokers would remove records that a restoration needs`,
      `Repair that with "${commands.join(' && ')}". To start without the repair`,
      topics,
    );
  }
  const unread = demands.find(({ topic }) => !changelogConfigs?.has(topic));
  if (unread === undefined) return undefined;
  const text = `it asks more of ${unread.topic} than before, and Headgate cannot read that topic's configs. If they are unchanged, run "${repairCommand(unread.topic, demands)}"`;
  admitting.explain(`The update to topology epoch ${next.epoch} may lose state: ${text}`);
  const { transient, context } = admitting;
  const doubt = { change: 'update', topologyEpoch: next.epoch, text, atMs: context.nowMs } as const;
  admitting.updateTransient({ updates: { ...transient.updates, doubt } });
  return undefined;
}

/** @param remedy Ends with a condition, which the command that accepts the loss completes. */
function refuseTopology(
  builder: DecisionBuilder,
  problem: string,
  remedy: string,
  topics: readonly string[],
): HeartbeatDecision {
  const line = `A new topology was refused: ${problem}`;
  const { updates } = builder.transient;
  if (updates.explained.at(-1) !== line) {
    builder.explain(line);
    builder.updateTransient({ updates: { ...updates, explained: [line] } });
  }
  const command = acceptLossCommand(builder.group.groupId, topics);
  const text = `Cannot start this topology: ${problem}. ${remedy}, run "${command}".`;
  const error = heartbeatErrorResponse('STREAMS_INVALID_TOPOLOGY', text);
  return builder.build({ kind: 'response', value: { ...error, namesStoredTopics: true } });
}

function respond(builder: DecisionBuilder, error: ErrorName, text: string): HeartbeatDecision {
  return builder.build({ kind: 'response', value: heartbeatErrorResponse(error, text) });
}
