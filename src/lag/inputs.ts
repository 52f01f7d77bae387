import type { GroupView } from '../../actors/group-coordinator.ts';
import { offsetsByTask } from '../../machines/model/lag.ts';
import { taskKeys } from '../../machines/model/task-list.ts';
import type { TopicsView } from '../../machines/model/topics.ts';
import { effectiveTopology, isUnresolved } from '../../machines/topology/resolve-topology.ts';
import type { ClassicSubject, Unknown } from './ports.ts';
import {
  findStaleInputs,
  findWithdrawnTopics,
  inputNames,
  type StaleInputs,
} from './stale-inputs.ts';

/** A classic group's repartition topics, including those of foreign-key joins, show only by their names. */
const REPARTITION_NAME = /-repartition$|-subscription-(registration|response)(-\d+)?-topic$/i;

export type InputTopic = {
  readonly name: string;
  /** Undefined if the topic is missing. */
  readonly topicId: string | undefined;
  readonly partitionCount: number;
  readonly isRepartition?: boolean;
  /** Present if `name` is a pattern whose topics are not known yet. */
  readonly isPattern?: true;
  /** The partitions that the owners of their tasks do not read, during a rollout. */
  readonly unread?: ReadonlySet<number>;
  /** Present if only stale members read the topic. */
  readonly isRemoved?: true;
};

/** A topic without a subtopology belongs to a withdrawn topology, and all of it is unread. */
export type UnreadTopic = InputTopic & { readonly subtopologyId?: string };

export type SubtopologyInputs = {
  readonly subtopologyId: string;
  readonly topics: readonly InputTopic[];
  /** Undefined for a classic group, whose metadata does not name its changelogs. */
  readonly changelogs: readonly string[] | undefined;
};

/**
 * Lists the source and repartition topics of each subtopology. A task's inputs are those that its
 * owner reads.
 *
 * @param taskCountOf The last known task count, which stands in for a missing topic's partitions.
 */
export function inputsOf(
  subject: GroupView | ClassicSubject,
  metadata: TopicsView,
  taskCountOf: (subtopologyId: string) => number | undefined,
): readonly SubtopologyInputs[] | Unknown {
  const inputs = 'inputs' in subject ? classicInputs(subject) : topologyInputs(subject);
  if ('reason' in inputs) return inputs;
  return inputs.map(({ subtopologyId, names, repartitions, patterns, changelogs, stale }) => {
    const found = names.map((name) => metadata.topic(name));
    const taskCount = found.reduce(
      (most, topic) => Math.max(most, topic?.partitionCount ?? 0),
      taskCountOf(subtopologyId) || 1,
    );
    const topics = names.map((name, index): InputTopic => {
      const { topicId, partitionCount = taskCount } = found[index] ?? {};
      const unread = stale?.unread.get(name);
      const isRepartition = repartitions.includes(name);
      return { name, topicId, partitionCount, isRepartition, ...(unread && { unread }) };
    });
    for (const [name, read] of stale?.removed ?? []) {
      const { topicId, partitionCount: count = taskCount } = metadata.topic(name) ?? {};
      const partitionCount = Math.min(count, taskCount);
      const all = Array.from({ length: partitionCount }, (_, partition) => partition);
      const unread = new Set(all.filter((partition) => !read.has(partition)));
      topics.push({ name, topicId, partitionCount, unread, isRemoved: true });
    }
    for (const name of patterns)
      topics.push({ name, topicId: undefined, partitionCount: taskCount, isPattern: true });
    return { subtopologyId, topics, changelogs };
  });
}

/** Lists the topics that have partitions which no member reads. */
export function unreadTopicsOf(
  subject: GroupView | ClassicSubject,
  inputs: readonly SubtopologyInputs[] | Unknown,
  metadata: TopicsView,
): readonly UnreadTopic[] {
  if ('inputs' in subject || 'reason' in inputs) return [];
  if (subject.group.otherTopologies.length === 0) return [];
  const withdrawn = new Set(findWithdrawnTopics(subject.group).flatMap(({ names }) => names));
  return [
    ...inputs.flatMap(({ subtopologyId, topics }) =>
      topics.filter(({ unread }) => unread?.size).map((topic) => ({ ...topic, subtopologyId })),
    ),
    ...[...withdrawn].flatMap((name) => {
      const { topicId, partitionCount } = metadata.topic(name) ?? {};
      return partitionCount ? { name, topicId, partitionCount, isRepartition: true } : [];
    }),
  ];
}

type NamedInputs = Omit<SubtopologyInputs, 'topics'> & {
  readonly names: readonly string[];
  readonly repartitions: readonly string[];
  readonly patterns: readonly string[];
  readonly stale?: StaleInputs | undefined;
};

function classicInputs({ inputs }: ClassicSubject): readonly NamedInputs[] | Unknown {
  if ('reason' in inputs) return inputs;
  return Array.from(inputs, ([subtopologyId, names]) => ({
    subtopologyId,
    names,
    repartitions: names.filter((name) => REPARTITION_NAME.test(name)),
    patterns: [],
    changelogs: undefined,
  }));
}

/**
 * This does not use the configured topology, which a group lacks while a topic is missing, and after
 * a load until its next heartbeat.
 */
function topologyInputs(view: GroupView): readonly NamedInputs[] | Unknown {
  const { group, transient } = view;
  const topology = effectiveTopology(group, transient);
  if (topology === undefined) return { reason: 'no member has sent the topology yet' };
  const hasUnmatched = isUnresolved(group, transient);
  const staleInputs = findStaleInputs(view);
  return topology.subtopologies.map((subtopology) => {
    const { subtopologyId, sourceTopics } = subtopology;
    return {
      subtopologyId,
      names: inputNames(subtopology),
      repartitions: subtopology.repartitionSourceTopics.map(({ name }) => name),
      stale: staleInputs.get(subtopologyId),
      patterns: hasUnmatched ? subtopology.sourceTopicRegex : [],
      // A source topic is restored only up to the committed offset, so no transaction blocks it.
      changelogs: subtopology.stateChangelogTopics
        .map(({ name }) => name)
        .filter((name) => !sourceTopics.includes(name)),
    };
  });
}

/** Lists the active tasks that each member can process, which excludes those that it restores. */
export function* threadsOf(subject: GroupView | ClassicSubject): Iterable<readonly string[]> {
  if ('inputs' in subject) {
    for (const { active } of subject.members?.values() ?? []) yield active;
    return;
  }
  for (const { memberId, assigned } of subject.group.members.values()) {
    const ends = subject.transient.members.get(memberId)?.taskEndOffsets ?? [];
    const restoring = offsetsByTask(ends, () => true);
    yield taskKeys(assigned.active, Number.POSITIVE_INFINITY).filter((id) => !restoring.has(id));
  }
}

/** Selects a group's changelogs by name, without those of a group whose id extends its own. */
export function changelogsByName(
  groupId: string,
  topics: readonly string[],
  groupIds: Iterable<string>,
): readonly string[] {
  const prefix = `${groupId}-`;
  const longer = [...groupIds].filter((id) => id.startsWith(prefix));
  return topics.filter(
    (name) =>
      name.startsWith(prefix) &&
      name.endsWith('-changelog') &&
      !longer.some((id) => name.startsWith(`${id}-`)),
  );
}

/** A streams group without members gives way to a classic group with its id. */
export function selectSubject<Classic>(
  view: GroupView | undefined,
  findClassic: () => Classic | undefined,
): GroupView | Classic | undefined {
  return view !== undefined && view.group.members.size > 0 ? view : (findClassic() ?? view);
}

export function countPartitions(inputs: readonly SubtopologyInputs[]): number {
  return inputs.flatMap(({ topics }) => topics).reduce((sum, t) => sum + t.partitionCount, 0);
}
