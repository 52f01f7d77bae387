import { explainTasks } from '../explain/explain-tasks.ts';
import { keepApplicationDefaults } from '../heartbeat/application-defaults.ts';
import { validateHeartbeat } from '../heartbeat/validate.ts';
import { rejectIfFrozen, sendMigrationEvent } from '../membership/migration-phase.ts';
import { NO_APPLICATION_DEFAULTS } from '../model/application-defaults.ts';
import type { ClassicAssignment, ClassicTask } from '../model/classic-metadata.ts';
import { newGroup, newMember, newTransientState } from '../model/empty.ts';
import { ApiError, invariant } from '../model/errors.ts';
import type { GroupEntry } from '../model/group.ts';
import { validateGroupCount, validateMemberSize } from '../model/group-limits.ts';
import { byCodeUnits, JOIN_EPOCH } from '../model/ids.ts';
import { policyAllows } from '../model/migration.ts';
import {
  formatTasks,
  hasTask,
  selectTasks,
  subtractTasks,
  taskKey,
  toTaskList,
  unionTasks,
  withEpoch,
} from '../model/task-list.ts';
import { NO_HELD_TASKS, NO_TASKS, type TaskList, type TasksByRole } from '../model/tasks.ts';
import type { Topology } from '../model/topology.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { assignmentConfigs } from '../state/group-epoch.ts';
import { writeGroupMetadata } from '../state/group-metadata.ts';
import { metadataOf, updateMetadata } from '../state/member-fields.ts';
import { awaitPatterns, refreshPatterns } from '../topology/patterns.ts';
import { effectiveTopology } from '../topology/resolve-topology.ts';
import { adoptTopology, refreshTopology, validatedEpoch } from '../topology/topology-refresh.ts';
import type { ImportedMember, TakeoverRequest } from './commands.ts';
import {
  classicMemberOf,
  clientOf,
  findTopologyMismatch,
  heartbeatOfJoin,
  SAME_TOPOLOGY_REMEDY,
  tasksReading,
} from './subscription.ts';

/**
 * Imports a classic group as a frozen, stable streams group. The members keep their ids and tasks,
 * and their generation becomes every epoch, so that their offset commits remain valid. The records
 * overwrite those of an empty streams group with the same id.
 *
 * @throws ApiError with a message that says what blocks the takeover.
 */
export function decideTakeover(
  entry: GroupEntry | undefined,
  request: TakeoverRequest,
  context: DecisionContext,
): GroupDecision<undefined> {
  const { groupId, generationId, join, members } = request;
  validateRequest(entry, request, context);
  const transient = newTransientState(context.freshIncarnation);
  const builder = DecisionBuilder.forNewGroup(entry, newGroup(groupId), transient, context);
  const { migrationPolicy } = context.behaviour;
  const isStarted = sendMigrationEvent(
    builder,
    { type: 'TAKE_OVER', isAllowed: policyAllows(migrationPolicy, 'upgrade') },
    {
      from: 'Upstream',
      reason: `${join.memberId} is joining the classic group of generation ${generationId} with the streams protocol`,
    },
  );
  if (!isStarted) throw blocked(`group.streams.migration.policy is ${migrationPolicy}`);
  importGroup(builder, request);
  for (const member of members.toSorted((a, b) => byCodeUnits(a.memberId, b.memberId))) {
    importMember(builder, member);
  }
  keepStandbys(builder);
  builder.validateGrowth('newcomer');
  // A joining member has endpoint epoch 0, and is sent the endpoints only if the group's differs.
  if (builder.group.endpointCount > 0) builder.updateTransient({ endpointEpoch: 1 });
  const { holders } = builder.group;
  if (holders.standby.size > 0 && builder.context.settings.numStandbyReplicas === 0) {
    builder.explain(
      'The standby tasks will be removed, because streams.num.standby.replicas is 0 for this group',
    );
  }
  return builder.build({ kind: 'response', value: undefined });
}

function validateRequest(
  entry: GroupEntry | undefined,
  { join, members, generationId }: TakeoverRequest,
  context: DecisionContext,
): void {
  invariant(join.memberEpoch === JOIN_EPOCH, 'only a join can start a takeover');
  validateHeartbeat(join, context.behaviour);
  if (entry === undefined) validateGroupCount(context.limits);
  if (entry?.group !== undefined) {
    if (entry.group.members.size > 0) throw blocked('a streams group with its id has members');
    rejectIfFrozen(entry.group);
  }
  if (generationId < 1) throw blocked('it has not completed a rebalance');
  const { maxGroupSize } = context.coordinator;
  if (members.length >= maxGroupSize) {
    throw blocked(
      `it would have ${members.length + 1} members, but the limit is ${maxGroupSize}. Raise group.streams.max.size.`,
    );
  }
}

function importGroup(
  builder: DecisionBuilder,
  { groupId, generationId, join }: TakeoverRequest,
): void {
  // The group has no topology yet, so this call either throws or lets the import proceed.
  awaitPatterns(builder, join);
  adoptTopology(builder, join, true);
  refreshPatterns(builder, join);
  const { metadataHash } = refreshTopology(builder, true);
  const {
    transient: { configured },
    context,
  } = builder;
  // A topology that is not ready has no tasks, so the running members would lose theirs.
  if (configured?.problem !== undefined) {
    const otherwise =
      configured.problem.status === 'INCORRECTLY_PARTITIONED_TOPICS'
        ? ' If they already do, correct the partition counts or keep the classic protocol.'
        : '';
    throw blocked(
      `the topology of member "${join.memberId}" is not ready (${configured.problem.detail}). ${SAME_TOPOLOGY_REMEDY}${otherwise}`,
    );
  }
  writeGroupMetadata(builder, {
    groupEpoch: generationId,
    metadataHash,
    validatedTopologyEpoch: validatedEpoch(configured),
    lastAssignmentConfigs: assignmentConfigs(context.settings, context.behaviour),
  });
  builder.write({
    type: 'targetMetadata',
    groupId,
    value: { assignmentEpoch: generationId, assignmentTimestampMs: 0 },
  });
}

/**
 * Infers the application's number of standbys, which classic members do not send. The classic protocol
 * assigns a warm-up as one more standby, so only the lowest number of any stateful task is reliable.
 */
function keepStandbys(builder: DecisionBuilder): void {
  const { group, transient } = builder;
  let lowest: number | undefined;
  for (const { subtopologyId, taskCount, stateful } of transient.configured?.subtopologies ?? []) {
    if (!stateful) continue;
    for (let partition = 0; partition < taskCount; partition++) {
      const count = group.holders.standby.get(taskKey(subtopologyId, partition))?.size ?? 0;
      lowest = Math.min(lowest ?? count, count);
    }
  }
  if (lowest === undefined || lowest === 0) return;
  const defaults = { ...NO_APPLICATION_DEFAULTS, numStandbyReplicas: lowest };
  keepApplicationDefaults(
    builder,
    defaults,
    'Each stateful task of the classic group has standbys',
  );
  const { settings, behaviour } = builder.context;
  writeGroupMetadata(builder, { lastAssignmentConfigs: assignmentConfigs(settings, behaviour) });
}

function importMember(builder: DecisionBuilder, imported: ImportedMember): void {
  const { groupId, groupEpoch, validatedTopologyEpoch } = builder.group;
  const { memberId, assignment } = imported;
  const tasks = {
    active: listTasks(assignment.activeTasks),
    standby: listTasks(assignment.standbyTasks),
    warmup: NO_TASKS,
  };
  const conflict = findConflict(builder, imported, tasks);
  if (conflict !== undefined) throw blocked(`member "${memberId}" ${conflict}`);
  const member = updateMetadata(
    { ...newMember(memberId), topologyEpoch: validatedTopologyEpoch },
    heartbeatOfJoin(groupId, imported, JOIN_EPOCH),
    clientOf(imported),
  );
  validateMemberSize(undefined, member, builder.context.limits);
  builder.write({ type: 'memberMetadata', groupId, memberId, value: metadataOf(member) });
  builder.write({ type: 'classicMember', groupId, memberId, value: classicMemberOf(imported) });
  builder.write({ type: 'targetMember', groupId, memberId, value: tasks });
  builder.write({
    type: 'currentAssignment',
    groupId,
    memberId,
    value: {
      memberEpoch: groupEpoch,
      previousMemberEpoch: groupEpoch,
      state: 'stable',
      assigned: { ...tasks, active: withEpoch(tasks.active, groupEpoch) },
      pendingRevocation: NO_HELD_TASKS,
    },
  });
  explainTasks(builder, 'note', tasks.active, (list) => {
    const kept = list === '' ? 'has no active tasks' : `keeps ${list}`;
    return `${memberId} was imported as a classic member and ${kept}`;
  });
}

/** Says why a member does not fit the topology or the members imported before it, with a remedy. */
function findConflict(
  { group, transient }: DecisionBuilder,
  { subscription, assignment }: ImportedMember,
  { active, standby }: TasksByRole,
): string | undefined {
  const resolved = effectiveTopology(group, transient);
  invariant(group.topology !== undefined && resolved !== undefined, 'a join must have a topology');
  const mismatch = findTopologyMismatch(subscription, group.topology);
  if (mismatch !== undefined) return `${mismatch}. ${SAME_TOPOLOGY_REMEDY}`;
  const taskCounts = new Map(
    transient.configured?.subtopologies.map(({ subtopologyId, taskCount }) => [
      subtopologyId,
      taskCount,
    ]),
  );
  const unknown = selectTasks(
    unionTasks(active, standby),
    (id, partition) => partition < 0 || partition >= (taskCounts.get(id) ?? 0),
  );
  if (unknown.length > 0)
    return `has ${formatTasks(unknown)}, which the topology does not have. ${SAME_TOPOLOGY_REMEDY}`;
  if (!pairsMatch(assignment, resolved)) {
    return `reads its topics in other subtopologies than the topology does. ${SAME_TOPOLOGY_REMEDY}`;
  }
  const contested = unionTasks(
    subtractTasks(tasksReading(subscription.ownedPartitions, resolved), active),
    selectTasks(active, (id, partition) => group.holders.active.has(taskKey(id, partition))),
  );
  if (contested.length === 0) return undefined;
  return `is still handing over ${formatTasks(contested)}. Wait for the rebalance to finish.`;
}

/** Whether the topology gives each assigned partition to the task that the classic leader chose. */
function pairsMatch(
  { assignedPartitions, activeTasks }: ClassicAssignment,
  topology: Topology,
): boolean {
  const readersOfPartitions = assignedPartitions
    .toSorted((a, b) => byCodeUnits(a.topic, b.topic))
    .flatMap((entry) =>
      Array<TaskList>(entry.partitions.length).fill(tasksReading([entry], topology)),
    );
  return (
    readersOfPartitions.length === activeTasks.length &&
    activeTasks.every(({ subtopologyId, partition }, index) =>
      hasTask(readersOfPartitions[index] ?? NO_TASKS, subtopologyId, partition),
    )
  );
}

function listTasks(tasks: readonly ClassicTask[]): TaskList {
  return toTaskList(
    tasks.map(({ subtopologyId, partition }) => ({ subtopologyId, partitions: [partition] })),
  );
}

function blocked(reason: string): ApiError {
  return new ApiError('INVALID_REQUEST', `Cannot take over the classic group: ${reason}`);
}
