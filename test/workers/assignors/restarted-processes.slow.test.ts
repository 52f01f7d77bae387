import type { AssignmentProblem } from '../../../machines/model/assignment.ts';
import {
  assignmentMember as member,
  assignmentProblem as problem,
  tasks,
  withoutDuplicateClaims,
} from '../../support/assignors/assignment.ts';
import { SeededRandom } from '../../support/assignors/assignment-scenario.ts';
import { expectReferenceOrBetter } from '../../support/assignors/state-use.ts';
import { referenceHighlyAvailable } from '../../support/reference/highly-available.ts';
import { referenceSticky } from '../../support/reference/sticky.ts';
import { seeds } from '../../support/seeds.ts';

const REFERENCES = [
  ['sticky', referenceSticky],
  ['highly_available', referenceHighlyAvailable],
] as const;

/** Creates a small group with plenty of state on disk and possibly stale members. */
function diskScenario(seed: number): AssignmentProblem {
  const random = new SeededRandom(seed);
  const partitions = Array.from({ length: random.between(2, 9) }, (_, p) => p);
  const some = (share: number): number[] => partitions.filter(() => random.isTrue(share));
  const [current, stale] = [random.pick([0.1, 0.3]), random.pick([0, 0.2])];
  const members = Array.from({ length: random.between(2, 5) }, (_, process) =>
    Array.from({ length: random.between(1, 3) }, (_, i) =>
      member(`m${process}-${i}`, {
        processId: `p${process}`,
        topologyEpoch: random.isTrue(stale) ? 0 : 1,
        active: tasks({ 0: some(current) }),
        standby: tasks({ 0: some(current) }),
        warmup: tasks({ 0: some(stale) }),
        taskOffsets: some(0.3).map((partition) => ({
          subtopologyId: '0',
          partition,
          offset: BigInt(random.between(1, 9)),
        })),
      }),
    ),
  ).flat();
  return withoutDuplicateClaims(
    problem({
      subtopologies: [{ subtopologyId: '0', taskCount: partitions.length, stateful: true }],
      numStandbyReplicas: random.pick([1, 1, 2]),
      members,
    }),
  );
}

describe('a process that restarts with state on disk (Q9)', () => {
  it('matches or improves on the reference for random ownership and stale members', () => {
    for (const seed of seeds(400)) {
      const before = diskScenario(seed);
      for (const [assignor, reference] of REFERENCES) {
        const input = { ...before, assignor };
        expectReferenceOrBetter(input, reference, `${assignor}, seed ${seed}`);
      }
    }
  }).timeout(20_000);
});
