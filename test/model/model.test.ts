import { expect } from 'chai';
import { SeededRandom } from '../support/seeded-random.ts';
import { budgeted, SILENT_NEWCOMER } from './budgets.ts';
import { explore } from './explore.ts';
import { MUTANTS } from './mutants.ts';
import { LATE_REPORT, PLANS, UPDATE_PLANS } from './plans.ts';
import { renderTrace } from './render-trace.ts';
import { walk } from './walks.ts';

const UNBOUNDED = Number.POSITIVE_INFINITY;

describe('model check', () => {
  describe('invariants hold in a shallow search', () => {
    for (const { setup, quickDepth } of [...PLANS, ...UPDATE_PLANS]) {
      it(`${setup.name}: ${quickDepth} moves`, () => {
        const { states, violation } = explore(setup, {
          depthMax: quickDepth,
          statesMax: UNBOUNDED,
        });
        if (violation !== undefined) {
          throw new Error(renderTrace(setup, violation.path, violation.failure));
        }
        expect(states).to.be.above(100);
      });
    }
  });

  describe('invariants hold on random walks, and equal fingerprints behave alike', () => {
    for (const { setup } of [...PLANS, ...UPDATE_PLANS]) {
      it(setup.name, () => {
        const walked = walk(setup, { random: new SeededRandom(1), walks: 5, steps: 60 });
        if (walked.failure !== undefined) {
          throw new Error(renderTrace(setup, walked.path, walked.failure));
        }
        expect(walked.compared).to.be.above(0);
      });
    }
  });

  it('counts a receiver whose death is hidden behind its delayed leave request', () => {
    // No host fails here, so only the leave request can hide the death.
    const setup = budgeted('a drain, a late leave and a kill', {
      drain: 1,
      leaveDelayed: 1,
      kill: 1,
    });
    const { violation, excuses } = explore(setup, { depthMax: 12, statesMax: 1_000 });
    expect(violation).to.equal(undefined);
    expect(excuses).to.have.property('receiverFailed');
  });

  it('counts a stateless task that is revoked for a newcomer that has just failed', () => {
    const { violation, excuses } = explore(SILENT_NEWCOMER, { depthMax: 12, statesMax: 5_000 });
    expect(violation).to.equal(undefined);
    expect(excuses).to.have.property('statelessNewcomer');
  });

  describe('detects', () => {
    for (const { fault, decisions, setup, expectedFailure } of MUTANTS) {
      it(fault, () => {
        const { violation } = explore({ ...setup, decisions }, { depthMax: 14, statesMax: 30_000 });
        expect(violation?.failure).to.match(expectedFailure);
      });
    }

    it('a limit of the protocol: a delayed request of a client whose connections are unknown can release a running task', () => {
      const { violation } = explore(LATE_REPORT, { depthMax: 14, statesMax: 30_000 });
      expect(violation?.failure).to.match(/runs another member's active task/);
      expect(violation?.path.map(({ kind }) => kind)).to.include('delayedRequestArrives');
    });
  });

  describe('a path rendered as a trace ends in the same group state', () => {
    for (const { setup } of PLANS) {
      it(setup.name, () => {
        const { path, state } = walk(setup, { random: new SeededRandom(2), walks: 1, steps: 40 });
        const { group } = state.coordinator.entry;
        const lastGroupLine = renderTrace(setup, path, 'a walk')
          .match(/^group: .*$/gm)
          ?.at(-1);
        expect(lastGroupLine).to.equal(
          group === undefined
            ? 'group: none'
            : `group: ${group.state.toLowerCase()} ${group.groupEpoch}/${group.assignmentEpoch}`,
        );
      });
    }
  });
});
