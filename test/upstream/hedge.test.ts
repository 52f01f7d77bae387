import { expect } from 'chai';
import { hedge } from '../../src/upstream/hedge.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { rejectionOf } from '../support/rejection-of.ts';

function start(targets: readonly string[]) {
  const clock = new ManualClock();
  const attempts = new Map<string, { succeed(): void; fail(): void }>();
  const slow: string[] = [];
  const discarded: string[] = [];
  const result = hedge(targets, {
    clock,
    attempt: (target) =>
      new Promise<string>((resolve, reject) => {
        attempts.set(target, { succeed: () => resolve(target), fail: () => reject(target) });
      }),
    onSlow: (target) => slow.push(target),
    discard: (target) => discarded.push(target),
  });
  return { clock, attempts, slow, discarded, result };
}

describe('hedge()', () => {
  it('starts a second attempt after a second and discards the later result', async () => {
    const { clock, attempts, slow, discarded, result } = start(['a', 'b', 'c']);
    await clock.advance(999);
    expect([...attempts.keys()]).to.deep.equal(['a']);
    await clock.advance(1);
    attempts.get('b')?.succeed();
    attempts.get('a')?.succeed();
    await clock.advance(5_000);
    expect(await result).to.equal('b');
    expect([[...attempts.keys()], slow, discarded]).to.deep.equal([['a', 'b'], ['a'], ['a']]);
  });

  it('runs three attempts at most, and replaces one that fails', async () => {
    const { clock, attempts } = start(['a', 'b', 'c', 'd', 'e']);
    await clock.advance(10_000);
    expect(attempts.size).to.equal(3);
    attempts.get('a')?.fail();
    await clock.settle();
    expect(attempts.size).to.equal(4);
  });

  it('rejects only when every attempt has failed', async () => {
    const { clock, attempts, result } = start(['a', 'b']);
    await clock.advance(1_000);
    attempts.get('b')?.fail();
    await clock.settle();
    attempts.get('a')?.fail();
    expect(await rejectionOf(result)).to.have.deep.property('errors', ['a', 'b']);
  });
});
