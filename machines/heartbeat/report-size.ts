import type { TaskOffset } from '../model/tasks.ts';
import type { ConfiguredTopology } from '../model/topology.ts';

const PARTITION_AND_OFFSET_BYTES = 12;
const UNKNOWN_TASKS_BYTES_MAX = 64 * 1024;

/** The approximate encoded size of a member's offset report. */
export function reportBytes(report: readonly TaskOffset[]): number {
  return report.reduce((sum, entry) => sum + entryBytes(entry), 0);
}

/**
 * Drops excess offsets of tasks that the topology does not have, so that a member's memory use is
 * proportional to its group's size. Such tasks are not an error: a client reports leftover state
 * directories too, and no task is known until the topology is ready.
 */
export function trimReport(
  report: readonly TaskOffset[],
  configured: ConfiguredTopology | undefined,
): readonly TaskOffset[] {
  if (reportBytes(report) <= UNKNOWN_TASKS_BYTES_MAX) return report;
  const taskCounts = new Map(
    configured?.subtopologies.map(({ subtopologyId, taskCount }) => [subtopologyId, taskCount]),
  );
  let unknownBytes = 0;
  return report.filter((entry) => {
    const taskCount = taskCounts.get(entry.subtopologyId) ?? 0;
    if (entry.partition >= 0 && entry.partition < taskCount) return true;
    unknownBytes += entryBytes(entry);
    return unknownBytes <= UNKNOWN_TASKS_BYTES_MAX;
  });
}

function entryBytes({ subtopologyId }: TaskOffset): number {
  return subtopologyId.length + PARTITION_AND_OFFSET_BYTES;
}
