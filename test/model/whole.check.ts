import { expect } from 'chai';
import { explore } from './explore.ts';
import { historyOf } from './history.ts';
import { MOVE_KINDS, type MoveKind } from './moves.ts';
import { PLANS } from './worlds.ts';

/** The minimum number of states across all setups. */
const WORLDS_MIN = 200_000;

describe('full model check', () => {
  const met = new Map<MoveKind, number>();
  const report: string[] = [];
  let worldsInAll = 0;

  after(() => {
    const kinds = [...met].map(([kind, count]) => `${kind} ${count}`);
    console.log([...report, kinds.join(', ')].join('\n'));
  });

  for (const { setup, whole } of PLANS) {
    it(`${setup.name}: ${whole.worlds} states within ${whole.depthMax} moves`, () => {
      const explored = explore(setup, { ...whole, worldsMax: Number.POSITIVE_INFINITY });
      const { worlds, moves, movesByKind, fairMovesMax, isWhole, violation } = explored;
      if (violation !== undefined) {
        throw new Error(historyOf(setup, violation.path, violation.broken));
      }
      for (const [kind, count] of movesByKind) met.set(kind, (met.get(kind) ?? 0) + count);
      worldsInAll += worlds;
      const depth = isWhole ? 'exhaustive' : `${whole.depthMax} moves deep`;
      report.push(`${setup.name}: ${depth}, ${moves} moves, quiescent within ${fairMovesMax}`);
      expect(worlds).to.equal(whole.worlds);
    });
  }

  it(`covers at least ${WORLDS_MIN} states and every kind of move`, () => {
    expect(worldsInAll).to.be.at.least(WORLDS_MIN);
    expect([...met.keys()].sort()).to.deep.equal([...MOVE_KINDS].sort());
  });
});
