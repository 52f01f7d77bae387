import { expect } from 'chai';
import {
  choiceOption,
  countListOption,
  countOption,
  formatLegend,
  JSON_OPTION,
  parseCommandLine,
  pathOption,
  secondsOption,
  UsageError,
} from '../../../bench/lib/command-line.ts';

const OPTIONS = {
  grid: choiceOption(['small', 'huge'], 'small', 'cases'),
  rounds: countOption(3, 'repetitions', 9),
  sizes: countListOption([10, 100], 'group sizes', 100),
  seconds: secondsOption(0.5, 'duration'),
  json: JSON_OPTION,
};

const NOTES = formatLegend('Grids:', { small: 'few members', huge: 'many members' });

describe('parseCommandLine()', () => {
  const parse = (...args: readonly string[]) => parseCommandLine('example', args, OPTIONS, NOTES);

  it('uses the defaults for omitted options', () => {
    const values = { grid: 'small', rounds: 3, sizes: [10, 100], seconds: 0.5, json: false };
    expect(parse()).to.deep.equal({ kind: 'run', values });
  });

  it('parses every type of option', () => {
    const command = parse(
      '--grid',
      'huge',
      '--rounds=9',
      '--sizes',
      '1,2',
      '--seconds=0',
      '--json',
    );
    const values = { grid: 'huge', rounds: 9, sizes: [1, 2], seconds: 0, json: true };
    expect(command).to.deep.equal({ kind: 'run', values });
  });

  it('returns help with the options and notes, even if other arguments are invalid', () => {
    expect(parse('--nope', '-h').kind).to.equal('help');
    expect(parse('--help')).to.deep.equal({
      kind: 'help',
      text: [
        'Usage: headgate bench example [options]',
        '',
        'Options:',
        '  --grid VALUE     cases: one of small, huge (default: small)',
        '  --rounds VALUE   repetitions: an integer from 1 to 9 (default: 3)',
        '  --sizes VALUE    group sizes: comma-separated integers from 1 to 100 (default: 10,100)',
        '  --seconds VALUE  duration: a number from 0 to 600 (default: 0.5)',
        '  --json           print JSON instead of a table',
        '',
        'Grids:',
        '  small  few members',
        '  huge   many members',
        '',
      ].join('\n'),
    });
  });

  for (const [args, message] of [
    ['--grid nope', 'Cannot use --grid "nope": expected one of small, huge'],
    ['--grid', 'Cannot use --grid "": expected one of small, huge'],
    ['--rounds 0', 'Cannot use --rounds "0": expected an integer from 1 to 9'],
    ['--rounds 10', 'Cannot use --rounds "10": expected an integer from 1 to 9'],
    ['--sizes 1,,2', 'Cannot use --sizes "1,,2": expected comma-separated integers from 1 to 100'],
    ['--seconds=-1', 'Cannot use --seconds "-1": expected a number from 0 to 600'],
    ['--json=yes', 'Option --json takes no value'],
    [
      '--toString 1',
      'Unknown option --toString: expected --grid, --rounds, --sizes, --seconds, --json',
    ],
    ['more', 'Unexpected argument "more"'],
    ['--rounds 1 --json --json --rounds=1', 'Cannot use --rounds more than once'],
  ] as const) {
    it(`rejects "${args}"`, () => {
      expect(() => parse(...args.split(' ')))
        .to.throw(UsageError)
        .with.property('message', message);
    });
  }
});

describe('a number with a thousands separator', () => {
  const options = { list: countListOption([1], '', 5_000), one: countOption(1, '', 5_000) };
  const parse = (args: string) => () => parseCommandLine('example', args.split(' '), options);

  it('is named in the error if the number is otherwise valid', () => {
    for (const args of ['--list 1,000', '--list 10,2_000', '--one 1,200'])
      expect(parse(args), args).to.throw(/\. Write numbers without a thousands separator$/);
    expect(parse('--list 9,000')).to.throw(/from 1 to 5000$/);
  });
});

describe('secondsOption()', () => {
  it('accepts the durations of the other commands, within its limit', () => {
    const texts = ['1.5', '2s', '1m30s', 'PT10M', '11m', 's'];
    expect(texts.map(OPTIONS.seconds.parse)).to.deep.equal([1.5, 2, 90, 600, undefined, undefined]);
  });
});

describe('pathOption()', () => {
  it('rejects a missing value, a flag and a missing directory before the benchmark runs', () => {
    const paths = ['chart.svg', '', '--quick', 'no-such-directory/chart.svg'];
    expect(paths.filter(pathOption('').parse)).to.deep.equal(['chart.svg']);
  });
});
