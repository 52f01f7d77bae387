import { expect } from 'chai';
import { applyResult, assignDirectly } from '../../../support/assignors/assignment.ts';
import {
  byMember,
  countActives,
  excessStatefulMoves,
  spread,
  statefulMoves,
  sum,
  withActivesOnly,
} from '../../../support/assignors/assignment-measures.ts';
import { forEachState } from '../../../support/assignors/assignment-scenario.ts';
import { expectReferenceOrBetter } from '../../../support/assignors/state-use.ts';
import { referenceSticky } from '../../../support/reference/sticky.ts';
import { isReplay, seeds } from '../../../support/seeds.ts';

/** In the two regression seeds, a restarted process has state for tasks that have no replica. */
const SMALL = isReplay ? seeds(1) : [...seeds(100), 1045, 1291];
const LARGE = seeds(2);

describe('assignSticky() over random groups that change', () => {
  it('matches the reference, satisfies H1 to H7, converges and ignores input order', () => {
    let rounds = 0;
    let secondMoves = 0;
    for (const seed of SMALL) {
      forEachState(seed, 'small', (scenario) => {
        // assignDirectly() validates every result with findViolation(), as production does.
        const { problem } = scenario;
        const result = assignDirectly(problem);
        expectReferenceOrBetter(problem, referenceSticky, 'P9');
        expect(byMember(scenario.shuffled()), 'P2').to.deep.equal(byMember(problem));

        let current = problem;
        let latest = result;
        let round = 1;
        for (; round < 10; round++) {
          current = applyResult(current, latest);
          const next = assignDirectly(current);
          if (round === 1) {
            rounds++;
            if (statefulMoves(current, next) > 0) secondMoves++;
          }
          if (JSON.stringify(next) === JSON.stringify(latest)) break;
          latest = next;
        }
        expect(round, 'P4: rounds to a fixed point').to.be.at.most(3);
        return latest;
      });
    }
    if (!isReplay) expect(secondMoves / rounds, 'P4').to.be.at.most(0.001);
  });

  it('places active tasks independently of standbys and ignores unused tag keys', () => {
    for (const seed of SMALL) {
      forEachState(seed, 'small', ({ problem }) => {
        const actives = [0, 1, 2, 3].map((numStandbyReplicas) =>
          assignDirectly({ ...problem, numStandbyReplicas }).members.map(({ active }) => active),
        );
        for (const assignment of actives) expect(assignment, 'P5').to.deep.equal(actives[0]);
        const withoutTags = assignDirectly({ ...problem, rackAwareAssignmentTags: [] });
        const unknownTags = assignDirectly({
          ...problem,
          rackAwareAssignmentTags: ['nobody', 'has'],
        });
        expect(unknownTags, 'P6').to.deep.equal(withoutTags);
        return assignDirectly(problem);
      });
    }
  });

  it('balances optimally with the fewest stateful moves (Q1, Q2)', () => {
    for (const seed of SMALL) {
      forEachState(seed, 'small', ({ problem }) => {
        const owned = withActivesOnly(problem);
        const memberCount = owned.members.length;
        const result = assignDirectly(owned);
        expect(excessStatefulMoves(owned, result), 'P7').to.equal(0);
        const [stateful, all] = [
          countActives(owned, result, true),
          countActives(owned, result, false),
        ];
        expect(spread(stateful), 'Q1').to.be.at.most(sum(stateful) % memberCount === 0 ? 0 : 1);
        expect(spread(all), 'Q2').to.be.at.most(sum(all) % memberCount === 0 ? 0 : 1);
        return assignDirectly(problem);
      });
    }
  });

  it('is unaffected by order-preserving renames', () => {
    for (const seed of SMALL) {
      forEachState(seed, 'small', ({ problem }) => {
        const members = problem.members.map((m) => ({
          ...m,
          memberId: `é${m.memberId}`,
          processId: `\u{1f600}${m.processId}`,
        }));
        expect(assignDirectly({ ...problem, members })).to.deep.equal(assignDirectly(problem));
        return assignDirectly(problem);
      });
    }
  });

  it('satisfies H1 to H7 and converges in large groups, stateful actives in one run', () => {
    for (const seed of LARGE) {
      forEachState(seed, 'large', ({ problem }) => {
        let current = problem;
        let latest = assignDirectly(problem);
        let round = 1;
        for (; round < 10; round++) {
          current = applyResult(current, latest);
          const next = assignDirectly(current);
          expect(statefulMoves(current, next), 'P4: stateful actives moved').to.equal(0);
          if (JSON.stringify(next) === JSON.stringify(latest)) break;
          latest = next;
        }
        // Standbys may need more than three rounds when tags force them into a full rack.
        expect(round, 'P4: rounds to a fixed point').to.be.below(10);
        return latest;
      });
    }
  }).timeout(60_000);
});
