import { expect } from 'chai';
import fc from 'fast-check';
import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import type { Refinement } from '../../../machines/model/refinement.ts';
import {
  countTasks,
  forEachTask,
  sameTasksByRole,
  taskKey,
} from '../../../machines/model/task-list.ts';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import { surplusOf } from '../../../machines/warmup/assemble.ts';
import { type RefinerInput, refine } from '../../../machines/warmup/refine.ts';
import { isReportRelevant } from '../../../machines/warmup/relevant-reports.ts';
import { times } from '../../support/times.ts';
import { materialize, refineOrThrow, refineWithState } from '../../support/warmup/refiner.ts';
import { checkRefinement } from '../../support/warmup/refiner-invariants.ts';
import {
  groupSpec,
  inputOf,
  LAG,
  PROCESSES,
  STATEFUL_TASKS,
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
    return { ...member, assigned, taskOffsets, taskEndOffsets, reportsOffsets: 'yes' };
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
    input = { ...input, members, waits: refinement.waits, nowMs: input.nowMs + stepMs };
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

describe('refine(): properties', () => {
  it('satisfies invariants H9 to H19 for any valid input', () => {
    fc.assert(
      fc.property(groupSpec, (spec) => {
        const input = inputOf(spec);
        checkRefinement(input, refineOrThrow(input));
      }),
      { numRuns: 500 },
    );
  });

  it('is deterministic and independent of the order of members and reports', () => {
    fc.assert(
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

  it('returns the same result when it reuses a previous index', () => {
    fc.assert(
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
          const { state } = refineWithState(before);
          const input = { ...other, members, subtopologies };
          const full = refine(input);
          const reused = refine({ ...input, previousIndex: state?.index });
          expect(reused && materialize(reused.refinement)).to.deep.equal(
            full && materialize(full.refinement),
          );
        },
      ),
      { numRuns: times(500) },
    );
  });

  it('computes slice presence and active task surplus consistently with the built slice (WU-15)', () => {
    fc.assert(
      fc.property(groupSpec, (spec) => {
        const { state, refinement } = refineWithState(inputOf(spec));
        state?.index.members.forEach(({ memberId, target }, member) => {
          const hasSlice = refinement.slices.has(memberId);
          const slice = refinement.slices.get(memberId);
          expect(hasSlice).to.equal(slice !== undefined);
          expect(surplusOf(state, member)).to.equal(
            countTasks(slice?.active ?? target.active) - countTasks(target.active),
          );
        });
      }),
      { numRuns: times(300) },
    );
  });

  it('is unaffected by reports that isReportRelevant() rejects (WU-2)', () => {
    let irrelevant = 0;
    const reports = fc.uniqueArray(
      fc.record({
        subtopologyId: fc.constant('0'),
        partition: fc.nat({ max: STATEFUL_TASKS - 1 }),
        offset: fc.constantFrom(0n, 9_950n, 10_000n, 2n ** 63n - 1n),
      }),
      { selector: ({ partition }) => partition, maxLength: 3 },
    );
    const memberIndex = fc.nat({ max: PROCESSES.length - 1 });
    fc.assert(
      fc.property(
        groupSpec,
        memberIndex,
        reports,
        reports,
        (spec, i, taskOffsets, taskEndOffsets) => {
          // Exclude tasks with neither a holder nor a target owner: they also count as movements.
          const taskCount = spec.tasks.length;
          const subtopologies = [{ subtopologyId: '0', taskCount, stateful: true }];
          const input = { ...inputOf(spec), subtopologies };
          const before = input.members[i];
          if (before === undefined) throw new Error('Member index out of range');
          const after = { ...before, taskOffsets, taskEndOffsets, reportedAtMs: 5_000 };
          const { refinement, state } = refineWithState(input);
          if (state !== undefined && isReportRelevant(state.index, before, after, LAG)) return;
          irrelevant++;
          const recomputed = refineOrThrow({ ...input, members: input.members.with(i, after) });
          expect(materialize(recomputed)).to.deep.equal(materialize(refinement));
        },
      ),
      { numRuns: 1_000 },
    );
    expect(irrelevant).to.be.greaterThan(100);
  });

  it('reaches the target in a number of steps bounded by the slots if replicas catch up', () => {
    fc.assert(
      fc.property(groupSpec, (spec) => {
        const input = inputOf(spec);
        const steps = run(input, () => 0n, 1000);
        // Each round takes one step to start warm-ups and one to grant. The constant allows for
        // members that have not reported yet.
        const rounds = Math.ceil(spec.tasks.length / spec.warmupsMax);
        expect(steps).to.be.at.most(2 * rounds + 3);
      }),
      { numRuns: 300 },
    );
  });

  it('reaches the target for any reported lags without moving a task back', () => {
    const lags = fc.array(fc.option(fc.bigInt({ min: -1n, max: 300n }), { nil: undefined }), {
      minLength: 20,
      maxLength: 20,
    });
    fc.assert(
      fc.property(groupSpec, lags, (spec, samples) => {
        const lagOf = (round: number, key: string) =>
          samples[(round * 7 + key.charCodeAt(key.length - 1)) % samples.length];
        run(inputOf(spec), lagOf, 200_000);
      }),
      { numRuns: 300 },
    );
  });

  it('reaches the target without any reports, because waits time out', () => {
    fc.assert(
      fc.property(groupSpec, (spec) => {
        run(inputOf(spec), () => undefined, 200_000);
      }),
      { numRuns: 150 },
    );
  });
});
