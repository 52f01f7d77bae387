import { expect } from 'chai';
import { findMovements, loadOf } from '../../../machines/warmup/find-movements.ts';
import { handOver, NOT_STARTED, refinerInput, refineToText } from '../../support/warmup/refiner.ts';

describe('refine(): which tasks move (WU-8, WU-9)', () => {
  it('returns the target unchanged if no stateful active task moves (WU-8)', () => {
    const { slices, moves } = refineToText({
      A: { has: '0:[0];1:[0-1]', target: '0:[0];1:[0]' },
      B: { has: '0:[1]|[]|0:[5]', target: '0:[1];1:[1]|0:[0]', reports: '0_5:0/900' },
    });
    expect(slices).to.deep.equal({ A: '0:[0];1:[0]|[]|[]', B: '0:[1];1:[1]|0:[0]|[]' });
    expect(moves).to.deep.equal([]);
  });

  it('keeps a task on its holder and starts a warm-up on the target owner (WU-9.4, WU-11)', () => {
    expect(handOver({})).to.deep.equal({
      slices: { A: '0:[0-1]|[]|[]', B: '[]|[]|0:[1]' },
      moves: ['0_1 stays A, warmup'],
    });
  });

  it('grants a task once a replica on the target process has at most the acceptable lag (WU-9.3, X13)', () => {
    const granted = {
      slices: { A: '0:[0]|[]|[]', B: '0:[1]|[]|[]' },
      moves: ['0_1 to B, caughtUp'],
    };
    expect(handOver({ has: '[]|[]|0:[1]', reports: '0_1:900/1000' })).to.deep.equal(granted);
    expect(handOver({ has: '[]|0:[1]', reports: '0_1:1001/1000' })).to.deep.equal(granted);
    expect(handOver({ has: '[]|[]|0:[1]', reports: '0_1:899/1000' }).moves).to.deep.equal([
      '0_1 stays A, warmup',
    ]);
    const sibling = refineToText({
      A: { has: '0:[1]' },
      B1: { process: 'pB', target: '0:[1]' },
      B2: { process: 'pB', has: '[]|0:[1]', reports: '0_1:1000/1000' },
    });
    expect(sibling.moves).to.deep.equal(['0_1 to B1, caughtUp']);
  });

  it('treats the lag as unknown without an end offset or before restoration starts (WU-6, OFS-3)', () => {
    const staged = ['0_1 stays A, warmup'];
    for (const reports of [
      '0_1:1000',
      `0_1:${NOT_STARTED}/${NOT_STARTED}`,
      `0_1:5/${NOT_STARTED}`,
    ]) {
      expect(handOver({ has: '[]|[]|0:[1]', reports }).moves, reports).to.deep.equal(staged);
    }
  });

  it('compares offsets with full 64-bit precision (S17)', () => {
    const moveAt = (reports: string) => handOver({ has: '[]|[]|0:[1]', reports }).moves;
    expect(moveAt('0_1:9007199254740892/9007199254740993')).to.deep.equal(['0_1 stays A, warmup']);
    expect(moveAt('0_1:9007199254740893/9007199254740993')).to.deep.equal(['0_1 to B, caughtUp']);
    expect(moveAt('0_1:9223372036854775000/9223372036854775806')).to.deep.equal([
      '0_1 stays A, warmup',
    ]);
  });

  it('moves a task within a process immediately (WU-9.3)', () => {
    const { moves, slices } = refineToText({
      A1: { process: 'pA', has: '0:[0]' },
      A2: { process: 'pA', target: '0:[0]' },
    });
    expect(moves).to.deep.equal(['0_0 to A2, sameProcess']);
    expect(slices).to.deep.equal({ A1: '[]|[]|[]', A2: '0:[0]|[]|[]' });
  });

  it('runs a task without a target owner on its holder or a caught-up replica (WU-9.2)', () => {
    expect(refineToText({ A: { has: '0:[0]' } })).to.deep.equal({
      slices: { A: '0:[0]|[]|[]' },
      moves: ['0_0 stays A, ownerGone'],
    });
    const replicas = {
      A: { has: '[]|0:[0]', target: '[]|0:[0]', reports: '0_0:800/1000' },
      B: { has: '[]|0:[0]', target: '[]|0:[0]', reports: '0_0:950/1000' },
    };
    expect(refineToText(replicas)).to.deep.equal({
      slices: { A: '[]|0:[0]|[]', B: '0:[0]|[]|[]' },
      moves: ['0_0 runs on B, ownerGone'],
    });
    expect(refineToText({ A: replicas.A })).to.deep.equal({
      slices: { A: '[]|0:[0]|[]' },
      moves: [],
    });
  });

  it('grants a task without a holder if the target process has its state on disk (WU-9.5)', () => {
    const { moves } = refineToText({
      A: { has: '[]|0:[0]', target: '[]|0:[0]', reports: '0_0:1000/1000' },
      B: { target: '0:[0]', reports: '0_0:10' },
    });
    expect(moves).to.deep.equal(['0_0 to B, onDisk']);
  });

  it('picks the interim replica by avoiding target standbys, then by load, then by id (WU-9.6, WU-10)', () => {
    const members = {
      A: { has: '[]|0:[0]', target: '[]|0:[0]', reports: '0_0:1000/1000' },
      B: { has: '[]|0:[0,3-4]', target: '[]|0:[3-4]', reports: '0_0:1000/1000' },
      C: { has: '[]|0:[0]', reports: '0_0:1000/1000' },
      D: { has: '[]|0:[0]', reports: '0_0:1000/1000' },
      E: { has: '[]|0:[0]', reports: '0_0:10/1000' },
      O: { target: '0:[0]' },
    };
    const { moves, slices } = refineToText(members);
    expect(moves).to.deep.equal(['0_0 runs on C, warmup']);
    expect(slices['C']).to.equal('0:[0]|[]|[]');
    expect(slices['O']).to.equal('[]|[]|0:[0]');
    const { C, D, ...fewer } = members;
    expect(refineToText({ ...fewer, D: { ...D, has: '[]|0:[0,1-3]' } }).moves).to.deep.equal([
      '0_0 runs on B, warmup',
    ]);
    expect(refineToText({ A: members.A, O: members.O }).moves).to.deep.equal([
      '0_0 runs on A, warmup',
    ]);
    expect(C.reports).to.equal(D.reports);
  });

  it('grants a task that has no holder and no replica (WU-9.6)', () => {
    expect(refineToText({ A: {}, B: { target: '0:[0]' } }).moves).to.deep.equal(['0_0 to B, cold']);
  });

  it('does not keep a task on a restoring holder unless the holder is caught up (WU-6, WU-9.6, X18)', () => {
    const movesFor = (reports: string) => handOver({}, {}, { has: '0:[0-1]', reports }).moves;
    expect(movesFor('0_1:10/1000')).to.deep.equal(['0_1 to B, cold']);
    expect(movesFor('0_1:950/1000')).to.deep.equal(['0_1 stays A, warmup']);
    expect(movesFor('0_1:1000/1000')).to.deep.equal(['0_1 stays A, warmup']);
  });

  it('ignores the offset of a holder as stale if it has no end offset', () => {
    expect(handOver({}, {}, { has: '0:[0-1]', reports: '0_1:10' }).moves).to.deep.equal([
      '0_1 stays A, warmup',
    ]);
  });

  it('uses the lower member id if a task has two holders', () => {
    const { moves } = refineToText({
      A: { has: '0:[0]' },
      B: { has: '0:[0]' },
      C: { target: '0:[0]' },
    });
    expect(moves).to.deep.equal(['0_0 stays A, warmup']);
  });

  it('ignores tasks that the topology does not have', () => {
    const { moves } = refineToText({
      A: { has: '0:[9];7:[0]|0:[12]', target: '7:[0]', reports: '0_9:1/2,7_0:1/9' },
    });
    expect(moves).to.deep.equal([]);
  });
});

describe('loadOf()', () => {
  it('divides the stateful tasks of a process, in all roles, by its member count (WU-7)', () => {
    const index = findMovements(
      refinerInput({
        A1: { process: 'pA', has: '0:[0-2];1:[0-7]|0:[3]|0:[4]' },
        A2: { process: 'pA' },
      }),
    );
    expect(loadOf(index, 0)).to.equal(2.5);
  });
});
