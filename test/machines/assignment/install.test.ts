import { expect } from 'chai';
import { installResult } from '../../../machines/assignment/install.ts';
import { prepareTarget } from '../../../machines/assignment/prepare-target.ts';
import type { RunProblem } from '../../../machines/model/assignment.ts';
import { emptyGroupEntry, newMember } from '../../../machines/model/empty.ts';
import type { Group, GroupEntry } from '../../../machines/model/group.ts';
import { withEpoch } from '../../../machines/model/task-list.ts';
import type { TasksByRole } from '../../../machines/model/tasks.ts';
import { apply } from '../../../machines/state/apply.ts';
import type { DecisionContext } from '../../../machines/state/decision.ts';
import { DecisionBuilder } from '../../../machines/state/decision-builder.ts';
import { assignmentOf } from '../../../machines/state/member-fields.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { fc } from '../../support/fast-check.ts';
import { runCountingYields } from '../../support/machines/run-counting-yields.ts';
import { readRoles, writeRoles } from '../../support/warmup/refiner.ts';

const GROUP = { groupId: 'G' } as const;

/** Sets a member's assigned and target tasks. Undefined `assignedTasks` removes the member. */
type Step = {
  readonly memberId: string;
  readonly assignedTasks: string | undefined;
  readonly target: string | undefined;
  readonly instanceId: string | null;
  /** Leaves the target unchanged. */
  readonly keepsTarget?: boolean;
};

function recordsOf({
  memberId,
  assignedTasks,
  target,
  instanceId,
  keepsTarget,
}: Step): readonly GroupRecord[] {
  const targetRecord: GroupRecord = {
    ...GROUP,
    type: 'targetMember',
    memberId,
    value: target === undefined ? null : readRoles(target),
  };
  if (assignedTasks === undefined) {
    return [
      { ...targetRecord, value: null },
      { ...GROUP, type: 'currentAssignment', memberId, value: null },
      { ...GROUP, type: 'memberMetadata', memberId, value: null },
    ];
  }
  const { memberId: _, ...value } = { ...newMember(memberId), instanceId };
  const { active, standby, warmup } = readRoles(assignedTasks);
  const assigned = { active: withEpoch(active, 1), standby, warmup };
  return [
    { ...GROUP, type: 'memberMetadata', memberId, value },
    {
      ...GROUP,
      type: 'currentAssignment',
      memberId,
      value: assignmentOf({ ...newMember(memberId), assigned }),
    },
    ...(keepsTarget === true ? [] : [targetRecord]),
  ];
}

function applySteps(before: GroupEntry, steps: readonly Step[]): GroupEntry {
  return steps.flatMap(recordsOf).reduce(apply, before);
}

function existing({ group }: GroupEntry): Group {
  if (group === undefined) throw new Error('no group');
  return group;
}

/** Installs the result of a run that started on `original` into the `current` entry. */
function installIn(
  current: GroupEntry,
  original: Group,
  computed: ReadonlyMap<string, TasksByRole>,
  { isPrepared }: { readonly isPrepared: boolean },
) {
  const memberIds = [...computed.keys()];
  const result = {
    memberIds,
    installed: memberIds.map((memberId) => original.targets.get(memberId)),
    targets: [...computed.values()],
    unassigned: [],
  };
  const run = {
    run: 1,
    groupEpoch: 2,
    topologyEpoch: 0,
    instanceIds: original.staticMembers,
    waitingMemberId: undefined,
  };
  const builder = new DecisionBuilder(current, { nowMs: 5 } as DecisionContext);
  installResult(builder, run, {
    kind: 'assigned',
    incarnation: 1,
    run: 1,
    groupEpoch: 2,
    problem: { group: original } as RunProblem,
    result,
    ...(isPrepared && { prepared: runCountingYields(prepareTarget(original, result)).result }),
  });
  return builder.build({ kind: 'response', value: undefined });
}

/** A naive reference implementation of each member's expected target. */
function expectedTargets(
  current: Group,
  original: Group,
  computed: ReadonlyMap<string, TasksByRole>,
) {
  const expected = new Map<string, string>();
  for (const { memberId, instanceId } of current.members.values()) {
    const replaced = instanceId === null ? undefined : original.staticMembers.get(instanceId);
    const isInherited = replaced !== undefined && !current.members.has(replaced);
    const from = original.members.has(memberId) ? memberId : isInherited ? replaced : undefined;
    expected.set(memberId, writeRoles(computed.get(from ?? '') ?? readRoles()));
  }
  return expected;
}

const tasks = fc.constantFrom('[]|[]|[]', '0:[0]|[]|[]', '0:[1]|[]|[]', '[]|0:[0]|[]');
const step: fc.Arbitrary<Step> = fc.record({
  memberId: fc.constantFrom('A', 'B', 'C', 'D'),
  assignedTasks: fc.option(tasks, { nil: undefined }),
  target: fc.option(tasks, { nil: undefined }),
  instanceId: fc.constantFrom(null, null, 'i', 'j'),
  keepsTarget: fc.boolean(),
});
const steps = fc.array(step, { maxLength: 8 });

describe('installResult()', () => {
  it('passes the target of a static member to its replacement (OFF-3b)', () => {
    const member = (memberId: string, instanceId: string | null): Step => ({
      memberId,
      instanceId,
      assignedTasks: '[]|[]|[]',
      target: undefined,
    });
    const original = applySteps(emptyGroupEntry('G'), [
      member('S1', 'i'),
      member('T', 'j'),
      member('gone', null),
    ]);
    const current = applySteps(emptyGroupEntry('G'), [
      member('S2', 'i'),
      member('T', 'j'),
      member('late', null),
    ]);
    const computed = new Map(
      ['S1', 'T', 'gone'].map((memberId, index) => [memberId, readRoles(`0:[${index}]|[]|[]`)]),
    );
    const { nextEntry: folded } = installIn(current, existing(original), computed, {
      isPrepared: true,
    });
    const installed = [...existing(folded ?? current).targets].map(([memberId, target]) => [
      memberId,
      writeRoles(target),
    ]);
    expect(Object.fromEntries(installed)).to.deep.equal({
      S2: writeRoles(readRoles('0:[0]|[]|[]')),
      T: writeRoles(readRoles('0:[1]|[]|[]')),
      late: writeRoles(readRoles()),
    });
  });

  it('installs the result correctly after any membership changes during the run (OFF-3, ASG-8, ASG-10)', async () => {
    await fc.assert(
      fc.property(
        steps,
        steps,
        fc.array(tasks, { minLength: 4, maxLength: 4 }),
        fc.boolean(),
        (beforeRun, duringRun, results, isPrepared) => {
          const start = applySteps(emptyGroupEntry('G'), [
            { memberId: 'A', assignedTasks: '[]|[]|[]', target: undefined, instanceId: null },
            ...beforeRun,
          ]);
          const original = existing(start);
          const current = applySteps(start, duringRun);
          const computed = new Map(
            [...original.members.keys()].map((id, index) => [id, readRoles(results[index])]),
          );
          const { records, nextEntry: folded } = installIn(current, original, computed, {
            isPrepared,
          });

          const after = existing(folded ?? current);
          expect(folded).to.deep.equal(records.reduce(apply, current));
          for (const [memberId, expected] of expectedTargets(
            existing(current),
            original,
            computed,
          )) {
            expect(writeRoles(after.targets.get(memberId) ?? readRoles()), memberId).to.equal(
              expected,
            );
          }
          // Expect one record per changed target, sorted by member id, then the target metadata.
          const changed = [...after.members.keys()].filter((id) => {
            const before = existing(current).targets.get(id);
            const target = after.targets.get(id);
            return before === undefined || writeRoles(before) !== writeRoles(target ?? readRoles());
          });
          expect(
            records.map((record) => ('memberId' in record ? record.memberId : record.type)),
          ).to.deep.equal([...changed.sort(), 'targetMetadata']);
        },
      ),
      { numRuns: 500 },
    );
  });
});

describe('prepareTarget()', () => {
  it('yields after each chunk of members', () => {
    const ids = Array.from({ length: 450 }, (_, index) => `m${index}`);
    const members = ids.map(
      (memberId): Step => ({
        memberId,
        assignedTasks: '[]|[]|[]',
        target: undefined,
        instanceId: null,
      }),
    );
    const original = existing(applySteps(emptyGroupEntry('G'), members));
    const result = {
      memberIds: ids,
      installed: ids.map(() => undefined),
      targets: ids.map((_, index) => readRoles(`0:[${index}]|[]|[]`)),
      unassigned: [],
    };
    const { result: prepared, yields: stops } = runCountingYields(prepareTarget(original, result));
    expect(prepared.changes).to.have.length(450);
    // There are two passes over the members, and each yields twice.
    expect(stops).to.equal(2 + 2);
  });
});
