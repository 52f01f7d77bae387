import { invariant } from '../model/errors.ts';
import type { Group } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Endpoint, Member } from '../model/member.ts';
import type { Behaviour } from '../model/profile.ts';
import { sameTasks, sameTasksByRole, unionTasks } from '../model/task-list.ts';
import { NO_TASKS, type TaskList } from '../model/tasks.ts';
import type { TopicsView } from '../model/topics.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import type { EndpointToPartitions, TopicPartitions } from '../state/commands.ts';
import { tasksInTransit } from './tasks-in-transit.ts';

/**
 * Builds the interactive query map: for each endpoint, the partitions that its assigned tasks read.
 * Warm-up tasks count as standbys. Unknown topics are omitted, and so are tasks that are assigned
 * to no member, except with `listTasksInTransit`. Entries are empty while source topics are
 * missing or incorrectly partitioned.
 *
 * With `mergeEndpoints` there is one entry per endpoint, sorted by host and port, which lists each
 * topic once. Otherwise there is one entry per member, sorted by member id, which lists a topic
 * once for each subtopology that reads it.
 *
 * @param input.group The group after the current heartbeat's changes.
 * @returns The same array until the members' tasks or endpoints, the topology or its input
 *   topics change. An entry's partition lists are also reused when only other members change.
 */
export function endpointMap(input: {
  readonly group: Group;
  readonly transient: GroupTransientState;
  readonly topics: TopicsView;
  readonly behaviour: Behaviour;
}): readonly EndpointToPartitions[] {
  const { group, transient, topics, behaviour } = input;
  if (group.endpointCount === 0) return NO_ENDPOINTS;
  const { configured } = transient;
  const inputs = configured === undefined ? NO_INPUTS : inputsOf(configured, topics);
  const cached = mapCache.get(group.members);
  if (cached?.inputs === inputs && cached.behaviour === behaviour) return cached.map;
  const { members, targets } = group;
  const latest = latestByTargets.get(targets);
  const isCurrent =
    latest?.inputs === inputs &&
    latest.behaviour === behaviour &&
    haveSameEntries(latest.members, members);
  const inTransit =
    !isCurrent && behaviour.listTasksInTransit && configured
      ? tasksInTransit(group, configured)
      : undefined;
  const map = isCurrent ? latest.map : computeMap(group, inputs, behaviour, inTransit);
  const entry = { members, inputs, behaviour, map };
  mapCache.set(members, entry);
  // All groups without a target share one empty map, which would keep the entry alive.
  if (targets.size > 0) latestByTargets.set(targets, entry);
  return map;
}

/** Whether the members differ only in what the map does not show, such as their epochs. */
function haveSameEntries(before: Group['members'], after: Group['members']): boolean {
  let isSame = true;
  before.forEachChange(after, (_, old, member) => {
    isSame &&=
      old !== undefined &&
      member !== undefined &&
      old.userEndpoint === member.userEndpoint &&
      sameTasksByRole(old.assigned, member.assigned) &&
      sameTasksByRole(old.pendingRevocation, member.pendingRevocation);
  });
  return isSame;
}

/** Returns the partitions that the tasks read. There are none while the topology is unresolved. */
export function inputPartitions(
  tasks: TaskList,
  configured: ConfiguredTopology | undefined,
  topics: TopicsView,
): readonly TopicPartitions[] {
  return configured === undefined ? [] : partitionsRead(tasks, inputsOf(configured, topics));
}

const NO_ENDPOINTS: readonly EndpointToPartitions[] = [];

type CachedMap = {
  readonly members: Group['members'];
  readonly inputs: InputTopics;
  readonly behaviour: Behaviour;
  readonly map: readonly EndpointToPartitions[];
};

/** Caches endpoint maps. A group's member map is immutable, so its identity is a valid key. */
const mapCache = new WeakMap<Group['members'], CachedMap>();
/** A new epoch changes every member in turn, but the tasks of only a few. */
const latestByTargets = new WeakMap<Group['targets'], CachedMap>();

/** An endpoint and the members, at least one, that share its entry in the map. */
type Entry = { readonly userEndpoint: Endpoint; readonly members: Member[] };

function computeMap(
  group: Group,
  inputs: InputTopics,
  behaviour: Behaviour,
  inTransit: ReadonlyMap<string, TaskList> | undefined,
): readonly EndpointToPartitions[] {
  const members = [...group.members.values()];
  const entries = behaviour.mergeEndpoints ? byEndpoint(members) : byMember(members);
  return entries.map(({ userEndpoint, members: sharing }) => ({
    userEndpoint,
    ...entryPartitions(
      sharing,
      inTransit?.size
        ? sharing.map(({ memberId }) => inTransit.get(memberId) ?? NO_TASKS).reduce(unionTasks)
        : NO_TASKS,
      inputs,
      behaviour,
    ),
  }));
}

type EntryPartitions = Pick<EndpointToPartitions, 'activePartitions' | 'standbyPartitions'>;

/**
 * Caches an entry's partitions under its first member, so that a heartbeat during a rebalance
 * recomputes only the entries whose members changed.
 */
const partitionCache = new WeakMap<
  Member,
  {
    readonly sharing: readonly Member[];
    readonly inTransit: TaskList;
    readonly inputs: InputTopics;
    readonly behaviour: Behaviour;
    readonly partitions: EntryPartitions;
  }
>();

function entryPartitions(
  sharing: readonly Member[],
  inTransit: TaskList,
  inputs: InputTopics,
  behaviour: Behaviour,
): EntryPartitions {
  const [first] = sharing;
  invariant(first !== undefined, 'an endpoint entry must have a member');
  const cached = partitionCache.get(first);
  if (
    cached !== undefined &&
    cached.inputs === inputs &&
    cached.behaviour === behaviour &&
    sameElements(cached.sharing, sharing) &&
    sameTasks(cached.inTransit, inTransit)
  ) {
    return cached.partitions;
  }
  const listPartitions = (lists: readonly TaskList[]) => {
    const read = partitionsRead(lists.flat(), inputs);
    return behaviour.mergeEndpoints ? mergeTopics(read) : read;
  };
  const computed: EntryPartitions = {
    activePartitions: listPartitions([
      ...sharing.map((member) => member.assigned.active),
      inTransit,
    ]),
    standbyPartitions: listPartitions(
      sharing.flatMap((member) => [member.assigned.standby, member.assigned.warmup]),
    ),
  };
  partitionCache.set(first, { sharing, inTransit, inputs, behaviour, partitions: computed });
  return computed;
}

function sameElements<T>(left: readonly T[], right: readonly T[]): boolean {
  return left.length === right.length && left.every((element, index) => element === right[index]);
}

function byMember(members: readonly Member[]): readonly Entry[] {
  return [...members]
    .sort((a, b) => byCodeUnits(a.memberId, b.memberId))
    .flatMap((member) =>
      member.userEndpoint === null
        ? []
        : [{ userEndpoint: member.userEndpoint, members: [member] }],
    );
}

function byEndpoint(members: readonly Member[]): readonly Entry[] {
  const entries = new Map<string, Entry>();
  for (const member of members) {
    const { userEndpoint } = member;
    if (userEndpoint === null) continue;
    const key = `${userEndpoint.port} ${userEndpoint.host}`;
    const existing = entries.get(key);
    if (existing === undefined) entries.set(key, { userEndpoint, members: [member] });
    else existing.members.push(member);
  }
  return [...entries.values()].sort(
    ({ userEndpoint: a }, { userEndpoint: b }) => byCodeUnits(a.host, b.host) || a.port - b.port,
  );
}

/** A source or repartition topic with its actual partition count. */
type InputTopic = { readonly topic: string; readonly partitionCount: number };

/** Keyed by subtopology id. */
type InputTopics = ReadonlyMap<string, readonly InputTopic[]>;

const NO_INPUTS: InputTopics = new Map();
/** A view has the topics of all groups, so a group must not keep an outdated one alive. */
const inputCache = new WeakMap<
  ConfiguredTopology,
  { readonly views: WeakSet<TopicsView>; readonly inputs: InputTopics }
>();

/**
 * Returns the input topics of each subtopology. If only unrelated topics have changed, the result
 * is the same object as before, which keeps `partitionCache` valid.
 */
function inputsOf(configured: ConfiguredTopology, topics: TopicsView): InputTopics {
  const cached = inputCache.get(configured);
  if (cached?.views.has(topics)) return cached.inputs;
  const computed = findInputs(configured, topics);
  const inputs =
    cached !== undefined && sameInputs(cached.inputs, computed) ? cached.inputs : computed;
  inputCache.set(configured, { views: new WeakSet([topics]), inputs });
  return inputs;
}

function findInputs(configured: ConfiguredTopology, topics: TopicsView): InputTopics {
  return new Map(
    configured.subtopologies.map((subtopology) => {
      const names = [
        ...subtopology.sourceTopics,
        ...subtopology.repartitionSourceTopics.map((topic) => topic.name),
      ];
      const inputs = names.flatMap((name): InputTopic[] => {
        const topic = topics.topic(name);
        return topic === undefined ? [] : [{ topic: name, partitionCount: topic.partitionCount }];
      });
      return [subtopology.subtopologyId, inputs] as const;
    }),
  );
}

/** Both arguments must come from the same topology. */
function sameInputs(left: InputTopics, right: InputTopics): boolean {
  return [...left].every(([subtopologyId, inputs]) => {
    const other = right.get(subtopologyId) ?? [];
    return (
      inputs.length === other.length &&
      inputs.every(
        ({ topic, partitionCount }, index) =>
          topic === other[index]?.topic && partitionCount === other[index]?.partitionCount,
      )
    );
  });
}

/** Returns the partitions that the tasks read, omitting topics of which they read none. */
function partitionsRead(tasks: TaskList, inputs: InputTopics): readonly TopicPartitions[] {
  return tasks.flatMap(({ subtopologyId, partitions }) =>
    (inputs.get(subtopologyId) ?? []).flatMap(({ topic, partitionCount }): TopicPartitions[] => {
      const read = partitions.filter((partition) => partition < partitionCount);
      return read.length === 0 ? [] : [{ topic, partitions: read.sort((a, b) => a - b) }];
    }),
  );
}

/** Sorts topics and partitions and removes duplicates. */
function mergeTopics(read: readonly TopicPartitions[]): readonly TopicPartitions[] {
  const byTopic = new Map<string, Set<number>>();
  for (const { topic, partitions } of read) {
    const merged = byTopic.getOrInsertComputed(topic, () => new Set());
    for (const partition of partitions) merged.add(partition);
  }
  return [...byTopic]
    .sort(([a], [b]) => byCodeUnits(a, b))
    .map(([topic, partitions]) => ({
      topic,
      partitions: [...partitions].sort((a, b) => a - b),
    }));
}
