import { expect } from 'chai';
import { Command } from 'commander';
import { formatLegend } from '../../../bench/lib/output.ts';
import { parseFlags } from '../../../bench/lib/run-bench.ts';
import {
  integerParser,
  listParser,
  oneOf,
  parseOutputFile,
  parseSeconds,
} from '../../../src/cli/flags.ts';

describe('parseFlags()', () => {
  let output: string;

  function parse(args: string): object {
    output = '';
    const write = (text: string): void => {
      output += text;
    };
    const command = new Command('headgate bench example')
      .option('--grids <name,..>', 'cases', listParser(oneOf(['small', 'huge'])))
      .option('--rounds <count>', 'repetitions', integerParser(1, 5_000), 3)
      .option('--sizes <count,..>', 'group sizes', listParser(integerParser(1, 5_000)))
      .option('--seconds <seconds>', 'duration', parseSeconds)
      .option('--chart <file>', 'chart', parseOutputFile)
      .addHelpText('after', formatLegend('Grids:', { small: 'few members', huge: 'many members' }))
      .configureOutput({ writeOut: write, writeErr: write });
    return parseFlags(command, args.split(' '));
  }

  it('parses every type of option, and uses the default of an omitted one', () => {
    expect(parse('--grids huge --sizes 1,5000 --seconds=0 --chart a.svg')).to.deep.equal({
      grids: ['huge'],
      rounds: 3,
      sizes: [1, 5_000],
      seconds: 0,
      chart: 'a.svg',
    });
  });

  it('accepts the durations of the other commands as seconds', () => {
    expect(['1.5', '2s', '1m30s', 'PT10M'].map(parseSeconds)).to.deep.equal([1.5, 2, 90, 600]);
  });

  it('prints the help with its notes, even after an unknown option', () => {
    expect(() => parse('--nope -h'))
      .to.throw()
      .with.property('exitCode', 0);
    expect(output)
      .to.match(/^Usage: headgate bench example \[options\]\n/)
      .and.to.contain('Grids:\n  small  few members\n  huge   many members\n');
  });

  const SEPARATOR = 'to 5000. Write numbers without a thousands separator.';
  for (const [args, ending] of [
    ['--grids small,nope', 'Expected one of small, huge.'],
    ['--rounds', 'argument missing'],
    ['--rounds 0', 'Expected an integer from 1 to 5000.'],
    ['--rounds 5001', 'Expected an integer from 1 to 5000.'],
    ['--sizes 1,,2', 'Expected an integer from 1 to 5000.'],
    ['--rounds 1,200', SEPARATOR],
    ['--sizes 1,000', SEPARATOR],
    ['--sizes 1,050', SEPARATOR],
    ['--sizes 10,2_000', SEPARATOR],
    ['--seconds=-1', 'Expected a number from 0 to 600.'],
    ['--seconds 11m', 'Expected a number from 0 to 600.'],
    ['--seconds s', 'Expected a number from 0 to 600.'],
    ['--chart=', 'Expected a file in an existing directory.'],
    ['--chart no-such-directory/a.svg', 'Expected a file in an existing directory.'],
    ['--chart --quick', 'Write a name that starts with "-" as ./NAME.'],
    ['--token=secret', "unknown option '--token=...'"],
    ['more', 'Expected 0 arguments but got 1.'],
    ['--rounds 1 --rounds=1', 'may be given only once'],
  ] as const) {
    it(`rejects "${args}"`, () => {
      expect(() => parse(args))
        .to.throw()
        .with.property('exitCode', 2);
      expect(output)
        .to.match(/^error: /)
        .and.to.contain(`${ending}\n(use --help for usage)\n`);
    });
  }
});
