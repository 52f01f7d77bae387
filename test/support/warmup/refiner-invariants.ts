import { expect } from 'chai';
import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import type { Refinement } from '../../../machines/model/refinement.ts';
import {
  countTasks,
  forEachTask,
  sameTasksByRole,
  taskKey,
} from '../../../machines/model/task-list.ts';
import type { TasksByRole } from '../../../machines/model/tasks.ts';
import { ROLES, type Role } from '../../../machines/model/tasks.ts';
import type { RefinerInput } from '../../../machines/warmup/refine.ts';
import { slicesOf } from './refiner.ts';

type Placement = { readonly member: RefinerMember; readonly role: Role };

/** Maps each task to the members that have it and their roles. */
export function placementsOf(
  members: readonly RefinerMember[],
  tasksOf: (member: RefinerMember) => TasksByRole,
): ReadonlyMap<string, readonly Placement[]> {
  const placements = new Map<string, Placement[]>();
  for (const member of members) {
    for (const role of ROLES) {
      forEachTask(tasksOf(member)[role], (subtopologyId, partition) => {
        const key = taskKey(subtopologyId, partition);
        placements.set(key, [...(placements.get(key) ?? []), { member, role }]);
      });
    }
  }
  return placements;
}

const inRole = (
  placements: readonly Placement[] | undefined,
  role: Role,
): readonly RefinerMember[] =>
  (placements ?? []).filter((placement) => placement.role === role).map(({ member }) => member);

const UNKNOWN = 2n ** 63n - 1n;

const find = (list: RefinerMember['taskOffsets'], key: string): bigint | undefined =>
  list.find((item) => taskKey(item.subtopologyId, item.partition) === key)?.offset;

/** A deliberately naive lag check, independent of the refiner's own. */
function isCaughtUp(input: RefinerInput, member: RefinerMember, key: string): boolean {
  const [offset = UNKNOWN, end = UNKNOWN] = [
    find(member.taskOffsets, key),
    find(member.taskEndOffsets, key),
  ];
  return offset !== UNKNOWN && end !== UNKNOWN && end - offset <= input.acceptableRecoveryLag;
}

/** Whether a reported lag is acceptable and nothing suggests that it is out of date. */
function isSurelyCaughtUp(input: RefinerInput, member: RefinerMember, key: string): boolean {
  if (!isCaughtUp(input, member, key)) return false;
  if (!input.usesPlacementRules) return true;
  const separator = key.lastIndexOf('_');
  const measured = input.measuredEndOf?.(key.slice(0, separator), Number(key.slice(separator + 1)));
  const offset = find(member.taskOffsets, key) ?? 0n;
  if (typeof measured === 'object') return measured.end - offset <= input.acceptableRecoveryLag;
  let isPaused = false;
  forEachTask(member.assigned.active, (subtopologyId, partition) => {
    isPaused ||= !isRunning(input, member, taskKey(subtopologyId, partition));
  });
  return measured !== 'unmeasured' && !isPaused;
}

/** Whether a copy has an offset but no end offset, so that the refiner must estimate its lag. */
function lacksEnd(member: RefinerMember, key: string): boolean {
  const hasOffset = (find(member.taskOffsets, key) ?? UNKNOWN) !== UNKNOWN;
  return hasOffset && (find(member.taskEndOffsets, key) ?? UNKNOWN) === UNKNOWN;
}

function mayBeCaughtUp(input: RefinerInput, member: RefinerMember, key: string): boolean {
  return isCaughtUp(input, member, key) || (input.usesPlacementRules && lacksEnd(member, key));
}

function isRunning(input: RefinerInput, holder: RefinerMember | undefined, key: string): boolean {
  if (holder === undefined) return false;
  const lists = [holder.taskOffsets, holder.taskEndOffsets];
  return lists.some((list) => find(list, key) === undefined) || isCaughtUp(input, holder, key);
}

/** Checks a member that is to run a task although it is neither the holder nor the target owner. */
function checkInterim(
  input: RefinerInput,
  key: string,
  runner: RefinerMember,
  before: readonly Placement[],
): void {
  const [holder] = inRole(before, 'active');
  const isReplica = before.some(({ member }) => member === runner);
  const wasRunning = isRunning(input, holder, key);
  const isAfterLoad = before.some(({ member }) => member.reportedAtMs === undefined);
  if (runner.isDraining && isReplica && holder === undefined && isAfterLoad) return;
  check(
    !runner.isDraining || (!wasRunning && isReplica && mayBeCaughtUp(input, runner, key)),
    () => `${key} may go to a draining process only to continue on a caught-up replica`,
  );
  check(!wasRunning || holder?.isDraining === true, () => `running task ${key} must stay`);
  if (isReplica && (mayBeCaughtUp(input, runner, key) || runner.reportedAtMs === undefined)) return;
  const hasState = input.members.some(
    ({ processId, taskOffsets }) =>
      processId === runner.processId && (find(taskOffsets, key) ?? 0n) > 0n,
  );
  check(
    input.usesPlacementRules && !wasRunning && hasState && (isReplica || runner.acceptsNewTasks),
    () => `staged task ${key} must run on its holder or on a usable copy`,
  );
}

/** Checks that a task keeps as many of its current copies as the target has standbys. */
function checkProtection(
  input: RefinerInput,
  key: string,
  standbyCount: number,
  before: readonly Placement[],
  after: readonly Placement[],
): void {
  const isCurrent = ({ member, role }: Placement): boolean =>
    role === 'active' ? isRunning(input, member, key) : isSurelyCaughtUp(input, member, key);
  const remainsAs = ({ member }: Placement): Role | undefined =>
    after.find((placement) => placement.member.processId === member.processId)?.role;
  const spare = before.filter((copy) => isCurrent(copy) && remainsAs(copy) !== 'active');
  const remaining = before.filter(
    (copy) =>
      (isCurrent(copy) || isCaughtUp(input, copy.member, key) || lacksEnd(copy.member, key)) &&
      (remainsAs(copy) ?? 'active') !== 'active',
  );
  const openedFromDisk = inRole(after, 'standby').filter(
    (member) =>
      before.every((copy) => copy.member.processId !== member.processId) &&
      isCaughtUp(input, member, key),
  );
  check(
    remaining.length + openedFromDisk.length >= Math.min(spare.length, standbyCount),
    () => `${key} must keep its current copies until they are replaced`,
  );
}

/** Asserts with a lazily built message, because this runs hundreds of thousands of times. */
function check(condition: boolean, message: () => string): void {
  if (!condition) expect.fail(message());
}

/** Checks a refinement against the refiner's invariants. Each assertion message states one. */
export function checkRefinement(input: RefinerInput, refinement: Refinement): void {
  const { members, warmupsMax, drainWarmupsMax, usesPlacementRules } = input;
  const stateful = new Set(
    input.subtopologies.filter((item) => item.stateful).map(({ subtopologyId }) => subtopologyId),
  );
  const isStateful = (key: string) => stateful.has(key.slice(0, key.lastIndexOf('_')));
  const current = placementsOf(members, ({ assigned }) => assigned);
  const targeted = placementsOf(members, ({ target }) => target);
  const intermediate = placementsOf(
    members,
    ({ memberId, target }) => refinement.slices.get(memberId) ?? target,
  );
  const moves = new Map(
    refinement.moves.map((move) => [taskKey(move.subtopologyId, move.partition), move]),
  );
  for (const { memberId, target } of members) {
    const slice = refinement.slices.get(memberId);
    const differs = slice === undefined || !sameTasksByRole(slice, target);
    const isDetour = refinement.moves.some(({ finalOwner }) => finalOwner !== undefined);
    check(
      differs || isDetour,
      () => `${memberId} must have a slice only if it differs from the target`,
    );
  }
  /** A member's warm-ups that count toward its limit, which are those of staged tasks. */
  const countWarmups = ({ memberId }: RefinerMember): number =>
    countTasks(refinement.slices.get(memberId)?.warmup ?? []);
  let warmups = 0;
  let newWarmups = 0;
  let newOutsideDrains = 0;
  /** The highest limit that applies to a task without a slot. */
  let awaitedSlots = 0;
  for (const key of new Set([...targeted.keys(), ...intermediate.keys()])) {
    const [finalOwner, ...otherOwners] = inRole(targeted.get(key), 'active');
    const move = moves.get(key);
    const isDetour = move?.finalOwner !== undefined;
    const owner = isDetour ? members.find(({ memberId }) => memberId === move.owner) : finalOwner;
    check(
      !isDetour ||
        (move.finalOwner === finalOwner?.memberId && owner?.processId !== finalOwner?.processId),
      () => `a detour of ${key} must lead through another process`,
    );
    const [runner, ...others] = inRole(intermediate.get(key), 'active');
    check(otherOwners.length === 0, () => `${key} must have at most one target owner`);
    check(others.length === 0, () => `${key} must be active on at most one member`);
    // The converse does not hold: a holder keeps running a task that has no target owner.
    check(
      owner === undefined || runner !== undefined,
      () => `${key} has a target owner and must be active`,
    );
    if (!isStateful(key)) {
      expect(intermediate.get(key), `stateless task ${key} must follow the target`).to.deep.equal(
        targeted.get(key),
      );
      continue;
    }
    const placements = intermediate.get(key) ?? [];
    const holdersBefore = current.get(key);
    const processes = placements.map(({ member }) => member.processId);
    const isOncePerProcess = new Set(processes).size === processes.length;
    check(isOncePerProcess, () => `${key} must appear at most once per process`);
    const isDrain = inRole(holdersBefore, 'active')[0]?.isDraining === true;
    for (const member of inRole(placements, 'warmup')) {
      warmups++;
      // A warm-up that moves within a process is not new: the old one is revoked first.
      const { processId } = member;
      if (!inRole(holdersBefore, 'warmup').some((item) => item.processId === processId)) {
        newWarmups++;
        if (!isDrain) newOutsideDrains++;
        check(
          countWarmups(member) <= warmupsMax,
          () => `the new warm-up of ${key} must fit on its member`,
        );
      }
      check(member === owner, () => `the warm-up of ${key} must be on the target owner`);
      check(runner !== owner, () => `${key} must have no warm-up once it is granted`);
    }
    const holders = holdersBefore ?? [];
    const [holder] = inRole(holders, 'active');
    if (runner !== undefined && runner !== owner && runner !== holder)
      checkInterim(input, key, runner, holders);
    const standbys = inRole(placements, 'standby');
    const targetStandbys = inRole(targeted.get(key), 'standby');
    for (const member of standbys) {
      const role = holders.find((placement) => placement.member === member)?.role;
      const isOnDisk = members.some(
        (other) =>
          other.processId === member.processId && find(other.taskOffsets, key) !== undefined,
      );
      const hasCopy =
        role === 'standby' ||
        role === 'warmup' ||
        (role === 'active' && isDetour) ||
        (usesPlacementRules && (role === 'active' || isOnDisk));
      check(
        hasCopy || targetStandbys.includes(member) || (member === owner && usesPlacementRules),
        () => `a standby of ${key} must be an existing copy or in the target`,
      );
    }
    // A replica that is not known to be caught up cannot replace another, so all of them are kept.
    const uncertain = refinement.keptStandbys.filter(
      ({ subtopologyId, partition, memberId }) =>
        taskKey(subtopologyId, partition) === key &&
        holders.some(
          ({ member, role }) =>
            member.memberId === memberId && role !== 'active' && !isCaughtUp(input, member, key),
        ),
    );
    check(
      standbys.length - uncertain.length <=
        targetStandbys.length * (usesPlacementRules ? 2 : 1) + 1,
      () => `${key} must have at most one extra standby, and one for each that is replaced`,
    );
    if (move?.kind === 'staged' && move.warming === 'noRoom') {
      const hasStarted = inRole(holders, 'warmup').some(
        ({ processId, taskOffsets }) =>
          processId === owner?.processId && (find(taskOffsets, key) ?? UNKNOWN) !== UNKNOWN,
      );
      const isNew = inRole(holders, 'warmup').every((item) => item.processId !== owner?.processId);
      if (!isNew || owner === undefined || countWarmups(owner) < warmupsMax)
        awaitedSlots = Math.max(awaitedSlots, isDrain || hasStarted ? drainWarmupsMax : warmupsMax);
    }
    const isExempt =
      (move?.kind === 'granted' && move.reason === 'small') ||
      [...holders, ...placements].some(({ member }) => member.reportsOffsets === 'no') ||
      refinement.keptStandbys.some(
        (kept) => kept.hasTimedOut && taskKey(kept.subtopologyId, kept.partition) === key,
      );
    if (usesPlacementRules && !isExempt && runner !== undefined)
      checkProtection(input, key, targetStandbys.length, holders, placements);
    if (move?.kind === 'granted' && move.reason === 'caughtUp') {
      const isReady = holders.some(
        ({ member, role }) =>
          role !== 'active' &&
          member.processId === owner?.processId &&
          mayBeCaughtUp(input, member, key),
      );
      check(isReady, () => `${key} must have a caught-up replica on the target process`);
    }
    // KIP-1071: a caught-up warm-up becomes active or standby, or is revoked.
    const ready = inRole(holders, 'warmup').filter((member) =>
      isSurelyCaughtUp(input, member, key),
    );
    for (const member of ready) {
      const isStillWarmup = inRole(placements, 'warmup').includes(member);
      const isHandover =
        usesPlacementRules && move?.kind === 'staged' && move.warming === 'handover';
      check(
        !isStillWarmup || isHandover,
        () => `a caught-up warm-up of ${key} must not remain a warm-up`,
      );
    }
  }
  expect(warmups, 'warm-ups must fit in the slots').to.be.at.most(drainWarmupsMax);
  // A warm-up occupies its slot until it has been revoked or promoted.
  const existingWarmups = [...current.keys()]
    .filter(isStateful)
    .reduce((sum, key) => sum + inRole(current.get(key), 'warmup').length, 0);
  if (newWarmups > 0)
    expect(existingWarmups + newWarmups, 'new warm-ups must fit in the free slots').to.be.at.most(
      drainWarmupsMax,
    );
  if (newOutsideDrains > 0)
    expect(
      existingWarmups + newOutsideDrains,
      'only drains may fill the further slots',
    ).to.be.at.most(warmupsMax);
  const revoked = members.reduce((sum, member) => sum + countTasks(member.revokedWarmups), 0);
  expect(
    existingWarmups + revoked + newWarmups,
    'a task may wait only if all slots are used',
  ).to.be.at.least(awaitedSlots);
  const isOnTarget = [...intermediate.keys(), ...targeted.keys()].every((key) => {
    const [owner] = inRole(targeted.get(key), 'active');
    return !isStateful(key) || inRole(current.get(key), 'active')[0] === owner;
  });
  if (isOnTarget && !usesPlacementRules) {
    const target = slicesOf(input, { ...refinement, slices: new Map() });
    expect(
      slicesOf(input, refinement),
      'without movements, the slices must equal the target',
    ).to.deep.equal(target);
  }
}
