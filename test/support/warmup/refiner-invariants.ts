import { expect } from 'chai';
import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import type { Refinement } from '../../../machines/model/refinement.ts';
import { forEachTask, sameTasksByRole, taskKey } from '../../../machines/model/task-list.ts';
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

/** A deliberately naive lag check, independent of the refiner's own. */
function isCaughtUp(input: RefinerInput, member: RefinerMember, key: string): boolean {
  const find = (list: RefinerMember['taskOffsets']) =>
    list.find((item) => taskKey(item.subtopologyId, item.partition) === key)?.offset;
  const offset = find(member.taskOffsets);
  const end = find(member.taskEndOffsets);
  const unknown = 2n ** 63n - 1n;
  if (offset === undefined || end === undefined || offset === unknown || end === unknown) {
    return false;
  }
  return end - offset <= input.acceptableRecoveryLag;
}

/** Asserts with a lazily built message, because this runs hundreds of thousands of times. */
function check(condition: boolean, message: () => string): void {
  if (!condition) expect.fail(message());
}

/** Checks a refinement against the refiner's invariants. Each assertion message states one. */
export function checkRefinement(input: RefinerInput, refinement: Refinement): void {
  const { members, warmupsMax } = input;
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
    check(differs, () => `${memberId} must have a slice only if it differs from the target`);
  }
  let warmups = 0;
  let newWarmups = 0;
  let isAnyWaitingForSlot = false;
  for (const key of new Set([...targeted.keys(), ...intermediate.keys()])) {
    const [owner, ...otherOwners] = inRole(targeted.get(key), 'active');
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
    for (const member of inRole(placements, 'warmup')) {
      warmups++;
      // A warm-up that moves within a process is not new: the old one is revoked first.
      const { processId } = member;
      if (!inRole(holdersBefore, 'warmup').some((item) => item.processId === processId))
        newWarmups++;
      check(member === owner, () => `the warm-up of ${key} must be on the target owner`);
      check(runner !== owner, () => `${key} must have no warm-up once it is granted`);
    }
    const holders = holdersBefore ?? [];
    if (runner !== owner) {
      const [holder] = inRole(holders, 'active');
      const isReplica = holders.some(({ member, role }) => member === runner && role !== 'active');
      const mayRun =
        runner === holder || (isReplica && runner !== undefined && isCaughtUp(input, runner, key));
      check(mayRun, () => `staged task ${key} must run on its holder or a caught-up replica`);
    }
    const standbys = inRole(placements, 'standby');
    const targetStandbys = inRole(targeted.get(key), 'standby');
    for (const member of standbys) {
      const isReplica = holders.some(
        (placement) => placement.member === member && placement.role !== 'active',
      );
      check(
        isReplica || targetStandbys.includes(member),
        () => `a standby of ${key} must be an existing replica or in the target`,
      );
    }
    check(
      standbys.length <= targetStandbys.length + 1,
      () => `${key} must have at most one extra standby`,
    );
    const move = moves.get(key);
    if (move?.kind === 'staged' && move.warming === 'noRoom') isAnyWaitingForSlot = true;
    if (move?.kind === 'granted' && move.reason === 'caughtUp') {
      const isReady = holders.some(
        ({ member, role }) =>
          role !== 'active' &&
          member.processId === owner?.processId &&
          isCaughtUp(input, member, key),
      );
      check(isReady, () => `${key} must have a caught-up replica on the target process`);
    }
    // KIP-1071: a caught-up warm-up becomes active or standby, or is revoked.
    const ready = inRole(holders, 'warmup').filter((member) => isCaughtUp(input, member, key));
    for (const member of ready) {
      const isStillWarmup = inRole(placements, 'warmup').includes(member);
      check(!isStillWarmup, () => `a caught-up warm-up of ${key} must not remain a warm-up`);
    }
  }
  expect(warmups, 'warm-ups must fit in the slots').to.be.at.most(warmupsMax);
  // A warm-up occupies its slot until it has been revoked or promoted.
  const existingWarmups = [...current.keys()]
    .filter(isStateful)
    .reduce((sum, key) => sum + inRole(current.get(key), 'warmup').length, 0);
  if (newWarmups > 0)
    expect(existingWarmups + newWarmups, 'new warm-ups must fit in the free slots').to.be.at.most(
      warmupsMax,
    );
  if (isAnyWaitingForSlot)
    expect(
      existingWarmups + newWarmups,
      'a task may wait only if all slots are used',
    ).to.be.at.least(warmupsMax);
  const isOnTarget = [...intermediate.keys(), ...targeted.keys()].every((key) => {
    const [owner] = inRole(targeted.get(key), 'active');
    return !isStateful(key) || inRole(current.get(key), 'active')[0] === owner;
  });
  if (isOnTarget) {
    const target = slicesOf(input, { ...refinement, slices: new Map() });
    expect(
      slicesOf(input, refinement),
      'without movements, the slices must equal the target',
    ).to.deep.equal(target);
  }
}
