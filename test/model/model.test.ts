import { expect } from 'chai';
import { SeededRandom } from '../support/seeded-random.ts';
import { explore } from './explore.ts';
import { historyOf } from './history.ts';
import { MUTANTS } from './mutants.ts';
import { walk } from './walks.ts';
import { LATE_REPORT, PLANS } from './worlds.ts';

const UNBOUNDED = Number.POSITIVE_INFINITY;

describe('model check', () => {
  describe('invariants hold in a shallow search', () => {
    for (const { setup, quick } of PLANS) {
      it(`${setup.name}: ${quick.worlds} states within ${quick.depthMax} moves`, () => {
        const { worlds, violation } = explore(setup, { ...quick, worldsMax: UNBOUNDED });
        if (violation !== undefined) {
          throw new Error(historyOf(setup, violation.path, violation.broken));
        }
        expect(worlds).to.equal(quick.worlds);
      });
    }
  });

  describe('invariants hold on random walks, and equal fingerprints behave alike', () => {
    for (const { setup } of PLANS) {
      it(setup.name, () => {
        const walked = walk(setup, { random: new SeededRandom(1), walks: 5, steps: 60 });
        if (walked.broken !== undefined) {
          throw new Error(historyOf(setup, walked.path, walked.broken));
        }
        expect(walked.compared).to.be.above(0);
      });
    }
  });

  describe('detects', () => {
    for (const { fault, decisions, setup, noticed } of MUTANTS) {
      it(fault, () => {
        const { violation } = explore({ ...setup, decisions }, { depthMax: 14, worldsMax: 30_000 });
        expect(violation?.broken).to.match(noticed);
      });
    }

    it('a limit of the protocol: a delayed request can release a task that is still running', () => {
      const { violation } = explore(LATE_REPORT, { depthMax: 14, worldsMax: 30_000 });
      expect(violation?.broken).to.match(/runs another member's active task/);
      expect(violation?.path.map(({ kind }) => kind)).to.include('lateArrives');
    });
  });

  describe('a path rendered as a trace ends in the same group state', () => {
    for (const { setup } of PLANS) {
      it(setup.name, () => {
        const { path, world } = walk(setup, { random: new SeededRandom(2), walks: 1, steps: 40 });
        const { group } = world.coordinator.entry;
        const told = historyOf(setup, path, 'a walk')
          .match(/^group: .*$/gm)
          ?.at(-1);
        expect(told).to.equal(
          group === undefined
            ? 'group: none'
            : `group: ${group.state.toLowerCase()} ${group.groupEpoch}/${group.assignmentEpoch}`,
        );
      });
    }
  });
});
