import { inspect } from 'node:util';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Member } from '../../machines/model/member.ts';
import {
  areDisjoint,
  forEachTask,
  sameTasksByRole,
  taskKey,
} from '../../machines/model/task-list.ts';
import type { TasksByRole } from '../../machines/model/tasks.ts';
import type { HeartbeatResponse } from '../../machines/state/commands.ts';
import type { Excuses } from '../support/exceptions.ts';
import { plainGroup, referenceHolders, referenceState } from '../support/machines/plain-group.ts';
import { replayLog } from './coordinator.ts';
import { taskBits } from './fingerprint.ts';
import type { Move } from './moves.ts';
import { checkPromises, type Step } from './promises.ts';
import { MEMBERS, type Setup } from './setup.ts';
import type { ModelState } from './state.ts';
import { checkTopologies, checkUpdate } from './update-invariants.ts';

/** Describes the first invariant that a state violates, or returns undefined if all hold. */
export function checkState(setup: Setup, state: ModelState): string | undefined {
  const { group } = state.coordinator.entry;
  for (const invariant of STATE_INVARIANTS) {
    const failure = invariant(setup, state);
    if (failure !== undefined) return failure;
  }
  if (group === undefined) return undefined;
  for (const invariant of GROUP_INVARIANTS) {
    const failure = invariant(group, setup);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

type StateInvariant = (setup: Setup, state: ModelState) => string | undefined;
type GroupInvariant = (group: Group, setup: Setup) => string | undefined;

/** No active task is granted to two members. */
const checkGrantedOwners: StateInvariant = (_, { granted }) => {
  let taken = 0;
  for (const [index, { active }] of granted.entries()) {
    const bits = taskBits(active);
    if ((taken & bits) !== 0) return `${MEMBERS[index]} was granted another member's active task`;
    taken |= bits;
  }
  return undefined;
};

/** No two clients run the same active task. `promises.ts` checks this for Java clients. */
const checkRunningOwners: StateInvariant = (setup, { clients }) => {
  if (!setup.opensImmediately) return undefined;
  let taken = 0;
  for (const [index, { epoch, isRemoved, assigned, running }] of clients.entries()) {
    if (epoch <= 0 || isRemoved) continue;
    const bits = taskBits(assigned.active) | taskBits(running.active);
    if ((taken & bits) !== 0) return `${MEMBERS[index]} runs another member's active task`;
    taken |= bits;
  }
  return undefined;
};

/** No stateful task is granted to two members of the same process. */
const checkReplicasPerProcess: StateInvariant = (setup, { granted }) => {
  const taken = new Map<string, number>();
  for (const [index, tasks] of granted.entries()) {
    const processId = setup.processes[index] ?? '';
    const bits = statefulBits(tasks);
    const others = taken.get(processId) ?? 0;
    if ((others & bits) !== 0) return `${processId} has a stateful task twice`;
    taken.set(processId, others | bits);
  }
  return undefined;
};

function statefulBits({ active, standby, warmup }: TasksByRole): number {
  const stateful = (tasks: TasksByRole['active']) =>
    taskBits(tasks.filter(({ subtopologyId }) => subtopologyId === '1'));
  return stateful(active) | stateful(standby) | stateful(warmup);
}

/** Exactly the timers that the current members and the initial delay need are armed. */
const checkTimers: StateInvariant = (_, { coordinator }) => {
  const { sessions, rebalances, initialDelayArmed, entry } = coordinator;
  const { group, transient } = entry;
  const members = [...(group?.members.values() ?? [])];
  const names = members.map(({ memberId }) => memberId).sort();
  if (names.join() !== [...sessions].sort().join()) {
    return `session timers are armed for ${sessions}, but the members are ${names}`;
  }
  for (const memberId of rebalances.keys()) {
    if (!names.includes(memberId))
      return `a rebalance timer is armed for removed member ${memberId}`;
  }
  for (const { memberId, state, memberEpoch } of members) {
    // A static member that has temporarily left keeps its state but has no pending revocations.
    const isRevoking = state === 'unrevokedTasks' && memberEpoch > 0;
    if (memberEpoch > 0 && isRevoking !== (rebalances.get(memberId) === memberEpoch)) {
      return `${memberId} is ${state}, but its rebalance timer is for epoch ${rebalances.get(memberId)}`;
    }
  }
  if (initialDelayArmed !== transient.inInitialDelay)
    return 'the initial delay flag disagrees with its timer';
  return undefined;
};

/** Transient state covers only current members, and its counter and deferral are consistent. */
const checkTransientState: StateInvariant = (_, { coordinator, clients }) => {
  const { group, transient } = coordinator.entry;
  let shortIntervalCount = 0;
  for (const [memberId, memberTransient] of transient.members) {
    if (group?.members.has(memberId) !== true)
      return `removed member ${memberId} still has transient state`;
    if (memberTransient.onShortInterval) shortIntervalCount++;
  }
  if (shortIntervalCount !== transient.shortIntervalMembers) {
    return `shortIntervalMembers is ${transient.shortIntervalMembers}, expected ${shortIntervalCount}`;
  }
  const waiting = coordinator.deferred?.request.memberId;
  for (const [index, { isWaiting }] of clients.entries()) {
    if (isWaiting && waiting !== MEMBERS[index])
      return `${MEMBERS[index]} awaits a response, but none is deferred`;
  }
  return undefined;
};

/** Replaying the compacted log reproduces the live group. */
const checkReplay: StateInvariant = (_, { coordinator: { log, entry } }) => {
  const loaded = replayLog(log);
  if (isSame(entry.group, loaded.group)) return undefined;
  const [live, replayed] = [entry.group, loaded.group].map((group) =>
    inspect(plainGroup(group), DEEP),
  );
  return `the replayed group is ${replayed}, but the live group is ${live}`;
};

const DEEP = { depth: 9, breakLength: Number.POSITIVE_INFINITY };

/** Deep equality. It is fast because the live and replayed groups share most of their objects. */
function isSame(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (a instanceof PersistentMap || a instanceof Map) {
    const other = b as ReadonlyMap<string, unknown>;
    if (a.size !== other.size) return false;
    for (const [key, value] of a) if (!isSame(value, other.get(key))) return false;
    return true;
  }
  const keys = Object.keys(a);
  if (keys.length !== Object.keys(b).length) return false;
  return keys.every((key) =>
    isSame((a as Record<string, unknown>)[key], (b as Record<string, unknown>)[key]),
  );
}

const STATE_INVARIANTS: readonly StateInvariant[] = [
  checkGrantedOwners,
  checkRunningOwners,
  checkTopologies,
  checkReplicasPerProcess,
  checkTimers,
  checkTransientState,
  checkReplay,
];

/** The incrementally maintained group state matches a scan of all members. */
const checkGroupState: GroupInvariant = (group) => {
  const state = referenceState(group);
  return state === group.state ? undefined : `the group is ${group.state}, expected ${state}`;
};

/**
 * Previous member epoch <= member epoch <= assignment epoch <= group epoch.
 *
 * A member with pending revocations is strictly below the assignment epoch, but only in the `kafka`
 * profile. Otherwise a reload or a withheld revocation can change its tasks within an epoch.
 */
const checkEpochs: GroupInvariant = (
  { groupEpoch, assignmentEpoch, members, targets },
  { profile },
) => {
  if (assignmentEpoch > groupEpoch)
    return `assignment epoch ${assignmentEpoch} exceeds group epoch ${groupEpoch}`;
  for (const { memberId, memberEpoch, previousMemberEpoch, state, assigned } of members.values()) {
    const isBelow = state === 'unrevokedTasks' && profile === 'kafka';
    const maxEpoch = isBelow ? assignmentEpoch - 1 : assignmentEpoch;
    if (memberEpoch > maxEpoch)
      return `${memberId} is ${state} at epoch ${memberEpoch}, with assignment epoch ${assignmentEpoch}`;
    if (previousMemberEpoch > memberEpoch && memberEpoch >= 0) {
      return `the epoch of ${memberId} decreased from ${previousMemberEpoch} to ${memberEpoch}`;
    }
    if (state === 'unreleasedTasks' && memberEpoch !== assignmentEpoch) continue;
    for (const { assignmentEpochs } of assigned.active) {
      if (assignmentEpochs.some((epoch) => epoch > assignmentEpoch)) {
        return `the task epochs of ${memberId} (${assignmentEpochs}) exceed ${assignmentEpoch}`;
      }
    }
  }
  for (const memberId of targets.keys()) {
    if (!members.has(memberId)) return `removed member ${memberId} still has a target`;
  }
  return undefined;
};

/** The holder index matches the members, with one owner per task and one replica per process. */
const checkHolders: GroupInvariant = (group) => {
  const { active, replicas } = referenceHolders(group);
  for (const [task, members] of active) {
    if (members.length !== 1) return `${task} has several active owners: ${members}`;
    const owner = group.members.get(members[0] ?? '')?.processId;
    if (group.holders.active.get(task) !== owner) return `holders of ${task} are wrong`;
  }
  if (group.holders.active.size !== active.size) return 'the holder index contains an unowned task';
  for (const role of ['standby', 'warmup'] as const) {
    const counted = countHolders(group, role);
    const indexed = [...group.holders[role]]
      .map(([task, byProcess]) => `${task} ${[...byProcess].sort()}`)
      .sort();
    if (indexed.join() !== counted.join())
      return `${role} holders are ${indexed}, counted ${counted}`;
  }
  for (const [task, byProcess] of replicas) {
    if (task.startsWith('0')) continue;
    for (const [processId, members] of byProcess) {
      if (members.length > 1) return `${processId} holds ${task} twice: ${members}`;
    }
  }
  return undefined;
};

function countHolders(group: Group, role: 'standby' | 'warmup'): readonly string[] {
  const counts = new Map<string, Map<string, number>>();
  for (const { processId, assigned, pendingRevocation } of group.members.values()) {
    for (const held of [assigned, pendingRevocation]) {
      forEachTask(held[role], (id, partition) => {
        const task = taskKey(id, partition);
        const byProcess = counts.get(task) ?? new Map<string, number>();
        counts.set(task, byProcess.set(processId, (byProcess.get(processId) ?? 0) + 1));
      });
    }
  }
  return [...counts].map(([task, byProcess]) => `${task} ${[...byProcess].sort()}`).sort();
}

/** A member's task sets are disjoint, and only a revoking member has pending revocations. */
const checkRoles: GroupInvariant = ({ members }) => {
  for (const member of members.values()) {
    const { memberId, memberEpoch, state, assigned, pendingRevocation } = member;
    const isRevoking = countAll(pendingRevocation) > 0;
    const shouldBeRevoking = state === 'unrevokedTasks' && memberEpoch > 0;
    if (isRevoking !== shouldBeRevoking)
      return `${memberId} is ${state}, has pending revocations: ${isRevoking}`;
    if (!areDisjoint(assigned.active, pendingRevocation.active)) {
      return `${memberId} has an active task that is both assigned and pending revocation`;
    }
    if (!areDisjoint(assigned.active, assigned.standby)) return `${memberId} has a task twice`;
  }
  return undefined;
};

function countAll({ active, standby, warmup }: Member['assigned']): number {
  return active.length + standby.length + warmup.length;
}

const GROUP_INVARIANTS: readonly GroupInvariant[] = [
  checkGroupState,
  checkEpochs,
  checkHolders,
  checkRoles,
];

/** Describes the first invariant that a transition violates, or returns undefined if all hold. */
export function checkTransition(setup: Setup, step: Step, excuses: Excuses): string | undefined {
  const {
    before,
    move,
    transition: { state, sent },
  } = step;
  // The group has changed since the first of two responses to a repeated heartbeat.
  for (const { response, memberId } of move.kind === 'heartbeatRepeated' ? sent.slice(-1) : sent) {
    if (setup.faults.upgrades && UPDATE_ERRORS.has(response.error)) continue;
    const failure = checkResponse(response, state.coordinator.entry.group?.members.get(memberId));
    if (failure !== undefined) return failure;
  }
  return (
    checkMonotonicEpochs(before.coordinator.entry.group, state.coordinator.entry.group, move) ??
    checkUpdate(setup, step) ??
    checkPromises(setup, step, excuses)
  );
}

/** `promises.ts` checks who may read an error that ends a membership. */
const EXPECTED_ERRORS = new Set([
  'NONE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'UNKNOWN_MEMBER_ID',
  'FENCED_MEMBER_EPOCH',
  'GROUP_ID_NOT_FOUND',
  'UNRELEASED_INSTANCE_ID',
  'FENCED_INSTANCE_ID',
  'STREAMS_TOPOLOGY_FENCED',
]);

const UPDATE_ERRORS = new Set(['STREAMS_INVALID_TOPOLOGY', 'STREAMS_INVALID_TOPOLOGY_EPOCH']);

function checkResponse(
  response: HeartbeatResponse,
  member: Member | undefined,
): string | undefined {
  const { error, memberEpoch, activeTasks, standbyTasks, warmupTasks } = response;
  if (!EXPECTED_ERRORS.has(error)) return `unexpected error ${error}: ${response.errorMessage}`;
  if (error !== 'NONE' || memberEpoch < 0) return undefined;
  // The member's next heartbeat would be taken for a join.
  if (memberEpoch === 0) return 'a response has member epoch 0';
  if (memberEpoch !== member?.memberEpoch)
    return `a response has the wrong member epoch ${memberEpoch}`;
  const lists = [activeTasks, standbyTasks, warmupTasks];
  if (lists.every((list) => list === null)) return undefined;
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) {
    return 'a response has only some of the three task lists';
  }
  const assigned = { active: activeTasks, standby: standbyTasks, warmup: warmupTasks };
  return sameTasksByRole(assigned, member.assigned)
    ? undefined
    : 'a response differs from the stored assignment';
}

/** Group and assignment epochs never decrease, and one step bumps the group epoch only as far as it must. */
function checkMonotonicEpochs(
  before: Group | undefined,
  after: Group | undefined,
  { kind }: Move,
): string | undefined {
  if (before === undefined || after === undefined || before === after) return undefined;
  if (after.groupEpoch < before.groupEpoch) return 'the group epoch decreased';
  if (after.assignmentEpoch < before.assignmentEpoch) return 'the assignment epoch decreased';
  const isOneDecision = kind !== 'heartbeatRepeated' && kind !== 'silence';
  // A member that reaches the new epoch with tasks that it has yet to revoke starts another one.
  const isRepeated = [...after.members.values()].some(
    ({ memberEpoch }) => memberEpoch === before.groupEpoch + 1,
  );
  if (isOneDecision && after.groupEpoch > before.groupEpoch + (isRepeated ? 2 : 1))
    return 'the group epoch increased by more than one';
  return undefined;
}
