import { expect } from 'chai';
import { countTasks } from '../../../machines/model/task-list.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { refineToText } from '../../support/warmup/refiner.ts';

const FAR_BEHIND = 19_000;

/** Returns a group in which B has joined, and is to get half of the 12 tasks of A. */
function scalingOut(drainWarmupsMax = 20): DrainFixture {
  const settings = { numWarmupReplicas: 2, drainWarmupsMax };
  const fixture = new DrainFixture({ topology: 'T', in: 12, settings }).start('A');
  fixture.join('B');
  return fixture;
}

function warmupCount(fixture: DrainFixture): number {
  const { members } = fixture.runWithLag(FAR_BEHIND, 'A', 'B').group;
  return countTasks(members.get('B')?.assigned.warmup ?? []);
}

describe('the warm-up slots of a drain', () => {
  for (const [limit, expected] of [
    [20, 12],
    [5, 5],
    [2, 2],
  ]) {
    it(`let ${expected} of 12 tasks warm up under a limit of ${limit}, and two before the drain`, () => {
      const fixture = scalingOut(limit);
      expect(warmupCount(fixture)).to.equal(2);
      fixture.drain('pA');
      expect(warmupCount(fixture)).to.equal(expected);
      expect(fixture.run('A', 'B').progress('pA').state).to.equal('safe');
    });
  }

  it('follow a number that is set and deleted during the drain', () => {
    const fixture = scalingOut();
    const { coordinator } = fixture;
    const defaults = coordinator.settings;
    const { drainWarmupsMax: _, ...explicit } = defaults;
    fixture.drain('pA');
    const counts = [defaults, explicit, defaults].map((settings) => {
      coordinator.settings = settings;
      return warmupCount(fixture);
    });
    expect(counts).to.deep.equal([12, 2, 12]);
  });

  it('stay with the moves that remain after an undo, also across a failover', () => {
    const fixture = scalingOut();
    fixture.drain('pA');
    expect(warmupCount(fixture)).to.equal(12);
    fixture.undrain('pA');
    expect(warmupCount(fixture)).to.equal(6);
    fixture.coordinator.failOver();
    expect(warmupCount(fixture)).to.equal(6);
  });

  it('stay with the tasks that a standby has taken over, and go to no other move', () => {
    const { slices } = refineToText(
      {
        A: { isDraining: true },
        B: { has: '0:[0-3]' },
        C: { has: '[]|[]|0:[0-2]', target: '0:[0-3]', reports: '0_0:5/900,0_1:5/900,0_2:5/900' },
      },
      { drainWarmupsMax: 20 },
    );
    expect(slices['C']).to.equal('[]|[]|0:[0-2]');
  });
});
