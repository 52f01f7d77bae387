import type { Group } from '../../machines/model/group.ts';
import type { Member, MemberState } from '../../machines/model/member.ts';
import {
  NO_TASKS_BY_ROLE,
  type TaskList,
  type TaskOffset,
  type TasksByRole,
} from '../../machines/model/tasks.ts';
import type { GroupTransientState } from '../../machines/model/transient-state.ts';
import { hasPart } from '../../machines/model/transient-state.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import { lastReadyTopology } from '../../machines/topology/known-topics.ts';
import { GROUP_SETTINGS } from '../support/machines/in-memory-coordinator.ts';
import { INTERVAL_MS } from './coordinator.ts';
import type { MoveKind } from './moves.ts';
import { hasJavaClients, MEMBERS, type Setup, versionOf } from './setup.ts';
import { type Coordinator, type ModelState, OFFLINE, type PendingRun } from './state.ts';

/**
 * Encodes a state as a short string that is equal for states with the same future behaviour.
 *
 * Epochs, run numbers and the clock grow without bound, so the fingerprint keeps only the
 * comparisons that decisions make on them:
 *
 * - The group epoch either equals the assignment epoch or exceeds it.
 * - A member epoch is unset, below the assignment epoch or equal to it. A member with pending
 *   revocations may advance by one, but stays below the assignment epoch.
 * - The epoch that a client sends (its claim) is compared with the member's current and previous
 *   epochs, which only increase. All claims below both are equivalent, and so are all previous
 *   epochs that no client claims.
 * - A rebalance timer matters only while it was armed for the member's current epoch.
 * - Only the current assignor run matters. Its result is included, but its number is not.
 * - Per-task assignment epochs affect only offset commits, which are not modelled.
 * - Clients report in every heartbeat, so the state that only sets their task offset interval is
 *   left out. The clock stands still during warm-ups, so no wait expires. `placement/` models both.
 * - The topics of a refused topology affect only `accept-loss`, which is not modelled.
 * - A connection id is the client's current one, that of its late request, or another.
 * - Absolute epochs are included if the group can be deleted, because its epochs then restart while
 *   clients remember the old ones.
 *
 * The explorer uses fingerprints only to deduplicate real states, so one that is too coarse could
 * hide states but never cause a false violation. The random walks check that states with equal
 * fingerprints have equivalent successors.
 */
export function fingerprint(setup: Setup, state: ModelState): string {
  const out: number[] = [];
  const { coordinator, clients, late } = state;
  const { group } = coordinator.entry;
  putGroup(out, setup, coordinator);
  clients.forEach((client, index) => {
    const memberId = MEMBERS[index] ?? '';
    const member = group?.members.get(memberId);
    if (group === undefined || member === undefined) out.push(0);
    else {
      const lateClaim = late?.memberIndex === index ? late.request.memberEpoch : OFFLINE;
      putMember(out, coordinator, group, member, [client.epoch, lateClaim]);
      if (setup.warmups > 0) putWarmups(out, coordinator.entry.transient, group, memberId);
      putLiveness(out, setup, coordinator, memberId);
      if (hasJavaClients(setup)) putConnections(out, state, index);
      if (setup.budget !== undefined) putBudgetedMember(out, coordinator, memberId);
      if (setup.faults.deletion) out.push(Math.max(0, member.memberEpoch));
    }
    putClaim(out, setup, group, member, client.epoch);
    out.push(
      flags(
        client.sendsTasks,
        client.isWaiting,
        client.isRemoved,
        client.isCaughtUp,
        client.applying === undefined,
        client.sendsOffsets && !client.sendsTasks,
      ),
    );
    out.push(client.version, taskBits(client.disk), client.end?.charCodeAt(0) ?? 0);
    if (client.applying !== undefined) putTasks(out, client.applying);
    putTasks(out, client.assigned);
    putTasks(out, client.running);
    putTasks(out, state.granted[index] ?? NO_TASKS_BY_ROLE);
  });
  if (late === undefined) out.push(0);
  else {
    const member = group?.members.get(late.request.memberId);
    out.push(1 + late.memberIndex);
    putClaim(out, setup, group, member, late.request.memberEpoch);
    putOwned(out, late.request);
    out.push(progressBits(late.request.taskOffsets ?? []));
  }
  for (const kind of Object.keys(setup.budget?.moves ?? {}) as MoveKind[])
    out.push(state.used[kind] ?? 0);
  return String.fromCharCode(...out);
}

/** Encodes whether the member counts as a live receiver. */
function putLiveness(
  out: number[],
  setup: Setup,
  { entry, nowMs }: Coordinator,
  memberId: string,
): void {
  const { heard } = entry.transient.members.get(memberId) ?? {};
  const { assignmentEpoch, firstEpoch } = entry.transient.intermediate ?? {};
  const currentEpoch = entry.group?.assignmentEpoch ?? 0;
  const planEpoch = (assignmentEpoch === currentEpoch ? firstEpoch : undefined) ?? currentEpoch;
  // Without a budget, the few steps of the clock are too short to make a heartbeat overdue.
  const { heartbeatIntervalMs } = GROUP_SETTINGS;
  const isWithin = (intervalMs: number): boolean =>
    heard !== undefined &&
    (setup.budget === undefined || nowMs <= heard.atMs + intervalMs + heartbeatIntervalMs / 2);
  const [isPunctual, isRecent] = [isWithin(heard?.intervalMs ?? 0), isWithin(heartbeatIntervalMs)];
  const isCurrent = (heard?.epoch ?? -1) >= planEpoch;
  const { memberEpoch = 0 } = entry.group?.members.get(memberId) ?? {};
  const hasBudget = setup.budget !== undefined;
  out.push(
    flags(
      isPunctual && isCurrent,
      isPunctual && hasBudget,
      isRecent && isCurrent,
      isRecent && heard?.isNewcomer === true && memberEpoch >= 0 && memberEpoch <= heard.epoch,
    ),
  );
}

function putConnections(
  out: number[],
  { coordinator, connections, late }: ModelState,
  index: number,
): void {
  const { connection, unconfirmedConnectionId, successorConnectionIds, hasRejoined } =
    coordinator.entry.transient.members.get(MEMBERS[index] ?? '') ?? {};
  const code = (id: number | undefined) =>
    id === undefined ? 0 : id === connections[index] ? 1 : id === late?.connectionId ? 2 : 3;
  out.push(
    code(connection?.id),
    code(unconfirmedConnectionId),
    successorConnectionIds?.length ?? 0,
    ...(successorConnectionIds ?? []).flatMap((id) => [connections.indexOf(id) + 1, code(id)]),
    flags(connection?.state === 'open', connection?.state === 'lost', hasRejoined === true),
  );
}

function putBudgetedMember(out: number[], coordinator: Coordinator, memberId: string): void {
  const { entry, predecessors, nowMs } = coordinator;
  const { members, connectionLoss } = entry.transient;
  const { taskEndOffsets = [], reportedAtMs } = members.get(memberId) ?? {};
  out.push(
    offsetBits(taskEndOffsets),
    flags(
      entry.group?.drainMarks.has(memberId) === true,
      predecessors.includes(memberId),
      reportedAtMs === nowMs,
      connectionLoss?.suspect?.memberIds.includes(memberId) === true,
      connectionLoss?.atMs === nowMs,
    ),
  );
}

/** From this count on, a task is no longer taken from a member that is restoring it. */
const INTERRUPTIONS_MAX = 3;

function putGroup(out: number[], setup: Setup, coordinator: Coordinator): void {
  const { entry, deferred, runs, nowMs } = coordinator;
  const { group, transient } = entry;
  const isWithinInterval = (sinceMs: number | undefined) =>
    sinceMs !== undefined && setup.assignmentInterval && nowMs - sinceMs < INTERVAL_MS;
  out.push(flags(coordinator.sourceExists, coordinator.initialDelayArmed, group === undefined));
  const { intermediate } = transient;
  const haveSizesArrived =
    intermediate !== undefined &&
    intermediate.assignmentEpoch === group?.assignmentEpoch &&
    intermediate.partCounts.awaitingSizes !== undefined &&
    intermediate.changelogSizes !== coordinator.changelogSizes;
  out.push(
    flags(
      coordinator.isMeasuring,
      coordinator.changelogSizes?.byTopic.size === 0,
      haveSizesArrived,
    ),
  );
  if (group !== undefined) {
    const { groupEpoch, assignmentEpoch } = group;
    if (setup.faults.deletion) out.push(groupEpoch, assignmentEpoch);
    putTopologies(out, setup, group, coordinator);
    out.push(
      groupEpoch > assignmentEpoch ? 1 : 0,
      hashCode(group.metadataHash),
      1 + group.validatedTopologyEpoch,
      flags(
        transient.configured === undefined,
        transient.configured?.problem === undefined,
        transient.refreshDue,
        transient.inInitialDelay,
        isWithinInterval(group.assignmentTimestampMs),
        isWithinInterval(transient.runFailedAtMs),
        transient.run === undefined,
      ),
      memberCode(transient.run?.waitingMemberId),
    );
  }
  const interruptions = [...(transient.intermediate?.interruptions ?? [])].sort();
  out.push(interruptions.length);
  for (const [task, { count }] of interruptions)
    out.push(...task.split('_').map(Number), Math.min(count, INTERRUPTIONS_MAX));
  out.push(runs.length);
  for (const run of runs) putRun(out, coordinator, run);
  if (deferred === undefined) out.push(0);
  else {
    const { request, joined, created, run } = deferred;
    out.push(
      memberCode(request.memberId),
      flags(
        joined,
        created,
        run === transient.run?.run,
        request.memberEpoch === 0,
        request.memberEpoch === group?.members.get(request.memberId)?.memberEpoch,
      ),
    );
    putOwned(out, request);
  }
}

/** Encodes the stored topologies, and the searches for their patterns. */
function putTopologies(out: number[], setup: Setup, group: Group, coordinator: Coordinator): void {
  const { topology, otherTopologies = [] } = group;
  const { patterns, updates, incarnation } = coordinator.entry.transient;
  const stored = topology === undefined ? [] : [topology, ...otherTopologies];
  out.push(stored.length, ...stored.map((one) => versionOf(setup, one)));
  if (setup.rollout === undefined) return;
  out.push(
    ...[group.previousTopology, lastReadyTopology(group)].map((one) =>
      one === undefined ? 0 : 1 + versionOf(setup, one),
    ),
    1 + (patterns.resolved?.topologyEpoch ?? -1),
    1 + (updates.search?.topologyEpoch ?? -1),
    flags(
      patterns.due,
      patterns.searching,
      patterns.searchedAtMs === undefined,
      updates.search?.result === undefined,
    ),
    coordinator.searches.length,
    ...coordinator.searches.map((query) =>
      query.incarnation === incarnation ? 1 + query.topologyEpoch : 0,
    ),
  );
}

const STATE_CODES: Readonly<Record<MemberState, number>> = {
  stable: 1,
  unrevokedTasks: 2,
  unreleasedTasks: 3,
  unknown: 4,
};

function putMember(
  out: number[],
  { entry, sessions, rebalances }: Coordinator,
  group: Group,
  member: Member,
  claims: readonly number[],
): void {
  const { memberId, memberEpoch, previousMemberEpoch } = member;
  const memberTransient = entry.transient.members.get(memberId);
  const target = group.targets.get(memberId);
  const armedEpoch = rebalances.get(memberId);
  out.push(
    STATE_CODES[member.state],
    memberEpoch <= 0 ? 10 - memberEpoch : memberEpoch === group.assignmentEpoch ? 1 : 2,
    previousMemberEpoch === memberEpoch
      ? 0
      : previousMemberEpoch > 0 && claims.includes(previousMemberEpoch)
        ? 1
        : 2,
    1 + member.topologyEpoch,
    flags(
      sessions.includes(memberId),
      memberTransient?.acknowledged ?? true,
      memberTransient?.onShortInterval ?? false,
      target === undefined,
      armedEpoch !== undefined,
      armedEpoch === memberEpoch,
      memberTransient?.connection !== undefined && memberTransient.roleChange === 'sent',
      memberTransient?.connection !== undefined && memberTransient.tasksChangedAtMs === undefined,
    ),
  );
  putTasks(out, member.assigned);
  putTasks(out, member.pendingRevocation);
  if (target !== undefined) putTasks(out, target);
}

/** Encodes the member's warm-up progress and its slice of the intermediate assignment. */
function putWarmups(
  out: number[],
  transient: GroupTransientState,
  group: Group,
  memberId: string,
): void {
  const { intermediate } = transient;
  const memberTransient = transient.members.get(memberId);
  const reported = memberTransient?.taskOffsets ?? [];
  out.push(memberTransient?.heartbeatVersion === undefined ? 0 : 1, offsetBits(reported));
  out.push(progressBits(reported));
  const isCurrent = intermediate?.assignmentEpoch === group.assignmentEpoch;
  const slice = isCurrent ? intermediate.refinement.slices.get(memberId) : undefined;
  const isNextInLine = isCurrent && intermediate.refinement.nextInLine.has(memberId);
  const awaitsSizes = isCurrent && hasPart(intermediate, memberId, 'awaitingSizes');
  out.push(
    flags(
      isCurrent,
      slice !== undefined,
      isNextInLine,
      awaitsSizes,
      isCurrent && hasPart(intermediate, memberId, 'catchingUp'),
      isCurrent && hasPart(intermediate, memberId, 'takingOver'),
      isCurrent && hasPart(intermediate, memberId, 'restoringHolder'),
      isCurrent && intermediate.needsNewTarget,
      transient.restoringMembers.has(memberId),
      memberTransient?.tasksChangedAtMs === undefined,
    ),
  );
  if (slice !== undefined) putTasks(out, slice);
}

function progressBits(offsets: readonly TaskOffset[]): number {
  return offsetBits(offsets.filter(({ offset }) => offset > 0n));
}

export function offsetBits(offsets: readonly TaskOffset[]): number {
  return offsets.reduce(
    (bits, { subtopologyId, partition }) =>
      bits | taskBits([{ subtopologyId, partitions: [partition] }]),
    0,
  );
}

const UNRELATED = 14;
const ABOVE = 100;

/** Encodes how a client's epoch compares with the coordinator's epochs. */
function putClaim(
  out: number[],
  setup: Setup,
  group: Group | undefined,
  member: Member | undefined,
  claim: number,
): void {
  out.push(claimCode(group, member, claim));
  // A recreated group restarts its epochs, so the absolute value matters.
  if (setup.faults.deletion) out.push(Math.max(0, claim));
}

function claimCode(group: Group | undefined, member: Member | undefined, claim: number): number {
  if (claim <= 0) return -claim;
  if (group === undefined) return UNRELATED;
  const { assignmentEpoch } = group;
  if (claim === member?.memberEpoch) return 10;
  if (claim === member?.previousMemberEpoch) return 11;
  const next =
    member !== undefined && member.memberEpoch > 0 ? member.memberEpoch : assignmentEpoch;
  if (claim < next) return 12;
  return claim === next ? 13 : ABOVE + claim - assignmentEpoch;
}

function putRun(out: number[], { entry }: Coordinator, { run, result }: PendingRun): void {
  const { group, transient } = entry;
  const isCurrent = run.incarnation === transient.incarnation && run.run === transient.run?.run;
  if (!isCurrent || group === undefined) {
    out.push(0);
    return;
  }
  const { groupEpoch } = run;
  out.push(groupEpoch === group.groupEpoch ? 1 : groupEpoch > group.assignmentEpoch ? 2 : 3);
  out.push(1 + run.problem.topologyEpoch, result.targets.length);
  [...result.targets].forEach(({ active, standby }, index) => {
    out.push(memberCode(result.memberIds[index]), taskBits(active), taskBits(standby));
  });
}

function putOwned(out: number[], request: HeartbeatRequest): void {
  const { activeTasks, standbyTasks, warmupTasks } = request;
  const isSent = activeTasks !== null && standbyTasks !== null && warmupTasks !== null;
  out.push(isSent ? 1 : 0);
  if (isSent) putTasks(out, { active: activeTasks, standby: standbyTasks, warmup: warmupTasks });
}

function putTasks(out: number[], { active, standby, warmup }: TasksByRole): void {
  out.push(taskBits(active), taskBits(standby), taskBits(warmup));
}

/** The number of bits reserved for the partitions of each subtopology. */
const SUBTOPOLOGY_BITS = 4;

/**
 * Encodes tasks as a bit set. Subtopology ids must be small integers, and partitions must be below
 * {@link SUBTOPOLOGY_BITS}.
 */
export function taskBits(tasks: TaskList): number {
  let bits = 0;
  for (const { subtopologyId, partitions } of tasks) {
    const shift = Number(subtopologyId) * SUBTOPOLOGY_BITS;
    for (const partition of partitions) bits |= 1 << (shift + partition);
  }
  return bits;
}

function flags(...set: readonly boolean[]): number {
  return set.reduce((bits, isSet, index) => (isSet ? bits | (1 << index) : bits), 0);
}

/** Returns the member's 1-based index, or 0 for no member. */
function memberCode(memberId: string | undefined): number {
  return memberId === undefined ? 0 : 1 + MEMBERS.indexOf(memberId);
}

const hashes = new Map<bigint, number>();

function hashCode(hash: bigint): number {
  const known = hashes.get(hash) ?? hashes.size;
  hashes.set(hash, known);
  return known;
}
