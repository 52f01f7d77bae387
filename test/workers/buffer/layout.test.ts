import { setFlagsFromString } from 'node:v8';
import { expect } from 'chai';
import {
  createDense,
  type Dense,
  type DenseFacts,
  type DenseSizes,
  denseBytes,
  openDense,
} from '../../../workers/buffer/layout.ts';

const SIZE: DenseSizes = {
  subtopologies: 3,
  tasks: 50,
  members: 10,
  processes: 10,
  replicas: 1,
  slots: 1,
  tagKeys: 0,
  tagGroups: 1,
  candidates: 20,
};
const STATS: DenseFacts = { algorithm: 0, held: 5, copies: 2, stale: 0 };

/** Whether code that was compiled for one value is good for the other. */
function haveSameShape(): (a: object, b: object) => boolean {
  setFlagsFromString('--allow-natives-syntax');
  return new Function('a', 'b', 'return %HaveSameMap(a, b)') as ReturnType<typeof haveSameShape>;
}

describe('openDense()', () => {
  it('gives values of one shape, run after run, so that an assignor is compiled once', () => {
    const buffer = new SharedArrayBuffer(denseBytes(SIZE));
    const created: Dense = createDense(buffer, SIZE, STATS);
    const same = haveSameShape();
    const all = Array.from({ length: 40 }, () => openDense(buffer));
    expect(all.filter((opened) => same(opened, created)).length).to.equal(40);
  });

  it('gives what was created, and refuses a buffer with something else', () => {
    const buffer = new SharedArrayBuffer(denseBytes(SIZE));
    const created = createDense(buffer, SIZE, STATS);
    created.prevActive.fill(7);
    expect(openDense(buffer)).to.deep.equal(created);
    expect(() => openDense(new SharedArrayBuffer(64))).to.throw(
      'Cannot open assignment buffer: magic 0, wanted 1212629297',
    );
  });
});
