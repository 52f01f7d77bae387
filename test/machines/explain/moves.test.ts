import { expect } from 'chai';
import { findMoves, type MoveGroup } from '../../../machines/explain/moves.ts';
import type { TargetChange } from '../../../machines/model/assignment-analysis.ts';
import { taskKey, toTaskList } from '../../../machines/model/task-list.ts';
import type { TaskList, TasksByRole } from '../../../machines/model/tasks.ts';
import { NO_TASKS_BY_ROLE } from '../../../machines/model/tasks.ts';
import { fc } from '../../support/fast-check.ts';
import { runCountingYields } from '../../support/machines/run-counting-yields.ts';

const MEMBERS = ['A', 'B', 'C', 'D'];
const TASKS = ['0', '1'].flatMap((subtopologyId) =>
  [0, 1, 2].map((partition) => ({ subtopologyId, partitions: [partition] })),
);

/** Generates a target: each task has at most one active owner and any number of standbys. */
const target = fc.array(
  fc.record({
    active: fc.option(fc.constantFrom(...MEMBERS), { nil: undefined }),
    standby: fc.subarray(MEMBERS),
  }),
  { minLength: TASKS.length, maxLength: TASKS.length },
);

type Target = readonly {
  readonly active: string | undefined;
  readonly standby: readonly string[];
}[];

function targetOf(memberId: string, owners: Target): TasksByRole {
  const tasksWhere = (has: (owner: Target[number]) => boolean): TaskList =>
    toTaskList(TASKS.filter((_, t) => has(owners[t] ?? { active: undefined, standby: [] })));
  return {
    active: tasksWhere(({ active }) => active === memberId),
    standby: tasksWhere(({ standby }) => standby.includes(memberId)),
    warmup: [],
  };
}

function changesOf(before: Target, after: Target): TargetChange[] {
  return MEMBERS.map((memberId) => ({
    memberId,
    before: targetOf(memberId, before),
    after: targetOf(memberId, after),
  }));
}

/** Formats each moved task as `active 0_1 A B`. */
function linesOf(groups: readonly MoveGroup[]): string[] {
  return groups.flatMap(({ role, from, to, tasks }) =>
    tasks.flatMap(({ subtopologyId, partitions }) =>
      partitions.map((partition) => `${role} ${taskKey(subtopologyId, partition)} ${from} ${to}`),
    ),
  );
}

function expectedMoves(before: Target, after: Target): string[] {
  return TASKS.flatMap(({ subtopologyId, partitions: [partition = 0] }, t) => {
    const task = taskKey(subtopologyId, partition);
    const previous = before[t];
    const current = after[t];
    return [
      ...(previous?.active === current?.active
        ? []
        : [`active ${task} ${previous?.active} ${current?.active}`]),
      ...pairs(
        (previous?.standby ?? []).filter(
          (memberId) => current?.standby.includes(memberId) !== true,
        ),
        (current?.standby ?? []).filter(
          (memberId) => previous?.standby.includes(memberId) !== true,
        ),
      ).map(([from, to]) => `standby ${task} ${from} ${to}`),
    ];
  });
}

function pairs(revoked: readonly string[], added: readonly string[]) {
  const count = Math.max(revoked.length, added.length);
  return Array.from({ length: count }, (_, i) => [revoked[i], added[i]] as const);
}

const unlimited = { groups: Number.POSITIVE_INFINITY, tasks: 0 };
const noReasons = () => () => undefined;

describe('findMoves()', () => {
  it('finds each task that moves once, and nothing else', async () => {
    await fc.assert(
      fc.property(target, target, (before, after) => {
        const generator = findMoves(changesOf(before, after), noReasons, unlimited);
        const { groups, taskCount } = runCountingYields(generator).result;
        const lines = linesOf(groups);
        expect(lines.sort()).to.deep.equal(expectedMoves(before, after).sort());
        expect(taskCount).to.equal(lines.length);
        // No two groups have the same role, source, destination and reason.
        const names = groups.map(({ role, from, to, reason }) => `${role} ${from} ${to} ${reason}`);
        expect(new Set(names).size).to.equal(names.length);
      }),
    );
  });

  it('yields after every 100 changes', () => {
    const changes = Array.from({ length: 250 }, (_, i) => ({
      memberId: `m${i}`,
      before: NO_TASKS_BY_ROLE,
      after: { ...NO_TASKS_BY_ROLE, active: [{ subtopologyId: '0', partitions: [i] }] },
    }));
    const { result, yields: stops } = runCountingYields(
      findMoves(changes, noReasons, { groups: 1, tasks: 1 }),
    );
    expect(result.taskCount).to.equal(250);
    // Each of the six passes over the changes yields twice.
    expect(stops).to.equal(6 * 2);
  });

  it('stops collecting once both limits are reached, but still counts every move', async () => {
    await fc.assert(
      fc.property(target, target, fc.nat(6), fc.nat(8), (before, after, groups, tasks) => {
        const changes = changesOf(before, after);
        const whole = runCountingYields(findMoves(changes, noReasons, unlimited)).result;
        const part = runCountingYields(findMoves(changes, noReasons, { groups, tasks })).result;
        expect(part.taskCount).to.equal(whole.taskCount);
        expect(part.groups).to.deep.equal(whole.groups.slice(0, part.groups.length));
        if (part.groups.length < whole.groups.length) {
          expect(part.groups.length).to.be.at.least(groups);
          expect(linesOf(part.groups).length).to.be.at.least(tasks);
        }
      }),
    );
  });

  it('splits groups by reason and looks up no reasons beyond the limits', () => {
    const owners = TASKS.map((_, t) => ({ active: t === 5 ? 'B' : 'A', standby: [] }));
    const changes = changesOf([], owners);
    const even = { leaving: 'unheard', landing: 'belowShare' } as const;
    const odd = { leaving: 'unowned', landing: 'onDisk' } as const;
    const lookups: string[] = [];
    const generator = findMoves(
      changes,
      (memberId, role, subtopologyId) => {
        lookups.push(`${role} ${subtopologyId} ${memberId}`);
        return (partition) => (partition % 2 === 0 ? even : odd);
      },
      { groups: 1, tasks: 1 },
    );
    const { groups } = runCountingYields(generator).result;
    const toA = { role: 'active', from: undefined, to: 'A' };
    expect(groups).to.deep.equal([
      {
        ...toA,
        reason: even,
        tasks: [
          { subtopologyId: '0', partitions: [0, 2] },
          { subtopologyId: '1', partitions: [0] },
        ],
      },
      {
        ...toA,
        reason: odd,
        tasks: [
          { subtopologyId: '0', partitions: [1] },
          { subtopologyId: '1', partitions: [1] },
        ],
      },
    ]);
    expect(lookups).to.deep.equal(['active 0 A', 'active 1 A']);
  });
});
