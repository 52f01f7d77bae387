import type { TaskOffset } from '../model/tasks.ts';
import type { ConfiguredTopology } from '../model/topology.ts';

const PARTITION_AND_OFFSET_BYTES = 12;
const UNKNOWN_TASKS_BYTES_MAX = 64 * 1024;

/** The approximate encoded size of a member's offset report. */
export function reportBytes(report: readonly TaskOffset[]): number {
  return report.reduce((sum, entry) => sum + entryBytes(entry), 0);
}

/**
 * Limits how many offsets are kept for tasks that are not in the topology, to bound the memory used
 * per member. Reporting such tasks is not an error: clients also report leftover state directories,
 * and the coordinator knows no tasks until the topology is ready.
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
