import { expect } from 'chai';
import type { RefinerInput } from '../../../machines/warmup/refine.ts';
import {
  type MemberSpec,
  NOT_STARTED,
  refineOrThrow,
  refinerInput,
  refineToText,
} from '../../support/warmup/refiner.ts';

type Specs = Readonly<Record<string, MemberSpec>>;

/** Refines one stateful task with all rules on. The acceptable lag is 100. */
function place(specs: Specs, options: Partial<RefinerInput> = {}) {
  return refineToText(specs, {
    subtopologies: [{ subtopologyId: '0', taskCount: 1, stateful: true }],
    usesPlacementRules: true,
    ...options,
  });
}

const OWNER = { target: '0:[0]' };
const HOLDER = { has: '0:[0]' };
const disk = (offset: number | bigint): MemberSpec => ({ reports: `0_0:${offset}` });
const standby = (offset: number, end: number | bigint = 9000): MemberSpec => ({
  has: '[]|0:[0]',
  reports: `0_0:${offset}/${end}`,
});
const restoring = (offset: number): MemberSpec => ({ ...HOLDER, reports: `0_0:${offset}/9000` });
const MEASURED = {
  measuredEndOf: () => ({ measuredAtMs: 0, end: 9000n, size: 9000n, emptiedEnds: [] }),
};

type Example = readonly [
  title: string,
  specs: Specs,
  move?: string | undefined,
  options?: Partial<RefinerInput>,
];

describe('refine(): a drain that has waited for a stalled replica', () => {
  it('does not force the task from its interim runner to that replica', () => {
    const T = { ...OWNER, ...standby(1000) };
    const waitsAfter = (specs: Specs, options: Partial<RefinerInput>) =>
      refineOrThrow(refinerInput(specs, { usesPlacementRules: true, ...options })).waits;
    const A = { ...HOLDER, isDraining: true };
    const nowMs = 700_000;
    const waits = waitsAfter(
      { A, B: standby(9000), T },
      { nowMs, waits: waitsAfter({ A, T }, {}) },
    );
    expect(place({ B: HOLDER, T }, { nowMs, waits }).moves).to.deep.equal(['0_0 stays B, standby']);
  });
});

describe('refine(): a standby that is still restoring when it could relieve a draining holder', () => {
  const A = { ...HOLDER, isDraining: true };
  const at = (offset: number, end?: number) => ({
    B: { ...standby(offset, end), target: '[]|0:[0]' },
  });
  const ownerAt = (offset: number) => ({ T: { ...OWNER, ...standby(offset) } });

  /** Returns who runs the task after each round of reports. The rounds are 2.5 s apart. */
  function runnersAfter(...rounds: Specs[]): string {
    let waits: RefinerInput['waits'] = new Map();
    const runners = rounds.map((round, count) => {
      const [specs, nowMs] = [{ A, T: OWNER, ...round }, count * 2500];
      const [move = ''] = place(specs, { nowMs, waits }).moves;
      waits = refineOrThrow(refinerInput(specs, { usesPlacementRules: true, nowMs, waits })).waits;
      return /(\w),/.exec(move)?.[1];
    });
    return runners.join('');
  }

  it('gets the task only at the end of its changelog', () => {
    const rounds = [at(8900), at(8950), at(9000)];
    expect(runnersAfter(...rounds)).to.equal('AAB');
    expect(runnersAfter(...rounds.map((round) => ({ ...round, ...ownerAt(1000) })))).to.equal(
      'AAB',
    );
  });

  it('gets the task when its lag stops falling', () => {
    expect(runnersAfter(at(8950), at(9000, 9050), at(9020, 9050))).to.equal('ABB');
  });

  it('does not wait again if the changelog grows before the task has moved', () => {
    expect(runnersAfter(at(9000), at(9000, 9050))).to.equal('BB');
  });

  it("gets the task at the deadline, even if its own lag or the target owner's fluctuates", () => {
    const near = at(8950);
    for (const other of [near, at(8950, 9500), { ...near, ...ownerAt(8950) }])
      expect(runnersAfter(near, other, near, other, near)).to.equal('AAAAB');
  });

  it('gets the task at once if the target drops it, because it would be revoked meanwhile', () => {
    expect(runnersAfter({ B: standby(8950) })).to.equal('B');
  });
});

describe('refine(): standbys without an end offset', () => {
  it('compares a replacement with the most advanced of the dropped ones', () => {
    const { slices } = place({
      A: { ...HOLDER, ...OWNER },
      B: standby(0, NOT_STARTED),
      C: standby(9000, NOT_STARTED),
      D: { ...standby(50, NOT_STARTED), target: '[]|0:[0]' },
    });
    expect(slices).to.include({ C: '[]|0:[0]|[]' });
  });
});

function movesAre(examples: readonly Example[]): void {
  for (const [title, specs, move, options] of examples) {
    it(title, () => {
      expect(place(specs, options).moves).to.deep.equal(move === undefined ? [] : [`0_0 ${move}`]);
    });
  }
}

describe('refine(): a task without an owner', () => {
  const COLD = 'to T, cold';
  const ON_B = 'runs on B, warmup';
  movesAre([
    [
      'goes to the most advanced state on disk',
      { A: disk(4000), B: disk(5000), T: OWNER },
      'runs on B, replanning',
    ],
    ['goes to a replica that is behind', { A: disk(4000), B: standby(5000), T: OWNER }, ON_B],
    ['prefers a caught-up replica', { A: disk(9000), B: standby(8900), T: OWNER }, ON_B],
    [
      'leaves a target owner whose state is old',
      { B: standby(9000), T: { ...OWNER, ...disk(10) } },
      ON_B,
    ],
    [
      'goes to a target owner that is nearly as far',
      { B: disk(5100), T: { ...OWNER, ...disk(5000) } },
      'to T, onDisk',
    ],
    ['ignores a negative offset', { B: disk(-5000), T: OWNER }, COLD],
    ['ignores state beyond the end', { B: disk(2n ** 62n), T: OWNER }, COLD, MEASURED],
    [
      'ignores a member that accepts no tasks',
      { B: { ...disk(9000), acceptsNewTasks: false }, T: OWNER },
      COLD,
    ],
    [
      'goes to a draining replica if no other is caught up',
      { A: standby(5000), B: { ...standby(9000), isDraining: true }, T: OWNER },
      ON_B,
    ],
    [
      'prefers a replica that is not draining',
      { A: { ...standby(9000), isDraining: true }, B: standby(9000), T: OWNER },
      ON_B,
    ],
    [
      'ignores a draining replica that is behind',
      { B: { ...standby(5000), isDraining: true }, T: OWNER },
      COLD,
    ],
    [
      'ignores state that a later report of the process omits',
      { B: disk(9000), B2: { process: 'pB', reports: '', reportedAtMs: 1 }, T: OWNER },
      COLD,
    ],
    [
      'goes to a standby on the target owner that has not reported since a failover',
      { B: disk(5000), T: { ...OWNER, has: '[]|0:[0]' } },
      COLD,
    ],
  ]);
});

describe('refine(): a task that is being restored', () => {
  const A = { ...restoring(1000), ...OWNER };
  const ON_B = 'runs on B, replanning';
  movesAre([
    ['goes to a caught-up replica', { A, B: standby(9000) }, ON_B],
    ['goes to a copy that halves the remaining work', { A, B: disk(5000) }, ON_B],
    ['stays if a copy saves less', { A, B: disk(4999) }],
    ['stays if it has nearly finished', { A: { ...restoring(8900), ...OWNER }, B: disk(9000) }],
    ['stays if it is pinned', { A, B: disk(9000) }, undefined, { pinnedTasks: new Set(['0_0']) }],
    [
      'stays ahead of a target owner without state',
      { A: restoring(5000), T: OWNER },
      'stays A, warmup',
    ],
    ['goes to a target owner that is as far', { A: restoring(100), T: OWNER }, 'to T, cold'],
  ]);
});

describe('refine(): a running task', () => {
  const ready = { ...OWNER, ...standby(9000) };
  const unknownEnd = { ...OWNER, ...standby(9000, NOT_STARTED) };
  const sibling = { ...OWNER, process: 'pA' };
  movesAre([
    ['moves to a ready target owner', { A: HOLDER, T: ready }, 'to T, caughtUp'],
    [
      'waits for a short heartbeat interval',
      { A: HOLDER, T: { ...ready, isAttentive: false } },
      'stays A, handover',
    ],
    [
      'waits until the store is open',
      { A: HOLDER, T: { ...ready, ...disk(9000) } },
      'stays A, handover',
      MEASURED,
    ],
    [
      'waits for a member of the same process',
      { A: HOLDER, T: { ...sibling, ...disk(9000), isAttentive: false } },
      'stays A, handover',
      MEASURED,
    ],
    ['uses a measured end offset', { A: HOLDER, T: unknownEnd }, 'to T, caughtUp', MEASURED],
    [
      "uses another replica's end offset",
      { A: HOLDER, B: standby(10), T: unknownEnd },
      'to T, caughtUp',
    ],
    ['waits without any end offset', { A: HOLDER, T: unknownEnd }, 'stays A, standby'],
    [
      'is not taken for one that is being restored',
      { A: { ...HOLDER, ...OWNER, ...disk(10) }, B: standby(9000) },
      undefined,
      MEASURED,
    ],
    [
      'moves only once if the target owner of a draining holder has current state on disk',
      { A: { ...HOLDER, isDraining: true }, B: standby(9000), T: { ...OWNER, ...disk(8990) } },
      'stays A, standby',
      MEASURED,
    ],
    [
      'leaves a draining holder for a caught-up replica',
      { A: { ...HOLDER, isDraining: true }, B: standby(9000), T: OWNER },
      'runs on B, warmup',
    ],
    [
      'does not leave it for state on disk',
      { A: { ...HOLDER, isDraining: true }, B: disk(9000), T: OWNER },
      'stays A, warmup',
      MEASURED,
    ],
  ]);

  it('moves a caught-up standby to the target owner within its process first', () => {
    const { slices } = place({ A: HOLDER, T: OWNER, T2: { ...standby(9000), process: 'pT' } });
    expect(slices).to.deep.equal({ A: '0:[0]|[]|[]', T: '[]|0:[0]|[]', T2: '[]|[]|[]' });
  });
});

describe('refine(): a standby that the target drops', () => {
  const A = { ...HOLDER, ...OWNER };
  const N = { target: '[]|0:[0]' };
  const silent = { has: '[]|0:[0]' };
  const examples: readonly (readonly [title: string, specs: Specs, standbys: string])[] = [
    ['stays while its replacement starts', { A, B: standby(9000), N }, 'B N'],
    ['stays if it is behind, but past halfway', { A, B: standby(4500), N }, 'B N'],
    ['goes if it is less than halfway', { A, B: standby(4499), N }, 'N'],
    ['goes if it has no replacement', { A, B: standby(9000) }, ''],
    [
      'goes if its replacement never reports',
      { A, B: standby(9000), N: { ...N, reportsOffsets: 'no' } },
      'N',
    ],
    ['stays until its report is due', { A, B: { ...silent, reportDueAtMs: 1 }, N }, 'B N'],
    ['goes once its report is overdue', { A, B: { ...silent, reportDueAtMs: 0 }, N }, 'N'],
    [
      'stays only once, and not on a draining process',
      { A, B: { ...standby(9000), isDraining: true }, C: standby(9000), N },
      'C N',
    ],
    ['stays on the former owner', { A: HOLDER, N, T: { ...OWNER, ...standby(9000) } }, 'A N'],
    [
      'goes if the former owner replaces it',
      { A: { ...HOLDER, ...N }, B: standby(9000), T: { ...OWNER, ...standby(9000) } },
      'A',
    ],
  ];
  for (const [title, specs, expected] of examples) {
    it(title, () => {
      const hosts = Object.entries(place(specs).slices).filter(([, slice]) =>
        slice.includes('|0:[0]|'),
      );
      expect(hosts.map(([memberId]) => memberId).join(' ')).to.equal(expected);
    });
  }
});

describe('a task that a draining process has released, after the group is loaded', () => {
  const UNHEARD = { has: '[]|0:[0]' };
  const DRAINING = { ...UNHEARD, revoking: '0:[0]', reports: '', isDraining: true };
  const T = { ...OWNER, ...UNHEARD };
  const examples: readonly (readonly [string, Specs, string])[] = [
    ['returns to it if no replica has been reported', { A: DRAINING, B: UNHEARD, T }, 'A'],
    [
      'returns to it if the target owner is behind',
      { A: DRAINING, B: UNHEARD, T: { ...OWNER, ...standby(10) } },
      'A',
    ],
    [
      'goes to a target owner that has caught up',
      { A: DRAINING, B: UNHEARD, T: { ...OWNER, ...standby(9000) } },
      'T',
    ],
    ['goes to the target owner if there is no other replica', { A: DRAINING, T }, 'T'],
    [
      'does not return to a copy that is behind',
      { A: { ...standby(10), isDraining: true }, B: UNHEARD, T },
      'T',
    ],
  ];
  for (const [title, specs, expected] of examples) {
    it(title, () => {
      const owners = Object.entries(place(specs).slices).filter(([, slice]) =>
        slice.startsWith('0:[0]'),
      );
      expect(owners.map(([memberId]) => memberId)).to.deep.equal([expected]);
    });
  }
});
