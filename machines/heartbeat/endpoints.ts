import { invariant } from '../model/errors.ts';
import type { Group } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Endpoint, Member } from '../model/member.ts';
import type { Behaviour } from '../model/profile.ts';
import type { TaskList } from '../model/tasks.ts';
import type { TopicsView } from '../model/topics.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import type { EndpointToPartitions, TopicPartitions } from '../state/commands.ts';

/**
 * Builds the interactive query map: for each endpoint, the partitions that its assigned tasks read.
 * Warm-up tasks count as standbys. Tasks pending revocation and unknown topics are omitted. Entries
 * are empty while source topics are missing or incorrectly partitioned.
 *
 * With `mergeEndpoints` there is one entry per endpoint, sorted by host and port, which lists each
 * topic once. Otherwise there is one entry per member, sorted by member id, which lists a topic
 * once for each subtopology that reads it.
 *
 * @param input.group The group after the current heartbeat's changes.
 * @returns The same array until the members, topology or topics change. An entry's partition lists
 *   are also reused when only other members change.
 */
export function endpointMap(input: {
  readonly group: Group;
  readonly transient: GroupTransientState;
  readonly topics: TopicsView;
  readonly behaviour: Behaviour;
}): readonly EndpointToPartitions[] {
  const { group, transient, topics, behaviour } = input;
  if (group.endpointCount === 0) return NO_ENDPOINTS;
  const known = lastMaps.get(group.members);
  if (
    known !== undefined &&
    known.configured === transient.configured &&
    known.topics === topics &&
    known.behaviour === behaviour
  ) {
    return known.map;
  }
  const map = computeMap(group, transient.configured, topics, behaviour);
  lastMaps.set(group.members, { configured: transient.configured, topics, behaviour, map });
  return map;
}

const NO_ENDPOINTS: readonly EndpointToPartitions[] = [];

/** The member map is immutable, so its identity is a valid cache key. */
const lastMaps = new WeakMap<
  Group['members'],
  {
    readonly configured: ConfiguredTopology | undefined;
    readonly topics: TopicsView;
    readonly behaviour: Behaviour;
    readonly map: readonly EndpointToPartitions[];
  }
>();

/** An endpoint and the members, at least one, that share its entry in the map. */
type Entry = { readonly userEndpoint: Endpoint; readonly members: Member[] };

function computeMap(
  group: Group,
  configured: ConfiguredTopology | undefined,
  topics: TopicsView,
  behaviour: Behaviour,
): readonly EndpointToPartitions[] {
  const members = [...group.members.values()];
  const entries = behaviour.mergeEndpoints ? byEndpoint(members) : byMember(members);
  const inputs = configured === undefined ? NO_INPUTS : inputsOf(configured, topics);
  return entries.map(({ userEndpoint, members: sharing }) => ({
    userEndpoint,
    ...served(sharing, inputs, behaviour),
  }));
}

type Served = Pick<EndpointToPartitions, 'activePartitions' | 'standbyPartitions'>;

/**
 * Caches an entry's partitions under its first member, so that a heartbeat during a rebalance
 * recomputes only the entries whose members changed.
 */
const lastServed = new WeakMap<
  Member,
  {
    readonly sharing: readonly Member[];
    readonly inputs: Inputs;
    readonly behaviour: Behaviour;
    readonly served: Served;
  }
>();

function served(sharing: readonly Member[], inputs: Inputs, behaviour: Behaviour): Served {
  const [first] = sharing;
  invariant(first !== undefined, 'an endpoint entry must have a member');
  const known = lastServed.get(first);
  if (
    known !== undefined &&
    known.inputs === inputs &&
    known.behaviour === behaviour &&
    sameElements(known.sharing, sharing)
  ) {
    return known.served;
  }
  const inOneList = (lists: readonly TaskList[]) => {
    const read = partitionsRead(lists.flat(), inputs);
    return behaviour.mergeEndpoints ? mergeTopics(read) : read;
  };
  const made: Served = {
    activePartitions: inOneList(sharing.map((member) => member.assigned.active)),
    standbyPartitions: inOneList(
      sharing.flatMap((member) => [member.assigned.standby, member.assigned.warmup]),
    ),
  };
  lastServed.set(first, { sharing, inputs, behaviour, served: made });
  return made;
}

function sameElements<T>(some: readonly T[], others: readonly T[]): boolean {
  return some.length === others.length && some.every((one, at) => one === others[at]);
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
    const known = entries.get(key);
    if (known === undefined) entries.set(key, { userEndpoint, members: [member] });
    else known.members.push(member);
  }
  return [...entries.values()].sort(
    ({ userEndpoint: a }, { userEndpoint: b }) => byCodeUnits(a.host, b.host) || a.port - b.port,
  );
}

/** A source or repartition topic with its actual partition count. */
type Input = { readonly topic: string; readonly partitionCount: number };

/** Keyed by subtopology id. */
type Inputs = ReadonlyMap<string, readonly Input[]>;

const NO_INPUTS: Inputs = new Map();
const lastInputs = new WeakMap<
  ConfiguredTopology,
  { readonly topics: TopicsView; readonly inputs: Inputs }
>();

/** Returns the previous object if only unrelated topics changed, which keeps the caches valid. */
function inputsOf(configured: ConfiguredTopology, topics: TopicsView): Inputs {
  const known = lastInputs.get(configured);
  if (known?.topics === topics) return known.inputs;
  const made = findInputs(configured, topics);
  const inputs = known !== undefined && sameInputs(known.inputs, made) ? known.inputs : made;
  lastInputs.set(configured, { topics, inputs });
  return inputs;
}

function findInputs(configured: ConfiguredTopology, topics: TopicsView): Inputs {
  return new Map(
    configured.subtopologies.map((one) => {
      const names = [
        ...one.sourceTopics,
        ...one.repartitionSourceTopics.map((topic) => topic.name),
      ];
      const inputs = names.flatMap((name): Input[] => {
        const topic = topics.topic(name);
        return topic === undefined ? [] : [{ topic: name, partitionCount: topic.partitionCount }];
      });
      return [one.subtopologyId, inputs] as const;
    }),
  );
}

/** Both arguments must come from the same topology. */
function sameInputs(some: Inputs, others: Inputs): boolean {
  return [...some].every(([subtopologyId, inputs]) => {
    const other = others.get(subtopologyId) ?? [];
    return (
      inputs.length === other.length &&
      inputs.every(
        ({ topic, partitionCount }, at) =>
          topic === other[at]?.topic && partitionCount === other[at]?.partitionCount,
      )
    );
  });
}

/** Returns the partitions that the tasks read, omitting topics of which they read none. */
function partitionsRead(tasks: TaskList, inputs: Inputs): readonly TopicPartitions[] {
  return tasks.flatMap(({ subtopologyId, partitions }) =>
    (inputs.get(subtopologyId) ?? []).flatMap(({ topic, partitionCount }): TopicPartitions[] => {
      const read = partitions.filter((partition) => partition < partitionCount);
      return read.length === 0 ? [] : [{ topic, partitions: read.sort((a, b) => a - b) }];
    }),
  );
}

/** Sorts topics and partitions and removes duplicates. */
function mergeTopics(read: readonly TopicPartitions[]): readonly TopicPartitions[] {
  const found = new Map<string, Set<number>>();
  for (const { topic, partitions } of read) {
    const sofar = found.get(topic) ?? new Set();
    for (const partition of partitions) sofar.add(partition);
    found.set(topic, sofar);
  }
  return [...found]
    .sort(([a], [b]) => byCodeUnits(a, b))
    .map(([topic, partitions]) => ({
      topic,
      partitions: [...partitions].sort((a, b) => a - b),
    }));
}
