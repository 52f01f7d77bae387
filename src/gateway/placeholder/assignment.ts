/**
 * What a placeholder subscribes to and owns. The broker expires the offsets of topics outside the
 * subscription, and some lag monitors report only the partitions that a member owns.
 */

/** The number of owned partitions, possibly 0, for each subscribed topic. */
export type PlaceholderAssignment = ReadonlyMap<string, number>;

export type GroupTopics = {
  /** The topics of the group's topologies. */
  readonly names: readonly string[];
  /** The partition counts of those that the group reads. Undefined until all of them are known. */
  readonly partitionCounts?: ReadonlyMap<string, number> | undefined;
};

export function isUpToDate(
  assignment: PlaceholderAssignment,
  { names, partitionCounts }: GroupTopics,
): boolean {
  if (!names.every((name) => assignment.has(name))) return false;
  return (
    partitionCounts === undefined ||
    assignment.entries().every(([name, count]) => count === (partitionCounts.get(name) ?? 0))
  );
}

/**
 * @param committedTopics The topics for which the group has offsets. They are all subscribed, because
 *   a pattern has no matches right after a start, and a rollback may return to an earlier topology.
 * @param previous Supplies the partition counts while those of the group are unknown.
 */
export function assignmentFor(
  { names, partitionCounts }: GroupTopics,
  committedTopics: readonly string[],
  previous?: PlaceholderAssignment,
): PlaceholderAssignment {
  const counts = partitionCounts ?? previous;
  return new Map([...names, ...committedTopics].map((name) => [name, counts?.get(name) ?? 0]));
}
