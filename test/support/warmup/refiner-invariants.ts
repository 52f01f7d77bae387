import { expect } from 'chai';
import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import type { Refinement } from '../../../machines/model/refinement.ts';
import { forEachTask, sameTasksByRole, taskKey } from '../../../machines/model/task-list.ts';
import type { TasksByRole } from '../../../machines/model/tasks.ts';
import { ROLES, type Role } from '../../../machines/model/tasks.ts';
import type { RefinerInput } from '../../../machines/warmup/refine.ts';
import { slicesOf } from './refiner.ts';

type Place = { readonly member: RefinerMember; readonly role: Role };

/** Maps each task to the members that have it and their roles. */
export function placesOf(
  members: readonly RefinerMember[],
  tasksOf: (member: RefinerMember) => TasksByRole,
): ReadonlyMap<string, readonly Place[]> {
  const places = new Map<string, Place[]>();
  for (const member of members) {
    for (const role of ROLES) {
      forEachTask(tasksOf(member)[role], (subtopologyId, partition) => {
        const key = taskKey(subtopologyId, partition);
        places.set(key, [...(places.get(key) ?? []), { member, role }]);
      });
    }
  }
  return places;
}

const inRole = (places: readonly Place[] | undefined, role: Role): readonly RefinerMember[] =>
  (places ?? []).filter((place) => place.role === role).map(({ member }) => member);

/** A deliberately naive lag check, independent of the refiner's own. */
function isCaughtUp(input: RefinerInput, member: RefinerMember, key: string): boolean {
  const find = (list: RefinerMember['taskOffsets']) =>
    list.find((each) => taskKey(each.subtopologyId, each.partition) === key)?.offset;
  const offset = find(member.taskOffsets);
  const end = find(member.taskEndOffsets);
  const unknown = 2n ** 63n - 1n;
  if (offset === undefined || end === undefined || offset === unknown || end === unknown) {
    return false;
  }
  return end - offset <= input.acceptableRecoveryLag;
}

/** Asserts with a lazily built message, because this runs hundreds of thousands of times. */
function hold(isSo: boolean, law: () => string): void {
  if (!isSo) expect.fail(law());
}

/** Checks a refinement against the refiner's invariants. Each assertion message states one. */
export function checkRefinement(input: RefinerInput, refinement: Refinement): void {
  const { members, warmupsMax } = input;
  const stateful = new Set(
    input.subtopologies.filter((each) => each.stateful).map(({ subtopologyId }) => subtopologyId),
  );
  const isStateful = (key: string) => stateful.has(key.slice(0, key.lastIndexOf('_')));
  const now = placesOf(members, ({ assigned }) => assigned);
  const wanted = placesOf(members, ({ target }) => target);
  const given = placesOf(
    members,
    ({ memberId, target }) => refinement.slices.get(memberId) ?? target,
  );
  const moves = new Map(
    refinement.moves.map((move) => [taskKey(move.subtopologyId, move.partition), move]),
  );
  for (const { memberId, target } of members) {
    const slice = refinement.slices.get(memberId);
    const isOff = slice === undefined || !sameTasksByRole(slice, target);
    hold(isOff, () => `${memberId} must have a slice only if it differs from the target`);
  }
  let warmups = 0;
  let planted = 0;
  let isOneParked = false;
  for (const key of new Set([...wanted.keys(), ...given.keys()])) {
    const [owner, ...more] = inRole(wanted.get(key), 'active');
    const [runner, ...others] = inRole(given.get(key), 'active');
    hold(more.length === 0, () => `${key} must have at most one target owner`);
    hold(others.length === 0, () => `${key} must be active on at most one member`);
    // The converse does not hold: a holder keeps running a task that has no target owner.
    hold(
      owner === undefined || runner !== undefined,
      () => `${key} has a target owner and must be active`,
    );
    if (!isStateful(key)) {
      expect(given.get(key), `stateless task ${key} must follow the target`).to.deep.equal(
        wanted.get(key),
      );
      continue;
    }
    const places = given.get(key) ?? [];
    const holdersBefore = now.get(key);
    const processes = places.map(({ member }) => member.processId);
    const isAlone = new Set(processes).size === processes.length;
    hold(isAlone, () => `${key} must appear at most once per process`);
    for (const member of inRole(places, 'warmup')) {
      warmups++;
      // A warm-up that moves within a process is not new: the old one is revoked first.
      const { processId } = member;
      if (!inRole(holdersBefore, 'warmup').some((each) => each.processId === processId)) planted++;
      hold(member === owner, () => `the warm-up of ${key} must be on the target owner`);
      hold(runner !== owner, () => `${key} must have no warm-up once it is granted`);
    }
    const holders = holdersBefore ?? [];
    if (runner !== owner) {
      const [holder] = inRole(holders, 'active');
      const isCopy = holders.some(({ member, role }) => member === runner && role !== 'active');
      const mayRun =
        runner === holder || (isCopy && runner !== undefined && isCaughtUp(input, runner, key));
      hold(mayRun, () => `staged task ${key} must run on its holder or a caught-up replica`);
    }
    const standbys = inRole(places, 'standby');
    const standbysWanted = inRole(wanted.get(key), 'standby');
    for (const member of standbys) {
      const isCopy = holders.some((place) => place.member === member && place.role !== 'active');
      hold(
        isCopy || standbysWanted.includes(member),
        () => `a standby of ${key} must be an existing replica or in the target`,
      );
    }
    hold(
      standbys.length <= standbysWanted.length + 1,
      () => `${key} must have at most one extra standby`,
    );
    const move = moves.get(key);
    if (move?.kind === 'staged' && move.warming === 'noRoom') isOneParked = true;
    if (move?.kind === 'granted' && move.reason === 'caughtUp') {
      const isReady = holders.some(
        ({ member, role }) =>
          role !== 'active' &&
          member.processId === owner?.processId &&
          isCaughtUp(input, member, key),
      );
      hold(isReady, () => `${key} must have a caught-up replica on the target process`);
    }
    // KIP-1071: a caught-up warm-up becomes active or standby, or is revoked.
    const ready = inRole(holders, 'warmup').filter((member) => isCaughtUp(input, member, key));
    for (const member of ready) {
      const still = inRole(places, 'warmup').includes(member);
      hold(!still, () => `a caught-up warm-up of ${key} must not remain a warm-up`);
    }
  }
  expect(warmups, 'warm-ups must fit in the slots').to.be.at.most(warmupsMax);
  // A warm-up occupies its slot until it has been revoked or promoted.
  const there = [...now.keys()]
    .filter(isStateful)
    .reduce((sum, key) => sum + inRole(now.get(key), 'warmup').length, 0);
  if (planted > 0)
    expect(there + planted, 'new warm-ups must fit in the free slots').to.be.at.most(warmupsMax);
  if (isOneParked)
    expect(there + planted, 'a task may wait only if all slots are used').to.be.at.least(
      warmupsMax,
    );
  const isAtHome = [...given.keys(), ...wanted.keys()].every((key) => {
    const [owner] = inRole(wanted.get(key), 'active');
    return !isStateful(key) || inRole(now.get(key), 'active')[0] === owner;
  });
  if (isAtHome) {
    const target = slicesOf(input, { ...refinement, slices: new Map() });
    expect(
      slicesOf(input, refinement),
      'without movements, the slices must equal the target',
    ).to.deep.equal(target);
  }
}
