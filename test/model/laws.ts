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
import { plainGroup, referenceHolders, referenceState } from '../support/machines/plain-group.ts';
import { slotOf } from './coordinator.ts';
import { taskBits } from './fingerprint.ts';
import type { Played } from './moves.ts';
import { MEMBERS, type Setup } from './setup.ts';
import type { World } from './world.ts';

/** Describes the first invariant that a state violates, or returns undefined if all hold. */
export function brokenLaw(setup: Setup, world: World): string | undefined {
  const { group } = world.coordinator.entry;
  for (const law of WORLD_LAWS) {
    const broken = law(setup, world);
    if (broken !== undefined) return broken;
  }
  if (group === undefined) return undefined;
  for (const law of GROUP_LAWS) {
    const broken = law(group, setup);
    if (broken !== undefined) return broken;
  }
  return undefined;
}

type WorldLaw = (setup: Setup, world: World) => string | undefined;
type GroupLaw = (group: Group, setup: Setup) => string | undefined;

/** No active task is granted to two members. */
const oneOwnerAsToldLaw: WorldLaw = (_, { keeps }) => {
  let taken = 0;
  for (const [at, { active }] of keeps.entries()) {
    const mine = taskBits(active);
    if ((taken & mine) !== 0) return `${MEMBERS[at]} was granted another member's active task`;
    taken |= mine;
  }
  return undefined;
};

/** No two clients run the same active task. This requires clients that open tasks immediately. */
const oneOwnerAsRunLaw: WorldLaw = (setup, { clients }) => {
  if (!setup.opensAtOnce) return undefined;
  let taken = 0;
  for (const [at, { epoch, disowned, told, runs }] of clients.entries()) {
    if (epoch <= 0 || disowned) continue;
    const mine = taskBits(told.active) | taskBits(runs.active);
    if ((taken & mine) !== 0) return `${MEMBERS[at]} runs another member's active task`;
    taken |= mine;
  }
  return undefined;
};

/** No stateful task is granted to two members of the same process. */
const oneCopyAsToldLaw: WorldLaw = (setup, { keeps }) => {
  const taken = new Map<string, number>();
  for (const [at, kept] of keeps.entries()) {
    const processId = setup.processes[at] ?? '';
    const mine = statefulBits(kept);
    const others = taken.get(processId) ?? 0;
    if ((others & mine) !== 0) return `${processId} has a stateful task twice`;
    taken.set(processId, others | mine);
  }
  return undefined;
};

function statefulBits({ active, standby, warmup }: TasksByRole): number {
  const stateful = (tasks: TasksByRole['active']) =>
    taskBits(tasks.filter(({ subtopologyId }) => subtopologyId === '1'));
  return stateful(active) | stateful(standby) | stateful(warmup);
}

/** Exactly the timers that the current members and the initial delay need are armed. */
const timersLaw: WorldLaw = (_, { coordinator }) => {
  const { sessions, rebalances, delayRuns, entry: slot } = coordinator;
  const { group, transient } = slot;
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
    const owes = state === 'unrevokedTasks' && memberEpoch > 0;
    if (memberEpoch > 0 && owes !== (rebalances.get(memberId) === memberEpoch)) {
      return `${memberId} is ${state}, but its rebalance timer is for epoch ${rebalances.get(memberId)}`;
    }
  }
  if (delayRuns !== transient.inInitialDelay)
    return 'the initial delay flag disagrees with its timer';
  return undefined;
};

/** Transient state covers only current members, and its counter and deferral are consistent. */
const softLaw: WorldLaw = (_, { coordinator, clients }) => {
  const { group, transient } = coordinator.entry;
  let hurried = 0;
  for (const [memberId, heard] of transient.members) {
    if (group?.members.has(memberId) !== true)
      return `removed member ${memberId} still has transient state`;
    if (heard.onShortInterval) hurried++;
  }
  if (hurried !== transient.shortIntervalMembers) {
    return `shortIntervalMembers is ${transient.shortIntervalMembers}, expected ${hurried}`;
  }
  const waiting = coordinator.parked?.request.memberId;
  for (const [at, { awaits }] of clients.entries()) {
    if (awaits && waiting !== MEMBERS[at])
      return `${MEMBERS[at]} awaits a response, but none is deferred`;
  }
  return undefined;
};

/** Replaying the compacted log reproduces the live group. */
const replayLaw: WorldLaw = (_, { coordinator: { log, entry: slot } }) => {
  const loaded = slotOf(log);
  if (isSame(slot.group, loaded.group)) return undefined;
  const [lived, read] = [slot.group, loaded.group].map((group) => inspect(plainGroup(group), DEEP));
  return `the replayed group is ${read}, but the live group is ${lived}`;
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

const WORLD_LAWS: readonly WorldLaw[] = [
  oneOwnerAsToldLaw,
  oneOwnerAsRunLaw,
  oneCopyAsToldLaw,
  timersLaw,
  softLaw,
  replayLaw,
];

/** The incrementally maintained group state matches a scan of all members. */
const stateLaw: GroupLaw = (group) => {
  const state = referenceState(group);
  return state === group.state ? undefined : `the group is ${group.state}, expected ${state}`;
};

/**
 * Previous member epoch <= member epoch <= assignment epoch <= group epoch.
 *
 * A member with pending revocations is strictly below the assignment epoch, unless warm-ups are
 * enabled: a reload can then change the intermediate assignment within an epoch.
 */
const epochsLaw: GroupLaw = ({ groupEpoch, assignmentEpoch, members, targets }, { warmups }) => {
  if (assignmentEpoch > groupEpoch)
    return `assignment epoch ${assignmentEpoch} exceeds group epoch ${groupEpoch}`;
  for (const { memberId, memberEpoch, previousMemberEpoch, state, assigned } of members.values()) {
    const isBelow = state === 'unrevokedTasks' && warmups === 0;
    const most = isBelow ? assignmentEpoch - 1 : assignmentEpoch;
    if (memberEpoch > most)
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
const holdersLaw: GroupLaw = (group) => {
  const { active, replicas: copies } = referenceHolders(group);
  for (const [task, members] of active) {
    if (members.length !== 1) return `${task} has several active owners: ${members}`;
    const owner = group.members.get(members[0] ?? '')?.processId;
    if (group.holders.active.get(task) !== owner) return `holders of ${task} are wrong`;
  }
  if (group.holders.active.size !== active.size) return 'the holder index contains an unowned task';
  for (const role of ['standby', 'warmup'] as const) {
    const counted = countHolders(group, role);
    const kept = [...group.holders[role]].map(([task, by]) => `${task} ${[...by].sort()}`).sort();
    if (kept.join() !== counted.join()) return `${role} holders are ${kept}, counted ${counted}`;
  }
  for (const [task, byProcess] of copies) {
    if (task.startsWith('0')) continue;
    for (const [processId, members] of byProcess) {
      if (members.length > 1) return `${processId} holds ${task} twice: ${members}`;
    }
  }
  return undefined;
};

function countHolders(group: Group, role: 'standby' | 'warmup'): readonly string[] {
  const found = new Map<string, Map<string, number>>();
  for (const { processId, assigned, pendingRevocation } of group.members.values()) {
    for (const held of [assigned, pendingRevocation]) {
      forEachTask(held[role], (id, at) => {
        const task = taskKey(id, at);
        const by = found.get(task) ?? new Map<string, number>();
        found.set(task, by.set(processId, (by.get(processId) ?? 0) + 1));
      });
    }
  }
  return [...found].map(([task, by]) => `${task} ${[...by].sort()}`).sort();
}

/** A member's task sets are disjoint, and only a revoking member has pending revocations. */
const rolesLaw: GroupLaw = ({ members }) => {
  for (const member of members.values()) {
    const { memberId, memberEpoch, state, assigned, pendingRevocation } = member;
    const owes = countAll(pendingRevocation) > 0;
    const isToOwe = state === 'unrevokedTasks' && memberEpoch > 0;
    if (owes !== isToOwe) return `${memberId} is ${state}, has pending revocations: ${owes}`;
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

const GROUP_LAWS: readonly GroupLaw[] = [stateLaw, epochsLaw, holdersLaw, rolesLaw];

/** Describes the first invariant that a transition violates, or returns undefined if all hold. */
export function brokenStepLaw(before: World, { state: world, sent }: Played): string | undefined {
  for (const { answer, memberId } of sent) {
    const broken = brokenAnswerLaw(answer, world.coordinator.entry.group?.members.get(memberId));
    if (broken !== undefined) return broken;
  }
  return risingLaw(before.coordinator.entry.group, world.coordinator.entry.group);
}

const ERRORS = new Set([
  'NONE',
  'UNKNOWN_MEMBER_ID',
  'FENCED_MEMBER_EPOCH',
  'GROUP_ID_NOT_FOUND',
  'UNRELEASED_INSTANCE_ID',
  'FENCED_INSTANCE_ID',
  'STREAMS_TOPOLOGY_FENCED',
]);

function brokenAnswerLaw(
  answer: HeartbeatResponse,
  member: Member | undefined,
): string | undefined {
  const { error, memberEpoch, activeTasks, standbyTasks, warmupTasks } = answer;
  if (!ERRORS.has(error)) return `unexpected error ${error}: ${answer.errorMessage}`;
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
  const told = { active: activeTasks, standby: standbyTasks, warmup: warmupTasks };
  return sameTasksByRole(told, member.assigned)
    ? undefined
    : 'a response differs from the stored assignment';
}

/** Group and assignment epochs never decrease, and one step bumps the group epoch at most once. */
function risingLaw(before: Group | undefined, after: Group | undefined): string | undefined {
  if (before === undefined || after === undefined || before === after) return undefined;
  if (after.groupEpoch < before.groupEpoch) return 'the group epoch decreased';
  if (after.assignmentEpoch < before.assignmentEpoch) return 'the assignment epoch decreased';
  if (after.groupEpoch > before.groupEpoch + 1) return 'the group epoch increased by more than one';
  return undefined;
}
