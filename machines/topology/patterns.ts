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
import { hasPatterns, isUnresolved, patternsOf, resolveTopology } from './resolve-topology.ts';

/** Searches of a group begin at least so far apart. */
const SEARCH_INTERVAL_MS = 10_000;
/** After one that failed while nothing is held, so far. */
const RETRY_MS = 1_000;
/** Topics are searched anew after this time, whether any are known to have changed or not. */
const REFRESH_MS = 600_000;

/**
 * Refuses a join with patterns where patterns are not resolved (REQ-12, R-9).
 *
 * @throws ApiError INVALID_REQUEST.
 */
export function rejectPatterns({ topology }: HeartbeatRequest, behaviour: Behaviour): void {
  if (behaviour.resolveSourceTopicRegex) return;
  const one = topology?.subtopologies.find((each) => each.sourceTopicRegex.length > 0);
  if (one === undefined) return;
  throw new ApiError(
    'INVALID_REQUEST',
    `Cannot use topology: subtopology "${one.subtopologyId}" has a source topic pattern, which is not taken here`,
  );
}

/**
 * Refuses a join whose patterns are none, by the search that came with it.
 *
 * @throws ApiError INVALID_REGULAR_EXPRESSION; INVALID_REQUEST where patterns cannot be matched at all.
 */
export function rejectInvalidPatterns({ patternSearch }: HeartbeatRequest): void {
  if (patternSearch?.kind !== 'refused') return;
  throw new ApiError(patternSearch.error, `Cannot use topology: ${patternSearch.reason}`);
}

/**
 * Has a heartbeat come again when nobody knows yet what the patterns of a topology it is about stand for: those of the
 * join's, or after a load those of the group's. The group is as good as not loaded until then: a topology with patterns
 * taken for missing sources would cost it all its tasks. For the same reason the session of a member that asks goes on:
 * however long the search takes, nobody who speaks is taken for gone.
 *
 * @param builder nothing was written to it so far; who speaks is a member, unless it joins.
 * @returns the answer COORDINATOR_LOAD_IN_PROGRESS, which clients try again, and a search that sees to the group's own
 *   patterns.
 * @throws ApiError the same error, when it is the join that comes without a search of its patterns.
 */
export function awaitPatterns(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
): HeartbeatDecision | undefined {
  if (!builder.context.behaviour.resolveSourceTopicRegex) return undefined;
  const { group, transient } = builder;
  const { topology, patternSearch } = request;
  const brings = request.memberEpoch === JOIN_EPOCH && topology !== null ? topology : undefined;
  const isFound = isTold(patternSearch);
  const heldEpoch = transient.patterns.resolved?.topologyEpoch;
  const bringsUnknown =
    brings !== undefined && hasPatterns(brings) && !isFound && heldEpoch !== brings.epoch;
  const lacksOwn =
    isUnresolved(group, transient) && !(isFound && brings?.epoch === group.topology?.epoch);
  if (!bringsUnknown && !lacksOwn) return undefined;
  const reason = patternSearch?.kind === 'failed' ? `: ${patternSearch.reason}` : '';
  const text = `Source topic patterns are not resolved yet${reason}`;
  if (!lacksOwn) throw new ApiError('COORDINATOR_LOAD_IN_PROGRESS', text);
  searchIfDue(builder);
  if (request.memberEpoch > JOIN_EPOCH) {
    const delayMs = builder.context.settings.sessionTimeoutMs;
    builder.addEffect({ type: 'armSession', memberId: request.memberId, delayMs });
  }
  return builder.build({
    kind: 'answer',
    value: heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text),
  });
}

/**
 * Sees to the patterns of the group's topology: takes what the search of a join found if it is newer than what is held,
 * and asks for another search when one is due.
 */
export function settlePatterns(builder: DecisionBuilder, request: HeartbeatRequest): void {
  const { group, transient, context } = builder;
  const { topology } = group;
  if (topology === undefined || !hasPatterns(topology)) {
    if (transient.patterns !== NO_PATTERNS) builder.updateTransient({ patterns: NO_PATTERNS });
    return;
  }
  if (!context.behaviour.resolveSourceTopicRegex) return;
  const { patternSearch } = request;
  const isAboutOurs = request.topology?.epoch === topology.epoch;
  if (
    isAboutOurs &&
    isTold(patternSearch) &&
    isNewer(patternSearch, topology, transient.patterns)
  ) {
    changePatterns(builder, { due: false, failed: false, searchedAtMs: context.nowMs });
    takeSearch(builder, topology, patternSearch);
  }
  searchIfDue(builder);
}

/** A search for a group whose topics changed, unless there was one a moment ago; the next heartbeat makes up for it. */
export function decideSearch(
  entry: GroupEntry,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  if (entry.group === undefined || entry.group.members.size === 0) return undefined;
  const builder = new DecisionBuilder(entry, context);
  searchIfDue(builder);
  if (builder.transient === entry.transient) return undefined;
  return builder.build({ kind: 'answer', value: undefined });
}

/**
 * A search is over: what it found counts from the next heartbeat on. One for a group or a topology that is no more is
 * dropped; one that came to nothing leaves what is held as it is.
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
  const failed = !isTold(search);
  changePatterns(builder, { searching: false, failed });
  if (failed) builder.explain(`Source topic patterns could not be searched for: ${search.reason}`);
  if (failed || outcome.topologyEpoch !== topology.epoch) changePatterns(builder, { due: true });
  else if (isNewer(search, topology, entry.transient.patterns))
    takeSearch(builder, topology, search);
  return builder.build({ kind: 'answer', value: undefined });
}

/** A search that says what patterns stand for, or that it can be nothing. */
type Told = Extract<PatternSearch, { kind: 'found' | 'unusable' }>;

/** A pattern that a join was let in with is no bad one: that it is refused now is taken for a failure. */
function isTold(search: PatternSearch | undefined): search is Told {
  return search?.kind === 'found' || search?.kind === 'unusable';
}

/** Whether a search tells more than is held: of later names; or anything at all, where nothing is held. */
function isNewer(search: Told, topology: Topology, { resolved }: GroupPatterns): boolean {
  if (resolved?.topologyEpoch !== topology.epoch) return true;
  return search.kind === 'unusable' || search.topicsVersion > resolved.topicsVersion;
}

function takeSearch(builder: DecisionBuilder, topology: Topology, search: Told): void {
  const { patterns } = builder.transient;
  const held = patterns.resolved?.topologyEpoch === topology.epoch ? patterns.resolved : undefined;
  if (search.kind === 'unusable') {
    builder.explain(`Source topic patterns cannot be resolved: ${search.reason}`);
    // A refresh that comes to nothing leaves the group what it has.
    if (held === undefined)
      keep(builder, topology, { topicsVersion: -1, matches: [], fault: search.reason });
    return;
  }
  const { topicsVersion, matches } = search;
  const words = held === undefined ? undefined : describeChange(held.matches, matches);
  if (held !== undefined && held.fault === undefined && words === undefined) {
    changePatterns(builder, { resolved: { ...held, topicsVersion } });
    return;
  }
  if (words !== undefined) builder.explain(words);
  keep(builder, topology, { topicsVersion, matches, fault: undefined });
}

function keep(
  builder: DecisionBuilder,
  topology: Topology,
  found: Pick<NonNullable<GroupPatterns['resolved']>, 'topicsVersion' | 'matches' | 'fault'>,
): void {
  const { context, transient } = builder;
  const resolved = {
    ...found,
    topologyEpoch: topology.epoch,
    ...resolveTopology(topology, found.matches, context.topics),
  };
  // A fault that comes or goes changes a text that no topic tells of.
  const isAsTold = transient.patterns.resolved?.fault === found.fault;
  builder.updateTransient({
    refreshDue: true,
    configured: isAsTold ? transient.configured : undefined,
  });
  changePatterns(builder, { resolved });
}

function searchIfDue(builder: DecisionBuilder): void {
  const { group, transient, context } = builder;
  const { topology } = group;
  const { due, searching, searchedAtMs, failed } = transient.patterns;
  if (topology === undefined || !hasPatterns(topology) || searching) return;
  if (!context.behaviour.resolveSourceTopicRegex) return;
  const isPast = (periodMs: number): boolean =>
    searchedAtMs === undefined ||
    context.nowMs < searchedAtMs ||
    context.nowMs - searchedAtMs >= periodMs;
  const isHeld = !isUnresolved(group, transient);
  const isWanted = due || !isHeld || isPast(REFRESH_MS);
  if (!isWanted || !isPast(failed && !isHeld ? RETRY_MS : SEARCH_INTERVAL_MS)) return;
  changePatterns(builder, { due: false, searching: true, searchedAtMs: context.nowMs });
  const { incarnation } = transient;
  const query = { incarnation, topologyEpoch: topology.epoch, patterns: patternsOf(topology) };
  builder.addEffect({ type: 'searchTopics', query });
}

function changePatterns(builder: DecisionBuilder, patterns: Partial<GroupPatterns>): void {
  builder.updateTransient({ patterns: { ...builder.transient.patterns, ...patterns } });
}

/** What patterns match now and did not, and the other way round; undefined when it is the same. */
function describeChange(
  before: readonly PatternMatch[],
  after: readonly PatternMatch[],
): string | undefined {
  const were = new Set(before.flatMap(({ topics }) => topics));
  const are = new Set(after.flatMap(({ topics }) => topics));
  const more = [...are].filter((name) => !were.has(name));
  const less = [...were].filter((name) => !are.has(name));
  const words = [
    ...(more.length === 0 ? [] : [`match ${truncateList(more)} as well`]),
    ...(less.length === 0 ? [] : [`match ${truncateList(less)} no more`]),
  ];
  return words.length === 0 ? undefined : `Source topic patterns ${words.join(', ')}`;
}
