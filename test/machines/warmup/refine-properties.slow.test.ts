import { expect } from 'chai';
import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import type { Refinement } from '../../../machines/model/refinement.ts';
import { forEachTask, sameTasksByRole, taskKey } from '../../../machines/model/task-list.ts';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import { type RefinerInput, refine } from '../../../machines/warmup/refine.ts';
import { fc } from '../../support/fast-check.ts';
import { times } from '../../support/times.ts';
import {
  materialize,
  refineOrThrow,
  refineToText,
  refineWithState,
} from '../../support/warmup/refiner.ts';
import { checkRefinement } from '../../support/warmup/refiner-invariants.ts';
import {
  type GroupSpec,
  groupSpec,
  inputOf,
  PROCESSES,
} from '../../support/warmup/refiner-states.ts';

/** Returns the members after reconciling to a refinement, with replica lags from `lagOf`. */
function reconciled(
  { members }: RefinerInput,
  { slices }: Refinement,
  lagOf: (member: RefinerMember, key: string) => bigint | undefined,
): readonly RefinerMember[] {
  return members.map((member) => {
    const assigned = slices.get(member.memberId) ?? member.target;
    const taskOffsets: TaskOffset[] = [];
    const taskEndOffsets: TaskOffset[] = [];
    for (const role of ['standby', 'warmup'] as const) {
      forEachTask(assigned[role], (subtopologyId, partition) => {
        const lag = lagOf(member, taskKey(subtopologyId, partition));
        if (lag === undefined) return;
        taskOffsets.push({ subtopologyId, partition, offset: 10_000n - lag });
        taskEndOffsets.push({ subtopologyId, partition, offset: 10_000n });
      });
    }
    const reports = { taskOffsets, taskEndOffsets, reportsOffsets: 'yes' } as const;
    return { ...member, ...reports, assigned, isAttentive: true };
  });
}

/**
 * Refines and reconciles until the target is reached, checking the invariants at every step.
 *
 * @returns The number of steps.
 */
function run(
  from: RefinerInput,
  lagOf: (round: number, key: string) => bigint | undefined,
  stepMs: number,
): number {
  const holders = new Map<string, string[]>();
  let input = from;
  for (let round = 1; round <= 100; round++) {
    const refinement = refineOrThrow(input);
    checkRefinement(input, refinement);
    const members = reconciled(input, refinement, (_, key) => lagOf(round, key));
    recordHolders(holders, members);
    const isOnTarget = members.every(({ assigned, target }) => sameTasksByRole(assigned, target));
    if (isOnTarget) {
      for (const [key, past] of holders) {
        expect(new Set(past).size, `${key} must not return to a previous holder: ${past}`).to.equal(
          past.length,
        );
        expect(past.length, `${key} must move at most twice: ${past}`).to.be.at.most(3);
      }
      return round;
    }
    const { waits, standbyWaits } = refinement;
    // A gateway measures the end that the replicas are now catching up with.
    const measured = { measuredAtMs: input.nowMs, end: 10_000n, size: 10_000n, emptiedEnds: [] };
    const measuredEndOf = input.measuredEndOf && (() => measured);
    input = { ...input, members, waits, standbyWaits, measuredEndOf, nowMs: input.nowMs + stepMs };
  }
  throw new Error('The target was not reached in 100 steps');
}

function recordHolders(holders: Map<string, string[]>, members: readonly RefinerMember[]): void {
  for (const { memberId, assigned } of members) {
    forEachTask(assigned.active, (subtopologyId, partition) => {
      const key = taskKey(subtopologyId, partition);
      const past = holders.get(key) ?? [];
      if (past.at(-1) !== memberId) past.push(memberId);
      holders.set(key, past);
    });
  }
}

/** A drain waits for a warm-up without a time limit. */
function withoutDrains(spec: GroupSpec): RefinerInput {
  const input = inputOf(spec);
  return { ...input, members: input.members.map((member) => ({ ...member, isDraining: false })) };
}

describe('refine(): properties', () => {
  it('satisfies every invariant for any valid input', async () => {
    await fc.assert(
      fc.property(groupSpec, (spec) => {
        const input = inputOf(spec);
        checkRefinement(input, refineOrThrow(input));
      }),
      { numRuns: times(800) },
    );
  });

  it('keeps a caught-up warm-up that loses its slot as a standby', () => {
    const { slices } = refineToText(
      {
        A: { has: '0:[0-1]' },
        B: { has: '[]|[]|0:[0]', target: '0:[0]', reports: '0_0:8900/9000' },
        C: { has: '[]|[]|0:[1]', target: '0:[1]', reports: '0_1:10/9000' },
      },
      {
        warmupsMax: 1,
        usesPlacementRules: true,
      },
    );
    expect(slices).to.deep.equal({ A: '0:[0-1]|[]|[]', B: '[]|0:[0]|[]', C: '[]|[]|0:[1]' });
  });

  it('is deterministic and independent of the order of members and reports', async () => {
    await fc.assert(
      fc.property(groupSpec, (spec) => {
        const input = inputOf(spec);
        const members = input.members.map((member) => ({
          ...member,
          taskOffsets: member.taskOffsets.toReversed(),
          taskEndOffsets: member.taskEndOffsets.toReversed(),
        }));
        const refinement = refineOrThrow(input);
        expect(materialize(refineOrThrow(input))).to.deep.equal(materialize(refinement));
        expect(materialize(refineOrThrow({ ...input, members }))).to.deep.equal(
          materialize(refinement),
        );
        const backwards = input.members.toReversed();
        expect(materialize(refineOrThrow({ ...input, members: backwards }))).to.deep.equal(
          materialize(refinement),
        );
      }),
      { numRuns: 300 },
    );
  });

  it('returns the same result when it reuses a previous index', async () => {
    await fc.assert(
      fc.property(
        groupSpec,
        groupSpec,
        fc.array(fc.boolean(), { minLength: PROCESSES.length, maxLength: PROCESSES.length }),
        fc.nat({ max: PROCESSES.length }),
        (first, second, changes, shift) => {
          const before = inputOf(first);
          const other = inputOf(second);
          const { subtopologies } = before;
          // Change the tasks of some members, then reorder the members and drop some.
          const mixed = before.members.map((member, i) =>
            changes[i] === true ? (other.members[i] ?? member) : member,
          );
          const members = [...mixed.slice(shift), ...mixed.slice(0, shift)].slice(
            0,
            1 + (shift % PROCESSES.length) + 3,
          );
          const { index } = refineWithState(before);
          const input = { ...other, members, subtopologies };
          const full = refine(input);
          const reused = refine({ ...input, previousIndex: index });
          expect(reused && materialize(reused.refinement)).to.deep.equal(
            full && materialize(full.refinement),
          );
        },
      ),
      { numRuns: times(500) },
    );
  });

  it('computes slice presence consistently with the built slice (WU-15)', async () => {
    await fc.assert(
      fc.property(groupSpec, (spec) => {
        const { index, refinement } = refineWithState(inputOf(spec));
        index?.members.forEach(({ memberId }) => {
          const hasSlice = refinement.slices.has(memberId);
          const slice = refinement.slices.get(memberId);
          expect(hasSlice).to.equal(slice !== undefined);
        });
      }),
      { numRuns: times(300) },
    );
  });

  it('reaches the target in a number of steps bounded by the slots if replicas catch up', async () => {
    await fc.assert(
      fc.property(groupSpec, (spec) => {
        const input = inputOf(spec);
        // The target is old, so that no task waits for a report or for a process to take a detour.
        const steps = run({ ...input, targetAtMs: -input.waitMaxMs }, () => 0n, 1000);
        const { moves } = refineOrThrow({ ...input, targetAtMs: -input.waitMaxMs });
        const detours = moves.filter(
          (move) =>
            move.finalOwner !== undefined ||
            (move.kind === 'staged' && ['sameThread', 'replanning'].includes(move.warming)),
        );
        // Each round takes one step to start warm-ups and one to grant. The constant allows for
        // members that have not reported yet.
        const rounds = Math.ceil(spec.tasks.length / spec.warmupsMax) + detours.length;
        expect(steps).to.be.at.most(2 * rounds + 3);
      }),
      { numRuns: 300 },
    );
  });

  it('reaches the target for any reported lags without moving a task back', async () => {
    const lags = fc.array(fc.option(fc.bigInt({ min: -1n, max: 300n }), { nil: undefined }), {
      minLength: 20,
      maxLength: 20,
    });
    await fc.assert(
      fc.property(groupSpec, lags, (spec, samples) => {
        const lagOf = (round: number, key: string) =>
          samples[(round * 7 + key.charCodeAt(key.length - 1)) % samples.length];
        run(withoutDrains(spec), lagOf, 200_000);
      }),
      { numRuns: 300 },
    );
  });

  it('reaches the target without any reports, because waits time out', async () => {
    await fc.assert(
      fc.property(groupSpec, (spec) => {
        run(withoutDrains(spec), () => undefined, 200_000);
      }),
      { numRuns: 150 },
    );
  });
});
