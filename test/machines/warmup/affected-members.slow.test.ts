import { expect } from 'chai';
import {
  emptyGroupEntry,
  INITIAL_MEMBER_TRANSIENT,
  newMember,
  newTransientState,
} from '../../../machines/model/empty.ts';
import { withEpoch } from '../../../machines/model/task-list.ts';
import { NO_HELD_TASKS } from '../../../machines/model/tasks.ts';
import { apply } from '../../../machines/state/apply.ts';
import { assignmentOf, metadataOf } from '../../../machines/state/member-fields.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import {
  type AffectedMembers,
  findAffectedMembers,
} from '../../../machines/warmup/affected-members.ts';
import type { RefinerInput } from '../../../machines/warmup/refine.ts';
import { sumRestoringLags } from '../../../machines/warmup/reports.ts';
import { fc } from '../../support/fast-check.ts';
import { writeTasks } from '../../support/machines/task-notation.ts';
import { times } from '../../support/times.ts';
import {
  type MemberSpec,
  materialize,
  refineOrThrow,
  refinerInput,
} from '../../support/warmup/refiner.ts';

const TASKS = 6;
const MEMBERS = ['A1', 'A2', 'B1', 'B2', 'C', 'D', 'E', 'F', 'G', 'H', 'I', 'J'];

const anyMember = fc.nat({ max: MEMBERS.length - 1 });
const optionalMember = fc.option(anyMember, { freq: 2, nil: undefined });
/** Generates a task's current and target placement and its reported lag. Members are indexes. */
const task = fc.record({
  holder: fc.oneof(
    { weight: 9, arbitrary: anyMember },
    { weight: 1, arbitrary: fc.constant(undefined) },
  ),
  /** A second holder, which only a log written by another coordinator can contain. */
  claimant: fc.oneof(
    { weight: 30, arbitrary: fc.constant(undefined) },
    { weight: 1, arbitrary: anyMember },
  ),
  movesTo: fc.oneof(
    { weight: 4, arbitrary: fc.constant(undefined) },
    { weight: 1, arbitrary: anyMember },
  ),
  hasNoTargetOwner: fc.integer({ min: 0, max: 30 }).map((roll) => roll === 30),
  replica: optionalMember,
  role: fc.constantFrom('standby', 'warmup'),
  standbyMovesTo: fc.oneof(
    { weight: 4, arbitrary: fc.constant(undefined) },
    { weight: 1, arbitrary: anyMember },
  ),
  lag: fc.constantFrom(undefined, 0, 100, 5_000),
  isRestoring: fc.integer({ min: 0, max: 9 }).map((roll) => roll === 9),
  onDisk: fc.oneof(
    { weight: 4, arbitrary: fc.constant(undefined) },
    { weight: 1, arbitrary: anyMember },
  ),
});
type Task = typeof task extends fc.Arbitrary<infer T> ? T : never;

function memberSpecsOf(tasks: readonly Task[]): Readonly<Record<string, MemberSpec>> {
  const lists = MEMBERS.map(() => ({
    has: { active: [] as number[], standby: [] as number[], warmup: [] as number[] },
    target: { active: [] as number[], standby: [] as number[] },
    reports: [] as string[],
  }));
  tasks.forEach((spec, partition) => {
    const { holder, claimant, replica, role, onDisk, lag } = spec;
    const owner = spec.movesTo ?? holder ?? 0;
    const targetStandby = spec.standbyMovesTo ?? replica;
    for (const member of new Set([holder, claimant])) {
      if (member !== undefined) lists[member]?.has.active.push(partition);
    }
    if (!spec.hasNoTargetOwner) lists[owner]?.target.active.push(partition);
    if (replica !== undefined && replica !== holder && replica !== claimant) {
      lists[replica]?.has[role === 'warmup' ? 'warmup' : 'standby'].push(partition);
    }
    if (targetStandby !== undefined && targetStandby !== owner)
      lists[targetStandby]?.target.standby.push(partition);
    const restorer = spec.isRestoring ? holder : undefined;
    if (restorer !== undefined) lists[restorer]?.reports.push(`0_${partition}:1000/10000`);
    for (const member of new Set([replica, onDisk])) {
      if (member !== undefined && member !== restorer && lag !== undefined) {
        lists[member]?.reports.push(`0_${partition}:${10_000 - lag}/10000`);
      }
    }
  });
  const write = (partitions: readonly number[]) =>
    writeTasks(partitions.length === 0 ? [] : [{ subtopologyId: '0', partitions }]);
  return Object.fromEntries(
    lists.map(({ has, target, reports }, i) => {
      const memberId = MEMBERS[i] ?? '';
      const memberSpec = {
        process: `p${memberId[0]}`,
        has: [has.active, has.standby, has.warmup].map(write).join('|'),
        target: [target.active, target.standby].map(write).join('|'),
        reports: reports.join(),
      };
      return [memberId, memberSpec];
    }),
  );
}

/** Builds a group from the members and returns the affected ones. */
function affectedMembersOf(input: RefinerInput): AffectedMembers {
  const { members, usesPlacementRules, acceptableRecoveryLag } = input;
  let { members: reports, restoringMembers } = newTransientState(1);
  for (const member of members) {
    const { memberId, taskOffsets, taskEndOffsets } = member;
    reports = reports.set(memberId, { ...INITIAL_MEMBER_TRANSIENT, taskOffsets, taskEndOffsets });
    if (usesPlacementRules && sumRestoringLags(member, acceptableRecoveryLag) > 0n)
      restoringMembers = restoringMembers.set(memberId, true);
  }
  const records = members.flatMap(({ memberId, processId, assigned, target }): GroupRecord[] => {
    const { active, standby, warmup } = assigned;
    const held = { active: withEpoch(active, 1), standby, warmup };
    const member = { ...newMember(memberId), processId, assigned: held };
    return [
      { type: 'memberMetadata', groupId: 'G', memberId, value: metadataOf(member) },
      { type: 'targetMember', groupId: 'G', memberId, value: target },
      {
        type: 'currentAssignment',
        groupId: 'G',
        memberId,
        value: { ...assignmentOf(member), pendingRevocation: NO_HELD_TASKS },
      },
    ];
  });
  const { group } = records.reduce(apply, emptyGroupEntry('G'));
  if (group === undefined) throw new Error('Expected the records to create a group');
  const subtopology = {
    subtopologyId: '0',
    taskCount: TASKS,
    stateful: true,
    sourceTopics: [],
    repartitionSinkTopics: [],
    stateChangelogTopics: [],
    repartitionSourceTopics: [],
  };
  return findAffectedMembers(
    group,
    {
      topologyEpoch: 0,
      metadataHash: 0n,
      problem: undefined,
      subtopologies: [subtopology],
      missingInternalTopics: [],
    },
    { members: reports, restoringMembers },
    usesPlacementRules,
  );
}

describe('findAffectedMembers()', () => {
  it('selects members that yield the same refinement as the whole group', async () => {
    const seen = { whole: 0, subset: 0, none: 0 };
    await fc.assert(
      fc.property(
        fc.array(task, { minLength: TASKS, maxLength: TASKS }),
        fc.boolean(),
        (tasks, usesPlacementRules) => {
          const subtopologies = [{ subtopologyId: '0', taskCount: TASKS, stateful: true }];
          const whole = refinerInput(memberSpecsOf(tasks), { subtopologies, usesPlacementRules });
          const { members: affected, isSubset } = affectedMembersOf(whole);
          seen[affected.length === 0 ? 'none' : isSubset ? 'subset' : 'whole']++;
          const ids = new Set(affected.map(({ memberId }) => memberId));
          const members = whole.members.filter(({ memberId }) => ids.has(memberId));
          const subset = refineOrThrow({ ...whole, members, isSubset });
          expect(materialize(subset)).to.deep.equal(materialize(refineOrThrow(whole)));
        },
      ),
      { numRuns: times(700) },
    );
    expect(seen.whole).to.be.greaterThan(200);
    expect(seen.subset).to.be.greaterThan(200);
    expect(seen.none).to.be.greaterThan(20);
  });

  it('runs a task on one member if the better copy is on a second holder', () => {
    const input = refinerInput(
      {
        A: { process: 'pA', has: '0:[0]||', target: '0:[0]|', reports: '0_0:1000/10000' },
        B: { process: 'pB', has: '0:[0]||', target: '|', reports: '0_0:9900/10000' },
      },
      {
        subtopologies: [{ subtopologyId: '0', taskCount: 1, stateful: true }],
        usesPlacementRules: true,
      },
    );
    const { slices } = refineOrThrow(input);
    const active = ['A', 'B'].map((memberId) => writeTasks(slices.get(memberId)?.active ?? []));
    expect(active).to.deep.equal(['[]', '0:[0]']);
  });

  it('selects no members if none holds a task, regardless of state on disk', async () => {
    const unheld = task.map((spec) => ({
      ...spec,
      holder: undefined,
      claimant: undefined,
      replica: undefined,
    }));
    await fc.assert(
      fc.property(fc.array(unheld, { minLength: TASKS, maxLength: TASKS }), (tasks) => {
        const subtopologies = [{ subtopologyId: '0', taskCount: TASKS, stateful: true }];
        const whole = refinerInput(memberSpecsOf(tasks), { subtopologies });
        expect(affectedMembersOf(whole).members).to.deep.equal([]);
        const { slices, moves } = refineOrThrow(whole);
        expect([...slices]).to.deep.equal([]);
        expect(moves.filter(({ kind }) => kind === 'staged')).to.deep.equal([]);
      }),
      { numRuns: times(100) },
    );
  });
});
