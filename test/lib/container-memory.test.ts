import { getHeapStatistics } from 'node:v8';
import { expect } from 'chai';
import { resolveConfig } from '../../src/config/resolve.ts';
import { findOversizedBuffers, roomForBuffersBytes } from '../../src/lib/container-memory.ts';

const MIB = 2 ** 20;

describe("the connection buffers under a container's memory limit", () => {
  const { constrainedMemory } = process;
  afterEach(() => {
    process.constrainedMemory = constrainedMemory;
  });

  /** @param beyondHeap The part of the container's limit that the heap leaves, in MiB. */
  function buffersWith(beyondHeap: number | undefined, environment = {}): [number, boolean] {
    const heapBytes = getHeapStatistics().heap_size_limit;
    process.constrainedMemory = () => (beyondHeap === undefined ? 0 : heapBytes + beyondHeap * MIB);
    const { bufferBytesMax } = resolveConfig({ environment }).config.limits;
    return [bufferBytesMax / MIB, findOversizedBuffers(bufferBytesMax) !== undefined];
  }

  it('keep their default without a limit, and under one that has room for it', () => {
    expect([buffersWith(undefined), buffersWith(928)]).to.deep.equal([
      [512, false],
      [512, false],
    ]);
  });

  it('take what the heap leaves', () => {
    expect(buffersWith(464)).to.deep.equal([272, false]);
  });

  it('still hold two requests of the largest size, with a warning', () => {
    expect(buffersWith(253)).to.deep.equal([200, true]);
  });

  it('keep an explicit size, with a warning', () => {
    const environment = { HEADGATE_CONNECTIONS_BUFFER_MAX_BYTES: `${512 * MIB}` };
    expect(buffersWith(464, environment)).to.deep.equal([512, true]);
  });

  it('have a warning that names the excess', () => {
    const roomBytes = roomForBuffersBytes(1024 * MIB, 560 * MIB);
    expect(findOversizedBuffers(roomBytes + 7, roomBytes)).to.include('memory limit by 7 bytes');
  });
});
