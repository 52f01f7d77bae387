import { expect } from 'chai';
import { parseCase } from '../../../bench/availability/case.ts';
import { drawChart } from '../../../bench/availability/chart.ts';
import { compareWithReleases } from '../../../bench/availability/release-comparison.ts';
import { SUITES } from '../../../bench/availability/suites.ts';
import {
  formatHandovers,
  formatTables,
  type Outcome,
  rowsOf,
} from '../../../bench/availability/table.ts';

function outcome(title: string, pauseTaskS: number, other: Partial<Outcome> = {}): Outcome {
  const { scenario, arm } = parseCase(title);
  return { scenario, arm, pauseTaskS, balancedS: 60, ...other };
}

const timed = (...pauses: number[]) => ({ handovers: pauses.map((seconds) => ({ seconds })) });
const bodyOf = (...runs: Outcome[][]) => formatTables(rowsOf(runs)).trim().split('\n').slice(2);

describe('the availability report', () => {
  const restarts = [
    outcome('rolling-restart:headgate#1', 300),
    outcome('rolling-restart:headgate#2', 90),
    outcome('rolling-restart:headgate#3', 100),
    outcome('rolling-restart:headgate+drain=true', 0),
    outcome('rolling-restart:kafka-streams', 500),
    outcome('rolling-restart:kafka-classic', 400, { balancedS: null }),
    outcome('rolling-restart:kafka-streams+static=true', 150),
    outcome('rolling-restart:kafka-streams+standbys=1', 1),
    outcome('steady:headgate', 0),
  ];

  it("divides Headgate's median by the better Kafka coordinator with the same workload", () => {
    expect(formatTables(rowsOf([restarts])).split('\n')).to.deep.equal([
      '| Operation | Headgate | Kafka, streams | Kafka, classic | Ratio | Kafka, static members |',
      '|---|--:|--:|--:|--:|--:|',
      '| Rolling restart, with a drain | 0 | 500 | 400† | 0.00 | 150 |',
      '| Rolling restart | 100 (90 to 300) | 500 | 400† | 0.25 | 150 |',
      '',
      '† Not balanced when the measurement ended.',
      '',
    ]);
  });

  it('leaves out failed groups and unbalanced Headgate groups, and says so', () => {
    expect(
      bodyOf([
        outcome('kill:headgate#1', 1, { balancedS: null }),
        outcome('kill:headgate#2', 2, { error: '1 records were lost.' }),
        outcome('kill:headgate#3', 50),
        outcome('kill:kafka-streams', 100),
        outcome('kill:kafka-classic', 3, { error: 'An instance ended in state ERROR.' }),
        outcome('scale-out:headgate', 0, { balancedS: null }),
      ]),
    ).to.deep.equal([
      '| Scale-out | no result | - | - | - |',
      '| Crash, one standby | 50 (1 of 3 groups) | 100 | no result | - |',
    ]);
  });

  it('has a column for direct mode if a group ran in it', () => {
    const outcomes = [
      outcome('kill:headgate', 40),
      outcome('kill:headgate+direct=true', 45),
      outcome('scale-out:headgate', 2),
    ];
    expect(bodyOf(outcomes)).to.deep.equal([
      '| Scale-out | 2 | - | - | - | - |',
      '| Crash, one standby | 40 | 45 | - | - | - |',
    ]);
  });

  it('never compares figures of different runs', () => {
    const kafka = [outcome('kill:kafka-streams', 100), outcome('kill:kafka-classic', 100)];
    expect(bodyOf([outcome('kill:headgate', 50)], kafka)).to.deep.equal([
      '| Crash, one standby | 50 | - | - | - |',
    ]);
  });

  it('has a ratio for every row of the suites, except for the drains of the small ones', () => {
    const suites = ['headline', 'parallel', 'exactly-once', 'static', 'memory'];
    const titles = new Set(suites.flatMap((name) => SUITES[name] ?? []));
    const rows = formatTables(rowsOf([[...titles].map((title) => outcome(title, 10))])).split('\n');
    expect(rows.filter((row) => row.includes('| 1.00 |'))).to.have.length(2 * 8 + 3 * 6);
    expect(rows.filter((row) => row.startsWith('| With')).map((row) => row.split(' | ')[0])).to.eql(
      [
        '| With 2 threads, 3 subtopologies',
        '| With exactly-once',
        '| With in-memory stores',
        '| With static members',
      ],
    );
  });

  it('pools the handovers of all groups of a row, if their input is fast enough', () => {
    const rows = rowsOf([
      [
        outcome('scale-in:headgate+drain=true+rate=20#1', 0, timed(0.2, 0.3, 0.4)),
        outcome('scale-in:headgate+drain=true+rate=20#2', 2, timed(0.5, 1.5)),
        outcome('scale-in:headgate+drain=true+rate=20+release=489bb8ff', 0, timed(0.6, 0.7)),
        outcome('scale-in:headgate+drain=true', 0, timed(0.1)),
      ],
    ]);
    expect(formatHandovers(rows).split('\n')).to.deep.equal([
      '| Operation | On | Handovers | Median pause | Longest pause |',
      '|---|--:|--:|--:|--:|',
      '| Scale-in, with a drain (20 records per second) | Headgate | 5 | 0.40 s | 1.50 s |',
      '| Scale-in, with a drain (20 records per second) | 489bb8ff | 2 | 0.65 s | 0.70 s |',
      '',
    ]);
  });

  it('draws all bars to one linear scale, and escapes text', () => {
    const svg = drawChart(rowsOf([restarts]), '<caption>');
    const widths = [...svg.matchAll(/x="216" y="\d+" width="(\d+)"/g)].map(([, width]) => width);
    expect(widths.join(' ')).to.equal('1 570 456 171 114 570 456 171');
    expect(svg).to.include('&#60;caption&#62; † Not balanced');
  });
});

describe('the comparison with a release', () => {
  const compare = (title: string, own: number, released: number, other: Partial<Outcome> = {}) =>
    compareWithReleases(
      rowsOf([
        [
          outcome(title, own, other),
          outcome(`${title}+release=ac4f76cc`, released, { unmovedPauseTaskS: 2.5 }),
        ],
      ]),
    );

  it('shows both builds, with the short pauses of unmoved tasks', () => {
    const { text } = compare('scale-out:headgate+rate=10', 3, 2, { unmovedPauseTaskS: 0.3 });
    expect(text.split('\n')).to.deep.equal([
      '| Operation | Headgate | ac4f76cc | Limit | Within it | Unmoved tasks, Headgate | Unmoved tasks, ac4f76cc |',
      '|---|--:|--:|--:|--:|--:|--:|',
      '| Scale-out (10 records per second) | 3 | 2 | 7.0 | yes | 0.3 | 2.5 |',
      '',
    ]);
  });

  it('compares direct mode with the gateway in a table of its own', () => {
    const outcomes = [outcome('kill:headgate', 40), outcome('kill:headgate+direct=true', 51)];
    const { text, isWithinLimits } = compareWithReleases(rowsOf([outcomes]));
    expect(text).to.match(
      /^\| Operation \| Direct mode \| Gateway \|.*\| 51 \| 40 \| 50.0 \| NO /s,
    );
    expect(isWithinLimits).to.equal(false);
  });

  for (const [title, released, limit] of [
    ['kill:headgate', 40, 50],
    ['scale-out:headgate', 2, 7],
    ['rolling-restart:headgate+drain=true', 20, 25],
  ] as const) {
    it(`allows ${title} ${limit} task-seconds if the release takes ${released}`, () => {
      const verdicts = [limit, limit + 1].map(
        (own) => compare(title, own, released).isWithinLimits,
      );
      expect(verdicts).to.deep.equal([true, false]);
    });
  }

  it('allows a median handover that is 20% longer, and fails without one', () => {
    const isWithin = (...pauses: number[]) => {
      const title = 'scale-in:headgate+drain=true+rate=10';
      const released = outcome(`${title}+release=489bb8ff`, 0, timed(0.5, 1, 1.1));
      return compareWithReleases(rowsOf([[outcome(title, 0, timed(...pauses)), released]]))
        .isWithinLimits;
    };
    expect([isWithin(1.2), isWithin(1.21), isWithin()]).to.deep.equal([true, false, false]);
  });

  it('fails for a group without a result', () => {
    expect(compare('kill:headgate', 0, 40, { balancedS: null }).isWithinLimits).to.equal(false);
  });

  it('covers every operation of the headline suite', () => {
    const rowsIn = (suite: string) =>
      rowsOf([SUITES[suite]?.map((title) => outcome(title, 1)) ?? []]);
    const compared = rowsIn('release').filter(
      ({ variant, releases }) => variant === '' && releases.size === 1,
    );
    expect(compared.map(({ operation }) => operation)).to.deep.equal(
      rowsIn('headline').map(({ operation }) => operation),
    );
  });
});

describe('an availability case', () => {
  it("separates the benchmark's modifiers from settings", () => {
    const arm = 'headgate+threads=2+headgate.a.b=1+streams.c=2+poll.ms=3+drain=active-only#x';
    expect(parseCase(`kill:${arm}`)).to.deep.include({
      ...{ threads: 2, standbys: 1, drain: 'active-only' },
      headgateSettings: { 'a.b': '1' },
      groupConfig: { 'streams.c': '2' },
      properties: { 'poll.ms': '3' },
    });
  });

  for (const [title, message] of [
    ['constructor:headgate', 'the scenarios are'],
    ['kill:kafka', 'an arm starts with'],
    ['kill:headgate+thread=2', 'the modifiers are'],
    ['kill:headgate+subtopologies=5', 'subtopologies must match'],
    ['scale-in:kafka-streams+drain=true', 'only the headgate arm'],
  ] as const) {
    it(`rejects ${title}`, () => {
      expect(() => parseCase(title)).to.throw(message);
    });
  }
});
