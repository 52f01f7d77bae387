import { expect } from 'chai';
import { refineToText } from '../../support/warmup/refiner.ts';

describe('refine(): warm-up slots (WU-11, WU-12)', () => {
  it('starts one warm-up per slot and makes the other tasks wait', () => {
    expect(
      refineToText({ A: { has: '0:[0-4]', target: '0:[0]' }, B: { target: '0:[1-4]' } }),
    ).to.deep.equal({
      slices: { A: '0:[0-4]|[]|[]', B: '[]|[]|0:[1-2]' },
      moves: [
        '0_1 stays A, warmup',
        '0_2 stays A, warmup',
        '0_3 stays A, noRoom',
        '0_4 stays A, noRoom',
      ],
    });
  });

  it('prefers a started warm-up to a new one', () => {
    const { slices } = refineToText(
      {
        A: { has: '0:[0-4]', target: '0:[0]' },
        B: { has: '[]|[]|0:[3]', target: '0:[1-4]', reports: '0_3:1/1000' },
      },
      { warmupsMax: 1 },
    );
    expect(slices['B']).to.equal('[]|[]|0:[3]');
  });

  it('revokes excess warm-ups when the number of slots is reduced', () => {
    const { slices } = refineToText(
      {
        A: { has: '0:[0-2]', target: '0:[0]' },
        B: { has: '[]|[]|0:[1-2]', target: '0:[1-2]', reports: '0_1:1/1000,0_2:1/1000' },
      },
      { warmupsMax: 1 },
    );
    expect(slices['B']).to.equal('[]|[]|0:[1]');
  });

  it('uses a standby on the target owner as the warm-up, without a slot', () => {
    const { slices, moves } = refineToText(
      {
        A: { has: '0:[0-2]', target: '0:[0]|0:[1]' },
        B: { has: '[]|0:[1]', target: '0:[1-2]' },
      },
      { warmupsMax: 1 },
    );
    expect(moves).to.deep.equal(['0_1 stays A, standby', '0_2 stays A, warmup']);
    expect(slices).to.deep.equal({ A: '0:[0-2]|[]|[]', B: '[]|0:[1]|0:[2]' });
  });

  it('replaces a standby elsewhere in the target process with a warm-up only if a slot is free', () => {
    const threads = {
      A: { has: '0:[1]' },
      B1: { process: 'pB', target: '0:[1]' },
      B2: { process: 'pB', has: '[]|0:[1]' },
    };
    expect(refineToText(threads)).to.deep.equal({
      slices: { A: '0:[1]|[]|[]', B1: '[]|[]|0:[1]', B2: '[]|[]|[]' },
      moves: ['0_1 stays A, warmup'],
    });
    const busy = {
      A: { has: '0:[0-1]' },
      B1: { ...threads.B1, target: '0:[0-1]' },
      B2: threads.B2,
    };
    expect(refineToText(busy, { warmupsMax: 1 })).to.deep.equal({
      slices: { A: '0:[0-1]|[]|[]', B1: '[]|[]|0:[0]', B2: '[]|0:[1]|[]' },
      moves: ['0_0 stays A, warmup', '0_1 stays A, standby'],
    });
  });

  it('moves a warm-up to the target owner from another member of its process', () => {
    const { slices } = refineToText({
      A: { has: '0:[1]' },
      B1: { process: 'pB', target: '0:[1]' },
      B2: { process: 'pB', has: '[]|[]|0:[1]' },
    });
    expect(slices).to.deep.equal({ A: '0:[1]|[]|[]', B1: '[]|[]|0:[1]', B2: '[]|[]|[]' });
  });

  it('prefers target owners that are not restoring an active task', () => {
    const { slices } = refineToText(
      {
        A: { has: '0:[0-3]', target: '0:[2-3]' },
        B: { has: '0:[5]', target: '0:[0,5]', reports: '0_5:0/5000' },
        C: { has: '0:[6-7]', target: '0:[1,6-7]' },
      },
      { warmupsMax: 1 },
    );
    expect(slices['B']).to.equal('0:[5]|[]|[]');
    expect(slices['C']).to.equal('0:[6-7]|[]|0:[1]');
  });

  it('drops an unstarted warm-up on a blocked member in favour of an unblocked member', () => {
    const slicesFor = (has: string, reports: string) =>
      refineToText(
        {
          A: { has: '0:[0-3]', target: '0:[2-3]' },
          B: { has, target: '0:[0,5]', reports: `0_5:0/5000${reports}` },
          C: { target: '0:[1]' },
        },
        { warmupsMax: 1 },
      ).slices;
    // The slot becomes free only after the warm-up has been revoked.
    expect(slicesFor('0:[5]|[]|0:[0]', '')).to.include({ B: '0:[5]|[]|[]', C: '[]|[]|[]' });
    expect(slicesFor('0:[5]', '')).to.include({ B: '0:[5]|[]|[]', C: '[]|[]|0:[1]' });
    expect(slicesFor('0:[5]|[]|0:[0]', ',0_0:1/5000')).to.include({
      B: '0:[5]|[]|0:[0]',
      C: '[]|[]|[]',
    });
  });

  it('does not reuse the slot of a warm-up that is being promoted or revoked', () => {
    const promoting = {
      A: { has: '0:[0-2]', target: '0:[0]' },
      B: { has: '[]|[]|0:[1]', target: '0:[1-2]', reports: '0_1:1000/1000' },
    };
    expect(refineToText(promoting, { warmupsMax: 1 })).to.deep.equal({
      slices: { A: '0:[0,2]|[]|[]', B: '0:[1]|[]|[]' },
      moves: ['0_1 to B, caughtUp', '0_2 stays A, noRoom'],
    });
    const obsolete = { ...promoting, B: { ...promoting.B, has: '[]|[]|0:[7]', target: '0:[1-2]' } };
    expect(refineToText(obsolete, { warmupsMax: 1 }).slices['B']).to.equal('[]|[]|[]');
    expect(refineToText(obsolete, { warmupsMax: 2 }).slices['B']).to.equal('[]|[]|0:[1]');
    const revoking = { ...promoting, B: { target: '0:[1-2]', revoking: '[]|[]|0:[7]' } };
    expect(refineToText(revoking, { warmupsMax: 1 }).slices['B']).to.equal('[]|[]|[]');
  });

  it('treats a member as blocked if it is granted a task that it must restore', () => {
    const { slices } = refineToText(
      {
        A: { has: '0:[0-3]', target: '0:[2-3]' },
        B: { target: '0:[0,5]' },
        C: { has: '0:[6-7]', target: '0:[1,6-7]' },
      },
      { warmupsMax: 1 },
    );
    expect(slices['B']).to.equal('0:[5]|[]|[]');
    expect(slices['C']).to.equal('0:[6-7]|[]|0:[1]');
  });

  it('prefers the least loaded target process, then the most loaded source process', () => {
    const lighter = refineToText(
      {
        A: { has: '0:[0-3]', target: '0:[2-3]' },
        B: { has: '0:[5]', target: '0:[0,5]' },
        C: { target: '0:[1]' },
      },
      { warmupsMax: 1 },
    );
    expect(lighter.slices['C']).to.equal('[]|[]|0:[1]');
    const heavier = refineToText(
      {
        A: { has: '0:[0]' },
        B: { has: '0:[1-3]', target: '0:[2-3]' },
        C: { target: '0:[0-1]' },
      },
      { warmupsMax: 1 },
    );
    expect(heavier.slices['C']).to.equal('[]|[]|0:[1]');
  });

  it('spreads warm-ups by counting each one toward the load of its process', () => {
    const { slices } = refineToText({
      A: { has: '0:[0-3]' },
      B: { target: '0:[0-1]' },
      C: { target: '0:[2-3]' },
    });
    expect(slices).to.include({ B: '[]|[]|0:[0]', C: '[]|[]|0:[2]' });
  });
});

describe('refine(): withheld standbys (WU-13)', () => {
  it('withholds the standby of the process that still runs the task', () => {
    const { slices } = refineToText({
      A1: { process: 'pA', has: '0:[0]' },
      A2: { process: 'pA', target: '[]|0:[0]' },
      B: { target: '0:[0]' },
    });
    expect(slices).to.deep.equal({ A1: '0:[0]|[]|[]', A2: '[]|[]|[]', B: '[]|[]|0:[0]' });
  });

  it('withholds the first relocated standby while an old standby serves as the warm-up', () => {
    const { slices } = refineToText({
      A: { has: '0:[0]' },
      B: { has: '[]|0:[0]', target: '0:[0]' },
      C: { target: '[]|0:[0]' },
      D: { target: '[]|0:[0]' },
    });
    expect(slices).to.deep.equal({
      A: '0:[0]|[]|[]',
      B: '[]|0:[0]|[]',
      C: '[]|[]|[]',
      D: '[]|0:[0]|[]',
    });
  });

  it('does not withhold a standby that the member already has', () => {
    const { slices } = refineToText({
      A: { has: '0:[0]' },
      B: { has: '[]|0:[0]', target: '0:[0]' },
      C: { has: '[]|0:[0]', target: '[]|0:[0]' },
    });
    expect(slices['C']).to.equal('[]|0:[0]|[]');
  });
});
