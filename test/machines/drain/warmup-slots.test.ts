import { expect } from 'chai';
import { countTasks } from '../../../machines/model/task-list.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { refineToText } from '../../support/warmup/refiner.ts';

const FAR_BEHIND = 19_000;

const SIX_THREADS = ['B1', 'B2', 'B3', 'B4', 'B5', 'B6'];

/** Returns a group in which a process has joined, and is to get most of the 12 tasks of A. */
function scalingOut(drainWarmupsMax = 20, threads = SIX_THREADS): DrainFixture {
  const settings = { numWarmupReplicas: 2, drainWarmupsMax };
  const fixture = new DrainFixture({ topology: 'T', in: 12, settings }).start('A');
  for (const name of threads) fixture.join(name, { processId: 'pB' });
  return fixture;
}

function warmupsOf({ group }: DrainFixture, name: string): number {
  return countTasks(group.members.get(name)?.assigned.warmup ?? []);
}

/** Counts a member's warm-ups without those whose task has been granted. */
function stagedWarmupsOf({ coordinator }: DrainFixture, name: string): number {
  const { slices } = coordinator.entry.transient.intermediate?.refinement ?? {};
  return countTasks(slices?.get(name)?.warmup ?? []);
}

function warmupCount(fixture: DrainFixture): number {
  return fixture.runWithLag(FAR_BEHIND, ...fixture.group.members.keys()).group.holders.warmup.size;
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
      expect(fixture.run('A', ...SIX_THREADS).progress('pA').state).to.equal('safe');
    });
  }

  for (const threads of [['B1'], ['B1', 'B2', 'B3']]) {
    it(`give each of ${threads.length} threads two warm-ups of staged tasks at a time until the drain ends`, () => {
      const fixture = scalingOut(20, threads);
      fixture.drain('pA');
      expect(warmupCount(fixture)).to.equal(2 * threads.length);
      const counts: number[] = [];
      fixture.coordinator.onDecision = () =>
        counts.push(...threads.map((name) => stagedWarmupsOf(fixture, name)));
      expect(fixture.run('A', ...threads).progress('pA').state).to.equal('safe');
      expect(Math.max(...counts)).to.equal(2);
    });
  }

  it('give all members an interval of one second while draining tasks wait for them', () => {
    const intervals = [['B1'], SIX_THREADS].map((threads) => {
      const fixture = scalingOut(20, threads);
      const { coordinator } = fixture;
      coordinator.coordinatorSettings = {
        ...coordinator.coordinatorSettings,
        handoverHeartbeatIntervalMs: 300,
      };
      fixture.join('C');
      fixture.drain('pA', 'pC');
      warmupCount(fixture);
      return ['A', 'B1', 'C'].map((name) => fixture.heartbeat(name)?.heartbeatIntervalMs);
    });
    expect(intervals).to.deep.equal([
      [1_000, 1_000, 1_000],
      [5_000, 1_000, 5_000],
    ]);
  });

  it('revoke the surplus of a thread that has more, as after an upgrade', () => {
    const fixture = scalingOut(20, ['B1']);
    const { coordinator } = fixture;
    const defaults = coordinator.settings;
    coordinator.settings = { ...defaults, numWarmupReplicas: 5 };
    fixture.drain('pA');
    expect(warmupCount(fixture)).to.equal(5);
    coordinator.settings = defaults;
    coordinator.failOver();
    expect(warmupCount(fixture)).to.equal(2);
  });

  it('go to the other tasks of a holder that hangs, two at a time', () => {
    const fixture = scalingOut(20, ['B1']);
    fixture.drain('pA');
    expect(warmupCount(fixture)).to.equal(2);
    const counts = new Set([2]);
    for (let second = 0; second < 10; second++) {
      fixture.deliver(fixture.coordinator.advance(1_000));
      fixture.heartbeat('A');
      fixture.heartbeat('B1', 'told', { with: fixture.member('B1').offsetReport(0) });
      expect(stagedWarmupsOf(fixture, 'B1'), `after ${second} s`).to.be.at.most(2);
      counts.add(warmupsOf(fixture, 'B1'));
    }
    expect([...counts]).to.deep.equal([2, 4, 6, 8, 10, 12]);
    expect(fixture.run('A', 'B1').progress('pA').state).to.equal('safe');
  });

  for (const holder of ['told', 'silent'] as const) {
    it(`are not exceeded by a receiver that confirms no promotion, if the holder ${holder === 'told' ? 'responds' : 'hangs'}`, () => {
      const fixture = scalingOut(5, ['B1']);
      fixture.drain('pA');
      const counts = [warmupCount(fixture)];
      for (let second = 0; second < 50; second++) {
        fixture.deliver(fixture.coordinator.advance(1_000));
        fixture.heartbeat('A', holder);
        fixture.heartbeat('B1', 'repeated', { with: fixture.member('B1').offsetReport(0) });
        counts.push(fixture.group.holders.warmup.size);
      }
      expect(Math.max(...counts)).to.equal(5);
    });
  }

  it('count a task that is staged again toward its thread, and revoke the surplus, which could never catch up', () => {
    const warmupsWith = (firstReports: string) =>
      refineToText(
        {
          A: { has: '0:[0-7]', isDraining: true },
          B: {
            has: '[]|[]|0:[0-2]',
            target: '0:[0-7]',
            reports: `${firstReports},0_2:5/900`,
          },
        },
        { drainWarmupsMax: 20 },
      ).slices['B'];
    expect(warmupsWith('0_0:900/900,0_1:900/900')).to.equal('0:[0-1]|[]|0:[2-3]');
    expect(warmupsWith('0_0:900/900,0_1:900/1900')).to.equal('0:[0]|[]|0:[1-2]');
    expect(warmupsWith('0_0:900/1900,0_1:900/1900')).to.equal('[]|[]|0:[0-1]');
  });

  it('keep a surplus warm-up that has caught up, which would have no limit as a standby', () => {
    const { slices } = refineToText(
      {
        A: { has: '0:[0-7]', isDraining: true },
        B: { has: '[]|[]|0:[0-2]', target: '0:[0-7]', reports: '0_0:5/900,0_1:5/900,0_2:850/900' },
      },
      { drainWarmupsMax: 20, usesPlacementRules: true },
    );
    expect(slices['B']).to.equal('[]|[]|0:[0-2]');
  });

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
    expect(warmupCount(fixture)).to.equal(10);
    fixture.coordinator.failOver();
    expect(warmupCount(fixture)).to.equal(10);
  });

  it('stay with the tasks that a standby has taken over, and go to no other move', () => {
    const { slices } = refineToText(
      {
        A: { isDraining: true },
        B: { has: '0:[0-3]' },
        C: { has: '[]|[]|0:[0-1]', target: '0:[0-1]', reports: '0_0:5/900,0_1:5/900' },
        D: { has: '[]|[]|0:[2]', target: '0:[2-3]', reports: '0_2:5/900' },
      },
      { drainWarmupsMax: 20 },
    );
    expect(slices).to.include({ C: '[]|[]|0:[0-1]', D: '[]|[]|0:[2]' });
  });
});
