import { Writable } from 'node:stream';
import { expect } from 'chai';
import { BufferPool } from '../../../src/wire/socket/buffer-pool.ts';

describe('BufferPool', () => {
  let pool: BufferPool;
  let socket: Writable;
  let completions: (() => void)[];

  beforeEach(() => {
    pool = new BufferPool();
    completions = [];
    socket = new Writable({ write: (_chunk, _encoding, done) => completions.push(done) });
  });

  function take(bytes = 5_000): Buffer {
    const buffer = pool.reserve(bytes) ?? expect.fail('The pool is exhausted');
    pool.endReservation(buffer);
    return buffer;
  }

  function completeWrites(): void {
    while (completions.length > 0) completions.shift()?.();
  }

  it('reuses a block once, and only after its write has completed', () => {
    const written = take();
    const isReused = () => take(6_000).buffer === written.buffer;
    pool.write(socket, written);
    expect(isReused()).to.equal(false);
    completeWrites();
    expect([isReused(), isReused()]).to.deep.equal([true, false]);
  });

  it('does not reuse a block whose socket was destroyed during the write', () => {
    const written = take();
    pool.write(socket, written);
    socket.destroy();
    completeWrites();
    expect(take().buffer === written.buffer).to.equal(false);
  });

  it('does not reuse a block when only a view of its buffer was written', () => {
    const kept = take();
    pool.write(socket, kept.subarray(1));
    completeWrites();
    expect(take().buffer === kept.buffer).to.equal(false);
  });

  it('keeps a limited number of idle blocks', () => {
    const burst = Array.from({ length: 20 }, () => take(1_000_000));
    for (const buffer of burst) pool.write(socket, buffer);
    completeWrites();
    const blocks = new Set(burst.map(({ buffer }) => buffer));
    expect(burst.filter(() => blocks.has(take(1_000_000).buffer)).length).to.equal(8);
  });
});
