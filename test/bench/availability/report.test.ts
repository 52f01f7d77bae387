import { expect } from 'chai';
import { parseCase } from '../../../bench/availability/case.ts';
import { drawChart } from '../../../bench/availability/chart.ts';
import {
  comparisonsOf,
  formatComparisons,
  ratioOf,
} from '../../../bench/availability/comparison.ts';
import { compareWithRelease } from '../../../bench/availability/release-comparison.ts';
import { SUITES } from '../../../bench/availability/suites.ts';
import { type Outcome, rowsOf } from '../../../bench/availability/table.ts';
import { LAST_RELEASE } from '../../support/released-build.ts';

function outcome(title: string, pauseTaskS: number, other: Partial<Outcome> = {}): Outcome {
  const { scenario, arm } = parseCase(title);
  return { scenario, arm, pauseTaskS, balancedS: 60, ...other };
}

const timed = (...pauses: number[]) => ({ handovers: pauses.map((seconds) => ({ seconds })) });
const moved = (...pauses: number[]) => ({ movedPauses: pauses.map((seconds) => ({ seconds })) });
const linesOf = (...runs: Outcome[][]) => formatComparisons(comparisonsOf(runs)).split('\n');
const bodyOf = (...runs: Outcome[][]) =>
  linesOf(...runs).filter((line) => /^\| (Kafka|Headgate)/.test(line));
const comparisonsIn = (suite: string) =>
  comparisonsOf([SUITES[suite]?.map((title) => outcome(title, 10)) ?? []]);

describe('the availability report', () => {
  const restarts = [
    outcome('rolling-restart:headgate#1', 300, { operationS: 70 }),
    outcome('rolling-restart:headgate#2', 90, { operationS: 60 }),
    outcome('rolling-restart:headgate#3', 100, { operationS: 62 }),
    outcome('rolling-restart:headgate+drain=true', 0),
    outcome('rolling-restart:kafka-classic+tuned=true', 50),
    outcome('rolling-restart:kafka-streams', 500),
    outcome('rolling-restart:kafka-classic', 400, { balancedS: null }),
    outcome('rolling-restart:kafka-streams+static=true', 150),
    outcome('steady:headgate', 0),
  ];

  it("names each arm's settings, and divides Headgate's median by the best arm of Kafka", () => {
    expect(linesOf(restarts)).to.deep.equal([
      '| Rolling restart | Task-seconds | Ratio | Median pause | Longest pause | Duration | Balanced after |',
      '|---|--:|--:|--:|--:|--:|--:|',
      '| Kafka, streams protocol, defaults | 500 | - | - | - | - | 60 s |',
      '| Kafka, streams protocol, static members | 150 | - | - | - | - | 60 s |',
      '| Kafka, classic protocol, defaults | 400† | - | - | - | - | - |',
      '| Kafka, classic protocol, tuned | 50 | baseline | - | - | - | 60 s |',
      '| Headgate, defaults | 100 (90 to 300) | 2.00 | - | - | 62 s | 60 s |',
      '| Headgate, defaults, with a drain | 0 | 0.00 | - | - | - | 60 s |',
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
      '| Headgate, defaults | no result | - | - | - | - | - |',
      '| Kafka, streams protocol, a standby | 100 | baseline | - | - | - | 60 s |',
      '| Kafka, classic protocol, a standby | no result | - | - | - | - | - |',
      '| Headgate, a standby | 50 (1 of 3 groups) | 0.50 | - | - | - | 60 s |',
    ]);
  });

  it('keeps arms apart that differ in any setting', () => {
    const arms = ['', '+direct=true', `+release=${LAST_RELEASE}`, '+headgate.a.b=1', '+tuned=true'];
    const titles = [...arms, '+tuned=true+poll.ms=5', '+tuned=true+standbys=2'];
    const [comparison] = comparisonsOf([titles.map((arm) => outcome(`kill:headgate${arm}`, 1))]);
    expect(comparison?.arms.map(({ name }) => name)).to.have.members([
      ...['Headgate, a standby', 'Headgate, direct mode, a standby'],
      ...[`Headgate ${LAST_RELEASE}, a standby`, 'Headgate, a standby, a.b=1', 'Headgate, tuned'],
      ...['Headgate, tuned, poll.ms=5', 'Headgate, tuned, 2 standbys'],
    ]);
  });

  it('never compares figures of different runs or applications', () => {
    const other = outcome('kill:kafka-classic+eos=true', 100);
    const runs = [[outcome('kill:headgate', 50), other], [outcome('kill:kafka-streams', 100)]];
    expect(bodyOf(...runs)).to.include('| Headgate, a standby | 50 | - | - | - | - | 60 s |');
  });

  it('has a ratio for every arm of the suites, except for the drains of the small ones', () => {
    const without = (suite: string) =>
      comparisonsIn(suite).flatMap((comparison) =>
        comparison.arms
          .filter((arm) => arm.spec.coordinator === 'headgate' && !ratioOf(arm, comparison))
          .map(() => comparison.operation),
      );
    for (const suite of ['quick', 'tuned', 'replacements', 'takeovers', 'headline', 'parallel'])
      expect(without(suite), suite).to.deep.equal([]);
    for (const suite of ['exactly-once', 'static', 'memory'])
      expect(without(suite), suite).to.deep.equal(['Scale-in', 'Surge deployment']);
  });

  it('gives every comparison with the classic protocol an arm that does not wait for its session at a stop', () => {
    for (const suite of Object.keys(SUITES)) {
      for (const { operation, arms } of comparisonsIn(suite)) {
        const classic = arms.filter(({ spec }) => spec.coordinator === 'kafka-classic');
        const isFair = classic.some(({ spec }) => spec.leaves || spec.isStatic);
        expect(isFair, `${suite}: ${operation}`).to.equal(classic.length > 0);
      }
    }
  });

  it('compares static members with static members, if Headgate ran with both kinds', () => {
    const comparisons = comparisonsOf([
      [
        outcome('kill:headgate+static=true', 10),
        outcome('kill:kafka-classic+static=true', 20),
        outcome('kill:headgate', 10),
        outcome('kill:kafka-classic', 40),
      ],
    ]);
    const ratios = comparisons.map((comparison) => [
      comparison.operation,
      ...comparison.arms.flatMap((arm) => ratioOf(arm, comparison) ?? []),
    ]);
    expect(ratios).to.deep.equal([
      ['Crash', 0.25],
      ['Crash, static members', 0.5],
    ]);
  });

  it("divides the median of the restored replica records by the baseline's", () => {
    const restoring = (arm: string, replica: number) =>
      outcome(`rolling-restart:${arm}`, 10, { restored: { replica } });
    const own = [100, 200, 900].map((records) => restoring(`headgate#${records}`, records));
    expect(linesOf([...own, restoring('kafka-classic', 800)]).slice(0, 4)).to.deep.equal([
      '| Rolling restart | Task-seconds | Ratio | Median pause | Longest pause | Duration | Balanced after | Replica records | Ratio |',
      '|---|--:|--:|--:|--:|--:|--:|--:|--:|',
      '| Kafka, classic protocol, defaults | 10 | baseline | - | - | - | 60 s | 800 | baseline |',
      '| Headgate, defaults | 10 | 1.00 | - | - | - | 60 s | 200 | 0.25 |',
    ]);
  });

  it('has three groups of both coordinators for each operation of the takeovers suite', () => {
    const groups = comparisonsIn('takeovers').map(({ operation, arms }) => [
      operation,
      ...arms.map((arm) => arm.groups),
    ]);
    expect(groups).to.deep.equal([
      ['Rolling restart', 3, 3],
      ['Rolling restart, static members', 3, 3],
      ['Crash', 3, 3],
      ['Crash, static members', 3, 3],
      ['Frozen process', 3, 3],
      ['Crash and restart', 3, 3],
    ]);
  });

  it('compares each sum without a threshold with the arm of Kafka that is best in it', () => {
    expect(
      linesOf([
        outcome('scale-in:kafka-streams', 0, { delayTaskS: 8, movedPauseTaskS: 2 }),
        outcome('scale-in:kafka-classic', 1, { delayTaskS: 4, movedPauseTaskS: 3 }),
        outcome('scale-in:headgate', 0, { delayTaskS: 3, movedPauseTaskS: 1 }),
      ]).slice(2, 5),
    ).to.deep.equal([
      '| Kafka, streams protocol, defaults | 0 | baseline | 8.0 s | - | 2.0 s | baseline | - | - | - | 60 s |',
      '| Kafka, classic protocol, defaults | 1 | - | 4.0 s | baseline | 3.0 s | - | - | - | - | 60 s |',
      '| Headgate, defaults | 0 | - | 3.0 s | 0.75 | 1.0 s | 0.50 | - | - | - | 60 s |',
    ]);
  });

  it('keeps stateless, small and busy applications apart, with three groups for each arm', () => {
    const groups = ['standbys', 'stateless', 'no-standbys']
      .flatMap(comparisonsIn)
      .map(({ operation, variant, arms }) => [
        operation,
        variant,
        ...arms.map((arm) => arm.groups),
      ]);
    expect(groups).to.deep.equal([
      ['Crash', '20,000 records of state per task', 3, 3],
      ['Frozen process', '20,000 records of state per task', 3, 3],
      ['Rolling restart', '20,000 records of state per task, 10 records per second', 3, 3],
      ['Frozen process', '20,000 records of state per task, 400 bulk records per second', 3, 3],
      ['Crash', 'stateless', 3, 3],
      ['Frozen process', 'stateless', 3, 3],
      ['Rolling restart', 'stateless, 10 records per second', 3, 3, 3],
      ['Crash', '', 3, 3, 3],
      ['Frozen process and its replacement', '', 3, 3],
      ['Crash', '20,000 records of state per task, compacted to 10 keys', 3, 3, 3],
      ['Temporary freeze', 'exactly-once, values of 200 bytes', 3, 3, 3],
      ['Temporary freeze', 'values of 200 bytes', 3, 3],
      ['Crash and late restart', 'values of 200 bytes', 3, 3],
    ]);
  });

  it("gives the median of the groups' longest pauses", () => {
    const groups = [40, 90, 30].map((longestPauseS) =>
      outcome('large-host-failure:headgate', 100, {
        longestPauseS,
        longestProtectedPauseS: longestPauseS / 10,
      }),
    );
    expect(bodyOf(groups)).to.deep.equal([
      '| Headgate, a standby | 100 | - | 40.0 s | 4.0 s | - | - | - | 60 s |',
    ]);
  });

  it('lets a tuned arm stay in its group on close', () => {
    const [line] = bodyOf([outcome('rolling-restart:kafka-classic+tuned=true+leave=false', 1)]);
    expect(line).to.include('| Kafka, classic protocol, tuned, no leave on close |');
  });

  it('pools the moves of all groups of an arm, if their input is fast enough', () => {
    expect(
      bodyOf([
        outcome('scale-in:headgate+drain=true+rate=20#1', 0, moved(0.2, 0.3, 0.4)),
        outcome('scale-in:headgate+drain=true+rate=20#2', 2, moved(0.5, 1.5)),
        outcome('scale-in:kafka-classic+rate=20', 0, moved(0.6, 0.7)),
        outcome('scale-in:headgate+drain=true', 0, moved(0.1)),
      ]),
    ).to.deep.equal([
      '| Headgate, defaults, with a drain | 0 | - | - | - | - | 60 s |',
      '| Kafka, classic protocol, defaults | 0 | baseline | 0.65 s | 0.70 s | - | 60 s |',
      '| Headgate, defaults, with a drain | 1 (0 to 2) | - | 0.40 s | 1.50 s | - | 60 s |',
    ]);
  });

  const surges = [
    outcome('patient-surge:kafka-classic+tuned=true', 40),
    outcome('surge:kafka-classic+tuned=true', 700),
    outcome('surge:headgate+drain=true', 2),
  ];

  it('compares a surge with a patient one, if Kafka pauses less in that', () => {
    expect(bodyOf(surges)).to.deep.equal([
      '| Kafka, classic protocol, tuned | 700 | - | - | - | - | 60 s |',
      '| Kafka, classic protocol, tuned, waiting for balance | 40 | baseline | - | - | - | 60 s |',
      '| Headgate, defaults, with a drain | 2 | 0.05 | - | - | - | 60 s |',
    ]);
  });

  const barsOf = (svg: string) =>
    [...svg.matchAll(/>([^<]+)<\/text>\n<rect .* width="(\d+)".*\n.*">([^<]+)</g)].map((bar) =>
      bar.slice(1).join(' | '),
    );

  it('draws the best arm of each side to one linear scale, and escapes text', () => {
    const freezes = [
      outcome('freeze:kafka-classic', 10, { balancedS: null }),
      outcome('freeze:headgate', 20),
      outcome(`freeze:headgate+release=${LAST_RELEASE}`, 5),
    ];
    const svg = drawChart(comparisonsOf([restarts, surges, freezes]), '<caption>');
    expect(barsOf(svg)).to.deep.equal([
      ...['Tuned Kafka | 272 | 40', 'Headgate, with a drain | 14 | 2'],
      ...['Kafka | 68 | 10†', 'Headgate | 136 | 20'],
      ...['Tuned Kafka | 340 | 50', 'Headgate, with a drain | 2 | 0'],
    ]);
    expect(svg).to.include('&#60;caption&#62; † Not balanced');
  });

  it('draws four events from the published suites', () => {
    const svg = drawChart(['replacements', 'takeovers'].flatMap(comparisonsIn), '');
    expect(barsOf(svg)).to.have.lengthOf(8);
  });

  it('writes the longest pause beside a bar, which leaves short pauses out', () => {
    const own = outcome('kill:headgate+tuned=true+rate=10', 0, moved(0.2, 0.3, 0.9));
    const svg = drawChart(comparisonsOf([[own, outcome('kill:kafka-classic+rate=10', 5)]]), '');
    expect(svg).to.include('>Tuned Headgate<').and.include('longest pause: 0.9 s');
  });

  it('draws no chart from two runs of one event', () => {
    expect(() => drawChart(comparisonsOf([surges, surges]), '')).to.throw('several runs');
  });

  it('draws no chart unless both sides have a result', () => {
    const failed = outcome('freeze:headgate', 0, { error: 'Interrupted.' });
    const comparisons = comparisonsOf([[failed, outcome('freeze:kafka-classic', 30)]]);
    expect(() => drawChart(comparisons, '')).to.throw('results of both Kafka and Headgate');
  });

  it('runs only published arms in the quick suite', () => {
    const published = ['deployments', 'patient-deployments']
      .flatMap((suite) => SUITES[suite] ?? [])
      .map((title) => title.split('#')[0]);
    expect(published).to.include.members([...(SUITES['quick'] ?? [])]);
  });
});

describe('the comparison with a release', () => {
  const compare = (title: string, own: number, released: number, other: Partial<Outcome> = {}) =>
    compareWithRelease(
      rowsOf([
        [
          outcome(title, own, other),
          outcome(`${title}+release=${LAST_RELEASE}`, released, { unmovedPauseTaskS: 2.5 }),
        ],
      ]),
    );

  it('shows both builds, with the short pauses of unmoved tasks', () => {
    const { text } = compare('scale-out:headgate+rate=10', 3, 2, { unmovedPauseTaskS: 0.3 });
    expect(text.split('\n')).to.deep.equal([
      `| Operation | Headgate | ${LAST_RELEASE} | Limit | Within it | Unmoved tasks, Headgate | Unmoved tasks, ${LAST_RELEASE} |`,
      '|---|--:|--:|--:|--:|--:|--:|',
      '| Scale-out (10 records per second) | 3 | 2 | 7.0 | yes | 0.3 | 2.5 |',
      '',
    ]);
  });

  it('compares direct mode with the gateway in a table of its own', () => {
    const outcomes = [outcome('kill:headgate', 40), outcome('kill:headgate+direct=true', 51)];
    const { text, isWithinLimits } = compareWithRelease(rowsOf([outcomes]));
    expect(text).to.match(
      /^\| Operation \| Direct mode \| Gateway \|.*\| 51 \| 40 \| 50.0 \| NO /s,
    );
    expect(isWithinLimits).to.equal(false);
  });

  it('sets no limit for a direct arm that did not run through the gateway', () => {
    const rows = rowsOf([[outcome('deployment:headgate+direct=true+drain=call', 1)]]);
    expect(compareWithRelease(rows)).to.deep.equal({ text: '', isWithinLimits: true });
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
      const released = outcome(`${title}+release=${LAST_RELEASE}`, 0, timed(0.5, 1, 1.1));
      return compareWithRelease(rowsOf([[outcome(title, 0, timed(...pauses)), released]]))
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
    // A crash is compared with the disconnect timeout that was the release's default.
    const variants = ['', 'streams.disconnect.timeout.ms=10000'];
    const compared = rowsIn('release').filter(
      ({ variant, released }) => variants.includes(variant) && released.groups > 0,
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

  it('gives both tuned arms the same standbys, client settings and heartbeat interval', () => {
    const client = { 'poll.ms': '20', 'fetch.max.wait.ms': '100', 'linger.ms': '10' };
    expect(parseCase('surge:headgate+tuned=true')).to.deep.include({
      ...{ standbys: 1, properties: client, headgateSettings: {} },
      groupConfig: { 'streams.takeover.timeout.ms': '4000' },
    });
    expect(parseCase('surge:kafka-classic+tuned=true')).to.deep.include({
      ...{ standbys: 1, leaves: true },
      properties: {
        ...{ ...client, 'heartbeat.interval.ms': '1000', 'session.timeout.ms': '6000' },
        'probing.rebalance.interval.ms': '60000',
      },
    });
  });

  it('tunes the release like this build, and compares the two', () => {
    const own = 'kill:headgate+tuned=true';
    const released = `${own}+release=${LAST_RELEASE}`;
    expect(parseCase(released).groupConfig).to.deep.equal({
      'streams.takeover.timeout.ms': '4000',
    });
    expect(compareWithRelease(rowsOf([[outcome(own, 14), outcome(released, 15)]])).text).to.include(
      '| Crash, one standby (tuned) | 14 | 15 |',
    );
  });

  for (const [title, message] of [
    ['constructor:headgate', 'the scenarios are'],
    ['kill:headgate+release=489bb8ff', 'release must match'],
    ['kill:headgate+store=none', 'needs standbys=0'],
    ['kill:headgate+bulk=400+repartition=true', 'cannot be combined'],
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
