import { setFlagsFromString } from 'node:v8';
import { expect } from 'chai';
import {
  createWorkspace,
  openWorkspace,
  type ProblemSizes,
  type ProblemStats,
  type Workspace,
  workspaceBytes,
} from '../../../workers/buffer/layout.ts';

const SIZE: ProblemSizes = {
  subtopologies: 3,
  tasks: 50,
  members: 10,
  processes: 10,
  numStandbyReplicas: 1,
  standbysPerTask: 1,
  tagKeys: 0,
  tagGroups: 1,
  candidates: 20,
};
const STATS: ProblemStats = {
  algorithm: 0,
  heldTasks: 5,
  replicaCandidates: 2,
  staleMembers: 0,
  acceptableRecoveryLag: 10_000,
};

/** Returns a function that checks whether two objects share a V8 hidden class. */
function haveSameShape(): (a: object, b: object) => boolean {
  setFlagsFromString('--allow-natives-syntax');
  return new Function('a', 'b', 'return %HaveSameMap(a, b)') as ReturnType<typeof haveSameShape>;
}

describe('openWorkspace()', () => {
  it('returns objects of one hidden class, so that the assignors stay optimized', () => {
    const buffer = new SharedArrayBuffer(workspaceBytes(SIZE));
    const created: Workspace = createWorkspace(buffer, SIZE, STATS);
    const same = haveSameShape();
    const all = Array.from({ length: 40 }, () => openWorkspace(buffer));
    expect(all.filter((opened) => same(opened, created)).length).to.equal(40);
  });

  it('opens an initialized buffer and rejects any other', () => {
    const buffer = new SharedArrayBuffer(workspaceBytes(SIZE));
    const created = createWorkspace(buffer, SIZE, STATS);
    created.prevActive.fill(7);
    expect(openWorkspace(buffer)).to.deep.equal(created);
    expect(() => openWorkspace(new SharedArrayBuffer(64))).to.throw(
      'Cannot open assignment buffer: found magic number 0, expected 1212629297',
    );
  });
});
