/** Keeps a topology update from harming the members that are running. */

import { truncateList } from '../lib/truncate-list.ts';
import { ApiError, invariant } from '../model/errors.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { limitTasks } from '../model/group-limits.ts';
import { STATIC_LEAVE_EPOCH } from '../model/ids.ts';
import type { TopicsView } from '../model/topics.ts';
import type { CreatableTopic, Topology } from '../model/topology.ts';
import type { WaitingUpdate } from '../model/transient-state.ts';
import { type Client, type HeartbeatRequest, heartbeatErrorResponse } from '../state/commands.ts';
import type { DecisionContext, HeartbeatDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { announceRefusal } from './changes-at-stake.ts';
import { type Conflict, findConflict, findGain, STOP_ALL } from './conflicts.ts';
import { describeUpdate } from './describe-difference.ts';
import { configureWithSearch } from './internal-topics.ts';
import { resolveTopology } from './resolve-topology.ts';
import { isUpdateEpoch, topologyAt } from './stored-topologies.ts';
import { namesOf } from './topic-uses.ts';
import { requestInternalTopics, topologyStatus } from './topology-status.ts';

const EXPLAINED_MAX = 4;

type Update = { readonly current: Topology; readonly next: Topology };

/**
 * Rejects a topology update if it conflicts with a running member or does not fit the existing
 * topics, and makes a direct-mode member repeat it while topics are missing. Neither changes the
 * stored group, so the records that `admitting` has so far are dropped.
 *
 * @returns Undefined if the join may be processed.
 * @throws ApiError STREAMS_INVALID_TOPOLOGY if the topology could never become ready.
 */
export function guardUpdate(
  admitting: DecisionBuilder,
  request: HeartbeatRequest,
  client: Client,
): HeartbeatDecision | undefined {
  const { group, context, original } = admitting;
  const update = findUpdate(admitting, request);
  if (update === undefined) return undefined;
  invariant(original !== undefined, 'a group with running members must be stored');
  const builder = new DecisionBuilder(original, context);
  const { current, next } = update;
  const conflict = findRunningConflict(group, next, request.memberId);
  if (conflict !== undefined)
    return reject(builder, update, conflict.problem, describeRemedy(conflict, admitting, next));
  // `awaitPatterns` has ensured that a join with patterns has a conclusive search result.
  const configured = limitTasks(
    configureWithSearch(next, request.patternSearch, context.topics, context.behaviour),
    true,
    context.limits,
  );
  const { problem, missingInternalTopics } = configured;
  if (problem === undefined) return undefined;
  if (problem.status === 'INCORRECTLY_PARTITIONED_TOPICS')
    return reject(builder, update, problem.detail, partitioningRemedy(admitting, next, request));
  const hasReturned = current !== builder.group.topology;
  const isReady = hasReturned || group.validatedTopologyEpoch === current.epoch;
  if (client.direct === undefined || !isReady) return undefined;
  const { detail } = topologyStatus(configured, client, context);
  requestInternalTopics(builder, missingInternalTopics, client);
  explainOnce(builder, update, `is waiting: ${problem.detail}`);
  return delay(builder, { topologyEpoch: next.epoch, detail }, missingInternalTopics);
}

/**
 * Makes a direct-mode member repeat its update if one of the topics may not be described. The
 * response says nothing about the group's topology, which that member may not be allowed to see.
 *
 * @throws ApiError TOPIC_AUTHORIZATION_FAILED if the join is not an update of a running group.
 */
export function decideDeniedUpdate(
  entry: GroupEntry | undefined,
  request: HeartbeatRequest,
  detail: string,
  context: DecisionContext,
): HeartbeatDecision {
  const builder = entry?.group && new DecisionBuilder(entry, context);
  const update = builder && findUpdate(builder, request);
  if (!builder || !update) throw new ApiError('TOPIC_AUTHORIZATION_FAILED', detail);
  explainOnce(builder, update, `is waiting: ${detail}`);
  return delay(builder, { topologyEpoch: update.next.epoch, detail }, []);
}

/** Returns the topology epochs of the members that run beside the given one, highest first. */
function runningEpochs({ members }: Group, memberId: string): readonly number[] {
  const epochs = new Set<number>();
  for (const member of members.values()) {
    if (member.memberId !== memberId && member.memberEpoch !== STATIC_LEAVE_EPOCH)
      epochs.add(member.topologyEpoch);
  }
  return [...epochs].sort((a, b) => b - a);
}

/**
 * Returns the first conflict of a member's new topology with those of the running members. The
 * group's topology has no conflict with any of them, so it stands in for one that is not stored, as
 * long as the update only removes from it.
 */
export function findRunningConflict(
  group: Group,
  next: Topology,
  memberId: string,
): Conflict | undefined {
  const { topology: current = next } = group;
  for (const epoch of runningEpochs(group, memberId)) {
    const stored = topologyAt(group, epoch);
    const running = stored ?? current;
    const conflict = findConflict(running, next);
    if (conflict !== undefined) {
      const problem = `compared with topology epoch ${running.epoch}, ${conflict.problem}`;
      return { ...conflict, problem };
    }
    const gain = stored === undefined ? findGain(current, next) : undefined;
    if (gain === undefined) continue;
    return {
      problem: `${gain}, and the coordinator no longer knows the topology of epoch ${epoch}`,
      remedy: `Replace the members of epoch ${epoch} before this update.`,
      fullStop: STOP_ALL,
    };
  }
  return undefined;
}

export function describeRemedy(
  { remedy, fullStop }: Conflict,
  { group, context }: DecisionBuilder,
  next: Topology,
): string {
  if (fullStop === undefined) return remedy;
  return `${remedy} Otherwise, ${fullStop} before you start this version. Crashed instances count until their session expires (${context.settings.sessionTimeoutMs} ms).${announceRefusal(group, next, context)}`;
}

/** Returns the update in a join, if other members are running. */
function findUpdate(
  { group, context }: DecisionBuilder,
  { memberId, topology: next }: HeartbeatRequest,
): Update | undefined {
  const { topology: current } = group;
  if (!context.behaviour.topologyUpdates || current === undefined) return undefined;
  if (next === null || !isUpdateEpoch(group, next.epoch)) return undefined;
  return runningEpochs(group, memberId).length === 0 ? undefined : { current, next };
}

/** Advises a deletion only if the update would fit without the internal topics that no member uses. */
function partitioningRemedy(
  { group, context }: DecisionBuilder,
  next: Topology,
  { patternSearch }: HeartbeatRequest,
): string {
  const matches = patternSearch?.kind === 'found' ? patternSearch.matches : [];
  if (resolveTopology(next, matches, context.topics).conflict !== undefined)
    return 'Change the patterns so that each topic has one reader.';
  const unused = new Set(namesOf(next, 'changelog', 'repartition source'));
  for (const name of namesOf(next, 'input')) unused.delete(name);
  // The loss of a known topic stops the group, even if no member has the topology that names it.
  for (const { name } of group.knownTopics.topics) unused.delete(name);
  for (const epoch of group.membersByTopologyEpoch.keys()) {
    const running = topologyAt(group, Number(epoch));
    if (running === undefined) unused.clear();
    else for (const name of namesOf(running)) unused.delete(name);
  }
  const topics: TopicsView = {
    topic: (name) => (unused.has(name) ? undefined : context.topics.topic(name)),
  };
  const leftovers = configureWithSearch(next, patternSearch, topics, context.behaviour)
    .missingInternalTopics.filter(
      ({ name, partitions }) =>
        (context.topics.topic(name)?.partitionCount ?? partitions) !== partitions,
    )
    .map(({ name }) => name);
  return leftovers.length > 0
    ? `No running member uses ${truncateList(leftovers)}. Choose another name for each, or delete those topics. Both abandon the state and the unread records in them, so first compare "headgate groups offsets" with the end offsets of each repartition topic, which kafka-get-offsets.sh shows.`
    : 'Do not change a topic that is in use. Keep the partition counts of the running version, or follow the full stop in docs/application-changes.md#adding-partitions-to-an-input-topic.';
}

function reject(
  builder: DecisionBuilder,
  update: Update,
  problem: string,
  remedy: string,
): HeartbeatDecision {
  explainOnce(builder, update, `was rejected: ${problem}`);
  // An update that has waited for a topic may be rejected once that exists.
  builder.updateTransient({ updates: { ...builder.transient.updates, waiting: undefined } });
  const text = `Cannot update the topology to epoch ${update.next.epoch} while other members run: ${problem}. ${remedy}`;
  const value = heartbeatErrorResponse('STREAMS_INVALID_TOPOLOGY', text);
  return builder.build({ kind: 'response', value });
}

function delay(
  builder: DecisionBuilder,
  update: Omit<WaitingUpdate, 'atMs'>,
  missingTopicsOfUpdate: readonly CreatableTopic[],
): HeartbeatDecision {
  const waiting = { ...update, atMs: builder.context.nowMs };
  builder.updateTransient({ updates: { ...builder.transient.updates, waiting } });
  const text = `The update to topology epoch ${update.topologyEpoch} is waiting: ${update.detail}`;
  const value = {
    ...heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text),
    missingTopicsOfUpdate,
  };
  return builder.build({ kind: 'response', value });
}

function explainOnce(builder: DecisionBuilder, { current, next }: Update, outcome: string): void {
  const line = `The update to topology epoch ${next.epoch} ${outcome}. ${describeUpdate(current, next)}`;
  const { updates } = builder.transient;
  if (updates.explained.includes(line)) return;
  builder.explain(line);
  const explained = [...updates.explained, line].slice(-EXPLAINED_MAX);
  builder.updateTransient({ updates: { ...updates, explained } });
}
