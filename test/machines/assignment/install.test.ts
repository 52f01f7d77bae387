import { expect } from 'chai';
import fc from 'fast-check';
import { installResult } from '../../../machines/assignment/install.ts';
import { prepareTarget } from '../../../machines/assignment/prepare-target.ts';
import type { RunProblem } from '../../../machines/model/assignment.ts';
import { emptyGroupEntry, newMember } from '../../../machines/model/empty.ts';
import type { Group, GroupEntry } from '../../../machines/model/group.ts';
import { ownedSince } from '../../../machines/model/task-list.ts';
import type { TasksByRole } from '../../../machines/model/tasks.ts';
import { apply } from '../../../machines/state/apply.ts';
import type { DecisionContext } from '../../../machines/state/decision.ts';
import { DecisionBuilder } from '../../../machines/state/decision-builder.ts';
import { assignmentOf } from '../../../machines/state/member-fields.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { toEnd } from '../../support/machines/to-end.ts';
import { readRoles, writeRoles } from '../../support/warmup/refiner.ts';

const GROUP = { groupId: 'G' } as const;

/** Sets a member's assigned and target tasks. Undefined `assignedTasks` removes the member. */
type Step = {
  readonly memberId: string;
  readonly has: string | undefined;
  readonly target: string | undefined;
  readonly instanceId: string | null;
  /** Leaves the target unchanged. */
  readonly keepsTarget?: boolean;
};

function recordsOf({
  memberId,
  has,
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
  if (has === undefined) {
    return [
      { ...targetRecord, value: null },
      { ...GROUP, type: 'currentAssignment', memberId, value: null },
      { ...GROUP, type: 'memberMetadata', memberId, value: null },
    ];
  }
  const { memberId: _, ...value } = { ...newMember(memberId), instanceId };
  const { active, standby, warmup } = readRoles(has);
  const assigned = { active: ownedSince(active, 1), standby, warmup };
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

function play(before: GroupEntry, steps: readonly Step[]): GroupEntry {
  return steps.flatMap(recordsOf).reduce(apply, before);
}

function existing({ group }: GroupEntry): Group {
  if (group === undefined) throw new Error('no group');
  return group;
}

/** Installs the result of a run that started on `original` into the `current` entry. */
function installIn(
  now: GroupEntry,
  then: Group,
  found: ReadonlyMap<string, TasksByRole>,
  { isPrepared }: { readonly isPrepared: boolean },
) {
  const memberIds = [...found.keys()];
  const result = {
    memberIds,
    installed: memberIds.map((memberId) => then.targets.get(memberId)),
    targets: [...found.values()],
    unassigned: [],
  };
  const run = {
    run: 1,
    groupEpoch: 2,
    topologyEpoch: 0,
    instanceIds: then.staticMembers,
    waitingMemberId: undefined,
  };
  const draft = new DecisionBuilder(now, { nowMs: 5 } as DecisionContext);
  installResult(draft, run, {
    kind: 'assigned',
    incarnation: 1,
    run: 1,
    groupEpoch: 2,
    problem: { group: then } as RunProblem,
    result,
    ...(isPrepared && { prepared: toEnd(prepareTarget(then, result)).result }),
  });
  return draft.build({ kind: 'answer', value: undefined });
}

/** A naive reference implementation of each member's expected target. */
function wantedOf(now: Group, then: Group, found: ReadonlyMap<string, TasksByRole>) {
  const wanted = new Map<string, string>();
  for (const { memberId, instanceId } of now.members.values()) {
    const replaced = instanceId === null ? undefined : then.staticMembers.get(instanceId);
    const isHandedOn = replaced !== undefined && !now.members.has(replaced);
    const from = then.members.has(memberId) ? memberId : isHandedOn ? replaced : undefined;
    wanted.set(memberId, writeRoles(found.get(from ?? '') ?? readRoles()));
  }
  return wanted;
}

const tasks = fc.constantFrom('[]|[]|[]', '0:[0]|[]|[]', '0:[1]|[]|[]', '[]|0:[0]|[]');
const step: fc.Arbitrary<Step> = fc.record({
  memberId: fc.constantFrom('A', 'B', 'C', 'D'),
  has: fc.option(tasks, { nil: undefined }),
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
      has: '[]|[]|[]',
      target: undefined,
    });
    const then = play(emptyGroupEntry('G'), [
      member('S1', 'i'),
      member('T', 'j'),
      member('gone', null),
    ]);
    const now = play(emptyGroupEntry('G'), [
      member('S2', 'i'),
      member('T', 'j'),
      member('late', null),
    ]);
    const found = new Map(
      ['S1', 'T', 'gone'].map((memberId, at) => [memberId, readRoles(`0:[${at}]|[]|[]`)]),
    );
    const { folded } = installIn(now, existing(then), found, { isPrepared: true });
    const installed = [...existing(folded ?? now).targets].map(([memberId, target]) => [
      memberId,
      writeRoles(target),
    ]);
    expect(Object.fromEntries(installed)).to.deep.equal({
      S2: writeRoles(readRoles('0:[0]|[]|[]')),
      T: writeRoles(readRoles('0:[1]|[]|[]')),
      late: writeRoles(readRoles()),
    });
  });

  it('installs the result correctly after any membership changes during the run (OFF-3, ASG-8, ASG-10)', () => {
    fc.assert(
      fc.property(
        steps,
        steps,
        fc.array(tasks, { minLength: 4, maxLength: 4 }),
        fc.boolean(),
        (first, since, given, isPrepared) => {
          const start = play(emptyGroupEntry('G'), [
            { memberId: 'A', has: '[]|[]|[]', target: undefined, instanceId: null },
            ...first,
          ]);
          const then = existing(start);
          const now = play(start, since);
          const found = new Map(
            [...then.members.keys()].map((id, at) => [id, readRoles(given[at])]),
          );
          const { records, folded } = installIn(now, then, found, { isPrepared });

          const after = existing(folded ?? now);
          expect(folded).to.deep.equal(records.reduce(apply, now));
          for (const [memberId, wanted] of wantedOf(existing(now), then, found)) {
            expect(writeRoles(after.targets.get(memberId) ?? readRoles()), memberId).to.equal(
              wanted,
            );
          }
          // Expect one record per changed target, sorted by member id, then the target metadata.
          const changed = [...after.members.keys()].filter((id) => {
            const before = existing(now).targets.get(id);
            const is = after.targets.get(id);
            return before === undefined || writeRoles(before) !== writeRoles(is ?? readRoles());
          });
          expect(
            records.map((each) => ('memberId' in each ? each.memberId : each.type)),
          ).to.deep.equal([...changed.sort(), 'targetMetadata']);
        },
      ),
      { numRuns: 500 },
    );
  });
});

describe('prepareTarget()', () => {
  it('yields after each chunk of members', () => {
    const ids = Array.from({ length: 450 }, (_, at) => `m${at}`);
    const members = ids.map(
      (memberId): Step => ({ memberId, has: '[]|[]|[]', target: undefined, instanceId: null }),
    );
    const then = existing(play(emptyGroupEntry('G'), members));
    const result = {
      memberIds: ids,
      installed: ids.map(() => undefined),
      targets: ids.map((_, at) => readRoles(`0:[${at}]|[]|[]`)),
      unassigned: [],
    };
    const { result: prepared, stops } = toEnd(prepareTarget(then, result));
    expect(prepared.changes).to.have.length(450);
    // There are two passes over the members, and each yields twice.
    expect(stops).to.equal(2 + 2);
  });
});
