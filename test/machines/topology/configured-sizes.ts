import type { ConfiguredTopology } from '../../../machines/model/topology.ts';

/** Summarizes a configured topology: its status, task counts and the sizes of topics to create. */
export function sizesOf({ problem, subtopologies, missingInternalTopics }: ConfiguredTopology) {
  return {
    problem: problem?.status,
    tasks: Object.fromEntries(subtopologies.map((sub) => [sub.subtopologyId, sub.taskCount])),
    missing: Object.fromEntries(
      missingInternalTopics.map((topic) => [topic.name, topic.partitions]),
    ),
  };
}
