/**
 * Decides when to search for the topics that match a group's source topic patterns, and applies the
 * results. Searches run asynchronously. For a join with patterns, the server searches first and
 * attaches the result to the request.
 */

import { truncateList } from '../lib/truncate-list.ts';
import { ApiError } from '../model/errors.ts';
import type { GroupEntry } from '../model/group.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import {
  type GroupPatterns,
  NO_PATTERNS,
  type PatternMatch,
  type PatternSearch,
  type SearchOutcome,
} from '../model/patterns.ts';
import type { Behaviour } from '../model/profile.ts';
import type { Topology } from '../model/topology.ts';
import type { HeartbeatRequest } from '../state/commands.ts';
import { heartbeatErrorResponse } from '../state/commands.ts';
import type { DecisionContext, GroupDecision, HeartbeatDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { extendSession } from '../state/session-timer.ts';
import { hasPatterns, isUnresolved, patternsOf, resolveTopology } from './resolve-topology.ts';
import { replacesTopologyIfEmpty, sameTopology } from './topology.ts';

/** The minimum time between the starts of two searches for one group. */
const SEARCH_INTERVAL_MS = 10_000;
/** The shorter interval that applies after a failed search while patterns are unresolved. */
const RETRY_MS = 1_000;
/** A search is repeated after this time even if no topic change was reported. */
const REFRESH_MS = 600_000;

/**
 * Rejects a join that has source topic patterns if pattern resolution is disabled.
 *
 * @throws ApiError INVALID_REQUEST.
 */
export function rejectPatterns({ topology }: HeartbeatRequest, behaviour: Behaviour): void {
  if (behaviour.resolveSourceTopicRegex) return;
  const withPattern = topology?.subtopologies.find(
    (subtopology) => subtopology.sourceTopicRegex.length > 0,
  );
  if (withPattern === undefined) return;
  throw new ApiError(
    'INVALID_REQUEST',
    `Cannot use topology: subtopology "${withPattern.subtopologyId}" has a source topic pattern, but patterns are disabled`,
  );
}

/**
 * Rejects a join if its search found the patterns invalid.
 *
 * @throws ApiError INVALID_REGULAR_EXPRESSION, or INVALID_REQUEST if pattern matching is
 *   unavailable.
 */
export function rejectInvalidPatterns({ patternSearch }: HeartbeatRequest): void {
  if (patternSearch?.kind !== 'refused') return;
  throw new ApiError(patternSearch.error, `Cannot use topology: ${patternSearch.reason}`);
}

/**
 * Makes the client retry while source topic patterns are unresolved. These are either the patterns
 * in its join request or those of a group that has just been loaded. Treating them as missing
 * source topics would revoke all of the group's tasks. The member's session is extended so that it
 * cannot expire during a slow search.
 *
 * @param builder Must have no records yet. Unless the request is a join, the sender must be a
 *   member.
 * @returns A COORDINATOR_LOAD_IN_PROGRESS decision that also starts a search if one is due, or
 *   undefined if the heartbeat can proceed.
 * @throws ApiError COORDINATOR_LOAD_IN_PROGRESS if only the patterns of the join are unresolved.
 */
export function awaitPatterns(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
): HeartbeatDecision | undefined {
  if (!builder.context.behaviour.resolveSourceTopicRegex) return undefined;
  const { group, transient } = builder;
  const { topology, patternSearch } = request;
  const joinTopology =
    request.memberEpoch === JOIN_EPOCH && topology !== null ? topology : undefined;
  const hasResult = isConclusive(patternSearch);
  // If this join replaces the group's topology, the matches of the old topology do not apply.
  const isReplaced = joinTopology !== undefined && differsFromEmptyGroup(builder, joinTopology);
  const resolvedEpoch = isReplaced ? undefined : transient.patterns.resolved?.topologyEpoch;
  const isJoinUnresolved =
    joinTopology !== undefined &&
    hasPatterns(joinTopology) &&
    !hasResult &&
    resolvedEpoch !== joinTopology.epoch;
  const isGroupUnresolved =
    !isReplaced &&
    isUnresolved(group, transient) &&
    !(hasResult && joinTopology?.epoch === group.topology?.epoch);
  if (!isJoinUnresolved && !isGroupUnresolved) return undefined;
  const reason = patternSearch?.kind === 'failed' ? `: ${patternSearch.reason}` : '';
  const message = `Source topic patterns are not resolved yet${reason}`;
  if (!isGroupUnresolved) throw new ApiError('COORDINATOR_LOAD_IN_PROGRESS', message);
  searchIfDue(builder);
  if (request.memberEpoch > JOIN_EPOCH) {
    extendSession(builder, builder.member(request.memberId));
  }
  return builder.build({
    kind: 'response',
    value: heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', message),
  });
}

/** Whether the group is empty and stores a topology whose matches do not apply to this one. */
function differsFromEmptyGroup({ group, context }: DecisionBuilder, topology: Topology): boolean {
  if (group.members.size > 0 || group.topology === undefined) return false;
  return group.topology.epoch === topology.epoch
    ? !sameTopology(group.topology, topology, context.behaviour)
    : replacesTopologyIfEmpty(group.topology, topology, context.behaviour);
}

/**
 * Applies the search result attached to a join if it is newer than the group's, and starts another
 * search if one is due.
 */
export function refreshPatterns(builder: DecisionBuilder, request: HeartbeatRequest): void {
  const { group, transient, context } = builder;
  const { topology } = group;
  if (topology === undefined || !hasPatterns(topology)) {
    if (transient.patterns !== NO_PATTERNS) builder.updateTransient({ patterns: NO_PATTERNS });
    return;
  }
  if (!context.behaviour.resolveSourceTopicRegex) return;
  const { patternSearch } = request;
  const isSameEpoch = request.topology?.epoch === topology.epoch;
  if (
    isSameEpoch &&
    isConclusive(patternSearch) &&
    isNewer(patternSearch, topology, transient.patterns)
  ) {
    updatePatterns(builder, { due: false, failed: false, searchedAtMs: context.nowMs });
    applySearch(builder, topology, patternSearch);
  }
  searchIfDue(builder);
}

/**
 * Starts a search after a topic change. If the last search was too recent, a later heartbeat starts
 * it instead.
 */
export function decideSearch(
  entry: GroupEntry,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  if (entry.group === undefined || entry.group.members.size === 0) return undefined;
  const builder = new DecisionBuilder(entry, context);
  searchIfDue(builder);
  if (builder.transient === entry.transient) return undefined;
  return builder.build({ kind: 'response', value: undefined });
}

/**
 * Stores the result of a search, which takes effect on the next heartbeat. A result for a deleted
 * group or a replaced topology is dropped. A failed search leaves the previous matches in place.
 */
export function decideSearchFinished(
  entry: GroupEntry | undefined,
  outcome: SearchOutcome,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  const topology = entry?.group?.topology;
  if (entry === undefined || topology === undefined) return undefined;
  if (outcome.incarnation !== entry.transient.incarnation) return undefined;
  const builder = new DecisionBuilder(entry, context);
  const { search } = outcome;
  const failed = !isConclusive(search);
  updatePatterns(builder, { searching: false, failed });
  const { updates } = entry.transient;
  if (!failed && outcome.topologyEpoch === updates.search?.topologyEpoch)
    builder.updateTransient({
      updates: { ...updates, search: { ...updates.search, result: search } },
    });
  if (failed)
    builder.explain(
      `The search for topics matching the source topic patterns failed: ${search.reason}`,
    );
  if (failed || outcome.topologyEpoch !== topology.epoch) updatePatterns(builder, { due: true });
  else if (isNewer(search, topology, entry.transient.patterns))
    applySearch(builder, topology, search);
  return builder.build({ kind: 'response', value: undefined });
}

/** Starts a search for the patterns of an earlier topology, unless one has started recently. */
export function searchForReturn(builder: DecisionBuilder, topology: Topology): void {
  const { transient, context } = builder;
  const { updates, incarnation } = transient;
  if (!hasPatterns(topology) || !context.behaviour.resolveSourceTopicRegex) return;
  const { epoch: topologyEpoch } = topology;
  const last = updates.search?.topologyEpoch === topologyEpoch ? updates.search : undefined;
  if (last !== undefined && Math.abs(context.nowMs - last.startedAtMs) < SEARCH_INTERVAL_MS) return;
  const search = { topologyEpoch, startedAtMs: context.nowMs, result: last?.result };
  builder.updateTransient({ updates: { ...updates, search } });
  const query = { incarnation, topologyEpoch, patterns: patternsOf(topology) };
  builder.addEffect({ type: 'searchTopics', query });
}

/** Gives the group the matches of the topology to which it has just returned. */
export function adoptSearch(
  builder: DecisionBuilder,
  topology: Topology,
  search: PatternSearch | undefined,
): void {
  if (hasPatterns(topology) && isConclusive(search)) applySearch(builder, topology, search);
}

/** A search result that does not need a retry. */
type ConclusiveSearch = Extract<PatternSearch, { kind: 'found' | 'unusable' }>;

/**
 * Whether a search needs no retry. A `refused` result counts as a temporary failure, because the
 * patterns were already validated when the member joined.
 */
function isConclusive(search: PatternSearch | undefined): search is ConclusiveSearch {
  return search?.kind === 'found' || search?.kind === 'unusable';
}

/** Checks whether a search result should be applied, given the group's current result. */
function isNewer(
  search: ConclusiveSearch,
  topology: Topology,
  { resolved }: GroupPatterns,
): boolean {
  if (resolved?.topologyEpoch !== topology.epoch) return true;
  return search.kind === 'unusable' || search.topicsVersion > resolved.topicsVersion;
}

function applySearch(builder: DecisionBuilder, topology: Topology, search: ConclusiveSearch): void {
  const { patterns } = builder.transient;
  const previous =
    patterns.resolved?.topologyEpoch === topology.epoch ? patterns.resolved : undefined;
  if (search.kind === 'unusable') {
    builder.explain(`Source topic patterns cannot be resolved: ${search.reason}`);
    // Keep the previous result, if there is one.
    if (previous === undefined)
      storeResult(builder, topology, { topicsVersion: -1, matches: [], fault: search.reason });
    return;
  }
  const { topicsVersion, matches } = search;
  const change = previous === undefined ? undefined : describeChange(previous.matches, matches);
  if (previous !== undefined && previous.fault === undefined && change === undefined) {
    updatePatterns(builder, { resolved: { ...previous, topicsVersion } });
    return;
  }
  if (change !== undefined) builder.explain(change);
  storeResult(builder, topology, { topicsVersion, matches, fault: undefined });
}

function storeResult(
  builder: DecisionBuilder,
  topology: Topology,
  result: Pick<NonNullable<GroupPatterns['resolved']>, 'topicsVersion' | 'matches' | 'fault'>,
): void {
  const { context, transient } = builder;
  const resolved = {
    ...result,
    topologyEpoch: topology.epoch,
    ...resolveTopology(topology, result.matches, context.topics),
  };
  // The fault appears in the status detail but not in the metadata hash, so a change to it must
  // discard the configured topology.
  const isFaultUnchanged = transient.patterns.resolved?.fault === result.fault;
  builder.updateTransient({
    refreshDue: true,
    configured: isFaultUnchanged ? transient.configured : undefined,
  });
  updatePatterns(builder, { resolved });
}

function searchIfDue(builder: DecisionBuilder): void {
  const { group, transient, context } = builder;
  const { topology } = group;
  const { due, searching, searchedAtMs, failed } = transient.patterns;
  if (topology === undefined || !hasPatterns(topology) || searching) return;
  if (!context.behaviour.resolveSourceTopicRegex) return;
  const hasElapsed = (periodMs: number): boolean =>
    searchedAtMs === undefined ||
    context.nowMs < searchedAtMs ||
    context.nowMs - searchedAtMs >= periodMs;
  const isResolved = !isUnresolved(group, transient);
  const isNeeded = due || !isResolved || hasElapsed(REFRESH_MS);
  if (!isNeeded || !hasElapsed(failed && !isResolved ? RETRY_MS : SEARCH_INTERVAL_MS)) return;
  updatePatterns(builder, { due: false, searching: true, searchedAtMs: context.nowMs });
  const { incarnation } = transient;
  const query = { incarnation, topologyEpoch: topology.epoch, patterns: patternsOf(topology) };
  builder.addEffect({ type: 'searchTopics', query });
}

function updatePatterns(builder: DecisionBuilder, patterns: Partial<GroupPatterns>): void {
  builder.updateTransient({ patterns: { ...builder.transient.patterns, ...patterns } });
}

/** Describes the added and removed matches, or returns undefined if there are none. */
function describeChange(
  before: readonly PatternMatch[],
  after: readonly PatternMatch[],
): string | undefined {
  const oldTopics = new Set(before.flatMap(({ topics }) => topics));
  const newTopics = new Set(after.flatMap(({ topics }) => topics));
  const added = [...newTopics].filter((name) => !oldTopics.has(name));
  const removed = [...oldTopics].filter((name) => !newTopics.has(name));
  const changes = [
    ...(added.length === 0 ? [] : [`now also match ${truncateList(added)}`]),
    ...(removed.length === 0 ? [] : [`no longer match ${truncateList(removed)}`]),
  ];
  return changes.length === 0 ? undefined : `Source topic patterns ${changes.join(', ')}`;
}
