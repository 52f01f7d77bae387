import { expect } from 'chai';
import type { RefinerInput } from '../../../machines/warmup/refine.ts';
import {
  handOver,
  movesOf,
  NOT_STARTED,
  refineOrThrow,
  refinerInput,
  refineToText,
} from '../../support/warmup/refiner.ts';

const WAIT = {
  processId: 'pB',
  sinceMs: 0,
  minLag: undefined,
  restoringLag: 0n,
  baseline: { offset: 0n, atMs: 0 },
};

describe('refine(): versions and waits (WU-16)', () => {
  it('S20 grants a task immediately if the target owner does not report offsets', () => {
    expect(handOver({ reportsOffsets: 'no' })).to.deep.equal({
      slices: { A: '0:[0]|[]|[]', B: '0:[1]|[]|[]' },
      moves: ['0_1 to B, neverReports'],
    });
  });

  it('starts no warm-up before the first heartbeat after a load, but keeps existing replicas', () => {
    expect(handOver({ reportsOffsets: 'unknown' })).to.deep.equal({
      slices: { A: '0:[0-1]|[]|[]', B: '[]|[]|[]' },
      moves: ['0_1 stays A, unheard'],
    });
    expect(handOver({ reportsOffsets: 'unknown', has: '[]|[]|0:[1]' }).moves).to.deep.equal([
      '0_1 stays A, warmup',
    ]);
    const sibling = refineToText({
      A: { has: '0:[1]' },
      B1: { process: 'pB', target: '0:[1]', reportsOffsets: 'unknown' },
      B2: { process: 'pB', has: '[]|0:[1]' },
    });
    expect(sibling.moves).to.deep.equal(['0_1 stays A, standby']);
    expect(sibling.slices).to.deep.equal({ A: '0:[1]|[]|[]', B1: '[]|[]|[]', B2: '[]|0:[1]|[]' });
  });

  /** Refines after each of B's reports for 0_1. Returns each outcome and its expiry time. */
  function history(
    ...heartbeats: readonly (readonly [atMs: number, reports: string, has?: string])[]
  ) {
    let waits: RefinerInput['waits'] = new Map();
    return heartbeats.map(([nowMs, reports, has = '[]|[]|0:[1]']) => {
      const input = refinerInput(
        { A: { has: '0:[1]' }, B: { has, target: '0:[1]', reports } },
        { waits, nowMs, waitMaxMs: 1000 },
      );
      const refinement = refineOrThrow(input);
      waits = refinement.waits;
      return [movesOf(refinement)[0]?.slice(4), refinement.expiresAtMs];
    });
  }
  const staged = (expiresAtMs: number) => ['stays A, warmup', expiresAtMs];
  const waited = ['to B, waited', Number.POSITIVE_INFINITY];

  it('times out a replica that is never reported', () => {
    expect(history([5, ''], [500, ''], [1004, ''], [1005, '']).slice(1)).to.deep.equal([
      staged(1005),
      staged(1005),
      waited,
    ]);
  });

  it('extends the wait only while the lag decreases', () => {
    expect(
      history(
        [0, '0_1:0/5000'],
        [900, '0_1:1500/5000'],
        [1800, '0_1:3000/5000'],
        [2700, '0_1:3000/5000'],
        [2800, '0_1:3100/9000'],
      ),
    ).to.deep.equal([staged(1000), staged(1900), staged(2800), staged(2800), waited]);
  });

  it('does not count improvements within the acceptable lag as progress', () => {
    expect(
      history([0, '0_1:0/5000'], [300, '0_1:1/5000'], [600, '0_1:2/5000'], [1000, '0_1:3/5000']),
    ).to.deep.equal([staged(1000), staged(1000), staged(1000), waited]);
  });

  /** Like `history`, but without a wait limit and with an optional earlier report time. */
  function idleHistory(
    ...heartbeats: readonly (readonly [atMs: number, reports: string, reportedAtMs?: number])[]
  ) {
    let waits: RefinerInput['waits'] = new Map();
    return heartbeats.map(([nowMs, reports, reportedAtMs = nowMs]) => {
      const b = { has: '0:[7]|[]|0:[1]', target: '0:[1,7]', reports, reportedAtMs };
      const limits = { waits, nowMs, waitMaxMs: 0, reportIntervalMs: 5000 };
      const refinement = refineOrThrow(refinerInput({ A: { has: '0:[1]' }, B: b }, limits));
      waits = refinement.waits;
      return [movesOf(refinement)[0]?.slice(4), refinement.expiresAtMs];
    });
  }
  const never = Number.POSITIVE_INFINITY;
  const atRest = ['to B, atRest', never];

  it('grants a task whose replica is idle and has an unknown end offset', () => {
    const [at0, at90] = [`0_1:0/${NOT_STARTED}`, `0_1:90/${NOT_STARTED}`];
    expect(idleHistory([5000, ''], [14_999, at0], [15_000, at0])).to.deep.equal([
      staged(never),
      staged(20_000),
      atRest,
    ]);
    expect(idleHistory([5000, ''], [15_000, at90]).at(-1)).to.deep.equal(atRest);
    // Silence for a whole report interval means that the offset has not changed.
    expect(
      idleHistory([5000, ''], [6000, at90], [19_999, at90, 6000], [20_000, at90, 6000]),
    ).to.deep.equal([staged(never), staged(20_000), staged(20_000), atRest]);
  });

  it('restarts the idle timer when a replica with an unknown end offset advances', () => {
    const reports = (offset: number) => `0_1:${offset}/${NOT_STARTED}`;
    expect(
      idleHistory([0, ''], [20_000, reports(101)], [29_999, reports(202)], [40_000, reports(302)]),
    ).to.deep.equal([staged(never), staged(35_000), staged(44_999), atRest]);
  });

  it('does not treat an unstarted or blocked replica as idle', () => {
    const unknown = `0_1:${NOT_STARTED}/${NOT_STARTED}`;
    expect(idleHistory([0, ''], [60_000, unknown]).at(-1)).to.deep.equal(staged(never));
    expect(idleHistory([0, ''], [60_000, '0_1:0']).at(-1)).to.deep.equal(staged(never));
    const restoring = `0_1:0/${NOT_STARTED},0_7:0/5000`;
    const restored = `0_1:0/${NOT_STARTED},0_7:4990/5000`;
    expect(
      idleHistory(
        [0, ''],
        [60_000, restoring],
        [60_001, restored],
        [70_000, restored],
        [70_001, restored],
      ).slice(1),
    ).to.deep.equal([staged(never), staged(75_001), staged(75_001), atRest]);
  });

  it('extends the wait while the target owner makes progress restoring active tasks', () => {
    const restoring = '0:[7]|[]|0:[1]';
    const refineAt = (reports: string, nowMs: number, waits: RefinerInput['waits']) => {
      const members = { A: { has: '0:[1]' }, B: { has: restoring, target: '0:[1,7]', reports } };
      return refineOrThrow(refinerInput(members, { waits, nowMs, waitMaxMs: 1000 }));
    };
    const first = refineAt('0_1:0/5000,0_7:0/90000', 0, new Map());
    const second = refineAt('0_1:0/5000,0_7:5000/90000', 900, first.waits);
    expect(movesOf(refineAt('0_1:0/5000,0_7:9000/90000', 1800, second.waits))).to.deep.equal([
      '0_1 stays A, warmup',
    ]);
    const stuck = refineAt('0_1:0/5000,0_7:5000/90000', 1800, second.waits);
    expect(movesOf(refineAt('0_1:0/5000,0_7:5000/90000', 1900, stuck.waits))).to.deep.equal([
      '0_1 to B, waited',
    ]);
  });

  it('starts the wait when the replica exists, not while the task waits for a slot', () => {
    expect(history([0, '', '[]'], [5000, '', '[]'], [6000, ''], [7000, ''])).to.deep.equal([
      staged(Number.POSITIVE_INFINITY),
      staged(Number.POSITIVE_INFINITY),
      staged(7000),
      waited,
    ]);
  });

  it('restarts the wait if the target process changes or the clock moves backward', () => {
    expect(history([5000, ''], [100, ''], [1099, '']).at(-1)).to.deep.equal(staged(1100));
    const waits = new Map([['0', [undefined, { ...WAIT, processId: 'pX', minLag: 5n }]]]);
    expect(
      handOver({ has: '[]|[]|0:[1]' }, { waits, nowMs: 5000, waitMaxMs: 1000 }).moves,
    ).to.deep.equal(['0_1 stays A, warmup']);
  });

  it('grants a task at the deadline if its slow receiver reports an acceptable lag only after each poll', () => {
    let waits: RefinerInput['waits'] = new Map();
    // The thread publishes its offset every 8 s, and the changelog grows by 30 records per second.
    const moves = [0, 4, 8, 12, 16].map((seconds) => {
      const polls = Math.floor(seconds / 8);
      const reports = `0_1:${950 + 245 * polls}/${1000 + 30 * seconds}`;
      const members = {
        A: { has: '0:[1]', isDraining: true },
        B: { has: '0:[7]|[]|0:[1]', target: '0:[1,7]', reports },
      };
      const refinement = refineOrThrow(
        refinerInput(members, { usesPlacementRules: true, waits, nowMs: 1000 * seconds }),
      );
      waits = refinement.waits;
      return movesOf(refinement)[0];
    });
    expect(moves).to.deep.equal([
      '0_1 stays A, handover',
      '0_1 stays A, warmup',
      '0_1 stays A, handover',
      '0_1 stays A, warmup',
      '0_1 to B, caughtUp',
    ]);
  });

  it('waits indefinitely if the limit is 0', () => {
    const waits = new Map([['0', [undefined, WAIT]]]);
    expect(
      handOver({ has: '[]|[]|0:[1]' }, { waits, nowMs: 1e12, waitMaxMs: 0 }).moves,
    ).to.deep.equal(['0_1 stays A, warmup']);
  });
});
