import { expect } from 'chai';
import { judge } from '../../../bench/availability/random/judge.ts';
import type { Observation, RowRecord } from '../../../bench/availability/random/observation.ts';
import {
  cut,
  fault,
  group,
  handover,
  lost,
  on,
  removal,
  rowsOf,
  SOURCES,
  STRICT,
  spec,
  takeover,
  verdictOf,
} from './overlapping-fixture.ts';

const [, ...COPIES] = SOURCES;
const set = (offset: number, writer: string, seconds: number): RowRecord => ({
  key: 'k',
  offset,
  writer,
  at: seconds * 1000,
});
const tombstone = (seconds: number): RowRecord => ({ key: 'k', at: seconds * 1000 });
const FALSE_REMOVAL = [cut, removal, takeover, lost];

/** Every copy has these records, and each store the last of them. */
function table(
  input: readonly (number | undefined)[],
  records: readonly RowRecord[],
): Observation[] {
  const stored = records
    .slice(-1)
    .flatMap(({ at: _, ...row }) => (row.offset === undefined ? [] : row));
  return [
    rowsOf(
      'input',
      input.map((offset) => (offset === undefined ? { key: 'k' } : { key: 'k', offset })),
    ),
    rowsOf('changelog', records),
    rowsOf('output', records),
    rowsOf('store', stored),
    rowsOf('drainedStore', stored),
  ];
}

describe('the comparison of rows after overlapping faults', () => {
  const right = table([1, 2], [set(1, 'a', 5), set(2, 'b', 20)]);
  const overwritten = (seconds: number) => table([1, 2], [set(2, 'b', 20), set(1, 'a', seconds)]);

  it('accepts repeated records and a deleted row, and counts each row once', () => {
    const repeated = [set(1, 'a', 5), tombstone(6), set(1, 'b', 20), tombstone(20)];
    const { violations, harm } = verdictOf([...FALSE_REMOVAL, ...table([1, undefined], repeated)]);
    expect(violations).to.deep.equal([]);
    expect(harm).to.include({ rowsCompared: 2, wrongRows: 0, liveRemovals: 1 });
  });

  for (const source of COPIES) {
    for (const [kind, records, text] of [
      ['an old', [set(1, 'a', 5)], 'k has offset 1 from a, but was last set at offset 2'],
      ['a missing', [], 'k is missing, but was set at offset 2'],
      [
        'an invented',
        [set(2, 'b', 20), { ...set(7, 'b', 20), key: 'x' }],
        'x has offset 7 from b, but was deleted',
      ],
    ] as const) {
      it(`rejects ${kind} row in the source ${source}, even after a false removal`, () => {
        const { violations, harm } = verdictOf([
          ...FALSE_REMOVAL,
          ...right,
          rowsOf(source, records),
        ]);
        expect(violations).to.have.length(1);
        expect(violations[0]).to.contain(text);
        expect(harm).to.include({ wrongRows: 1, excusedRows: 0 });
      });
    }
  }

  const killed: Observation = { type: 'kill', ...on('a', 12) };
  const outage = fault('headgate kill all', 1, 2);
  for (const [title, observations, changes] of [
    ['has been removed', [...FALSE_REMOVAL, ...overwritten(30)]],
    ['has exited', [killed, takeover, ...overwritten(30)]],
    ['has exited, also in the strict group', [killed, takeover, ...overwritten(30)], STRICT],
    ['has lost the task', [...outage, { ...lost, at: 12_000 }, takeover, ...overwritten(30)]],
    [
      'has been removed, if a deleted row returns',
      [...FALSE_REMOVAL, ...table([1, undefined], [tombstone(20), set(1, 'a', 30)])],
    ],
    [
      'may have been removed, if it is a tombstone',
      [...FALSE_REMOVAL, ...table([undefined, 2], [set(2, 'b', 20), tombstone(30)])],
    ],
  ] as const) {
    it(`excuses and counts a write that arrives after its writer ${title}`, () => {
      const { violations, excused, harm } = verdictOf(observations, changes);
      expect(violations).to.deep.equal([]);
      expect(excused).to.include({ lateWrite: 1 });
      expect(harm).to.include({ wrongRows: 1, excusedRows: 1 });
    });
  }

  const reopened: Observation[] = [
    { type: 'membership', state: 'JOINING', ...on('a', 32) },
    { type: 'close', task: '0_0', cause: 'revoked', ...on('b', 40) },
    { type: 'open', task: '0_0', ...on('a', 41) },
  ];
  for (const [title, observations, changes] of [
    ['under exactly-once', [...FALSE_REMOVAL, ...overwritten(30)], { exactlyOnce: true }],
    ['after a removal in the strict group', [...FALSE_REMOVAL, ...overwritten(30)], STRICT],
    ['before the removal', [...FALSE_REMOVAL, ...overwritten(13)]],
    ['long after an exit', [killed, takeover, ...overwritten(43)]],
    ['after a revocation', [...handover, ...overwritten(30)]],
    ['after the delivery timeout', [...FALSE_REMOVAL, ...overwritten(152)]],
    ['after its writer has the task again', [...FALSE_REMOVAL, ...reopened, ...overwritten(42)]],
    [
      'from the next owner',
      [...FALSE_REMOVAL, ...table([1, 2], [set(2, 'a', 5), set(1, 'b', 30)])],
    ],
    ['without the right record', [...FALSE_REMOVAL, ...table([1, 2], [set(1, 'a', 30)])]],
    [
      'as a tombstone without a former owner',
      table([undefined, 2], [set(2, 'a', 20), tombstone(30)]),
    ],
  ] as const) {
    it(`rejects every copy of an old value that arrives ${title}`, () => {
      const { violations, harm } = verdictOf(observations, changes);
      expect(violations.filter((text) => text.includes('wrong rows'))).to.have.length(
        COPIES.length,
      );
      expect(harm).to.include({ wrongRows: 1, excusedRows: 0 });
    });
  }

  it('rejects a late write of something that the input never had', () => {
    for (const last of [tombstone(30), set(9, 'a', 30)])
      expect(
        verdictOf([...FALSE_REMOVAL, ...table([1, 2], [set(2, 'b', 20), last])]).violations,
      ).to.have.length(4);
  });

  it('does not take an earlier tombstone for a deletion that was never written', () => {
    const input = rowsOf('input', [tombstone(4), { key: 'k', offset: 1, at: 8000 }, tombstone(18)]);
    const observations = [...FALSE_REMOVAL, ...table([], [tombstone(5), set(1, 'a', 30)]), input];
    expect(verdictOf(observations).violations).to.have.length(4);
  });

  it('rejects exactly-once output that lacks or repeats a change, although its last one is right', () => {
    for (const offsets of [[2], [1, 1, 2]]) {
      const observations = table(
        [1, 2],
        offsets.map((offset) => set(offset, 'a', 5)),
      );
      expect(verdictOf(observations).violations).to.deep.equal([]);
      expect(verdictOf(observations, { exactlyOnce: true }).violations.join()).to.contain(
        'lacks or repeats a change of the row k',
      );
    }
  });

  it('fails a case whose rows never changed', () => {
    expect(verdictOf(table([1], [set(1, 'a', 5)])).violations.join()).to.contain(
      'No row of task 0_0 has changed',
    );
  });

  it('does not excuse a store by a late write that its changelog has since replaced', () => {
    const healed = table([1, 2], [set(2, 'b', 16), set(1, 'a', 18), set(2, 'b', 20)]);
    const stale = rowsOf('store', [{ key: 'k', offset: 1, writer: 'a' }]);
    expect(verdictOf([...FALSE_REMOVAL, ...healed, stale]).violations).to.have.length(1);
  });

  for (const source of SOURCES) {
    it(`fails a case whose source ${source} was not read`, () => {
      const observations = group.filter(
        (event) => event.type !== 'rows' || event.source !== source || event.task !== '0_1',
      );
      const { violations } = judge(spec, observations);
      expect(violations).to.have.length(1);
      expect(violations[0]).to.contain('The rows of task 0_1 were not read');
    });
  }

  it('fails a case with an empty input, and one without any observation', () => {
    const { violations, harm } = verdictOf(table([], []));
    expect(violations.join()).to.contain('The input of the rows of task 0_0 is empty');
    expect(harm).to.include({ rowsCompared: 1 });
    expect(judge(spec, []).violations.join())
      .to.contain('were not read')
      .and.contain('never seen to settle');
  });
});
