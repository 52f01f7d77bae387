import { expect } from 'chai';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import { range, sum } from '../../support/assignors/assignment-measures.ts';
import { SeededRandom } from '../../support/assignors/assignment-scenario.ts';
import { KeptDisks, STARTS } from '../../support/assignors/kept-disks.ts';
import {
  bestStateUse,
  expectReferenceOrBetter,
  stateUseOf,
} from '../../support/assignors/state-use.ts';
import { roomForTasks } from '../../support/assignors/volume-room.ts';
import { referenceHighlyAvailable } from '../../support/reference/highly-available.ts';
import { referenceSticky } from '../../support/reference/sticky.ts';
import { isReplay, seeds } from '../../support/seeds.ts';

describe('a start after a full stop, compared with a least-cost matching', function () {
  this.timeout(120_000);
  for (const [disks, problemOf] of Object.entries(STARTS)) {
    describe(`on disks with ${disks}`, () => {
      it('restores the fewest tasks with highly_available, and uses the fewest older copies', () => {
        for (const seed of seeds(100)) {
          const problem = problemOf(seed, 'highly_available');
          const ours = stateUseOf(problem, assignDirectly(problem));
          // The first placement can be uneven, and stays so if that saves a restoration.
          const best = bestStateUse(problem, true);
          if (ours.uneven > 0) expect(ours.restored, `seed ${seed}`).to.be.below(best.restored);
          else expect(ours, `seed ${seed}`).to.include(best);
        }
      });

      it('restores no more tasks with sticky than even shares require', () => {
        for (const seed of seeds(100)) {
          const problem = problemOf(seed, 'sticky');
          const { restored } = stateUseOf(problem, assignDirectly(problem));
          expect(restored, `seed ${seed}`).to.be.at.most(bestStateUse(problem, false).restored);
        }
      });
    });
  }
});

describe('a pod that returns with its disk in a rollout', function () {
  this.timeout(120_000);

  // The matching may move any number of running tasks, which the assignor must not.
  it('restores more tasks than a least-cost matching in at most 2% of the returns', () => {
    const returns = seeds(100).flatMap((seed) => new KeptDisks(seed, 'highly_available').rollOut());
    const misses = returns.filter(
      (problem) =>
        stateUseOf(problem, assignDirectly(problem)).restored >
        bestStateUse(problem, true).restored,
    );
    if (!isReplay) expect(misses.length / returns.length).to.be.at.most(0.02);
  });

  for (const [assignor, reference] of [
    ['highly_available', referenceHighlyAvailable],
    ['sticky', referenceSticky],
  ] as const) {
    it(`moves no more running tasks with ${assignor} than without the revision`, () => {
      for (const seed of seeds(60)) {
        for (const problem of new KeptDisks(seed, assignor).rollOut())
          expectReferenceOrBetter(problem, reference, `seed ${seed}`);
      }
    });
  }
});

describe("the manual's rule for the room on a volume", () => {
  it('allows for every copy that a rollout leaves, and for no more in some groups', () => {
    const unused = seeds(300).map((seed) => {
      const random = new SeededRandom(seed);
      const [pods, threads] = [random.between(2, 12), random.between(1, 3)];
      const taskCounts = range(1, random.between(1, 3)).map(() => random.between(4, 60));
      const standbys = random.pick([0, 0, 1, 2]);
      const disks = new KeptDisks(seed, 'highly_available', {
        pods,
        threads,
        taskCounts,
        standbys,
      });
      disks.rollOut();
      const room = sum(taskCounts.map((tasks) => roomForTasks(tasks, pods, standbys)));
      expect(disks.mostCopies, `seed ${seed}`).to.be.at.most(room);
      return room < sum(taskCounts) ? room - disks.mostCopies : undefined;
    });
    if (!isReplay) expect(unused).to.include(0);
  }).timeout(120_000);
});
