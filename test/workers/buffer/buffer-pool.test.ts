import { expect } from 'chai';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';

describe('BufferPool', () => {
  it('hands a buffer out again only after it was given back, in classes of powers of two', () => {
    const buffers = new BufferPool();
    const first = buffers.take(20_000);
    expect(first.byteLength).to.equal(32_768);
    const second = buffers.take(20_000);
    expect(second).to.not.equal(first);
    buffers.give(first);
    expect(buffers.take(40_000)).to.not.equal(first);
    expect(buffers.take(32_768)).to.equal(first);
  });

  it('keeps no more than its bounds', () => {
    const few = new BufferPool({ maxPerClass: 1 });
    const [a, b] = [few.take(1), few.take(1)];
    few.give(a);
    few.give(b);
    expect(few.take(1)).to.equal(a);
    expect(few.take(1)).to.not.equal(b);

    const small = new BufferPool({ maxBytes: 20_000 });
    const [c, d] = [small.take(1), small.take(20_000)];
    small.give(d);
    small.give(c);
    expect(small.take(20_000)).to.not.equal(d);
    expect(small.take(1)).to.equal(c);
  });
});
