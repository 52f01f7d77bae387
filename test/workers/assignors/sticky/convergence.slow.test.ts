import { expect } from 'chai';
import type { AssignmentProblem } from '../../../../machines/model/assignment.ts';
import type { TaskList } from '../../../../machines/model/tasks.ts';
import {
  applyResult,
  assignDirectly,
  assignmentMember,
  assignmentProblem,
  withoutDuplicateClaims,
} from '../../../support/assignors/assignment.ts';
import { range } from '../../../support/assignors/assignment-measures.ts';
import { SeededRandom } from '../../../support/assignors/assignment-scenario.ts';
import { expectReferenceOrBetter } from '../../../support/assignors/state-use.ts';
import { referenceSticky } from '../../../support/reference/sticky.ts';
import { isReplay, seeds } from '../../../support/seeds.ts';

/** Regression seed 3627 has rack-aware standbys whose state is on a restarted process's disk. */
const SEEDS = isReplay ? seeds(1) : [...seeds(600), 3627];

describe('assignSticky() with uneven processes, half of which have rack tags', () => {
  it('converges within 3 runs and matches the reference', () => {
    for (const seed of SEEDS) {
      let problem = withoutDuplicateClaims(halfTagged(new SeededRandom(seed)));
      const seen: string[] = [];
      for (let run = 1; run <= 4; run++) {
        const result = assignDirectly(problem);
        if (seed % 10 === 0 && run < 3) {
          expectReferenceOrBetter(problem, referenceSticky, `P9, seed ${seed}`);
        }
        seen.push(JSON.stringify(result.members));
        problem = applyResult(problem, result);
      }
      expect(seen[3], `P4, seed ${seed}`).to.equal(seen[2]);
    }
  });
});

/** Creates a group with random previous ownership and state on disk. */
function halfTagged(random: SeededRandom): AssignmentProblem {
  const subtopologies = range(0, random.between(0, 3)).map((s) => ({
    subtopologyId: String(s),
    taskCount: random.between(1, random.isTrue(0.2) ? 40 : 9),
    stateful: random.isTrue(0.7),
  }));
  const some = (most: number): TaskList =>
    subtopologies.map(({ subtopologyId, taskCount }) => ({
      subtopologyId,
      partitions: range(0, taskCount - 1).filter(() => random.isTrue(most / 20)),
    }));
  const racks = random.between(1, 4);
  const hasHistory = random.isTrue(0.6);
  const members = range(1, random.between(1, random.isTrue(0.2) ? 20 : 8)).flatMap((p) => {
    const clientTags = random.isTrue(0.5)
      ? [
          { key: 'zone', value: String(random.between(1, racks)) },
          { key: 'rack', value: String(random.between(1, 2)) },
        ].slice(0, random.between(1, 2))
      : [];
    const size = random.isTrue(0.2) ? random.between(1, 20) : random.between(1, 4);
    return range(1, size).map((m) => {
      const current = hasHistory && random.isTrue(0.6);
      return assignmentMember(`${String(p).padStart(2, '0')}-${String(m).padStart(2, '0')}`, {
        processId: `p${String(p).padStart(2, '0')}`,
        clientTags,
        active: current ? some(3).filter(({ partitions }) => partitions.length > 0) : [],
        standby: current ? some(2).filter(({ partitions }) => partitions.length > 0) : [],
        taskOffsets: current ? some(3).flatMap((entry) => offsets(entry, random)) : [],
      });
    });
  });
  return assignmentProblem({
    subtopologies,
    members,
    numStandbyReplicas: random.between(0, 3),
    rackAwareAssignmentTags: ['zone', 'rack'].slice(0, random.between(1, 2)),
  });
}

function offsets({ subtopologyId, partitions }: TaskList[number], random: SeededRandom) {
  return partitions.map((partition) => ({
    subtopologyId,
    partition,
    offset: BigInt(random.between(0, 10_000)),
  }));
}
