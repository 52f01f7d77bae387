/**
 * Looks up the measured sizes and end offsets of moving tasks. A small task restores quickly, so it
 * moves without a warm-up. `refine.ts` defines the terms.
 */

import type { ChangelogQuery, TaskEndLookup, TaskSizeLookup } from '../model/changelog-sizes.ts';
import type { GroupSettings } from '../model/settings.ts';
import type { TaskList } from '../model/tasks.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { DecisionContext } from '../state/decision.ts';

/** The longest that a warm-up is held back for a measurement. */
const TIMEOUT_MS = 2000;
const HEARTBEAT_SLACK_MS = 1000;
/** Waiting tasks are measured again after this time, which also retries a failed measurement. */
const REMEASURE_MS = 30_000;

/** A measurement stays fresh just long enough for the next heartbeat to act on it. */
function maxAgeMs({ heartbeatIntervalMs }: GroupSettings): number {
  return TIMEOUT_MS + heartbeatIntervalMs + HEARTBEAT_SLACK_MS;
}

/** Whether the group's measurement is recent enough to skip a warm-up or to give a lag. */
export function hasFreshSizes({ changelogSizes, nowMs, settings }: DecisionContext): boolean {
  if (changelogSizes === undefined) return false;
  const ageMs = nowMs - changelogSizes.measuredAtMs;
  return ageMs >= 0 && ageMs <= maxAgeMs(settings);
}

/** Returns a function that classifies a task, or undefined if changelogs cannot be measured. */
export function taskSizeLookup(
  configured: ConfiguredTopology,
  context: DecisionContext,
): TaskSizeLookup | undefined {
  const { changelogSizes, settings } = context;
  if (changelogSizes === undefined) return undefined;
  const changelogs = changelogsBySubtopology(configured);
  const isFresh = hasFreshSizes(context);
  return (subtopologyId, partition) => {
    let total = 0n;
    for (const { name } of changelogs.get(subtopologyId) ?? []) {
      const size = changelogSizes.byTopic.get(name)?.get(partition);
      if (size === undefined) return 'unmeasured';
      if (size === 'unknown') return 'large';
      total += size;
    }
    if (total > settings.acceptableRecoveryLag) return 'large';
    return isFresh ? 'small' : 'unmeasured';
  };
}

/** Returns a lookup of recent end offsets, or undefined if changelogs cannot be measured. */
export function taskEndLookup(
  configured: ConfiguredTopology,
  context: DecisionContext,
): TaskEndLookup | undefined {
  const { changelogSizes } = context;
  if (changelogSizes === undefined) return undefined;
  const changelogs = changelogsBySubtopology(configured);
  const isFresh = hasFreshSizes(context);
  return (subtopologyId, partition) => {
    let total = 0n;
    for (const { name } of changelogs.get(subtopologyId) ?? []) {
      if (changelogSizes.byTopic.get(name)?.has(partition) !== true) return 'unmeasured';
      const end = changelogSizes.endOffsets?.get(name)?.get(partition);
      if (end === undefined) return 'unknown';
      total += end;
    }
    return isFresh ? total : 'unmeasured';
  };
}

/** Returns the query for the changelogs of the tasks, or undefined if there are none. */
export function changelogQuery(
  tasks: TaskList,
  configured: ConfiguredTopology,
  settings: GroupSettings,
): ChangelogQuery | undefined {
  if (tasks.length === 0) return undefined;
  const changelogs = changelogsBySubtopology(configured);
  const partitions = tasks.flatMap(({ subtopologyId, partitions: numbers }) =>
    numbers.flatMap((partition) =>
      (changelogs.get(subtopologyId) ?? []).map(({ name }) => ({ topic: name, partition })),
    ),
  );
  return { partitions, timeoutMs: TIMEOUT_MS, ttlMs: Math.max(REMEASURE_MS, maxAgeMs(settings)) };
}

function changelogsBySubtopology({ subtopologies }: ConfiguredTopology) {
  return new Map(subtopologies.map((entry) => [entry.subtopologyId, entry.stateChangelogTopics]));
}
