/** The known differences between Headgate and Apache Kafka 4.4.0, and how a test treats each. */

import type { ClientView } from './client-view.ts';
import { type Fields, type Step, TASK_LISTS } from './history.ts';

/** A field that differs between Kafka's response (`expected`) and Headgate's (`got`). */
export type Difference = {
  readonly path: string;
  readonly expected: unknown;
  readonly got: unknown;
};

/** A step with the responses of both servers. */
export type Exchange = {
  readonly step: Step;
  readonly kafka: unknown;
  readonly headgate: unknown;
  /** The clients' view before the step. */
  readonly before: ClientView;
};

type Reason = {
  readonly name: string;
  /** What Kafka does, and what Headgate does instead. */
  readonly reason: string;
};

/** An accepted difference between the responses. */
export type Explanation = Reason & {
  /** The servers' states diverge after this difference, so the history ends. */
  readonly ends?: true;
  accountsFor(difference: Difference, exchange: Exchange): boolean;
};

/** A Kafka response after which the servers can no longer be compared. */
export type StopCondition = Reason & {
  /** Skips the comparison of the current step too. */
  readonly skipsComparison?: true;
  ends(exchange: Exchange): boolean;
};

/** The result of comparing one step. */
export type Verdict = {
  /** The explanation name for each accepted difference, then that of any stop condition. */
  readonly notes: readonly string[];
  /** Differences without an explanation. They fail the test. */
  readonly unexplained: readonly Difference[];
  readonly isOver: boolean;
};

const UNKNOWN_SERVER_ERROR = -1;
const INVALID_REQUEST = 42;
const FENCED_INSTANCE_ID = 82;
const UNRELEASED_INSTANCE_ID = 111;
const STREAMS_INVALID_TOPOLOGY = 130;
const SHUTDOWN_APPLICATION = 4;

/** Inconsistent topology variants, which Kafka does not validate up front. */
const INCONSISTENT_TOPOLOGIES = new Set<unknown>(['twice', 'negative', 'outside']);

/** Any difference that is not listed here fails the test. */
export const EXPLANATIONS: readonly Explanation[] = [
  {
    name: 'stale described topology',
    reason:
      'Kafka describes resolved partition counts and deduplicated names only after a later write ' +
      'to the shard. Headgate describes the counts immediately and the names as they were sent',
    accountsFor: ({ path, expected, got }, { step }) =>
      step.do === 'describe' &&
      (INTERNAL_COUNT.test(path) || (NAME_LIST.test(path) && sameNames(expected, got))),
  },
  {
    name: 'described revocation',
    reason:
      'Kafka describes a task that is being revoked on no member. Headgate describes it on the ' +
      'member that has yet to confirm the revocation, as Kafka 4.4.1 does',
    accountsFor: ({ path, expected, got }, { step, kafka }) =>
      step.do === 'describe' && isAssignmentBehind(kafka, path) && includesTasks(got, expected),
  },
  {
    name: 'inconsistent topology',
    reason:
      'For a duplicate id, negative epoch or out-of-range index, Kafka returns UNKNOWN_SERVER_ERROR ' +
      'or an unrelated error. Headgate returns STREAMS_INVALID_TOPOLOGY. Neither changes state',
    accountsFor: ({ path }, { step, kafka, headgate }) =>
      sendsTopology(step, INCONSISTENT_TOPOLOGIES) &&
      errorOf(kafka) !== 0 &&
      errorOf(headgate) === STREAMS_INVALID_TOPOLOGY &&
      (path === 'errorCode' || path === 'errorMessage'),
  },
  {
    name: 'removed task',
    reason:
      'After a topic is recreated with fewer partitions, Kafka keeps rejecting a member that ' +
      'reports a removed task. Headgate accepts the heartbeat and sends the remaining tasks',
    ends: true,
    accountsFor: (_, { step, kafka, headgate, before }) =>
      before.hasShrunk &&
      (step.do === 'settle'
        ? membersOf(kafka).some((member) => errorOf(member) === INVALID_REQUEST)
        : errorOf(kafka) === INVALID_REQUEST &&
          errorOf(headgate) === 0 &&
          (step.do === 'ack' || TASK_LISTS.every((list) => list in sentIn(step)))),
  },
  {
    name: 'endpoint epoch of the join that creates a group',
    reason:
      'If the group id already has offsets, Kafka returns an incremented endpoint epoch and then ' +
      'discards it. Headgate returns 0, as it does without offsets',
    ends: true,
    accountsFor: ({ path, got }, { step, before }) =>
      step.do === 'join' &&
      !before.hasGroup &&
      path === 'endpointInformationEpoch' &&
      got === undefined,
  },
];

/** Cases in which Kafka corrupts its in-memory state, so its later behaviour is undefined. */
export const STOP_CONDITIONS: readonly StopCondition[] = [
  {
    name: 'internal error in Kafka',
    reason:
      'If Kafka cannot build the endpoint map, it returns UNKNOWN_SERVER_ERROR and leaves the ' +
      'endpoint epoch, offsets and shutdown flag partly updated. Headgate responds normally',
    skipsComparison: true,
    ends: ({ step, kafka }) =>
      hasInternalError(step, kafka) && !sendsTopology(step, INCONSISTENT_TOPOLOGIES),
  },
  {
    name: 'instance id conflict',
    reason:
      'Kafka drops the owner of the instance id from the intermediate assignment before rejecting ' +
      'the other member, causing a revocation or epoch bump. In Headgate a rejection changes nothing',
    ends: ({ step, kafka, before }) =>
      isHeartbeat(step) &&
      step.do !== 'leave' &&
      (errorOf(kafka) === FENCED_INSTANCE_ID ||
        (errorOf(kafka) === UNRELEASED_INSTANCE_ID && !isOwnInstance(step, before))),
  },
  {
    name: 'instance id conflict in a settle step',
    reason: 'An instance id conflict affects the tasks reported in the same settle step',
    skipsComparison: true,
    ends: ({ step, kafka }) =>
      step.do === 'settle' &&
      membersOf(kafka).some((member) => errorOf(member) === FENCED_INSTANCE_ID),
  },
  {
    name: 'join without the earlier rack',
    reason:
      'Kafka keeps the rack of a member that joins again without one. Headgate clears it and ' +
      'bumps the group epoch, as Kafka 4.4.1 does',
    skipsComparison: true,
    ends: ({ step, kafka, before }) => errorOf(kafka) === 0 && before.mayClearRack(step),
  },
  {
    name: 'shutdown and the only static member',
    reason:
      'Kafka clears the shutdown request when the only member rejoins after a temporary leave. ' +
      'Headgate keeps it until the group is empty',
    ends: ({ step, kafka, before }) =>
      step.do === 'join' &&
      statusesOf(kafka).includes(SHUTDOWN_APPLICATION) &&
      before.members.some(({ hasTemporarilyLeft }) => hasTemporarilyLeft) &&
      before.groupSize === 1,
  },
];

/** Cases that are never generated, because Kafka's response depends on stale state or ordering. */
export const EXCLUDED_CASES: readonly Reason[] = [
  {
    name: 'existing member replaces a static member',
    reason:
      'The member takes over the tasks of the static member, but for one response Kafka treats ' +
      'its previous tasks as held by another member',
  },
  {
    name: 'leave and rejoin within one assignment epoch',
    reason:
      'While the assignment interval delays the next target, Kafka returns the old tasks from its ' +
      'cached intermediate assignment. Headgate assigns none until the next target',
  },
  {
    name: 'offsets or shutdown in the join that creates a group',
    reason: 'Kafka discards both after responding. Headgate keeps them',
  },
  {
    name: 'repartition topic with two writers, repartition cycle, or shared changelog',
    reason: 'In Kafka the partition count depends on subtopology order. Headgate uses the maximum',
  },
];

/**
 * Sorts the differences in one step into explained and unexplained. A Headgate heartbeat that
 * returns UNKNOWN_SERVER_ERROR always fails, whatever Kafka returned.
 *
 * @param compare Computes the differences. It is called only if the responses are comparable.
 */
export function classifyExchange(
  exchange: Exchange,
  compare: () => readonly Difference[],
): Verdict {
  const { step, headgate } = exchange;
  if (hasInternalError(step, headgate)) {
    const fault = {
      path: 'errorCode',
      expected: 'anything but UNKNOWN_SERVER_ERROR',
      got: headgate,
    };
    return { notes: [], unexplained: [fault], isOver: true };
  }
  const failure = STOP_CONDITIONS.find(
    ({ skipsComparison, ends }) => skipsComparison === true && ends(exchange),
  );
  if (failure !== undefined) return { notes: [failure.name], unexplained: [], isOver: true };
  const differences = compare();
  const explanations = differences.map((difference) =>
    EXPLANATIONS.find((explanation) => explanation.accountsFor(difference, exchange)),
  );
  const needed = explanations.filter((explanation) => explanation !== undefined);
  const stop = STOP_CONDITIONS.find(({ ends }) => ends(exchange));
  return {
    notes: [...needed, ...(stop === undefined ? [] : [stop])].map(({ name }) => name),
    unexplained: differences.filter((_, index) => explanations[index] === undefined),
    isOver: stop !== undefined || needed.some(({ ends }) => ends === true),
  };
}

/** Whether a heartbeat, including one in a `settle` step, returned UNKNOWN_SERVER_ERROR. */
function hasInternalError(step: Step, response: unknown): boolean {
  const responses =
    step.do === 'settle' ? membersOf(response) : isHeartbeat(step) ? [response] : [];
  return responses.some((result) => errorOf(result) === UNKNOWN_SERVER_ERROR);
}

function errorOf(response: unknown): unknown {
  return fieldsOf(response)['errorCode'] ?? 0;
}

/** Returns each member's result from a `settle` step. */
function membersOf(response: unknown): readonly unknown[] {
  return Object.values(fieldsOf(fieldsOf(response)['members']));
}

function statusesOf(response: unknown): readonly unknown[] {
  const statuses = (fieldsOf(response)['status'] ?? []) as readonly Fields[];
  return statuses.map(({ statusCode }) => statusCode);
}

function fieldsOf(value: unknown): Fields {
  return (value ?? {}) as Fields;
}

function sentIn({ send }: Step): Fields {
  return fieldsOf(send);
}

/** Whether a heartbeat carries one of these topologies. */
function sendsTopology(step: Step, topologies: ReadonlySet<unknown>): boolean {
  return isHeartbeat(step) && topologies.has(sentIn(step)['topology']);
}

/** Whether a current member is rejoining with its own member id and instance id. */
function isOwnInstance(step: Step, before: ClientView): boolean {
  const { memberId, instanceId } = sentIn(step);
  const usesOwnIds = memberId === undefined && instanceId === undefined;
  return usesOwnIds && before.joined.some((member) => member.alias === step.as);
}

function isHeartbeat({ do: kind }: Step): boolean {
  return kind === 'join' || kind === 'beat' || kind === 'ack' || kind === 'leave';
}

const INTERNAL_COUNT = /\.(stateChangelogTopics|repartitionSourceTopics)\[\d+\]\.partitions$/;
const NAME_LIST = /\.(sourceTopics|repartitionSinkTopics)$/;

function sameNames(some: unknown, others: unknown): boolean {
  if (!Array.isArray(some) || !Array.isArray(others)) return false;
  const [left, right] = [new Set(some), new Set(others)];
  return left.size === right.size && [...left].every((name) => right.has(name));
}

/** Whether the path leads into the assignment of a described member that has not reached the target's epoch. */
function isAssignmentBehind(response: unknown, path: string): boolean {
  const [, groupPath, index] = /^(.*)members\[(\d+)\]\.assignment\./.exec(path) ?? [];
  if (groupPath === undefined) return false;
  const keys = groupPath.match(/\w+/g) ?? [];
  const group = keys.reduce((value, key) => fieldsOf(value[key]), fieldsOf(response));
  const member = fieldsOf(fieldsOf(group['members'])[String(index)]);
  return Number(member['memberEpoch']) < Number(group['assignmentEpoch']);
}

/** Compares two lists of partitions, or two objects that have such lists by subtopology. */
function includesTasks(all: unknown, some: unknown): boolean {
  if (Array.isArray(some)) return Array.isArray(all) && some.every((each) => all.includes(each));
  if (typeof all !== 'object') return false;
  return Object.entries(fieldsOf(some)).every(([id, list]) =>
    includesTasks(fieldsOf(all)[id], list),
  );
}
