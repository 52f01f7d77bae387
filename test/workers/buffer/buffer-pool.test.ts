import { expect } from 'chai';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';

describe('BufferPool', () => {
  it('reuses a buffer only after its release and within its size class', () => {
    const buffers = new BufferPool();
    const first = buffers.acquire(20_000);
    expect(first.byteLength).to.equal(32_768);
    const second = buffers.acquire(20_000);
    expect(second).to.not.equal(first);
    buffers.release(first);
    expect(buffers.acquire(40_000)).to.not.equal(first);
    expect(buffers.acquire(32_768)).to.equal(first);
  });

  it('retains no more buffers or bytes than its limits allow', () => {
    const few = new BufferPool({ maxPerClass: 1 });
    const [a, b] = [few.acquire(1), few.acquire(1)];
    few.release(a);
    few.release(b);
    expect(few.acquire(1)).to.equal(a);
    expect(few.acquire(1)).to.not.equal(b);

    const small = new BufferPool({ maxBytes: 20_000 });
    const [c, d] = [small.acquire(1), small.acquire(20_000)];
    small.release(d);
    small.release(c);
    expect(small.acquire(20_000)).to.not.equal(d);
    expect(small.acquire(1)).to.equal(c);
  });
});
