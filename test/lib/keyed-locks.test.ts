import { expect } from 'chai';
import { KeyedLocks } from '../../src/lib/keyed-locks.ts';
import { fc } from '../support/fast-check.ts';
import { rejectionOf } from '../support/rejection-of.ts';

describe('KeyedLocks', () => {
  it('runs work on the same key exclusively and in call order', async () => {
    const keys = fc.subarray(['a', 'b', 'c'], { minLength: 1 });
    await fc.assert(
      fc.property(fc.array(keys, { maxLength: 12 }), async (calls) => {
        const locks = new KeyedLocks();
        const running = new Set<string>();
        const order = new Map<string, number[]>();
        await Promise.all(
          calls.map((callKeys, index) =>
            locks.run('g', callKeys, async () => {
              for (const key of callKeys) {
                expect(running.has(key)).to.equal(false);
                running.add(key);
                order.set(key, [...(order.get(key) ?? []), index]);
              }
              await new Promise((resolve) => setImmediate(resolve));
              for (const key of callKeys) running.delete(key);
            }),
          ),
        );
        for (const [, indexes] of order) {
          expect(indexes).to.deep.equal([...indexes].sort((a, b) => a - b));
        }
        expect(locks.lockedKeys('g')).to.deep.equal(new Set());
      }),
      { numRuns: 50 },
    );
  });

  it('releases the lock when the work fails', async () => {
    const locks = new KeyedLocks();
    const failed = rejectionOf(locks.run('g', ['a'], async () => Promise.reject(new Error('no'))));
    const next = locks.run('g', ['a'], async () => 'done');
    expect(await failed).to.be.instanceOf(Error);
    expect(await next).to.equal('done');
  });

  it('reports locked keys and isolates groups', async () => {
    const locks = new KeyedLocks();
    let release = (): void => undefined;
    const holder = locks.run('g', ['a', 'b'], () => new Promise<void>((done) => (release = done)));
    const waiter = locks.run('g', ['b', 'c'], async () => 'waited');
    expect(await locks.run('h', ['a'], async () => 'at once')).to.equal('at once');
    expect(await locks.run('g', [], async () => 'at once')).to.equal('at once');
    expect(locks.lockedKeys('g')).to.deep.equal(new Set(['a', 'b', 'c']));
    expect(locks.lockedKeys('h')).to.deep.equal(new Set());
    release();
    expect([await holder, await waiter]).to.deep.equal([undefined, 'waited']);
    expect(locks.lockedKeys('g')).to.deep.equal(new Set());
  });
});
