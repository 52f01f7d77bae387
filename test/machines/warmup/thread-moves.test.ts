import { expect } from 'chai';
import type { RefinerInput } from '../../../machines/warmup/refine.ts';
import { PlacementFixture } from '../../support/warmup/placement-fixture.ts';
import { type MemberSpec, refineToText } from '../../support/warmup/refiner.ts';

const withChangelogs = (count: number): Partial<RefinerInput> => ({
  subtopologies: [
    { subtopologyId: '0', taskCount: 1, stateful: true, stateChangelogTopics: Array(count) },
  ],
});

/** A1 and A2 are threads of one process. The target is 20 s old, so A2 has had time to report. */
function plan(
  { A1, A2, ...others }: Record<string, MemberSpec>,
  options: Partial<RefinerInput> = {},
): ReturnType<typeof refineToText> {
  return refineToText(
    { A1: { process: 'pA', ...A1 }, A2: { process: 'pA', ...A2 }, ...others },
    { usesPlacementRules: true, nowMs: 20_000, ...withChangelogs(1), ...options },
  );
}

const [RUNS, GETS, IDLE] = [{ has: '0:[0]' }, { target: '0:[0]' }, '[]|[]|[]'];
const STANDBY = { has: '[]|0:[0]', reports: '0_0:9000/9000' };

describe('a move between two threads of a process', () => {
  it('is direct if the new thread reports the only store on disk', () => {
    const { moves } = plan({ A1: RUNS, A2: { ...GETS, reports: '0_0:5000' }, B: {} });
    expect(moves).to.deep.equal(['0_0 to A2, sameProcess']);
  });

  it('is not direct between two instances that have the same process id', () => {
    const { moves } = plan({
      A1: { ...RUNS, clientId: 'a-StreamThread-1-consumer' },
      A2: { ...GETS, clientId: 'b-StreamThread-1-consumer', reports: '0_0:5000' },
    });
    expect(moves).to.deep.equal(['0_0 stays A1, sameThread']);
  });

  it('is direct for several stores only if the offset on disk accounts for all of them', () => {
    const B = { ...STANDBY, target: '[]|0:[0]' };
    const movesAt = (offset: number) =>
      plan({ A1: RUNS, A2: { ...GETS, reports: `0_0:${offset}` }, B }, withChangelogs(2)).moves;
    expect(movesAt(8950)).to.deep.equal(['0_0 to A2, sameProcess']);
    expect(movesAt(5000)).to.deep.equal(['0_0 to B, caughtUp']);
  });

  it('is direct for a small store, and for a client that reports no offsets', () => {
    const small = plan({ A1: RUNS, A2: GETS, B: {} }, { sizeOf: () => 'small' });
    const old = plan({ A1: RUNS, A2: { ...GETS, reportsOffsets: 'no' }, B: {} });
    expect([small.moves, old.moves]).to.deep.equal([
      ['0_0 to A2, small'],
      ['0_0 to A2, sameProcess'],
    ]);
  });

  it('takes no detour if the task would lose a store on another process', () => {
    const movesOf = (keepsProcesses: boolean) =>
      plan({ A1: RUNS, A2: GETS, B: STANDBY }, { keepsProcesses }).moves;
    expect([false, true].map(movesOf)).to.deep.equal([
      ['0_0 to B, caughtUp'],
      ['0_0 stays A1, sameThread'],
    ]);
  });

  it('waits for a report from the new thread before it takes a detour', () => {
    const { moves } = plan({ A1: RUNS, A2: GETS, B: STANDBY }, { nowMs: 9999 });
    expect(moves).to.deep.equal(['0_0 stays A1, sameThread']);
  });

  it('takes in-memory state through a standby, which changes places with the task', () => {
    const { slices } = plan({ A1: RUNS, A2: GETS, B: { ...STANDBY, target: '[]|0:[0]' } });
    expect(slices).to.deep.equal({ A1: '[]|0:[0]|[]', A2: IDLE, B: '0:[0]|[]|[]' });
  });

  it('leaves the standby in place if a third process can run the task', () => {
    const { slices } = plan({ A1: RUNS, A2: GETS, B: { ...STANDBY, target: '[]|0:[0]' }, C: {} });
    expect(slices).to.deep.equal({
      A1: '0:[0]|[]|[]',
      A2: IDLE,
      B: '[]|0:[0]|[]',
      C: '[]|[]|0:[0]',
    });
  });

  it('takes no detour through a draining process, and ends at warmup.wait.max.ms', () => {
    const members = { A1: RUNS, A2: GETS, B: { ...STANDBY, isDraining: true } };
    expect(plan(members, { nowMs: 599_999 }).moves).to.deep.equal(['0_0 stays A1, sameThread']);
    expect(plan(members, { nowMs: 600_000 }).moves).to.deep.equal(['0_0 to A2, noDetour']);
  });

  it('does not cut a long detour short', () => {
    const B = { has: '[]|[]|0:[0]', reports: '0_0:5000/9000' };
    const { moves } = plan({ A1: RUNS, A2: GETS, B }, { nowMs: 600_000 });
    expect(moves).to.deep.equal(['0_0 stays A1, warmup']);
  });

  it('does not discard the progress of an in-memory restoration', () => {
    const { moves } = plan({ A1: { ...RUNS, reports: '0_0:5000/9000' }, A2: GETS, B: {} });
    expect(moves).to.deep.equal(['0_0 stays A1, sameThread']);
  });

  it('gives a task without an owner to the thread that has its in-memory standby', () => {
    expect(plan({ A1: STANDBY, A2: GETS }).moves).to.deep.equal(['0_0 runs on A1, replanning']);
  });

  it("does not take another thread's idle in-memory standby for a caught-up replica", () => {
    const A1 = { ...STANDBY, reports: `0_0:50/${2n ** 63n - 1n}` };
    const baseline = { offset: 50n, atMs: -100_000 };
    const wait = { processId: 'pA', sinceMs: 0, minLag: undefined, restoringLag: 0n, baseline };
    const options = {
      waits: new Map([['0', [{ ...wait, siblingId: 'A1' }]]]),
      acceptableRecoveryLag: 10n,
    };
    const { slices } = plan({ A1, A2: GETS, B: RUNS }, options);
    expect(slices).to.deep.equal({ A1: IDLE, A2: '[]|0:[0]|[]', B: '0:[0]|[]|[]' });
  });

  it('takes a task back from a detour whose end offset is unknown only if its holder is behind', () => {
    // B has just taken over, so its last report still describes its standby.
    const slicesAt = (offset: number) =>
      plan(
        { A1: STANDBY, A2: GETS, B: { ...RUNS, reports: `0_0:${offset}/${2n ** 63n - 1n}` } },
        { acceptableRecoveryLag: 100n },
      ).slices;
    expect(slicesAt(8900)).to.deep.equal({ A1: IDLE, A2: '[]|0:[0]|[]', B: '0:[0]|[]|[]' });
    expect(slicesAt(8899)).to.deep.equal({ A1: '0:[0]|[]|[]', A2: IDLE, B: IDLE });
  });

  it('continues if a new epoch starts while the old thread is closing the task', () => {
    const { moves } = plan({
      A1: { revoking: '0:[0]', reports: '', reportedAtMs: 2 },
      A2: { ...GETS, reports: '0_0:8000', reportedAtMs: 1 },
      B: { reports: '0_0:7000' },
    });
    expect(moves).to.deep.equal(['0_0 to A2, onDisk']);
  });

  const CLOSING = { revoking: '0:[0]', reports: '0_0:9000', reportedAtMs: 2 };
  for (const [state, threads] of [
    ['in memory on another thread', { A1: CLOSING, A2: { ...GETS, reports: '', reportedAtMs: 1 } }],
    ['perhaps in memory on its only thread', { A1: { ...CLOSING, ...GETS } }],
    [
      'partly restored on disk',
      { A1: { ...CLOSING, reports: '0_0:1000/9000' }, A2: { ...GETS, reports: '0_0:1000' } },
    ],
  ] as const) {
    it(`prefers a caught-up replica to a process that is closing state ${state}`, () => {
      const { slices } = plan({ ...threads, B: { has: '[]|0:[0]', reports: '0_0:9000/9000' } });
      expect(slices).to.include({ B: '0:[0]|[]|[]' });
    });
  }

  it('keeps a standby that a new target drops while it is between two threads', () => {
    const { slices } = plan(
      {
        A1: { reports: '0_0:9000' },
        A2: {},
        B: { ...RUNS, ...GETS },
        C: { has: '[]|0:[0]', reports: '0_0:10/9000' },
        D: { target: '[]|0:[0]' },
      },
      { nowMs: 0 },
    );
    expect(slices).to.include({ A1: '[]|0:[0]|[]', D: '[]|0:[0]|[]' });
  });

  it('stays on its process if a new target arrives before the revocation is confirmed', () => {
    const { slices } = plan({
      A1: { revoking: '0:[0]', reports: '', reportedAtMs: 2000 },
      A2: { reports: '0_0:9000', reportedAtMs: 1000 },
      B: GETS,
    });
    expect(slices).to.include({ A1: '0:[0]|[]|[]', B: '[]|[]|[]' });
  });

  it('keeps the copy of the former owner rather than older state on a disk', () => {
    const { slices } = plan(
      {
        A1: { reports: '0_0:8000' },
        A2: {},
        B: RUNS,
        C: { has: '[]|0:[0]', ...GETS, reports: '0_0:9000/9000' },
        D: { target: '[]|0:[0]' },
      },
      { nowMs: 0 },
    );
    expect([slices['A1'], slices['B']]).to.deep.equal(['[]|[]|[]', '[]|0:[0]|[]']);
  });

  it('warms in-memory state up on another process and back, and says so in the journal', () => {
    const fixture = new PlacementFixture().start({ A: '0:[0-1]', B: '[]' });
    fixture.targets = { A: '0:[0]', C: '0:[1]' };
    fixture.add('C', '', { processId: 'pA' });
    fixture.wait(10_000);
    expect(fixture.tasks()).to.deep.equal({ A: '0:[0-1]|[]|[]', B: '[]|[]|0:[1]', C: IDLE });
    fixture.report('B', '0_1:90000/90000');
    fixture.report('B', '');
    expect(fixture.tasks()).to.deep.equal({ A: '0:[0]|[]|[]', B: '0:[1]|[]|[]', C: '[]|[]|0:[1]' });
    fixture.report('C', '0_1:90000/90000');
    const { group } = fixture.coordinator.entry;
    expect([group?.state, group?.offTarget.size]).to.deep.equal(['Stable', 0]);
    const reason = 'because a direct move between threads could discard in-memory state';
    expect(fixture.takeJournal().slice(0, 2)).to.deep.equal([
      `0_1 stays with A until the state is known to be on disk or can reach C through another process, ${reason}`,
      `0_1 stays with A until the warm-up on B catches up (lag unknown, acceptable lag 10000). This is a detour to C, ${reason}`,
    ]);
  });
});
