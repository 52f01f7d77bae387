import { expect } from 'chai';
import {
  type ApplicationCase,
  type DeferredKind,
  GRACE_TICKS,
} from '../../../bench/availability/random/application-case.ts';
import { generateCase } from '../../../bench/availability/random/generate-case.ts';
import { judge } from '../../../bench/availability/random/judge.ts';
import type { Observation } from '../../../bench/availability/random/observation.ts';

const LAST_OFFSET = 600;
const task = '0_0';

/** The input record with offset N arrives at second N. */
const on = (name: string, seconds: number) => ({ name, thread: `${name}-1`, at: seconds * 1000 });
const kill = (name: string, seconds: number): Observation => ({
  type: 'kill',
  ...on(name, seconds),
});

function verdictOf({
  kind = 'leftJoin' as DeferredKind,
  exactlyOnce = false,
  hasCache = false,
  missing = [] as number[],
  repeated = [] as number[],
  events = [] as Observation[],
}) {
  const spec: ApplicationCase = {
    ...generateCase(1),
    checks: 'survival',
    partitions: 1,
    subtopologies: [[{ kind, history: 'small', inMemory: false }]],
    exactlyOnce,
    hasCache,
    timeouts: {},
  };
  const offsets = Array.from({ length: LAST_OFFSET + 1 }, (_, offset) => offset);
  const results = [...offsets.filter((offset) => !missing.includes(offset)), ...repeated].reverse();
  const output = (stream: string) => (offset: number) =>
    ({ type: 'output', task, stream, offset, ...on('a', offset) }) as const;
  const { violations, excused } = judge(spec, [
    { type: 'start', isDirect: false, ...on('a', 0) },
    { type: 'open', task, ...on('a', 0) },
    ...events,
    ...offsets.map(output('input')),
    ...results.map(output(`0-${kind}0`)),
    { type: 'windowsClosed', at: LAST_OFFSET * 1000, offset: LAST_OFFSET },
  ]);
  return { violations, excused };
}

describe('the judge of operators that emit later or only once', () => {
  const PASSED = { violations: [], excused: {} };
  const lacks = (offsets: string, kind = 'leftJoin') => [
    `The output "0-${kind}0" of task 0_0 lacks the offsets ${offsets}.`,
  ];
  const dueAt = (seconds: number) => seconds - GRACE_TICKS;

  it('accepts results in any order', () => {
    expect(verdictOf({ exactlyOnce: true })).to.deep.equal(PASSED);
  });

  it('reports missing results, also the last one', () => {
    const { violations } = verdictOf({ missing: [3, 4, 5, 9, LAST_OFFSET] });
    expect(violations).to.deep.equal(lacks('3-5, 9, 600'));
  });

  it('reports a repeated result only under exactly-once', () => {
    expect(verdictOf({ repeated: [7] })).to.deep.equal(PASSED);
    expect(verdictOf({ repeated: [7], exactlyOnce: true }).violations).to.deep.equal([
      'The output "0-leftJoin0" of task 0_0 repeats the offsets 7.',
    ]);
  });

  it('reports a result that is lost during a fault of Headgate', () => {
    const events: Observation[] = [
      { type: 'headgateFails', at: 390_000 },
      { type: 'close', task, cause: 'lost', ...on('a', 400) },
    ];
    expect(verdictOf({ missing: [dueAt(400)], events }).violations).to.deep.equal(lacks('160'));
  });

  it('counts only the results that were due when their instance was killed', () => {
    const missing = [dueAt(300), dueAt(399), dueAt(500)];
    expect(verdictOf({ missing, events: [kill('a', 400)] })).to.deep.equal({
      violations: lacks('60, 260'),
      excused: { resultLostInCrash: 1 },
    });
  });

  it('counts a result from the last commit interval before a kill only with a cache', () => {
    const loss = { missing: [dueAt(370)], events: [kill('a', 400)] };
    expect(verdictOf({ ...loss, hasCache: true }).excused).to.deep.equal({ resultLostInCrash: 1 });
    expect(verdictOf(loss).violations).to.deep.equal(lacks('130'));
  });

  it('counts no loss after the kill of another instance, or under exactly-once', () => {
    const missing = [dueAt(399)];
    for (const options of [
      { events: [kill('b', 400)] },
      { events: [kill('a', 400)], exactlyOnce: true },
    ])
      expect(verdictOf({ missing, ...options })).to.deep.equal({
        violations: lacks('159'),
        excused: {},
      });
  });

  it('counts no loss of an operator whose replay emits the result again', () => {
    const { violations } = verdictOf({
      kind: 'repartition',
      missing: [399],
      events: [kill('a', 400)],
    });
    expect(violations).to.deep.equal(lacks('399', 'repartition'));
  });

  it('counts a loss after the death of a thread only if the manual lists that death', () => {
    const excusedAfter = (message: string) =>
      verdictOf({
        missing: [dueAt(399)],
        events: [
          { type: 'headgateFails', at: 330_000 },
          { type: 'close', task, cause: 'shutdown', ...on('a', 400) },
          { type: 'exception', message, ...on('a', 401) },
        ],
      }).excused;
    expect(excusedAfter('TimeoutException: Topic output not present in metadata')).to.deep.equal({
      noMetadata: 1,
      resultLostInCrash: 1,
    });
    expect(excusedAfter('NullPointerException')).to.deep.equal({});
  });
});
