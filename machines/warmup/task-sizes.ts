/**
 * Looks up the measured sizes and end offsets of moving tasks. A small task restores quickly, so it
 * moves without a warm-up. `refine.ts` defines the terms.
 */

import type {
  ChangelogPartition,
  ChangelogQuery,
  TaskEndLookup,
  TaskSizeLookup,
  TransactionLookup,
} from '../model/changelog-sizes.ts';
import { OFFSET_SLACK } from '../model/lag.ts';
import type { GroupSettings } from '../model/settings.ts';
import type { TaskList } from '../model/tasks.ts';
import {
  HEARTBEAT_SLACK_MS,
  isWithin,
  MEASUREMENT_TIMEOUT_MS,
  REMEASURE_MS,
} from '../model/timing.ts';
import type { ConfiguredTopology, Subtopology } from '../model/topology.ts';
import type { DecisionContext } from '../state/decision.ts';

/** A measurement stays fresh just long enough for the next heartbeat to act on it. */
function maxAgeMs({ heartbeatIntervalMs }: GroupSettings): number {
  return MEASUREMENT_TIMEOUT_MS + heartbeatIntervalMs + HEARTBEAT_SLACK_MS;
}

/** Whether the group's measurement is recent enough to skip a warm-up or to give a lag. */
export function hasFreshSizes({ changelogSizes, nowMs, settings }: DecisionContext): boolean {
  if (changelogSizes === undefined) return false;
  const ageMs = nowMs - changelogSizes.measuredAtMs;
  return ageMs >= 0 && ageMs <= maxAgeMs(settings);
}

/** Whether a measurement that gives lags should be repeated, so that a fresh one is always at hand. */
export function isRemeasurementDue({ changelogSizes, nowMs, settings }: DecisionContext): boolean {
  return !isWithin(maxAgeMs(settings) / 2, changelogSizes?.measuredAtMs ?? nowMs, nowMs);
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
    const { measuredAtMs, byTopic, endOffsets } = changelogSizes;
    const task = { measuredAtMs, end: 0n, size: 0n, emptiedEnds: [] as bigint[] };
    for (const { name } of changelogs.get(subtopologyId) ?? []) {
      const size = byTopic.get(name)?.get(partition);
      if (size === undefined || !isFresh) return 'unmeasured';
      const end = endOffsets?.get(name)?.get(partition);
      if (size === 'unknown' || end === undefined) return 'unknown';
      task.end += end;
      task.size += size;
      if (size <= OFFSET_SLACK && end > size) task.emptiedEnds.push(end);
    }
    return task;
  };
}

/** Returns a lookup of the transactions that block tasks, or undefined if they cannot be measured. */
export function transactionLookup(
  configured: ConfiguredTopology,
  context: DecisionContext,
): TransactionLookup | undefined {
  const { changelogSizes } = context;
  if (changelogSizes === undefined) return undefined;
  const { byTopic, openTransactions = [], areTransactionsPending } = changelogSizes;
  const open = new Map(
    openTransactions.map((entry) => [`${entry.topic} ${entry.partition}`, entry]),
  );
  const changelogs = changelogsBySubtopology(configured);
  const isFresh = hasFreshSizes(context);
  return (subtopologyId, partition) => {
    let isMeasured = isFresh && !areTransactionsPending;
    for (const { name } of changelogs.get(subtopologyId) ?? []) {
      const transaction = open.size > 0 ? open.get(`${name} ${partition}`) : undefined;
      if (transaction !== undefined) return transaction;
      isMeasured &&= byTopic.get(name)?.has(partition) === true;
    }
    return isMeasured ? undefined : 'unmeasured';
  };
}

/** Returns the query for the changelogs of the tasks, or undefined if there are none. */
export function changelogQuery(
  tasks: TaskList,
  configured: ConfiguredTopology,
  settings: GroupSettings,
  writerOf?: (subtopologyId: string, partition: number) => string | undefined,
): ChangelogQuery | undefined {
  if (tasks.length === 0) return undefined;
  const subtopologies = new Map(
    configured.subtopologies.map((entry) => [entry.subtopologyId, entry]),
  );
  const partitions = tasks.flatMap(({ subtopologyId, partitions: numbers }) => {
    const subtopology = subtopologies.get(subtopologyId);
    return numbers.flatMap((partition) => {
      const writer = writerOf?.(subtopologyId, partition);
      const entries = changelogPartitions(subtopology, partition);
      return writer === undefined ? entries : entries.map((entry) => ({ ...entry, writer }));
    });
  });
  return {
    partitions,
    timeoutMs: MEASUREMENT_TIMEOUT_MS,
    ttlMs: Math.max(REMEASURE_MS, maxAgeMs(settings)),
  };
}

export function changelogPartitions(
  subtopology: Pick<Subtopology, 'sourceTopics' | 'stateChangelogTopics'> | undefined,
  partition: number,
): readonly ChangelogPartition[] {
  return (subtopology?.stateChangelogTopics ?? []).map(({ name: topic }) =>
    subtopology?.sourceTopics.includes(topic)
      ? { topic, partition, isSource: true }
      : { topic, partition },
  );
}

export function changelogsBySubtopology({
  subtopologies,
}: ConfiguredTopology): ReadonlyMap<string, Subtopology['stateChangelogTopics']> {
  return new Map(subtopologies.map((entry) => [entry.subtopologyId, entry.stateChangelogTopics]));
}
